//! Records which fragments are missing.

use cairn_types::FragmentIndex;

use super::blob_edit::BlobEdit;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::FragmentNote;
use crate::reply::Refusal;
use crate::rows::FragmentSet;

/// Records that a fragment is no longer missing.
pub(super) fn clear(draft: &mut Draft<'_>, note: &FragmentNote) -> Result<(), Halt> {
    change(draft, note, |missing, index| {
        missing.remove(index);
    })
}

/// Records that a fragment is missing.
pub(super) fn mark(draft: &mut Draft<'_>, note: &FragmentNote) -> Result<(), Halt> {
    change(draft, note, FragmentSet::insert)
}

/// Changes the set of missing fragments of a blob with `edit`. Does nothing if no version or part uses the blob.
fn change(
    draft: &mut Draft<'_>,
    note: &FragmentNote,
    edit: impl Fn(&mut FragmentSet, FragmentIndex),
) -> Result<(), Halt> {
    let Some(found) = BlobEdit::find(draft, &note.label, note.blob)? else { return Ok(()) };
    let mut place = found.place().clone();
    let Some(index) = place.geometry.index(note.index) else { return refuse(Refusal::OutOfBounds) };
    edit(&mut place.missing, index);
    if place.missing != found.place().missing {
        found.store(draft, &place)?;
    }
    Ok(())
}
