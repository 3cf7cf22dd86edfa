//! Removes the rows of runs after the garbage collector has deleted their fragments.

use cairn_types::Label;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use crate::command::GarbageDone;
use crate::keys::{garbage_key, run_key, run_page_key};
use crate::limits::GARBAGE_DONE_MAX;
use crate::reply::Refusal;
use crate::rows::{GarbageId, GarbageRow, Holder, RunRow};
use crate::state::contradiction;

/// Removes runs whose fragments have been deleted. Refuses a garbage row that stands for a whole upload or bucket. The
/// command `UnrollGarbage` must first split such a row into one garbage row for each run.
pub(super) fn done(draft: &mut Draft<'_>, command: &GarbageDone) -> Result<(), Halt> {
    if command.rows.len() > GARBAGE_DONE_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let mut rows = command.rows.clone();
    rows.sort_unstable();
    rows.dedup();
    for id in rows {
        match draft.get(&garbage_key(draft.shard.shard, id))? {
            None => {}
            Some(GarbageRow::Run(label)) => remove_run(draft, id, &label)?,
            Some(GarbageRow::Upload(_) | GarbageRow::Bucket(_)) => return refuse(Refusal::OutOfBounds),
        }
    }
    Ok(())
}

fn remove_run(draft: &mut Draft<'_>, id: GarbageId, label: &Label) -> Result<(), Halt> {
    let key = run_key(label.bucket, &label.key, label.run);
    let row: RunRow = draft.required(&key)?;
    if row.holder != Holder::Garbage(id) {
        return Err(contradiction(&key, "the run is held by another holder").into());
    }
    for (page, _) in (1u32..).zip(&row.pages) {
        draft.delete(run_page_key(label.bucket, &label.key, label.run, page));
    }
    draft.delete(key);
    draft.delete(garbage_key(draft.shard.shard, id));
    Ok(())
}
