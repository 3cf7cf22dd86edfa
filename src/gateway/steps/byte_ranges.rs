//! Answers a GET with several ranges. All ranges come from one version.

use cairn_http_server::http1::ResponseBody;
use cairn_runtime::boxed;
use cairn_s3::S3Error;
use cairn_s3::limits::RANGES_MAX;
use cairn_s3::operation::{GetObjectOutput, ObjectRead, RequestedBytes};
use cairn_s3::range::{ByteRange, RequestRange};
use cairn_s3::response::ByteRanges;
use futures::{StreamExt, TryStreamExt, future, stream};
use http::StatusCode;

use super::download::{bytes_of, cut, describe};
use crate::access::{Admitted, AuthorisedBucket, WhenFound};
use crate::limits::RANGE_OVERLAPS_MAX;
use crate::request::CallFailure;

/// Answers `read.ranges` of `found`, which is unlocked. Ranges outside the object are dropped.
#[boxed]
pub(crate) async fn download_ranges(
    bucket: &mut AuthorisedBucket<WhenFound>,
    read: &ObjectRead,
    found: &Admitted,
) -> Result<(GetObjectOutput, ResponseBody), S3Error> {
    let size = found.size();
    let wanted = if read.ranges.len() <= RANGES_MAX { read.ranges.as_slice() } else { &[] };
    let mut ranges: Vec<ByteRange> = wanted.iter().filter_map(|range| range.resolve(size).ok()).collect();
    if overlaps(&ranges) > RANGE_OVERLAPS_MAX {
        ranges.clear();
    }
    // The answer to the first range decides about conditions, `If-Range` and 416.
    let mut single = read.clone();
    single.selection = RequestedBytes::Range(match ranges.first() {
        Some(first) => RequestRange::FromTo(first.offset, first.offset + first.len - 1),
        None => RequestRange::From(size),
    });
    let mut output = describe(bucket, &single, found).await?;
    if ranges.len() < 2 || output.head.status != StatusCode::PARTIAL_CONTENT {
        let body = bytes_of(found, output.bytes).await?;
        return Ok((output, body));
    }

    let boundary = bucket.exchange().gateway.context().entropy.bytes();
    let layout = ByteRanges::frame(&mut output.head, &ranges, size, boundary);
    output.bytes = ByteRange::whole(layout.length());
    let version = (**found).clone();
    let retrieval = found.retrieval().clone();
    let parts = stream::iter(layout.parts).flat_map(move |(introduction, range)| {
        let retrieval = retrieval.clone();
        let bytes = version.stream(range.offset..range.offset + range.len);
        stream::once(future::ok(introduction)).chain(bytes.inspect_ok(move |piece| retrieval.count(piece.len() as u64)))
    });
    let mut pieces = parts.chain(stream::once(future::ok(layout.end))).boxed();
    // The first bytes of the object follow one introduction. If they cannot be read, the client gets an error status.
    let first: Vec<_> = pieces.by_ref().take(2).try_collect().await.map_err(CallFailure::from)?;
    let rest = Box::pin(pieces.map_err(|error| cut(&error)));
    let body = ResponseBody::Stream { first: Some(first.concat().into()), rest, left: output.bytes.len };
    Ok((output, body))
}

/// Counts the pairs of ranges that share a byte.
fn overlaps(ranges: &[ByteRange]) -> usize {
    let share = |one: &ByteRange, other: &ByteRange| {
        one.offset < other.offset + other.len && other.offset < one.offset + one.len
    };
    ranges.iter().enumerate().map(|(index, one)| ranges[..index].iter().filter(|other| share(one, other)).count()).sum()
}
