//! Keeps a shard's records of its objects on tiers, with their queues and counts.
//!
//! # Invariants
//! An object is in a used state exactly while one version names it. Only a `Deletable` object is deleted from its tier,
//! and that state is final. The rows belong to the shard, so they outlive their bucket. The mark of a loss stays
//! through restores and renames, and goes when the object becomes unused.

use cairn_types::{BucketId, ObjectKey, UnixMillis, VersionOrder};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::{AdvanceTierObject, NoteTierLoss, TierFinding, TierStep};
use crate::keys::{tier_object_key, tier_queue_key};
use crate::limits::TIER_KEY_NAME_BYTES_MAX;
use crate::reply::Refusal;
use crate::rows::{TierCounts, TierLoss, TierObject, TierObjectRow, TierObjectState, TierPlace};
use crate::state::{ReadError, contradiction};

/// Takes one step with an object that no version uses.
pub(super) fn advance(draft: &mut Draft<'_>, command: &AdvanceTierObject) -> Result<(), Halt> {
    use TierObjectState::{Deletable, Intent, Kept};
    let before = find(draft, &command.object)?;
    let age = before.as_ref().map_or(0, |row| draft.trusted_now.0.saturating_sub(row.time.0));
    let state = match (&command.step, before.as_ref().map(|row| row.state)) {
        (TierStep::Renew, Some(Intent)) => Some(Intent),
        (TierStep::Abandon(wait), Some(Intent)) | (TierStep::Release(wait), Some(Kept)) if age >= *wait => {
            Some(Deletable)
        }
        (TierStep::Keep, None | Some(Intent)) => Some(Kept),
        (TierStep::Forget, None | Some(Deletable)) => None,
        _ => return refuse(Refusal::SourceChanged),
    };
    let row = before.unwrap_or_else(|| TierObjectRow { object: command.object.clone(), ..TierObjectRow::default() });
    let after = state.map(|state| TierObjectRow { state, time: draft.now, ..row });
    Ok(replace(draft, &command.object, after)?)
}

/// Sets or removes the mark of a loss. An object that no version uses gets no mark.
pub(super) fn note_loss(draft: &mut Draft<'_>, command: &NoteTierLoss) -> Result<(), Halt> {
    let Some(row) = find(draft, &command.object)?.filter(|row| row.state.is_used()) else {
        return refuse(Refusal::SourceChanged);
    };
    let loss = match command.finding {
        TierFinding::Lost(kind) => Some(TierLoss { kind, noted: draft.index }),
        TierFinding::Whole(noted) if row.loss.is_none_or(|loss| loss.noted == noted) => None,
        TierFinding::Whole(_) => return refuse(Refusal::SourceChanged),
    };
    Ok(replace(draft, &command.object, Some(TierObjectRow { loss, ..row }))?)
}

/// Reads the row of an object that a command names.
pub(super) fn find(draft: &Draft<'_>, object: &TierObject) -> Result<Option<TierObjectRow>, Halt> {
    if !(1..=TIER_KEY_NAME_BYTES_MAX).contains(&object.tier.len()) || object.tier.contains('\0') {
        return refuse(Refusal::OutOfBounds);
    }
    Ok(draft.get(&tier_object_key(draft.shard.shard, &object.tier, object.id))?)
}

/// Records that a version uses the object of `place`, and queues the work that the version waits for.
pub(super) fn mark_used(
    draft: &mut Draft<'_>,
    place: &TierPlace,
    bucket: BucketId,
    key: &ObjectKey,
    order: VersionOrder,
) -> Result<(), ReadError> {
    let row = used_row(draft, place, bucket, key, order)?;
    replace(draft, &place.object, Some(row))
}

/// Returns the row that [`mark_used`] writes.
pub(super) fn used_row(
    draft: &Draft<'_>,
    place: &TierPlace,
    bucket: BucketId,
    key: &ObjectKey,
    order: VersionOrder,
) -> Result<TierObjectRow, ReadError> {
    let (state, time) = match &place.restore {
        None if !place.recalled => (TierObjectState::Used, UnixMillis(0)),
        Some(restore) if !restore.ongoing => (TierObjectState::Restored, restore.expires),
        None => (TierObjectState::Recalled, draft.now),
        Some(_) => (TierObjectState::Wanted, draft.now),
    };
    let (object, key) = (place.object.clone(), key.clone());
    let before = draft.get::<TierObjectRow>(&tier_object_key(draft.shard.shard, &object.tier, object.id))?;
    let TierObjectRow { loss, upload, .. } = before.unwrap_or_default();
    Ok(TierObjectRow { object, state, time, bucket, key, order, loss, upload, ..Default::default() })
}

/// Records that the version of an object has been removed, or has other bytes from now on.
pub(super) fn mark_unused(draft: &mut Draft<'_>, object: &TierObject) -> Result<(), ReadError> {
    let before = draft.get::<TierObjectRow>(&tier_object_key(draft.shard.shard, &object.tier, object.id))?;
    let upload = before.and_then(|row| row.upload);
    let row = TierObjectRow {
        object: object.clone(),
        state: TierObjectState::Kept,
        time: draft.now,
        upload,
        ..Default::default()
    };
    replace(draft, object, Some(row))
}

/// Writes or removes the row of an object. A command may call this only once for each object.
pub(super) fn replace(
    draft: &mut Draft<'_>,
    object: &TierObject,
    after: Option<TierObjectRow>,
) -> Result<(), ReadError> {
    let shard = draft.shard.shard;
    let key = tier_object_key(shard, &object.tier, object.id);
    let queue_key = |row: &TierObjectRow| {
        (row.state != TierObjectState::Used)
            .then(|| tier_queue_key(shard, &object.tier, row.state, row.time, object.id))
    };
    let queued = after.as_ref().and_then(queue_key);
    if let Some(before) = draft.get::<TierObjectRow>(&key)? {
        let subtracted = draft.tier_counts(&object.tier)?.subtract(&TierCounts::of(&before));
        subtracted.ok_or_else(|| contradiction(&key, "a counter would fall below zero"))?;
        if let Some(old) = queue_key(&before).filter(|old| Some(old) != queued.as_ref()) {
            draft.delete(old);
        }
    }
    let Some(after) = after else {
        draft.delete(key);
        return Ok(());
    };
    draft.tier_counts(&object.tier)?.add(&TierCounts::of(&after));
    draft.put(key, &after);
    if let Some(queued) = queued {
        draft.put(queued, &after);
    }
    Ok(())
}
