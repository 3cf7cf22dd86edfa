//! The steps that downloads share: the headers and the bytes of their answer.

use cairn_catalog::query::BodyRange;
use cairn_catalog::rows::{EncryptionMode, ObjectLock};
use cairn_http_server::http1::{BodyCut, ResponseBody};
use cairn_model::encryption::shown_encryption;
use cairn_objects::{BodyStream, StreamError};
use cairn_policy::Action;
use cairn_replication::rules::shown_replication;
use cairn_s3::S3Error;
use cairn_s3::checksum::ChecksumValue;
use cairn_s3::header::WebsiteRedirect;
use cairn_s3::lock::LegalHold;
use cairn_s3::operation::{ChecksumMode, GetObjectOutput, ObjectRead, RequestedBytes};
use cairn_s3::range::{ByteRange, RequestRange};
use cairn_s3::response::{PartFacts, ShownSettings};
use cairn_types::ObjectKey;
use futures::StreamExt;

use super::facts::{object_facts, restore_status, shown_tier};
use crate::access::{Admitted, AuthorisedBucket, READ_TAGS, Right, WhenFound, retry_on_change};
use crate::request::CallFailure;

/// Evaluates the request's conditions and range. Returns the head of the answer, and the range of bytes to send.
pub(crate) async fn describe(
    bucket: &mut AuthorisedBucket<WhenFound>,
    read: &ObjectRead,
    found: &Admitted,
) -> Result<GetObjectOutput, S3Error> {
    let part = part_facts(bucket, read, found).await?;
    let mut facts = object_facts(bucket.configuration(), found);
    facts.settings = shown_settings(bucket, read, found);
    if read.keeps_manifest
        && let Some(etag) = found.etag_of_manifest()
    {
        facts.etag = etag.clone();
    }
    // The closure can ignore its argument: `part_facts` has already looked up the one part that the request names.
    read.answer(&facts, |_part_number| part)
}

/// Returns the byte range of the part that `partNumber` names. Returns `None` if the request has no `partNumber`, or
/// the object has no such part. The part's checksum is looked up only if the request asks for checksums.
async fn part_facts(
    bucket: &mut AuthorisedBucket<WhenFound>,
    read: &ObjectRead,
    found: &Admitted,
) -> Result<Option<PartFacts>, S3Error> {
    let RequestedBytes::Part(number) = read.selection else { return Ok(None) };
    if let Some(body) = found.foreign_body().filter(|body| body.parts_count() >= Some(number.get().into())) {
        let range = body.find_part(number.get()).await.map_err(CallFailure::from)?;
        return Ok(Some(PartFacts {
            bytes: ByteRange { offset: range.start, len: range.end - range.start },
            checksum: None,
        }));
    }
    let is_multipart = found.parts().is_some();
    if !is_multipart {
        return Ok(None);
    }
    // `partNumber` is a position, counted from 1. If an object was made from the uploaded parts 1, 5 and 9, then
    // `partNumber=2` selects the part whose `part.number` is 5.
    let Some(part) = found.part(u32::from(number.get()) - 1) else { return Ok(None) };
    let checksum = match read.checksum_mode {
        ChecksumMode::Enabled => {
            part_checksum(bucket, found.followed_to().unwrap_or(&read.key), found, part.number).await?
        }
        ChecksumMode::Off => None,
    };
    Ok(Some(PartFacts { bytes: ByteRange { offset: part.offset, len: part.length }, checksum }))
}

/// Looks up the checksum of the part that was uploaded with `number`.
async fn part_checksum(
    bucket: &mut AuthorisedBucket<WhenFound>,
    key: &ObjectKey,
    found: &Admitted,
    number: u16,
) -> Result<Option<ChecksumValue>, S3Error> {
    let Some(upload) = found.upload_place() else { return Ok(None) };
    // To get the part `number`, list one part after `number - 1`.
    let after = number - 1;
    let parts_max = 1;
    let page = retry_on_change!(bucket, |view| bucket.objects().object_parts(&view, key, upload, after, parts_max))?;
    let Some(row) = page.parts.into_iter().find(|row| row.number == number) else { return Ok(None) };
    Ok(found.part_checksum(row.part).map_err(CallFailure::from)?)
}

/// Returns the settings that the caller may see. The tag count, the retention and the legal hold each need a right of
/// their own. SSE-C details appear only if the request included the SSE-C key.
fn shown_settings(bucket: &AuthorisedBucket<WhenFound>, read: &ObjectRead, found: &Admitted) -> ShownSettings {
    let key = &read.key;
    // These two differ if a symlink was followed.
    let (named, content) = (found.named_as_stored(), found.version());
    let version = named.version();
    let meta = &version.meta;
    let redirect = content.meta.headers.website_redirect.as_ref().and_then(|bytes| std::str::from_utf8(bytes).ok());
    let may_read_tags =
        || bucket.may_on_version(&Right::on_version(READ_TAGS, key, read.version_id.clone()).free_on_minio(), version);
    let lock_if_allowed = |action| {
        // The lock of a symlink does not protect the bytes in this answer.
        let lock = meta.lock.as_ref().filter(|_| found.followed_to().is_none())?;
        let right = Right::on_object(action, key, read.version_id.clone());
        if bucket.may_on_version(&right, version) { Some(lock) } else { None }
    };
    let expiration = || bucket.configuration().expiration(key.as_str(), version.aging_since(), named.size(), meta);
    // The encryption of a manifest says nothing about its segments. Only a customer's key must be confirmed.
    let encryption = content.meta.encryption.as_ref();
    let encryption = encryption.filter(|row| found.joined().is_none() || row.mode == EncryptionMode::Customer);
    ShownSettings {
        expiration: named.is_latest().then(expiration).flatten(),
        encryption: shown_encryption(encryption, read.customer_key.as_ref()),
        replication: shown_replication(bucket.configuration().routes(), key, version, named.deliveries()),
        storage_class: content.meta.class,
        tier: shown_tier(bucket.objects(), content.meta.class),
        restore: restore_status(content.restore(), bucket.now()),
        is_readable: found.check_readable().is_ok(),
        website_redirect: redirect.and_then(|text| WebsiteRedirect::parse(text).ok()),
        tag_count: if !meta.tags.is_empty() && may_read_tags() { meta.tags.len() } else { 0 },
        retention: lock_if_allowed(Action::GetObjectRetention).and_then(|lock| lock.retention),
        legal_hold: lock_if_allowed(Action::GetObjectLegalHold).and_then(shown_hold),
    }
}

/// Returns the legal hold that a download shows. A stored `false` can mean "switched off" or "never set":
/// - If the lock has no retention, it exists only because a hold was once set. The result is `Off`.
/// - If the lock has a retention, there is no way to tell. The result is `None`.
fn shown_hold(lock: &ObjectLock) -> Option<LegalHold> {
    match (lock.legal_hold, lock.retention) {
        (true, _) => Some(LegalHold::On),
        (false, None) => Some(LegalHold::Off),
        (false, Some(_)) => None,
    }
}

/// Returns the position of the first byte to send. The shard gets this position with the lookup, so that one call finds
/// both the version and the blobs to read first.
pub(crate) fn start_of(range: RequestRange) -> BodyRange {
    match range {
        RequestRange::FromTo(first, _) | RequestRange::From(first) => BodyRange::From(first),
        RequestRange::Last(count) => BodyRange::Tail(count),
    }
}

/// Returns a response body with the bytes of `range`. The first bytes are read here, before the status is sent. So if
/// they cannot be read, the client still gets an error status.
pub(crate) async fn bytes_of(found: &Admitted, range: ByteRange) -> Result<ResponseBody, S3Error> {
    found.check_readable().map_err(CallFailure::from)?;
    let offsets = range.offset..range.offset.saturating_add(range.len);
    if range.len == 0 {
        return Ok(ResponseBody::Empty);
    }
    if let Some(bytes) = found.inline(offsets.clone()) {
        found.retrieval().count(range.len);
        return Ok(ResponseBody::Whole(bytes));
    }
    let mut stream: BodyStream = found.stream(offsets);
    let first = stream.next().await.transpose().map_err(CallFailure::from)?;
    found.retrieval().count(first.as_ref().map_or(0, |first| first.len() as u64));
    match first {
        Some(first) if first.len() as u64 == range.len => Ok(ResponseBody::Whole(first)),
        first => {
            let retrieval = found.retrieval().clone();
            let rest = stream.map(move |piece| {
                piece.inspect(|piece| retrieval.count(piece.len() as u64)).map_err(|error| cut(&error))
            });
            Ok(ResponseBody::Stream { first, rest: Box::pin(rest), left: range.len })
        }
    }
}

/// Handles a read that fails after the status was sent.
pub(super) fn cut(error: &StreamError) -> BodyCut {
    tracing::warn!(%error, "a body cannot be read to its end; the connection is closed");
    BodyCut
}
