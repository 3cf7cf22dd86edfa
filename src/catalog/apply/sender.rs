//! Decides whether a shard accepts something that arrives from another bucket.
//!
//! # Invariants
//! Once a shard has accepted an epoch from a cluster, it refuses that cluster's older epochs. A lease could not do
//! this, because a request of a replaced replicator may be delayed for any length of time. A sender never changes or
//! removes replicas that came from a third bucket.

use cairn_types::planted::Bug;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::share::Share;
use crate::command::{ArrivalSender, ArrivalTerms, SenderAccess};
use crate::keys::sender_epoch_key;
use crate::limits::{ARRIVAL_AGE_MAX_MS, ARRIVAL_AHEAD_MAX_MS, SOURCE_NAME_BYTES_MAX};
use crate::reply::Refusal;
use crate::rows::{SenderEpochRow, VersionRow, VersioningMode};
use crate::state::CatalogRead;

/// Reads the share of the bucket, like `Share::enter`. Also refuses a bucket without versioning, a request that was
/// sent too long ago, and a request from a replicator with an outdated epoch.
pub(super) fn enter<S: CatalogRead>(draft: &mut Draft<'_, S>, terms: &ArrivalTerms) -> Result<Share, Halt> {
    let share = Share::enter(draft, &terms.scope)?;
    if matches!(terms.versioning, VersioningMode::Off | VersioningMode::Suspended) {
        return refuse(Refusal::VersioningOff);
    }
    let source = &terms.sender.source;
    if source.namespace.len() + source.name.len() > SOURCE_NAME_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let sent = terms.sender.sent.0;
    if sent.saturating_add(ARRIVAL_AGE_MAX_MS) < draft.now.0 {
        return refuse(Refusal::ArrivalTooOld);
    }
    if sent > draft.now.0.saturating_add(ARRIVAL_AGE_MAX_MS) {
        return refuse(Refusal::ArrivalTooEarly);
    }
    if terms.access != SenderAccess::Restore {
        raise_epoch(draft, &terms.sender)?;
    }
    Ok(share)
}

/// Refuses a version or change whose time is too far in the future. Every later local write of the key would have to
/// get a still later time.
pub(super) fn check_not_ahead<S: CatalogRead>(draft: &Draft<'_, S>, time: u64) -> Result<(), Halt> {
    if time > draft.now.0.saturating_add(ARRIVAL_AHEAD_MAX_MS) { refuse(Refusal::ArrivalTooEarly) } else { Ok(()) }
}

/// Refuses unless the sender may change or remove an existing version.
pub(super) fn check_access(terms: &ArrivalTerms, version: &VersionRow) -> Result<(), Halt> {
    let is_allowed = match &version.replica {
        Some(replica) => replica.source == terms.sender.source,
        None => terms.access != SenderAccess::Replicas,
    };
    if is_allowed { Ok(()) } else { refuse(Refusal::VersionConflict) }
}

fn raise_epoch<S: CatalogRead>(draft: &mut Draft<'_, S>, sender: &ArrivalSender) -> Result<(), Halt> {
    let key = sender_epoch_key(draft.shard.shard, sender.source.cluster);
    let row: SenderEpochRow = draft.get(&key)?.unwrap_or_default();
    if sender.epoch < row.epoch && !Bug::OldReplicatorAccepted.is_planted() {
        return Err(Refusal::OldReplicator(row.epoch).into());
    }
    if sender.epoch > row.epoch {
        draft.put(key, &SenderEpochRow { epoch: sender.epoch, ..row });
    }
    Ok(())
}
