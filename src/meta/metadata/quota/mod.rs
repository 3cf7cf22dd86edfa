//! Divides quotas among the data shards (`docs/internals/design/quotas.md`).
//!
//! The root shard stores a quota. Each data shard holds a *slice* of it, and refuses a write that does not fit. The
//! writer's session then starts a *division*, which moves unused room between the shards, and repeats the write.
//!
//! # Invariants
//! E12: a division gives room only after every shard has answered its `TakeSlice`. So the slices of a quota never add
//! up to more than the quota.
//!
//! # Crash and cancel safety
//! A division may end at any step. Room that it has taken and not given is found by the next division.

mod division;
mod forecast;
mod owners;
mod plan;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::format::QUOTA_FORMAT;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{Amount, QuotaHolder, Shortfall};
use cairn_runtime::pause::doubled;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, CanonicalId, ShardId};
use futures::future::try_join_all;
use parking_lot::Mutex;

use self::division::{Survey, read_slices};
use self::forecast::Hints;
pub use self::forecast::{forecast, note_refusal, wants_forecast};
use self::plan::Demand;
use crate::buckets::record_configuration;
use crate::client::{MetadataClient, Route, nothing_happened};
use crate::error::MetadataError;
use crate::limits::{
    DIVISION_ATTEMPTS_MAX, DIVISION_PAUSE_FIRST, DIVISION_PAUSE_MAX, QUOTA_CALLS_AT_ONCE, QUOTA_STEP_WAIT_MAX,
};
use crate::session::WriterSession;

/// The part of a session that concerns quotas.
#[derive(Default)]
pub(crate) struct Quotas {
    /// Lets one write at a time divide a quota. Unused locks are dropped at the next use of the map.
    turns: Mutex<BTreeMap<QuotaHolder, Arc<tokio::sync::Mutex<()>>>>,
    hints: Hints,
}

impl Quotas {
    fn turn(&self, holder: &QuotaHolder) -> Arc<tokio::sync::Mutex<()>> {
        let mut turns = self.turns.lock();
        turns.retain(|_, turn| Arc::strong_count(turn) > 1);
        Arc::clone(turns.entry(holder.clone()).or_default())
    }
}

/// Makes the data shards obey the quota that the root shard stores for `holder`. Call this after each change of a
/// quota. Does nothing before the cluster has reached the format of quotas.
#[boxed]
pub async fn enforce(session: &WriterSession, holder: &QuotaHolder) -> Result<(), MetadataError> {
    let client = session.client();
    if client.format(ShardId::ROOT, step_deadline(client)).await?.format < QUOTA_FORMAT {
        return Ok(());
    }
    for attempt in 0..DIVISION_ATTEMPTS_MAX {
        let survey = Survey::read(client, holder, step_deadline(client)).await?;
        let needs_no_slices = survey.quota == Amount::UNLIMITED && !survey.is_divided();
        // Slices that look right are divided too: that ends a running division of the former quota.
        if needs_no_slices || prepared(session, survey).await?.divide(session, None, step_deadline(client)).await? {
            session.quotas().hints.clear();
            return Ok(());
        }
        pause(client, attempt).await;
    }
    Err(MetadataError::Busy { shard: ShardId::ROOT })
}

/// Returns whether the slices keep `holder` within its quota. The answer can be wrong while a division runs.
#[boxed]
pub async fn is_enforced(client: &MetadataClient, holder: &QuotaHolder) -> Result<bool, MetadataError> {
    let survey = Survey::read(client, holder, step_deadline(client)).await?;
    Ok(plan::is_within(survey.quota, &survey.slices))
}

/// Returns the data of a bucket, as quotas count it.
#[boxed]
pub async fn used_by_bucket(client: &MetadataClient, bucket: BucketId) -> Result<Amount, MetadataError> {
    let (_, slices) = read_slices(client, &QuotaHolder::Bucket(bucket), step_deadline(client)).await?;
    Ok(plan::used(&slices))
}

/// Returns the data of each bucket of an account. This also works for an account without slices.
#[boxed]
pub async fn used_by_account(client: &MetadataClient, account: &CanonicalId) -> Result<Vec<Amount>, MetadataError> {
    let mut used = Vec::new();
    for buckets in owners::buckets_of(client, account).await?.chunks(QUOTA_CALLS_AT_ONCE) {
        used.extend(try_join_all(buckets.iter().map(|bucket| used_by_bucket(client, *bucket))).await?);
    }
    Ok(used)
}

/// Handles the refusals `SliceTooSmall` and `OwnerUnknown` of `shard`. Returns `Ok` if the write should be sent again.
///
/// # Errors
/// The refusal `QuotaExceeded`, if all shards together lack the room.
pub(crate) async fn make_room(
    session: &WriterSession,
    route: Route<'_>,
    shard: ShardId,
    refusal: Refusal,
    deadline: Instant,
) -> Result<(), MetadataError> {
    if session.client().context().clock.now() >= deadline {
        return Err(MetadataError::Busy { shard });
    }
    let made = match refusal {
        Refusal::OwnerUnknown(bucket) => owners::look_up_and_name(session, bucket, deadline).await,
        Refusal::SliceTooSmall(shortfall) => enlarge_slice(session, shard, &shortfall, deadline).await,
        other => Err(MetadataError::Refused(other)),
    };
    if let (Err(MetadataError::Refused(Refusal::QuotaExceeded(_))), Route::Key(bucket, _)) = (&made, route) {
        note_refusal(session, bucket);
    }
    made.map_err(|error| match error {
        // The bucket was deleted meanwhile. This refusal makes the caller look the bucket up again.
        MetadataError::Refused(Refusal::NoSuchBucket | Refusal::NoSuchEntity) => {
            MetadataError::Refused(Refusal::UnknownBucket)
        }
        other => nothing_happened(other),
    })
}

async fn enlarge_slice(
    session: &WriterSession,
    shard: ShardId,
    shortfall: &Shortfall,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let (client, added) = (session.client(), shortfall.added);
    let turn = session.quotas().turn(&shortfall.holder);
    for attempt in 0..DIVISION_ATTEMPTS_MAX {
        let survey = Survey::read(client, &shortfall.holder, deadline).await?;
        if let Some(bound) = survey.passed_bound(added) {
            return Err(MetadataError::Refused(Refusal::QuotaExceeded(bound)));
        }
        let slice =
            survey.shards.iter().position(|known| *known == shard).ok_or(MetadataError::Unavailable { shard })?;
        if survey.slices[slice].has_room_for(added) {
            return Ok(());
        }
        let Ok(_own_turn) = turn.try_lock() else {
            // The division of another write probably brings enough room for this one.
            drop(client.context().clock.until(deadline, turn.lock()).await);
            return Ok(());
        };
        if prepared(session, survey).await?.divide(session, Some(Demand { slice, added }), deadline).await? {
            return Ok(());
        }
        pause(client, attempt).await;
    }
    Err(MetadataError::Busy { shard })
}

/// Before the first division of a quota, makes every shard count the holder's data, and reads the survey again.
async fn prepared(session: &WriterSession, survey: Survey) -> Result<Survey, MetadataError> {
    let client = session.client();
    match &survey.holder {
        _ if survey.is_divided() => return Ok(survey),
        QuotaHolder::Account(account) => owners::count_account(session, account, &survey.shards).await?,
        QuotaHolder::Bucket(bucket) => record_configuration(session, *bucket, step_deadline(client)).await.map(drop)?,
    }
    Survey::read(client, &survey.holder, step_deadline(client)).await
}

/// Waits for a random, growing time, so that two gateways stop overtaking each other's divisions.
async fn pause(client: &MetadataClient, attempt: u32) {
    let longest = doubled(DIVISION_PAUSE_FIRST, attempt, DIVISION_PAUSE_MAX);
    let context = client.context();
    context.clock.sleep(Duration::from_micros(context.entropy.below(longest.as_micros() as u64))).await;
}

fn step_deadline(client: &MetadataClient) -> Instant {
    client.context().clock.now() + QUOTA_STEP_WAIT_MAX
}
