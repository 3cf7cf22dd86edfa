//! Compares the blobs of all objects with the fragments that the disks have.
//!
//! The number of blobs in danger is normally counted from rows and the cluster map. This module checks that number
//! against the disks. The check is slow, but it is exact if the cluster is idle.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_catalog::query::{BlobCheck, BlobState, CheckBlobs, ListRuns};
use cairn_catalog::rows::BlobPlace;
use cairn_runtime::{Instant, boxed};
use cairn_storage::{LostFragment, LostFragments, Noted};
use cairn_types::{DiskId, FragmentId, Label, ShardId};

use crate::collector::Collector;
use crate::disks::{DiskFailure, Disks};
use crate::error::{CollectError, ShardStep};
use crate::limits::{FRAGMENTS_PER_CALL, RUNS_PER_PAGE};
use crate::marks::DegradedMarks;
use crate::places::BlobGroup;
use crate::round::{Pace, Round, unexpected_answer};

/// The redundancy of all blobs, according to the disks.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct VerifiedRedundancy {
    /// Number of all blobs.
    pub blobs: u64,
    /// Blobs that cannot be read now.
    pub unreadable: u64,
    /// Counts of the readable blobs below full redundancy. The map's key is the number of fragments that a blob can
    /// still afford to lose.
    pub can_lose: BTreeMap<u8, u64>,
    /// Disks that did not answer. Their fragments count as lost.
    pub disks_down: BTreeSet<DiskId>,
    /// Number of lost fragments that could not be recorded in the catalog.
    pub unrecorded: u64,
}

impl Collector {
    /// Asks the disks whether they have the fragments of every blob. Only checks that each fragment exists, without
    /// reading its data. Records newly found losses in the catalog, so that the fragments are rebuilt.
    #[boxed]
    pub async fn verify_redundancy(&self, deadline: Instant) -> Result<VerifiedRedundancy, CollectError> {
        let round = Round::begin(Arc::clone(&self.0), Pace::Unlimited, deadline).await?;
        let disks = round.disks();
        let mut verified = VerifiedRedundancy::default();
        for shard in &round.shards {
            let mut query = ListRuns { max: RUNS_PER_PAGE, ..ListRuns::default() };
            loop {
                let page = round.ask(*shard, ShardStep::ListRuns, query.clone()).await?.answer;
                let mut blobs = Vec::new();
                for run in page.runs {
                    let further = (1..=run.pages).collect::<Vec<u32>>();
                    blobs.extend(run.blobs.into_iter().map(|blob| (run.label.clone(), blob)));
                    for page in further {
                        let found = round.run_page(*shard, &run.label, page).await?.unwrap_or_default();
                        blobs.extend(found.into_iter().map(|blob| (run.label.clone(), blob)));
                    }
                }
                count(&round, &disks, *shard, blobs, &mut verified).await?;
                query.after = page.next;
                if query.after.is_empty() {
                    break;
                }
            }
        }
        verified.disks_down = disks.down();
        Ok(verified)
    }
}

/// Asks the disks which fragments of `blobs` they have, and adds the counts to `verified`. Records a lost fragment in
/// the catalog, unless the loss is already known.
async fn count(
    round: &Round,
    disks: &Disks<'_>,
    shard: ShardId,
    blobs: Vec<(Label, BlobPlace)>,
    verified: &mut VerifiedRedundancy,
) -> Result<(), CollectError> {
    let mut wanted: BTreeMap<DiskId, Vec<FragmentId>> = BTreeMap::new();
    for (_, blob) in &blobs {
        round.places.ensure_known(&round.core, BlobGroup::from(blob), round.call_deadline()).await?;
        for (disk, index) in round.places.holders(BlobGroup::from(blob)) {
            wanted.entry(disk).or_default().push(FragmentId::new(blob.blob, index));
        }
    }
    let mut present: BTreeSet<FragmentId> = BTreeSet::new();
    for (disk, ids) in wanted {
        for some in ids.chunks(FRAGMENTS_PER_CALL) {
            match disks.contained(disk, some.to_vec()).await {
                Ok(found) => present.extend(found),
                Err(DiskFailure::Down) => break,
                Err(DiskFailure::Later(error)) => return Err(error),
            }
        }
    }
    verified.blobs += blobs.len() as u64;
    let mut endangered = Vec::new();
    for (label, blob) in blobs {
        let geometry = blob.geometry;
        let found =
            geometry.indexes().filter(|index| present.contains(&FragmentId::new(blob.blob, *index))).count() as u8;
        if found < geometry.fragments() || round.places.could_be_safer(BlobGroup::from(&blob)) {
            endangered.push((label, blob, found.checked_sub(geometry.data())));
        }
    }
    let is_used = still_used(round, shard, &endangered).await?;
    let (down, marks) = (disks.down(), DegradedMarks::new(round.core.context.clone(), round.core.client.clone()));
    for ((label, blob, can_lose), _) in endangered.into_iter().zip(is_used).filter(|(_, is_used)| *is_used) {
        for (disk, index) in round.places.whole_places(BlobGroup::from(&blob)) {
            let id = FragmentId::new(blob.blob, index);
            if !(present.contains(&id) || blob.missing.contains(index) || down.contains(&disk)) {
                let noted = marks.note(&LostFragment { disk, label: label.clone(), id }).await;
                verified.unrecorded += u64::from(noted == Noted::Later);
            }
        }
        match can_lose {
            None => verified.unreadable += 1,
            Some(can_lose) => *verified.can_lose.entry(can_lose).or_default() += 1,
        }
    }
    Ok(())
}

/// Returns for each blob whether an object still uses it. If an object was deleted during the check, its missing
/// fragments are not a loss.
async fn still_used(
    round: &Round,
    shard: ShardId,
    blobs: &[(Label, BlobPlace, Option<u8>)],
) -> Result<Vec<bool>, CollectError> {
    let mut used = Vec::new();
    for some in blobs.chunks(FRAGMENTS_PER_CALL) {
        let check = |(label, blob, _): &(Label, BlobPlace, Option<u8>)| BlobCheck {
            label: label.clone(),
            blob: blob.blob,
            ..BlobCheck::default()
        };
        let query = CheckBlobs { blobs: some.iter().map(check).collect(), ..CheckBlobs::default() };
        let states = round.ask(shard, ShardStep::CheckFragments, query).await?.answer.states;
        if states.len() != some.len() {
            return Err(unexpected_answer(shard, ShardStep::CheckFragments));
        }
        used.extend(states.iter().map(|state| *state == BlobState::Referenced));
    }
    Ok(used)
}
