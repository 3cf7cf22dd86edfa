//! Predicts that a quota will refuse a write, so that the body need not be read. The write's command has the last word.

use std::collections::BTreeMap;

use cairn_catalog::query::{BucketUsage, FindSlice};
use cairn_catalog::rows::{Amount, QuotaBound, QuotaHolder};
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ObjectKey};
use parking_lot::Mutex;

use super::division::Survey;
use super::owners::look_up_and_name;
use crate::client::Route;
use crate::error::MetadataError;
use crate::limits::{FORECAST_BYTES_MIN, FORECAST_WAIT_MAX, QUOTA_HINT_AGE_MAX, QUOTA_HINTS_MAX};
use crate::session::WriterSession;

/// The recent experience of this process with each bucket, and the time at which it expires.
#[derive(Default)]
pub(super) struct Hints(Mutex<BTreeMap<BucketId, (Hint, Instant)>>);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Hint {
    /// The bucket has no quota, or its shard does not answer.
    SkipForecasts,
    /// A quota has refused a write.
    Full,
}

impl Hints {
    pub(super) fn note(&self, bucket: BucketId, hint: Hint, now: Instant) {
        let mut hints = self.0.lock();
        if hints.len() >= QUOTA_HINTS_MAX {
            hints.clear();
        }
        hints.insert(bucket, (hint, now + QUOTA_HINT_AGE_MAX));
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}

/// Returns whether a [`forecast`] is worth its cost for a body of this length.
pub fn wants_forecast(session: &WriterSession, bucket: BucketId, length: u64) -> bool {
    let hint = session.quotas().hints.0.lock().get(&bucket).copied();
    match hint.filter(|(_, until)| session.client().context().clock.now() < *until) {
        Some((hint, _)) => hint == Hint::Full,
        None => length >= FORECAST_BYTES_MIN,
    }
}

/// Returns the bound that a write to `key` would pass now; `None` also if the shards do not answer in time.
#[boxed]
pub async fn forecast(session: &WriterSession, bucket: BucketId, key: &ObjectKey, added: Amount) -> Option<QuotaBound> {
    let clock = &session.client().context().clock;
    let found = find_passed_bound(session, bucket, key, added, clock.now() + FORECAST_WAIT_MAX).await;
    found.unwrap_or_else(|error| {
        tracing::debug!(%error, "a quota could not be checked before the body");
        session.quotas().hints.note(bucket, Hint::SkipForecasts, clock.now());
        None
    })
}

/// Records that a quota has refused a write to `bucket`.
pub fn note_refusal(session: &WriterSession, bucket: BucketId) {
    metrics::counter!("cairn_quota_refusals_total").increment(1);
    session.quotas().hints.note(bucket, Hint::Full, session.client().context().clock.now());
}

async fn find_passed_bound(
    session: &WriterSession,
    bucket: BucketId,
    key: &ObjectKey,
    added: Amount,
    deadline: Instant,
) -> Result<Option<QuotaBound>, MetadataError> {
    let (client, route) = (session.client(), Route::Key(bucket, key.as_bytes()));
    // Every format knows this query. The other calls follow only from fields that need the format of quotas.
    let mut share = client.query(route, BucketUsage { bucket }, deadline).await?.share.unwrap_or_default();
    if share.awaits_owner {
        look_up_and_name(session, bucket, deadline).await?;
        share = client.query(route, BucketUsage { bucket }, deadline).await?.share.unwrap_or_default();
    }
    let mut slices = vec![(share.bucket_slice(), QuotaHolder::Bucket(bucket))];
    if let Some(holder) = share.counted_for.map(QuotaHolder::Account) {
        slices.push((client.query(route, FindSlice { holder: holder.clone() }, deadline).await?, holder));
    }
    if slices.iter().all(|(slice, _)| slice.granted == Amount::UNLIMITED) {
        session.quotas().hints.note(bucket, Hint::SkipForecasts, client.context().clock.now());
    }
    for (slice, holder) in slices {
        if !slice.has_room_for(added)
            && let Some(bound) = Survey::read(client, &holder, deadline).await?.passed_bound(added)
        {
            return Ok(Some(bound));
        }
    }
    Ok(None)
}
