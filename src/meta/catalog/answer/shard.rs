//! Answers queries about sessions and the usage of buckets.

use crate::apply::Halt;
use crate::keys::{ShardContext, account_slice_key, horizon_key, session_key, share_key};
use crate::query::{BucketUsage, SessionStanding, SessionState, ShareFound};
use crate::rows::{Amount, HorizonRow, QuotaHolder, SessionRow, ShareRow, Slice};
use crate::state::{CatalogRead, read_row};

/// Returns this shard's row for a session, and whether the session is fenced (all its commands are refused).
pub(super) fn session(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    query: &SessionState,
) -> Result<SessionStanding, Halt> {
    let horizon = read_row::<HorizonRow>(state, &horizon_key(shard.shard))?.unwrap_or_default().horizon;
    let row: Option<SessionRow> = read_row(state, &session_key(shard.shard, query.session))?;
    let fenced = row.is_none() && query.session < horizon;
    Ok(SessionStanding { horizon, row, fenced, ..SessionStanding::default() })
}

/// Returns this shard's row for a bucket (the "share"), which has the usage counters.
pub(super) fn usage(state: &dyn CatalogRead, shard: &ShardContext, query: &BucketUsage) -> Result<ShareFound, Halt> {
    let share = read_row(state, &share_key(shard.shard, query.bucket))?;
    Ok(ShareFound { share, ..ShareFound::default() })
}

pub(super) fn slice(state: &dyn CatalogRead, shard: &ShardContext, holder: &QuotaHolder) -> Result<Slice, Halt> {
    let slice = match holder {
        QuotaHolder::Account(account) => read_row(state, &account_slice_key(shard.shard, account))?,
        QuotaHolder::Bucket(bucket) => {
            read_row::<ShareRow>(state, &share_key(shard.shard, *bucket))?.map(|share| share.bucket_slice())
        }
    };
    Ok(slice.unwrap_or_else(|| Slice::unlimited(Amount::default())))
}
