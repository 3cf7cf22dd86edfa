//! Corrects the rows of blobs whose missing fragments became durable late.
//!
//! A gateway may publish a blob before all of its fragments are durable. The gateway lists the other fragments as
//! missing, and corrects the list when they become durable. If the gateway crashes in between, the blob wrongly counts
//! as degraded. This module asks the disks whether they have such fragments.
//!
//! # Invariants
//! A fragment is recorded as present only after its disk has read the entire fragment back. This keeps the counts of
//! degraded blobs correct (E8 in `docs/internals/invariants.md`). If the disk already knows that a fragment is damaged,
//! it does not read the fragment again.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_catalog::command::{ClearDegraded, FragmentNote};
use cairn_catalog::query::{DegradedEntry, DegradedPage, ListDegraded};
use cairn_catalog::rows::DegradedBlob;
use cairn_types::{DiskId, FragmentId, ShardId};

use crate::disks::{DiskFailure, Disks};
use crate::error::{CollectError, ShardStep};
use crate::limits::{DEGRADED_PER_PAGE, FRAGMENTS_PER_CALL, FRAGMENTS_PER_VERIFY};
use crate::places::BlobGroup;
use crate::report::CollectionReport;
use crate::round::Round;

/// Checks the degraded blobs of every shard, and corrects their rows if a fragment that is listed as missing exists
/// after all. If `pages` is set, checks at most that many pages per shard, and the next call resumes where this one
/// stopped.
pub(crate) async fn clear(round: &Round, pages: Option<u32>) -> CollectionReport {
    let mut collected = CollectionReport::default();
    let disks = round.disks();
    for shard in &round.shards {
        let result = clear_shard(round, &disks, *shard, pages, &mut collected).await;
        collected.take(result);
    }
    collected.disks_down.extend(disks.down());
    collected
}

async fn clear_shard(
    round: &Round,
    disks: &Disks<'_>,
    shard: ShardId,
    pages: Option<u32>,
    collected: &mut CollectionReport,
) -> Result<(), CollectError> {
    let mut after = match pages {
        None => Bytes::new(),
        Some(_) => round.core.progress(shard, |progress| progress.degraded_after.clone()),
    };
    for _ in 0..pages.unwrap_or(u32::MAX) {
        let page = list(round, shard, after).await?;
        after = page.next.clone();
        for (disk, suspects) in suspects(round, page.entries, collected).await? {
            let result = clear_on(round, disks, shard, disk, suspects, collected).await;
            collected.take(result);
        }
        if after.is_empty() {
            break;
        }
    }
    if pages.is_some() {
        round.core.progress(shard, |progress| progress.degraded_after = after);
    }
    Ok(())
}

async fn list(round: &Round, shard: ShardId, after: Bytes) -> Result<DegradedPage, CollectError> {
    let step = ShardStep::ListDegraded;
    let query = ListDegraded { after, max: DEGRADED_PER_PAGE, ..ListDegraded::default() };
    Ok(round.ask(shard, step, query).await?.answer)
}

/// A fragment that is listed as missing. If its disk does have the fragment, `note` is sent to the catalog.
struct Suspect {
    id: FragmentId,
    note: FragmentNote,
}

/// Returns the fragments that are listed as missing in `entries`, grouped by the disk that should have them.
async fn suspects(
    round: &Round,
    entries: Vec<DegradedEntry>,
    collected: &mut CollectionReport,
) -> Result<BTreeMap<DiskId, Vec<Suspect>>, CollectError> {
    let mut suspects: BTreeMap<DiskId, Vec<Suspect>> = BTreeMap::new();
    for entry in entries {
        for blob in &entry.blobs {
            let blob_group = BlobGroup { group: blob.group, epoch: blob.group_epoch, geometry: blob.geometry };
            match round.places.ensure_known(&round.core, blob_group, round.call_deadline()).await {
                Ok(()) => {}
                Err(error @ CollectError::UnknownGroup { .. }) => {
                    collected.fail(error);
                    continue;
                }
                Err(error) => return Err(error),
            }
            for (disk, id) in missing(round, blob_group, blob) {
                let (label, index) = (entry.label.clone(), id.index.get());
                let note = FragmentNote { label, blob: blob.blob, index, ..FragmentNote::default() };
                suspects.entry(disk).or_default().push(Suspect { id, note });
            }
        }
    }
    Ok(suspects)
}

fn missing(round: &Round, blob_group: BlobGroup, blob: &DegradedBlob) -> Vec<(DiskId, FragmentId)> {
    let disks = round.places.disks_of(blob_group).into_iter();
    let missing = disks.filter(|(_, index)| blob.missing.contains(*index));
    missing.map(|(disk, index)| (disk, FragmentId::new(blob.blob, index))).collect()
}

async fn clear_on(
    round: &Round,
    disks: &Disks<'_>,
    shard: ShardId,
    disk: DiskId,
    suspects: Vec<Suspect>,
    collected: &mut CollectionReport,
) -> Result<(), CollectError> {
    for some in suspects.chunks(FRAGMENTS_PER_CALL) {
        let ids = some.iter().map(|suspect| suspect.id).collect();
        let present = match present(disks, disk, ids).await {
            Ok(present) => present,
            Err(DiskFailure::Down) => return Ok(()),
            Err(DiskFailure::Later(error)) => return Err(error),
        };
        for suspect in some.iter().filter(|suspect| present.contains(&suspect.id)) {
            let command = ClearDegraded(suspect.note.clone());
            round.submit(shard, ShardStep::ClearDegraded, command).await?;
            collected.cleared += 1;
        }
    }
    Ok(())
}

/// Returns the fragments that the disk has and can read back. Starts with a cheap existence check, because most of the
/// fragments do not exist.
async fn present(disks: &Disks<'_>, disk: DiskId, ids: Vec<FragmentId>) -> Result<BTreeSet<FragmentId>, DiskFailure> {
    let mut present = BTreeSet::new();
    for some in disks.contained(disk, ids).await?.chunks(FRAGMENTS_PER_VERIFY) {
        present.extend(disks.verified(disk, some.to_vec()).await?);
    }
    Ok(present)
}
