//! Edits the entry of one blob in a run (the list of blobs of one body). The entry, a `BlobPlace`, names the blob's
//! placement group and its missing fragments.
//!
//! # Invariants
//! E8: two other kinds of row are derived from these entries, and always agree with them:
//! - The run's `DegradedRow` lists the blobs that have missing fragments.
//! - The shard counts the blobs of each placement group. Runs that are garbage are not counted.

use cairn_types::planted::Bug;
use cairn_types::{BlobId, Label};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::runs::{degraded_blob, further_pages};
use crate::keys::{degraded_key, run_key, run_page_key};
use crate::limits::BLOBS_PER_PAGE;
use crate::reply::Refusal;
use crate::rows::{BlobPlace, DegradedRow, Holder, RunPageRow, RunRow};
use crate::state::ReadError;

/// A blob in a live run. A run is *live* if it belongs to a version or part.
pub(super) struct BlobEdit<'a> {
    label: &'a Label,
    run: RunRow,
    /// A long run continues its list of blobs in further rows, called pages. This is the number and content of the page
    /// that lists the blob, or `None` if the run's own row lists it.
    page: Option<(u32, RunPageRow)>,
    /// Position of the blob in the run's row or in the page.
    slot: usize,
}

impl<'a> BlobEdit<'a> {
    /// Finds a blob. Returns `None` if the run is garbage or gone, or does not contain the blob.
    pub(super) fn find(draft: &Draft<'_>, label: &'a Label, blob: BlobId) -> Result<Option<Self>, Halt> {
        if !draft.shard.range.contains(label.bucket, label.key.as_bytes()) {
            return refuse(Refusal::WrongShard);
        }
        let row = draft.get::<RunRow>(&run_key(label.bucket, &label.key, label.run))?;
        let is_held = |run: &RunRow| !matches!(run.holder, Holder::Garbage(_)) || Bug::SwappedIntoGarbage.is_planted();
        let Some(run) = row.filter(is_held) else { return Ok(None) };
        let position = |blobs: &[BlobPlace]| blobs.iter().position(|place| place.blob == blob);
        if let Some(slot) = position(&run.blobs) {
            return Ok(Some(Self { label, run, page: None, slot }));
        }
        for (number, page) in (1..).zip(further_pages(draft.state, label, run.pages.len())) {
            let page = page?;
            if let Some(slot) = position(&page.blobs) {
                return Ok(Some(Self { label, run, page: Some((number, page)), slot }));
            }
        }
        Ok(None)
    }

    /// Returns the blob's entry as it was before the command.
    pub(super) fn place(&self) -> &BlobPlace {
        match &self.page {
            None => &self.run.blobs[self.slot],
            Some((_, page)) => &page.blobs[self.slot],
        }
    }

    /// Replaces the blob's entry with `after`, and updates the blob counts of the placement groups and the run's
    /// `DegradedRow`.
    pub(super) fn store(mut self, draft: &mut Draft<'_>, after: &BlobPlace) -> Result<(), ReadError> {
        let Label { bucket, key, run } = self.label;
        let before = self.place().clone();
        draft.uncount_blob(&before)?;
        draft.count_blob(after)?;
        if !before.missing.is_empty() || !after.missing.is_empty() {
            self.update_degraded_row(draft, after)?;
        }
        self.run.degraded += u32::from(!after.missing.is_empty());
        self.run.degraded -= u32::from(!before.missing.is_empty());
        match &mut self.page {
            None => self.run.blobs[self.slot] = after.clone(),
            Some((number, page)) => {
                page.blobs[self.slot] = after.clone();
                draft.put(run_page_key(*bucket, key, *run, *number), page);
            }
        }
        draft.put(run_key(*bucket, key, *run), &self.run);
        Ok(())
    }

    fn update_degraded_row(&self, draft: &mut Draft<'_>, after: &BlobPlace) -> Result<(), ReadError> {
        let row_key = degraded_key(draft.shard.shard, self.label.bucket, &self.label.key, self.label.run);
        let mut row: DegradedRow = draft.get(&row_key)?.unwrap_or_default();
        let ordinal = self.ordinal();
        row.blobs.retain(|blob| blob.ordinal != ordinal);
        if !after.missing.is_empty() {
            let place = row.blobs.partition_point(|blob| blob.ordinal < ordinal);
            row.blobs.insert(place, degraded_blob(ordinal, after));
        }
        match row.blobs.is_empty() {
            true => draft.delete(row_key),
            false => draft.put(row_key, &row),
        }
        Ok(())
    }

    /// Returns the position of the blob in the run.
    fn ordinal(&self) -> u32 {
        let page = self.page.as_ref().map_or(0, |(number, _)| *number);
        page * BLOBS_PER_PAGE as u32 + self.slot as u32
    }
}
