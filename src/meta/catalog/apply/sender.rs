//! Decides whether a shard accepts a version, change or removal that replication brings from another bucket.
//!
//! # Invariants
//! Each request carries the epoch of the sending cluster's replicators, a number that grows whenever a replicator joins
//! or leaves. Once a shard has accepted an epoch, it refuses that cluster's older epochs. This shuts out a replicator
//! that has been replaced. Waiting for a timeout would not be enough, because that replicator's requests can be delayed
//! for any length of time.
//!
//! A sender can change or remove a replica only if the replica came from the sender's own bucket, or if this bucket has
//! adopted the replica and sends it to the sender.

use cairn_types::planted::Bug;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::share::Share;
use crate::command::{ArrivalSender, ArrivalTerms, SenderAccess};
use crate::format::SECOND_COPY_FORMAT;
use crate::keys::sender_epoch_key;
use crate::limits::{ARRIVAL_AGE_MAX_MS, ARRIVAL_AHEAD_MAX_MS, IMPORT_AHEAD_MAX_MS, SOURCE_NAME_BYTES_MAX};
use crate::reply::Refusal;
use crate::rows::{SenderEpochRow, VersionRow, VersioningMode};

/// Reads this shard's row for the bucket (the "share"), like `Share::enter`. Also refuses a bucket without versioning,
/// a request whose sending time is too far from the shard's time, and a request from a replicator with an outdated
/// epoch. An import needs none of these checks, because the configuration version shuts it out after its migration.
pub(super) fn enter(draft: &mut Draft<'_>, terms: &ArrivalTerms) -> Result<Share, Halt> {
    let share = Share::enter(draft, &terms.scope)?;
    if terms.access == SenderAccess::Import {
        return Ok(share);
    }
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

/// Refuses a version or change whose time is too far in the future. If it were accepted, all later writes of the key
/// would get times in the future too, because each must be newer than the one before.
pub(super) fn check_not_ahead(draft: &Draft<'_>, terms: &ArrivalTerms, time: u64) -> Result<(), Halt> {
    let ahead_max = if terms.access == SenderAccess::Import { IMPORT_AHEAD_MAX_MS } else { ARRIVAL_AHEAD_MAX_MS };
    if time > draft.now.0.saturating_add(ahead_max) { refuse(Refusal::ArrivalTooEarly) } else { Ok(()) }
}

/// Refuses unless the sender is allowed to change or remove `version`. A replica accepts changes from its source. For
/// an adopted replica, and for a version that was written in this bucket, `terms.access` decides.
pub(super) fn check_access(draft: &Draft<'_>, terms: &ArrivalTerms, version: &VersionRow) -> Result<(), Halt> {
    let is_allowed = match &version.replica {
        Some(replica)
            if replica.source != terms.sender.source && terms.sender.adopted.contains(&replica.source.cluster) =>
        {
            terms.access != SenderAccess::Replicas && draft.has_reached(SECOND_COPY_FORMAT)?
        }
        Some(replica) => replica.source == terms.sender.source,
        None => terms.access != SenderAccess::Replicas,
    };
    if is_allowed { Ok(()) } else { refuse(Refusal::VersionConflict) }
}

fn raise_epoch(draft: &mut Draft<'_>, sender: &ArrivalSender) -> Result<(), Halt> {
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
