//! Compares the blobs of all objects with the fragments that the disks have.
//!
//! The number of blobs in danger is normally counted from rows and the cluster map. This module checks that number
//! against the disks. The check is slow, but it is exact if the cluster is idle.
//!
//! # Invariants
//! A fragment that the catalog lists as missing counts as present only if its disk reads it back. The disk may have
//! forgotten the damage that a reader once found.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_catalog::query::{BlobCheck, BlobState, CheckBlobs, ListRuns};
use cairn_catalog::rows::BlobPlace;
use cairn_erasure::BlobLayout;
use cairn_runtime::{Instant, boxed};
use cairn_storage::{LostFragment, LostFragments, Noted, StorageError};
use cairn_types::{DiskId, FragmentId, Label, ShardId};
use futures::FutureExt;
use futures::future::try_join_all;

use crate::collector::Collector;
use crate::disks::{DiskFailure, Disks};
use crate::error::{CollectError, ShardStep};
use crate::fill::{Copy, Peers, StripeReader};
use crate::limits::{FRAGMENTS_PER_CALL, FRAGMENTS_PER_VERIFY, RUNS_PER_PAGE, VERIFY_ATTEMPTS_MAX, VERIFY_STEP_TIME};
use crate::marks::DegradedMarks;
use crate::places::BlobGroup;
use crate::restored::CheckPosition;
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

#[derive(Clone, Copy, PartialEq, Eq)]
enum Depth {
    /// The disks look fragments up in their indexes.
    Index,
    /// The disks read every fragment back.
    Data,
}

impl Collector {
    /// Asks the disks whether they have the fragments of every blob. Only checks that each fragment exists, without
    /// reading its data. Records newly found losses in the catalog, so that the fragments are rebuilt.
    #[boxed]
    pub async fn verify_redundancy(&self, deadline: Instant) -> Result<VerifiedRedundancy, CollectError> {
        let round = Round::begin(Arc::clone(&self.0), Pace::Unlimited, deadline).await?;
        Ok(Verification::new(&round, Depth::Index).walk(CheckPosition::default(), None).await?.0)
    }

    /// Like [`Collector::verify_redundancy`], but the disks read all data. That can take days, so each call does one
    /// step. Returns the counts of this step, and the position of the next step unless this was the last.
    #[boxed]
    pub async fn verify_data(
        &self,
        from: CheckPosition,
        deadline: Instant,
    ) -> Result<(VerifiedRedundancy, Option<CheckPosition>), CollectError> {
        let round = Round::begin(Arc::clone(&self.0), Pace::Unlimited, deadline).await?;
        let end = self.0.context.clock.now() + VERIFY_STEP_TIME;
        Verification::new(&round, Depth::Data).walk(from, Some(end)).await
    }
}

struct Verification<'a> {
    round: &'a Round,
    disks: Disks<'a>,
    depth: Depth,
    verified: VerifiedRedundancy,
}

impl<'a> Verification<'a> {
    fn new(round: &'a Round, depth: Depth) -> Self {
        Self { round, disks: round.disks(), depth, verified: VerifiedRedundancy::default() }
    }

    /// Checks the runs from `at` on. Begins no further page of runs after `end`.
    async fn walk(
        mut self,
        mut at: CheckPosition,
        end: Option<Instant>,
    ) -> Result<(VerifiedRedundancy, Option<CheckPosition>), CollectError> {
        let round = self.round;
        while let Some(shard) = round.shards.get(at.shards_done).copied() {
            let query = ListRuns { after: at.after, max: RUNS_PER_PAGE, ..ListRuns::default() };
            let page = round.ask(shard, ShardStep::ListRuns, query).await?.answer;
            let mut blobs = Vec::new();
            for mut run in page.runs {
                for page in 1..=run.pages {
                    run.blobs.extend(round.run_page(shard, &run.label, page).await?.unwrap_or_default());
                }
                blobs.extend(run.blobs.into_iter().map(|blob| (run.label.clone(), blob)));
            }
            self.count(shard, blobs).await?;
            at.after = page.next;
            at.shards_done += usize::from(at.after.is_empty());
            if end.is_some_and(|end| round.core.context.clock.now() >= end) {
                break;
            }
        }
        self.verified.disks_down = self.disks.down();
        Ok((self.verified, (at.shards_done < round.shards.len()).then_some(at)))
    }

    /// Asks the disks which fragments of `blobs` they have, and adds up the result. Records a lost fragment in the
    /// catalog, unless the loss is already known.
    async fn count(&mut self, shard: ShardId, blobs: Vec<(Label, BlobPlace)>) -> Result<(), CollectError> {
        let round = self.round;
        let mut present = self.find(&blobs).await?;
        if blobs.iter().any(|(_, blob)| !self.new_losses(blob, &present).is_empty()) {
            // The fragments may only have moved since the map was fetched.
            let epoch = round.places.epoch();
            round.places.refresh(&round.core, round.call_deadline()).await?;
            if round.places.epoch() != epoch {
                present = self.find(&blobs).await?;
            }
        }
        self.verified.blobs += blobs.len() as u64;
        let mut endangered = Vec::new();
        for (label, blob) in blobs {
            let geometry = blob.geometry;
            let lost = geometry.indexes().filter(|index| !present.contains(&FragmentId::new(blob.blob, *index)));
            let spare = round.places.spare_domains(BlobGroup::from(&blob), lost.collect());
            if spare != Some(geometry.parity()) || round.places.could_be_safer(BlobGroup::from(&blob)) {
                endangered.push((label, blob, spare));
            }
        }
        let is_used = still_used(round, shard, &endangered).await?;
        let marks = DegradedMarks::new(round.core.context.clone(), round.core.client.clone());
        for ((label, blob, can_lose), _) in endangered.into_iter().zip(is_used).filter(|(_, is_used)| *is_used) {
            for (disk, id) in self.new_losses(&blob, &present) {
                let noted = marks.note(&LostFragment { disk, label: label.clone(), id }).await;
                self.verified.unrecorded += u64::from(noted == Noted::Later);
            }
            if can_lose.is_some() || self.has_enough_cells(&blob).await {
                *self.verified.can_lose.entry(can_lose.unwrap_or(0)).or_default() += 1;
            } else {
                self.verified.unreadable += 1;
            }
        }
        Ok(())
    }

    /// Returns the fragments of `blobs` that are on one of their disks.
    async fn find(&self, blobs: &[(Label, BlobPlace)]) -> Result<BTreeSet<FragmentId>, CollectError> {
        let round = self.round;
        let (mut wanted, mut to_read) = (BTreeMap::<DiskId, Vec<FragmentId>>::new(), BTreeSet::new());
        for (_, blob) in blobs {
            round.places.ensure_known(&round.core, BlobGroup::from(blob), round.call_deadline()).await?;
            for (disk, index) in round.places.holders(BlobGroup::from(blob)) {
                let id = FragmentId::new(blob.blob, index);
                wanted.entry(disk).or_default().push(id);
                to_read.extend((self.depth == Depth::Data || blob.missing.contains(index)).then_some(id));
            }
        }
        let to_read = &to_read;
        let search = |(disk, ids): (DiskId, Vec<FragmentId>)| {
            let found = async move {
                match self.find_on(disk, &ids, to_read).await {
                    Ok(found) => Ok(found),
                    Err(DiskFailure::Down) => Ok(Vec::new()),
                    Err(DiskFailure::Later(error)) => Err(error),
                }
            };
            found.boxed()
        };
        let searches: Vec<_> = wanted.into_iter().map(search).collect();
        Ok(try_join_all(searches).await?.into_iter().flatten().collect())
    }

    /// Returns the fragments in `ids` that the disk has. Those in `to_read` must also be read back.
    async fn find_on(
        &self,
        disk: DiskId,
        ids: &[FragmentId],
        to_read: &BTreeSet<FragmentId>,
    ) -> Result<Vec<FragmentId>, DiskFailure> {
        let mut found = Vec::new();
        for some in ids.chunks(FRAGMENTS_PER_CALL) {
            let contained = self.disks.contained(disk, some.to_vec()).await?;
            let (unread, trusted): (Vec<_>, Vec<_>) = contained.into_iter().partition(|id| to_read.contains(id));
            found.extend(trusted);
            for few in unread.chunks(FRAGMENTS_PER_VERIFY) {
                found.extend(self.read_back(disk, few).await?);
            }
        }
        Ok(found)
    }

    async fn read_back(&self, disk: DiskId, ids: &[FragmentId]) -> Result<Vec<FragmentId>, DiskFailure> {
        for _ in 1..VERIFY_ATTEMPTS_MAX {
            match self.disks.verified(disk, ids.to_vec()).await {
                Err(DiskFailure::Later(CollectError::Disk { source: StorageError::Busy, .. })) => {}
                answered => return answered,
            }
        }
        self.disks.verified(disk, ids.to_vec()).await
    }

    /// Returns the absent fragments of a blob that the healer does not count yet, each with a disk that should have it.
    fn new_losses(&self, blob: &BlobPlace, present: &BTreeSet<FragmentId>) -> Vec<(DiskId, FragmentId)> {
        let (places, group) = (&self.round.places, BlobGroup::from(blob));
        let (holders, known, down) = (places.holders(group), places.lost_places(group), self.disks.down());
        let loss = |index| {
            let id = FragmentId::new(blob.blob, index);
            let mut disks = holders.iter().filter(|(_, held)| *held == index).map(|(disk, _)| *disk);
            let is_counted =
                known.union(blob.missing).contains(index) || disks.clone().any(|disk| down.contains(&disk));
            disks.next().filter(|_| !is_counted && !present.contains(&id)).map(|disk| (disk, id))
        };
        blob.geometry.indexes().filter_map(loss).collect()
    }

    /// Returns whether a blob with too few good fragments can still be read, thanks to the good cells of damaged ones.
    async fn has_enough_cells(&self, blob: &BlobPlace) -> bool {
        let (core, down) = (&self.round.core, self.disks.down());
        let holders = self.round.places.holders(BlobGroup::from(blob)).into_iter();
        let sources: Vec<Copy> =
            holders.filter(|(disk, _)| !down.contains(disk)).map(|(disk, index)| Copy { index, disk }).collect();
        let Ok(layout) = BlobLayout::new(blob.geometry, blob.length) else { return false };
        let peers = Peers { clock: core.context.clock.clone(), services: Arc::clone(&core.services) };
        sources.len() >= usize::from(blob.geometry.data())
            && StripeReader::new(&peers, blob.blob, layout, sources, None).is_readable().boxed().await
    }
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
