//! Runs (the lists of blobs of bodies). Each run is added to the metadata ("introduced") once and has one holder.
//!
//! # Invariants
//! E2: the row of a run names its holder. Giving the run to another holder changes that row and nothing else.
//! E3: a blob is introduced once, and only by a command of the live session that wrote it. The blob's sequence number
//! must be at or above `SessionRow::blob_floor`, or be listed in `SessionRow::blob_exceptions`. Every other blob is
//! called "resolved": the session has promised not to add it, and the shard refuses it.

use std::collections::BTreeSet;

use bytes::Bytes;
use cairn_types::{BucketId, Label, ObjectKey, RunId};

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::KeyScope;
use crate::keys::{degraded_key, run_key, run_page_key};
use crate::limits::{BLOBS_PER_PAGE, BLOBS_PER_RUN_MAX};
use crate::reply::Refusal;
use crate::rows::{BlobPlace, DegradedBlob, DegradedRow, GarbageRow, Holder, RunPageRow, RunRow, StagedRun};
use crate::state::{CatalogRead, ReadError, contradiction, required_row};

/// Writes the rows of a staged run (one whose fragments are already on disk) and makes `holder` its holder.
///
/// The run's own row lists the first `BLOBS_PER_PAGE` blobs, and overflow pages list the rest. Every blob is added to
/// the counts of its placement group. Blobs with missing fragments are also listed in a `DegradedRow`.
pub(super) fn introduce(
    draft: &mut Draft<'_>,
    scope: &KeyScope,
    staged: &StagedRun,
    holder: Holder,
) -> Result<(), Halt> {
    check_introducible(draft, staged)?;
    let key = run_key(scope.bucket, &scope.key, staged.run);
    if draft.get::<RunRow>(&key)?.is_some() {
        return Err(Refusal::BlobNotIntroducible(staged.run.0).into());
    }
    for blob in &staged.blobs {
        draft.count_blob(blob)?;
    }
    let degraded = degraded_blobs(&staged.blobs);
    let mut pages = staged.blobs.chunks(BLOBS_PER_PAGE);
    let first = pages.next().unwrap_or_default();
    let mut row = RunRow {
        holder,
        length: staged.length(),
        blobs: first.to_vec(),
        degraded: degraded.len() as u32,
        ..RunRow::default()
    };
    let mut offset: u64 = first.iter().map(|blob| blob.length).sum();
    for (page, blobs) in (1u32..).zip(pages) {
        row.pages.push(offset);
        offset += blobs.iter().map(|blob| blob.length).sum::<u64>();
        let page_row = RunPageRow { blobs: blobs.to_vec(), ..RunPageRow::default() };
        draft.put(run_page_key(scope.bucket, &scope.key, staged.run, page), &page_row);
    }
    draft.put(key, &row);
    if !degraded.is_empty() {
        let row = DegradedRow { blobs: degraded, ..DegradedRow::default() };
        draft.put(degraded_key(draft.shard.shard, scope.bucket, &scope.key, staged.run), &row);
    }
    Ok(())
}

/// Refuses a run that is empty or too large, lists a blob twice, or fails `check_blob` for one of its blobs.
fn check_introducible(draft: &Draft<'_>, staged: &StagedRun) -> Result<(), Halt> {
    let total = staged.blobs.iter().try_fold(0u64, |sum, blob| sum.checked_add(blob.length));
    if !(1..=BLOBS_PER_RUN_MAX).contains(&staged.blobs.len()) || total.is_none() {
        return refuse(Refusal::OutOfBounds);
    }
    if staged.run.0.session != draft.session {
        return Err(Refusal::BlobNotIntroducible(staged.run.0).into());
    }
    let mut seen = BTreeSet::new();
    for place in &staged.blobs {
        if !seen.insert(place.blob.sequence) {
            return Err(Refusal::BlobNotIntroducible(place.blob).into());
        }
        check_blob(draft, place)?;
    }
    Ok(())
}

/// Refuses a blob that belongs to another session, is resolved (see the module comment), is empty, or lists a missing
/// fragment that its geometry does not have.
pub(super) fn check_blob(draft: &Draft<'_>, place: &BlobPlace) -> Result<(), Halt> {
    if place.blob.session != draft.session || draft.session_row.is_resolved(place.blob.sequence) {
        return Err(Refusal::BlobNotIntroducible(place.blob).into());
    }
    let fragments = place.geometry.fragments();
    if place.length == 0 || place.missing.numbers().any(|number| number >= fragments) {
        return refuse(Refusal::OutOfBounds);
    }
    Ok(())
}

fn degraded_blobs(blobs: &[BlobPlace]) -> Vec<DegradedBlob> {
    let missing = (0u32..).zip(blobs).filter(|(_, blob)| !blob.missing.is_empty());
    missing.map(|(ordinal, blob)| degraded_blob(ordinal, blob)).collect()
}

/// Builds the `DegradedRow` entry for a blob with missing fragments. `ordinal` is the blob's position in its run.
pub(super) fn degraded_blob(ordinal: u32, blob: &BlobPlace) -> DegradedBlob {
    DegradedBlob {
        blob: blob.blob,
        ordinal,
        group: blob.group,
        group_epoch: blob.group_epoch,
        geometry: blob.geometry,
        missing: blob.missing,
        ..DegradedBlob::default()
    }
}

/// Transfers a run to a new holder. `key` is the row key of the run. `from` must be the current holder.
pub(super) fn change_holder(
    draft: &mut Draft<'_>,
    key: &Bytes,
    from: &Holder,
    to: Holder,
) -> Result<RunRow, ReadError> {
    let mut row: RunRow = draft.required(key)?;
    if row.holder != *from {
        return Err(contradiction(key, "the run is held by another holder"));
    }
    row.holder = to;
    draft.put(key.clone(), &row);
    Ok(row)
}

/// Reads the overflow pages of a run in order. They list the blobs that do not fit in the run's own row.
pub(crate) fn further_pages<'a>(
    state: &'a dyn CatalogRead,
    label: &'a Label,
    pages: usize,
) -> impl Iterator<Item = Result<RunPageRow, ReadError>> + 'a {
    let key = |page| run_page_key(label.bucket, &label.key, label.run, page);
    (1..=pages as u32).map(move |page| required_row(state, &key(page)))
}

/// Puts a run on the garbage table, and subtracts its blobs from the blob counts of the placement groups.
pub(super) fn discard(
    draft: &mut Draft<'_>,
    bucket: BucketId,
    key: &ObjectKey,
    run: RunId,
    holder: &Holder,
) -> Result<(), ReadError> {
    let label = Label { bucket, key: key.clone(), run };
    let garbage = draft.put_garbage(&GarbageRow::Run(label.clone()));
    let row_key = run_key(bucket, key, run);
    let mut row: RunRow = draft.required(&row_key)?;
    if row.holder != *holder {
        return Err(contradiction(&row_key, "the run is held by another holder"));
    }
    row.holder = Holder::Garbage(garbage);
    for blob in &row.blobs {
        draft.uncount_blob(blob)?;
    }
    for page in further_pages(draft.state, &label, row.pages.len()) {
        for blob in &page?.blobs {
            draft.uncount_blob(blob)?;
        }
    }
    if row.degraded > 0 {
        row.degraded = 0;
        draft.delete(degraded_key(draft.shard.shard, bucket, key, run));
    }
    draft.put(row_key, &row);
    Ok(())
}
