//! `?part-number`: reads one entry of a static large object, so that clients can download the segments in parallel.

use std::num::NonZeroUsize;

use cairn_dialects::{Answer, Refusal};
use cairn_s3::large_object::{LargeObject, Segment};
use cairn_s3::range::ByteRange;
use cairn_s3::{S3Error, S3ErrorCode};
use http::{Method, StatusCode};

use super::manifest::read_segments;
use super::read::{Found, Manifests, Reading};
use super::shown_etag;
use crate::format;
use crate::request::Request;

const UNSATISFIABLE: &str = "The requested part number is not satisfiable";

/// Returns `None` if the object has no static manifest. Swift ignores the parameter then.
pub(super) async fn answer(
    request: &Request<'_>,
    reading: Reading<'_>,
    number: &str,
) -> Result<Option<Answer>, Refusal> {
    let session = &request.session;
    let number: NonZeroUsize =
        number.parse().map_err(|_| Refusal::bad_request("Part number must be an integer greater than 0"))?;
    if request.header("range")?.is_some() {
        return Err(Refusal::bad_request("Range requests are not supported with part number queries"));
    }
    let of_manifest = Reading { manifests: Manifests::Keep, ..reading };
    if of_manifest.head(session).await?.facts.large != Some(LargeObject::Static) {
        return Ok(None);
    }
    let mut manifest = of_manifest.get(session).await?;
    let lengths: Vec<u64> = read_segments(&mut manifest).await?.iter().map(Segment::length).collect();
    let part = place_of(&lengths, number);
    let found = match part {
        Some(part) => reading.range_for_client(request, part).await?,
        None => reading.head(session).await?,
    };
    // A range of another version would be a wrong part.
    if found.facts.large != manifest.facts.large || found.facts.last_modified != manifest.facts.last_modified {
        return Err(S3Error::with_message(S3ErrorCode::OperationAborted, "The object was replaced. Try again.").into());
    }
    let mut answer = match part {
        Some(_) => found.into_answer(),
        None => unsatisfiable(request.method(), &found),
    };
    answer.set("x-parts-count", lengths.len().to_string()).set("x-manifest-etag", shown_etag(&manifest.facts.etag));
    Ok(Some(answer))
}

/// Returns `None` for a number beyond the last part, and for an empty part, which no range can name.
fn place_of(lengths: &[u64], number: NonZeroUsize) -> Option<ByteRange> {
    let (len, before) = lengths.get(..number.get())?.split_last()?;
    (*len > 0).then(|| ByteRange { offset: before.iter().sum(), len: *len })
}

fn unsatisfiable(method: &Method, whole: &Found) -> Answer {
    let mut answer = format::document(StatusCode::RANGE_NOT_SATISFIABLE, format::PLAIN, UNSATISFIABLE);
    if method == Method::HEAD {
        answer.set("content-length", "0");
    }
    answer
        .set("content-range", format!("bytes */{}", whole.facts.size))
        .set("etag", shown_etag(&whole.facts.etag))
        .set("x-static-large-object", "True");
    answer
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroUsize;

    use super::place_of;

    #[test]
    fn a_part_begins_where_the_earlier_ones_end() {
        let place = |number| place_of(&[5, 3, 0], NonZeroUsize::new(number)?).map(|part| (part.offset, part.len));
        assert_eq!([1, 2, 3, 4].map(place), [Some((0, 5)), Some((5, 3)), None, None]);
    }
}
