//! Updates the list of running replicators (the "roster") and the region documents. A region document is a named row in
//! the root shard with facts about the regions that this cluster is linked to.

use cairn_types::UnixMillis;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::{check_name, next_version};
use crate::command::{PutRegionDocument, ReportReplicator};
use crate::keys::{region_document_key, replicators_key};
use crate::limits::{
    REGION_DOCUMENT_BYTES_MAX, REGION_DOCUMENT_NAME_BYTES_MAX, REPLICATOR_SILENCE_MILLIS, REPLICATORS_MAX,
};
use crate::reply::Refusal;
use crate::rows::{RegionDocumentRow, ReplicatorEntry, ReplicatorRoster};

/// Records a replicator's report that it is running, and drops the replicators that have stopped reporting. If a
/// replicator joins or leaves, the roster gets a new epoch.
pub(super) fn report_replicator(draft: &mut Draft<'_>, command: &ReportReplicator) -> Result<ReplicatorRoster, Halt> {
    let now = draft.now;
    let mut roster: ReplicatorRoster = draft.get(&replicators_key())?.unwrap_or_default();
    let ids = |roster: &ReplicatorRoster| roster.members.iter().map(|member| member.id).collect::<Vec<_>>();
    let before = ids(&roster);
    // If the clock was set back, `seen` may lie in the future. Lower it to `now`. Otherwise a dead member would seem to
    // be alive until the clock has caught up.
    roster.members.iter_mut().for_each(|member| member.seen = member.seen.min(now));
    let silent_since = UnixMillis(now.0.saturating_sub(REPLICATOR_SILENCE_MILLIS));
    roster.members.retain(|member| member.id != command.id && member.seen >= silent_since);
    if !command.leaving {
        if roster.members.len() >= REPLICATORS_MAX {
            return refuse(Refusal::OutOfBounds);
        }
        roster.members.push(ReplicatorEntry { id: command.id, seen: now });
        roster.members.sort_by_key(|member| member.id);
    }
    if ids(&roster) != before {
        // The new epoch is at least the current time in milliseconds. So the epoch keeps growing even if the metadata
        // was restored to an older state.
        roster.epoch = (roster.epoch + 1).max(now.0);
    }
    draft.put(replicators_key(), &roster);
    Ok(roster)
}

/// Creates, replaces or removes a region document.
pub(super) fn put_document(draft: &mut Draft<'_>, command: &PutRegionDocument) -> Result<Option<u64>, Halt> {
    check_name(&[&command.name])?;
    let bytes = command.document.as_ref().map_or(0, |document| document.len());
    if command.name.len() > REGION_DOCUMENT_NAME_BYTES_MAX || bytes > REGION_DOCUMENT_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let key = region_document_key(&command.name);
    next_version(&command.check, draft.get::<RegionDocumentRow>(&key)?.map(|row| row.version))?;
    let Some(document) = command.document.clone() else {
        draft.delete(key);
        return Ok(None);
    };
    let version = draft.index.0;
    draft.put(key, &RegionDocumentRow { document, version, modified: draft.now, ..RegionDocumentRow::default() });
    Ok(Some(version))
}
