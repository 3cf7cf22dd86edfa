//! `GetObject`

use cairn_catalog::query::BodyRange;
use cairn_objects::{BodyStream, ObjectRead as Found};
use cairn_s3::S3Error;
use cairn_s3::operation::{ChecksumMode, ObjectRead, Selection};
use cairn_s3::range::{ByteRange, RequestRange};
use cairn_s3::response::PartFacts;
use futures::StreamExt;

use super::encryption::unlocked;
use super::lookup::find_object;
use super::object_shown::show_settings;
use super::rows::facts_for;
use crate::http1::{BodyCut, ResponseBody};
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Refused, retry_on_bucket_change};

/// `GET /b/k`
pub(crate) async fn get_object(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    read: ObjectRead,
) -> Result<Answer, S3Error> {
    let body = body_to_open(&read.selection);
    let found = find_object(exchange, bucket, (&read.key, read.version_id), body).await?;
    let found = unlocked(exchange, found, read.customer_key.as_ref()).await?;
    let part = part_facts(exchange, bucket, &read, &found).await?;
    let mut facts = facts_for(bucket.bucket(), found.version(), read.customer_key.as_ref());
    show_settings(bucket, (&read.key, read.version_id), &found, &mut facts.settings);
    let answer = read.answer(&facts, |_| part)?;
    let body = bytes_of(&found, answer.bytes).await?;
    Ok(Answer { head: answer.head, body })
}

/// Returns where in the body the read begins, so that the lookup of the version can also locate these bytes.
fn body_to_open(selection: &Selection) -> BodyRange {
    match selection {
        Selection::Whole => BodyRange::From(0),
        Selection::Range(RequestRange::FromTo(first, _) | RequestRange::From(first)) => BodyRange::From(*first),
        Selection::Range(RequestRange::Last(count)) => BodyRange::Tail(*count),
        Selection::Part(number) => BodyRange::FromPart(u32::from(number.get()) - 1),
    }
}

/// Returns the byte range of the part that `partNumber` names. Returns `None` if the request has no `partNumber`, or
/// the object has no such part. The part's checksum is looked up only if the request asks for checksums.
pub(super) async fn part_facts(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    read: &ObjectRead,
    found: &Found,
) -> Result<Option<PartFacts>, S3Error> {
    let Selection::Part(number) = read.selection else { return Ok(None) };
    let Some(place) = found.parts().and_then(|_| found.part(u32::from(number.get()) - 1)) else { return Ok(None) };
    let bytes = ByteRange { offset: place.offset, len: place.length };
    let upload_place = found.upload_place().filter(|_| read.checksum_mode == ChecksumMode::Enabled);
    let Some(upload_place) = upload_place else { return Ok(Some(PartFacts { bytes, checksum: None })) };
    let objects = exchange.gateway.objects();
    let after = place.number - 1;
    let rows =
        retry_on_bucket_change!(bucket, |view| objects.object_parts(&view, &read.key, upload_place, (after, 1)))?;
    let row = rows.parts.into_iter().find(|row| row.number == place.number);
    let checksum = row.map_or(Ok(None), |row| found.part_checksum(row.part));
    let checksum = checksum.map_err(|error| Refused::from(error).into_answer())?;
    Ok(Some(PartFacts { bytes, checksum }))
}

/// Returns a response body with the bytes of `range`. The first bytes are read here, before the status is sent. So if
/// they cannot be read, the client still gets an error status.
async fn bytes_of(found: &Found, range: ByteRange) -> Result<ResponseBody, S3Error> {
    let ends = range.offset..range.offset.saturating_add(range.len);
    if range.len == 0 {
        return Ok(ResponseBody::Empty);
    }
    if let Some(bytes) = found.inline(ends.clone()) {
        return Ok(ResponseBody::Whole(bytes));
    }
    let mut stream: BodyStream = found.stream(ends);
    let first = stream.next().await.transpose().map_err(|error| Refused::from(error).into_answer())?;
    match first {
        Some(first) if first.len() as u64 == range.len => Ok(ResponseBody::Whole(first)),
        first => {
            let rest = stream.map(|piece| {
                piece.map_err(|error| {
                    tracing::warn!(%error, "a body cannot be read to its end; the connection is closed");
                    BodyCut
                })
            });
            Ok(ResponseBody::Stream { first, rest: Box::pin(rest), left: range.len })
        }
    }
}
