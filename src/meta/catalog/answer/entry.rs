//! Helpers for queries: checking that this shard may answer, and reading ranges of rows.

use std::ops::Range;

use bytes::Bytes;

use crate::apply::{Halt, check_share, refuse};
use crate::command::{BucketScope, KeyScope};
use crate::keys::{ShardContext, share_key};
use crate::reply::Refusal;
use crate::rows::{Row, ShareRow};
use crate::state::{CatalogRead, ReadError, contradiction, decode_row, read_row};

/// Does the same as `enter_bucket`, for a query about one object key. Also refuses if the key lies in another shard.
pub(super) fn enter_key(state: &dyn CatalogRead, shard: &ShardContext, scope: &KeyScope) -> Result<ShareRow, Halt> {
    if !shard.range.contains(scope.bucket, scope.key.as_bytes()) {
        return refuse(Refusal::WrongShard);
    }
    enter_bucket(state, shard, BucketScope { bucket: scope.bucket, config_version: scope.config_version })
}

/// Returns this shard's row for a bucket (the "share"). Refuses if the shard does not know the bucket, or the bucket is
/// sealed (closed, because it is being deleted). Also refuses if the query was authorised under an outdated
/// configuration of the bucket.
pub(super) fn enter_bucket(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    scope: BucketScope,
) -> Result<ShareRow, Halt> {
    let row = read_row(state, &share_key(shard.shard, scope.bucket))?;
    Ok(check_share(row, scope.bucket, scope.config_version)?)
}

/// Reads and decodes the rows of a range.
pub(super) fn rows<'a, R: Row + 'a>(
    state: &'a dyn CatalogRead,
    range: &Range<Bytes>,
) -> impl Iterator<Item = Result<(Bytes, R), ReadError>> + use<'a, R> {
    state.scan(&range.start[..]..&range.end[..]).map(|row| {
        let (key, value) = row?;
        let row = decode_row(&key, value)?;
        Ok((key, row))
    })
}

/// Reads at most `max` rows of `range`, and returns whether more follow.
pub(super) fn page<R: Row>(
    state: &dyn CatalogRead,
    range: &Range<Bytes>,
    max: usize,
) -> Result<(Vec<(Bytes, R)>, bool), ReadError> {
    let mut found: Vec<(Bytes, R)> = rows(state, range).take(max.saturating_add(1)).collect::<Result<_, _>>()?;
    let more = found.len() > max;
    found.truncate(max);
    Ok((found, more))
}

/// Returns the part of `range` that follows the row key `after`. If `after` is empty, returns the whole range.
pub(super) fn rest_of(range: Range<Bytes>, after: &[u8]) -> Range<Bytes> {
    let start = just_after(after).clamp(range.start, range.end.clone());
    start..range.end
}

/// Returns the first possible row key that sorts after `key`: `key` followed by a zero byte.
pub(super) fn just_after(key: &[u8]) -> Bytes {
    let mut after = Vec::with_capacity(key.len() + 1);
    after.extend_from_slice(key);
    after.push(0);
    after.into()
}

/// Reads the id at the end of a row key that consists of a table (1 byte), a shard (4 bytes) and an id (8 bytes).
pub(super) fn trailing_id(key: &Bytes) -> Result<u64, ReadError> {
    let raw = key.get(5..).and_then(|raw| raw.try_into().ok());
    raw.map(u64::from_be_bytes).ok_or_else(|| contradiction(key, "the key does not end with an id"))
}

/// Returns the row key without its first `skip` bytes, as text.
pub(super) fn trailing_text(key: &Bytes, skip: usize) -> Result<String, ReadError> {
    let raw = key.get(skip..).map(<[u8]>::to_vec).and_then(|raw| String::from_utf8(raw).ok());
    raw.ok_or_else(|| contradiction(key, "the key does not end with a name"))
}
