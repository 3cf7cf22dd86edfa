//! Answers queries about runs (the blobs of one body or part). Also tells the caller whether fragments can be deleted.
//!
//! # Invariants
//! D5: a fragment may be deleted only if its blob is unreferenced and will stay so. Two things must be true:
//! - No run row lists the blob. Each fragment is stored with a *label* (bucket id, object key and run id), which says
//!   which run row to check.
//! - No command can add the blob later. Either the session that wrote the blob is fenced, or that session has promised
//!   not to add it (the blob is "resolved").

use bytes::Bytes;
use cairn_types::{Label, ObjectKey};

use super::entry::{rest_of, rows};
use crate::apply::{Halt, further_pages, live_session, refuse};
use crate::keys::{ObjectRowKey, ShardContext, Table, object_range, run_key, run_page_key};
use crate::limits::{BLOBS_PER_CHECK_MAX, ENTRIES_PER_QUERY_MAX, LISTED_BLOBS_MAX, ROWS_PER_QUERY_MAX};
use crate::query::{BlobCheck, BlobState, CheckBlobs, CheckedBlobs, ListRuns, ListedRun, RunBlobs, RunPage, RunsPage};
use crate::reply::Refusal;
use crate::rows::{BlobPlace, FragmentSet, Holder, RunPageRow, RunRow, run_of_replaced};
use crate::state::{CatalogRead, ReadError, contradiction, read_row, required_row};

/// Returns a run and one page of its list of blobs. Page 0 is in the run's own row, and each further page has its own
/// row.
pub(super) fn run_blobs(state: &dyn CatalogRead, shard: &ShardContext, query: &RunBlobs) -> Result<Box<RunPage>, Halt> {
    let label = &query.label;
    if !shard.range.contains(label.bucket, label.key.as_bytes()) {
        return refuse(Refusal::WrongShard);
    }
    let Some(mut run) = read_row::<RunRow>(state, &run_key(label.bucket, &label.key, label.run))? else {
        return refuse(Refusal::NoSuchKey);
    };
    let pages = run.pages.len();
    if query.page as usize > pages {
        return refuse(Refusal::OutOfBounds);
    }
    let mut blobs = std::mem::take(&mut run.blobs);
    if query.page > 0 {
        let key = run_page_key(label.bucket, &label.key, label.run, query.page);
        blobs = required_row::<RunPageRow>(state, &key)?.blobs;
    }
    let more = (query.page as usize) < pages;
    Ok(Box::new(RunPage { run, blobs, more, ..RunPage::default() }))
}

/// Returns two facts about each blob: whether its fragments can be deleted, and which of them are recorded as missing.
pub(super) fn check(state: &dyn CatalogRead, shard: &ShardContext, query: &CheckBlobs) -> Result<CheckedBlobs, Halt> {
    if query.blobs.len() > BLOBS_PER_CHECK_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let mut checked = CheckedBlobs::default();
    for blob in &query.blobs {
        let (state, missing) = check_one(state, shard, blob)?;
        checked.states.push(state);
        checked.missing.push(missing);
    }
    Ok(checked)
}

/// Returns the state of a blob and, if it is referenced, its missing fragments.
fn check_one(
    state: &dyn CatalogRead,
    shard: &ShardContext,
    check: &BlobCheck,
) -> Result<(BlobState, FragmentSet), ReadError> {
    let BlobCheck { label, blob, .. } = check;
    if !shard.range.contains(label.bucket, label.key.as_bytes()) {
        return Ok((BlobState::WrongShard, FragmentSet::EMPTY));
    }
    let run = read_row::<RunRow>(state, &run_key(label.bucket, &label.key, label.run))?;
    if let Some(run) = run
        && let Some(place) = find(state, check, &run)?
    {
        return Ok(match run.holder {
            Holder::Version(_) | Holder::Part(_) => (BlobState::Referenced, place.missing),
            Holder::Garbage(_) => (BlobState::Garbage, FragmentSet::EMPTY),
        });
    }
    // The label's run does not exist, or does not list the blob. There are four possible reasons: the
    // writer abandoned the blob, the run was deleted, another blob replaced this one, or the command that adds the blob
    // has not arrived yet. A replaced blob is kept in a garbage run of its own, whose id is derived from the blob's id.
    let is_replaced = read_row::<RunRow>(state, &run_key(label.bucket, &label.key, run_of_replaced(*blob)))?.is_some();
    let unnamed = match live_session(state, shard, blob.session)? {
        _ if is_replaced => BlobState::Garbage,
        None => BlobState::Collectable,
        Some(session) if session.is_resolved(blob.sequence) => BlobState::Collectable,
        Some(_) => BlobState::Undecided,
    };
    Ok((unnamed, FragmentSet::EMPTY))
}

/// Returns the blob's entry in the run, or `None` if the run does not contain the blob.
fn find(state: &dyn CatalogRead, check: &BlobCheck, run: &RunRow) -> Result<Option<BlobPlace>, ReadError> {
    let named = |blobs: &[BlobPlace]| blobs.iter().find(|place| place.blob == check.blob).cloned();
    if let Some(place) = named(&run.blobs) {
        return Ok(Some(place));
    }
    for page in further_pages(state, &check.label, run.pages.len()) {
        if let Some(place) = named(&page?.blobs) {
            return Ok(Some(place));
        }
    }
    Ok(None)
}

/// Lists the runs that belong to a version or part. Skips garbage runs.
pub(super) fn list_runs(state: &dyn CatalogRead, shard: &ShardContext, query: &ListRuns) -> Result<RunsPage, Halt> {
    let range = rest_of(object_range(Table::Run, &shard.range), &query.after);
    let max = (query.max as usize).clamp(1, ENTRIES_PER_QUERY_MAX);
    let mut page = RunsPage::default();
    let (mut blobs, mut last) = (0, Bytes::new());
    for (passed, row) in rows::<RunRow>(state, &range).enumerate() {
        let (key, run) = row?;
        if page.runs.len() == max || blobs >= LISTED_BLOBS_MAX || passed == ROWS_PER_QUERY_MAX {
            page.next = last;
            break;
        }
        if !matches!(run.holder, Holder::Garbage(_)) {
            blobs += run.blobs.len();
            let (label, pages) = (label_of(&key)?, run.pages.len() as u32);
            page.runs.push(ListedRun { label, blobs: run.blobs, pages, ..ListedRun::default() });
        }
        last = key;
    }
    Ok(page)
}

fn label_of(key: &Bytes) -> Result<Label, ReadError> {
    let label = ObjectRowKey::parse(key).and_then(|parsed| {
        let key = ObjectKey::parse(parsed.key.to_vec()).ok()?;
        Some(Label { bucket: parsed.bucket, key, run: parsed.run()? })
    });
    label.ok_or_else(|| contradiction(key, "the key is not that of a run"))
}
