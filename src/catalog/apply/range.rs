//! The range of object keys that a shard owns. The range is stored as a row in the shard, so all members agree on it at
//! every log index.

use cairn_types::{RegionNumber, ShardId};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::format::Release;
use crate::keys::{ShardContext, range_key};
use crate::reply::{Refusal, Reply};
use crate::rows::RangeRow;
use crate::state::{CatalogRead, ReadError, contradiction, read_row};

/// Gives a new shard its range. Refuses if the shard already has a different range.
pub(super) fn set<S: CatalogRead>(draft: &mut Draft<'_, S>, range: &RangeRow) -> Result<Reply, Halt> {
    let key = range_key(draft.shard.shard);
    match draft.get::<RangeRow>(&key)? {
        Some(known) if known == *range => Ok(Reply::done()),
        None if range.key_range().is_some() => {
            draft.put(key, range);
            Ok(Reply::done())
        }
        _ => refuse(Refusal::OutOfBounds),
    }
}

/// Reads a shard's key range. Returns the empty range if none has been set.
pub fn range_of(state: &impl CatalogRead, shard: ShardId) -> Result<RangeRow, ReadError> {
    if shard == ShardId::ROOT {
        return Ok(RangeRow::none());
    }
    Ok(read_row(state, &range_key(shard))?.unwrap_or_else(RangeRow::none))
}

/// Builds the `ShardContext` of a shard. The key range in it is read from `state`.
pub fn context_of(
    state: &impl CatalogRead,
    shard: ShardId,
    region: RegionNumber,
    release: Release,
) -> Result<ShardContext, ReadError> {
    let range = range_of(state, shard)?.key_range();
    let range = range.ok_or_else(|| contradiction(&range_key(shard), "a position of the range is too short"))?;
    Ok(ShardContext { shard, range, region, release })
}
