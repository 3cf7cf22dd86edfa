//! Replaces a blob of a run by a new blob with the same bytes, for example one with another geometry.
//!
//! # Invariants
//! E3: the new blob must pass the same checks as a blob in a new run.
//! E2: the old blob moves into a new run that is held by a garbage row. So the old blob stays readable until the
//! garbage collector deletes that run.
//! D5: if the garbage collector misses some fragments of the old blob, a later scan of the disks deletes them. Each
//! fragment is stored with a *label*: the bucket, object key and id of its original run. That run no longer lists the
//! old blob, so the scan sees that the fragment is unreferenced.

use cairn_types::{BlobId, Label, RunId};

use super::blob_edit::BlobEdit;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::runs::check_blob;
use crate::command::ReplaceBlob;
use crate::keys::run_key;
use crate::reply::Refusal;
use crate::rows::{BlobPlace, GarbageRow, Holder, RunRow, run_of_replaced};
use crate::state::ReadError;

/// Replaces a blob, if a version or part still uses it.
pub(super) fn replace_blob(draft: &mut Draft<'_>, command: &ReplaceBlob) -> Result<(), Halt> {
    let ReplaceBlob { label, old, new, .. } = command;
    let Some(found) = BlobEdit::find(draft, label, *old)? else { return Err(Refusal::BlobNotUsed(*old).into()) };
    check_blob(draft, new)?;
    if is_known(draft, label, new.blob)? {
        return Err(Refusal::BlobNotIntroducible(new.blob).into());
    }
    if new.length != found.place().length {
        return refuse(Refusal::OutOfBounds);
    }
    discard_blob(draft, label, found.place());
    found.store(draft, new)?;
    Ok(())
}

/// Returns whether the id `blob` is already in use under the label's object key. The id is in use if the label's run
/// lists it, if a run has this id, or if a replaced blob with this id still waits to be deleted.
fn is_known(draft: &Draft<'_>, label: &Label, blob: BlobId) -> Result<bool, Halt> {
    let is_run = |run| Ok::<_, ReadError>(draft.get::<RunRow>(&run_key(label.bucket, &label.key, run))?.is_some());
    Ok(BlobEdit::find(draft, label, blob)?.is_some() || is_run(RunId(blob))? || is_run(run_of_replaced(blob))?)
}

/// Puts a blob on the garbage table, as a run of its own.
fn discard_blob(draft: &mut Draft<'_>, label: &Label, place: &BlobPlace) {
    let label = Label { run: run_of_replaced(place.blob), ..label.clone() };
    let row_key = run_key(label.bucket, &label.key, label.run);
    let garbage = draft.put_garbage(&GarbageRow::Run(label));
    let (holder, blobs) = (Holder::Garbage(garbage), vec![place.clone()]);
    draft.put(row_key, &RunRow { holder, length: place.length, blobs, ..RunRow::default() });
}
