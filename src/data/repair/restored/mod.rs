//! The check after a restore: compares metadata that was restored from a backup with the disks, which have changed
//! since that backup. Metadata that was recovered from a single member may be just as old, and gets the same check.
//!
//! A blob's fragments may be missing from their places for three reasons:
//!
//! 1. The places have moved. The fragments are on other disks, and the map is corrected.
//! 2. The blob was re-encoded. Its bytes are now in a blob that was written after the backup. The check reads the bytes
//!    from that blob and stores them as a new blob.
//! 3. The object was deleted or overwritten, or too many disks are lost. The object is named in the report.
//!
//! # Crash
//! The check deletes no fragment, and may be repeated at any time.

mod names;
mod successors;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_catalog::command::{FragmentNote, MarkDegraded};
use cairn_catalog::query::ListRuns;
use cairn_catalog::rows::BlobPlace;
use cairn_metadata::MetadataError;
use cairn_placement::StrayFragments;
use cairn_runtime::{Instant, boxed};
use cairn_types::{DiskId, FragmentId, GroupId, Label, ShardId};
use futures::future::try_join_all;

pub use self::names::LostObject;
use crate::collector::Collector;
use crate::disks::{DiskFailure, Disks};
use crate::error::{CollectError, ShardStep};
use crate::garbage;
use crate::limits::{
    CHECK_STEP_TIME, FRAGMENTS_PER_CALL, RUNS_PER_PAGE, UNREADABLE_BYTES_PER_STEP_MAX, UNREADABLE_PER_STEP_MAX,
};
use crate::map::change_map;
use crate::places::BlobGroup;
use crate::report::CollectionReport;
use crate::round::{Pace, Round};

/// Stores blobs for the check after a restore. This crate cannot write blobs itself, so the caller implements this.
#[async_trait]
pub trait BlobStore: Send + Sync {
    /// Stores `bytes` as a new blob that replaces `old` in its run. The error is a message for people.
    async fn store_again(&self, label: &Label, old: &BlobPlace, bytes: &[u8]) -> Result<(), String>;
}

/// The position at which the next step of a check continues. The default is the beginning.
#[derive(Clone, Default, Debug)]
pub struct CheckPosition {
    /// Number of shards that are done.
    pub shards_done: usize,
    /// Position among the runs of the next shard.
    pub after: Bytes,
}

/// The result of one step of the check.
#[derive(Default, Debug)]
pub struct RestoreCheck {
    pub blobs: u64,
    /// Fragments that were found on a disk where the map did not expect them.
    pub moved_fragments: u64,
    /// Blobs whose bytes were found in another blob.
    pub reencoded_blobs: u64,
    /// Objects with a blob that cannot be read. A large object may appear in the results of several steps.
    pub lost: Vec<LostObject>,
    /// Objects whose bytes were found in another blob, but could not be stored again.
    pub not_stored: Vec<LostObject>,
    /// Why the objects in `not_stored` could not be stored.
    pub store_failure: Option<String>,
    /// Disks that did not answer. The report counts their fragments as lost, but the check does not record them as
    /// missing in the catalog.
    pub disks_down: BTreeSet<DiskId>,
    /// Where the next step continues. `None` after the last step.
    pub next: Option<CheckPosition>,
}

/// A blob, and the label (bucket, object key and run id) of its run.
struct RunBlob {
    label: Label,
    place: BlobPlace,
}

impl Collector {
    /// Runs one step of the check after a restore. The check is split into steps to bound the memory and the time of a
    /// call. Call this again with the result's `next` until that is `None`.
    #[boxed]
    pub async fn check_restore(
        &self,
        from: CheckPosition,
        store: &dyn BlobStore,
        deadline: Instant,
    ) -> Result<RestoreCheck, CollectError> {
        // The empty change makes `change_map` put all registered disks on the map. Disks that were added after the
        // backup may have registered only now.
        change_map(&self.0.client, deadline, |_| Ok::<_, MetadataError>(())).await.map_err(CollectError::Maps)?;
        let round = Round::begin(Arc::clone(&self.0), Pace::Unlimited, deadline).await?;
        // First split ("unroll") each garbage row into one row per run. Until then, the parts of a deleted object look
        // as if they were still in use.
        let mut unrolled = CollectionReport::default();
        garbage::unroll(&round, &mut unrolled).await;
        if let Some(error) = unrolled.failed.pop() {
            return Err(error);
        }
        let disks = round.disks();
        let mut search = Search {
            round: &round,
            disks: &disks,
            strays: StrayFragments::default(),
            readable_groups: BTreeSet::new(),
            unreadable: Vec::new(),
            result: RestoreCheck::default(),
        };
        search.result.next = search.walk(from).await?;
        let Search { strays, mut readable_groups, mut unreadable, mut result, .. } = search;
        // After the restore is finished, the map is true again. Its removed disks may still save blobs if they return.
        if !self.0.client.has_unfinished_restore(deadline).await.map_err(CollectError::Maps)? {
            readable_groups.clear();
        }
        let corrected = change_map(&self.0.client, deadline, |map| {
            strays.put_on(map);
            readable_groups.iter().for_each(|group| map.mend_broken_group(*group));
            Ok::<_, MetadataError>(())
        });
        corrected.await.map_err(CollectError::Maps)?;
        let rescue = successors::rescue(&round, &disks, store, &mut unreadable).await?;
        result.not_stored = names::objects_of(&round, &rescue.not_stored).await?;
        (result.reencoded_blobs, result.store_failure) = (rescue.stored, rescue.failure);
        result.lost = names::objects_of(&round, &unreadable).await?;
        result.disks_down = disks.down();
        Ok(result)
    }
}

/// Looks for the fragments of blobs: first in their places, then on all disks.
struct Search<'a> {
    round: &'a Round,
    disks: &'a Disks<'a>,
    strays: StrayFragments,
    /// The groups with at least one readable blob.
    readable_groups: BTreeSet<GroupId>,
    unreadable: Vec<RunBlob>,
    result: RestoreCheck,
}

impl Search<'_> {
    /// Checks runs, starting at `at`, until the step reaches its limit of time or of unreadable blobs. Returns where
    /// the next step continues, or `None` if all shards are done.
    async fn walk(&mut self, mut at: CheckPosition) -> Result<Option<CheckPosition>, CollectError> {
        let clock = &self.round.core.context.clock;
        let end = clock.now() + CHECK_STEP_TIME;
        while let Some(shard) = self.round.shards.get(at.shards_done) {
            let bytes: u64 = self.unreadable.iter().map(|blob| blob.place.length).sum();
            if clock.now() >= end
                || self.unreadable.len() >= UNREADABLE_PER_STEP_MAX
                || bytes >= UNREADABLE_BYTES_PER_STEP_MAX
            {
                return Ok(Some(at));
            }
            at.after = self.page(*shard, at.after).await?;
            at.shards_done += usize::from(at.after.is_empty());
        }
        Ok(None)
    }

    /// Checks a page of runs. Returns the position of the next page, which is empty at the end of the shard.
    async fn page(&mut self, shard: ShardId, after: Bytes) -> Result<Bytes, CollectError> {
        let query = ListRuns { after, max: RUNS_PER_PAGE, ..ListRuns::default() };
        let page = self.round.ask(shard, ShardStep::ListRuns, query).await?.answer;
        let mut blobs = Vec::new();
        for mut run in page.runs {
            for number in 1..=run.pages {
                run.blobs.extend(self.round.run_page(shard, &run.label, number).await?.unwrap_or_default());
            }
            blobs.extend(run.blobs.into_iter().map(|place| RunBlob { label: run.label.clone(), place }));
        }
        self.result.blobs += blobs.len() as u64;
        let blobs = self.keep_mapped(blobs).await?;
        let mut present = self.find_in_places(&blobs).await?;
        self.find_elsewhere(&blobs, &mut present).await?;
        for blob in blobs {
            let BlobPlace { blob: id, geometry, group, .. } = blob.place;
            self.note_losses(shard, &blob, &present).await?;
            let found = geometry.indexes().filter(|index| present.contains(&FragmentId::new(id, *index))).count();
            if found < usize::from(geometry.data()) {
                self.unreadable.push(blob);
            } else {
                self.readable_groups.insert(group);
            }
        }
        Ok(page.next)
    }

    /// Returns the blobs whose groups are on the map, and counts the others as unreadable. After a recovery, an upload
    /// that was open can publish a blob in a group that only the lost members knew. The rescue then finds that blob on
    /// the disks, and stores it again.
    async fn keep_mapped(&mut self, blobs: Vec<RunBlob>) -> Result<Vec<RunBlob>, CollectError> {
        let Round { places, core, .. } = self.round;
        let mut mapped = Vec::with_capacity(blobs.len());
        for blob in blobs {
            match places.ensure_known(core, BlobGroup::from(&blob.place), self.round.call_deadline()).await {
                Ok(()) => mapped.push(blob),
                Err(CollectError::UnknownGroup { .. }) => self.unreadable.push(blob),
                Err(error) => return Err(error),
            }
        }
        Ok(mapped)
    }

    async fn find_in_places(&self, blobs: &[RunBlob]) -> Result<BTreeSet<FragmentId>, CollectError> {
        let mut wanted: BTreeMap<DiskId, Vec<FragmentId>> = BTreeMap::new();
        for RunBlob { place, .. } in blobs {
            for (disk, index) in self.round.places.holders(BlobGroup::from(place)) {
                wanted.entry(disk).or_default().push(FragmentId::new(place.blob, index));
            }
        }
        let mut present = BTreeSet::new();
        for (disk, ids) in wanted {
            present.extend(self.find_on(disk, &ids).await?);
        }
        Ok(present)
    }

    /// Asks all disks for the fragments that are not yet in `present`, and adds those that are found.
    async fn find_elsewhere(
        &mut self,
        blobs: &[RunBlob],
        present: &mut BTreeSet<FragmentId>,
    ) -> Result<(), CollectError> {
        let mut groups = BTreeMap::new();
        for RunBlob { place, .. } in blobs {
            let ids = place.geometry.indexes().map(|index| FragmentId::new(place.blob, index));
            groups.extend(ids.filter(|id| !present.contains(id)).map(|id| (id, place.group)));
        }
        let absent: Vec<FragmentId> = groups.keys().copied().collect();
        for disk in self.round.places.all_disks() {
            for id in self.find_on(disk, &absent).await? {
                self.strays.add(groups[&id], id.index, disk);
                self.result.moved_fragments += u64::from(present.insert(id));
            }
        }
        Ok(())
    }

    async fn find_on(&self, disk: DiskId, ids: &[FragmentId]) -> Result<Vec<FragmentId>, CollectError> {
        let mut found = Vec::new();
        for some in ids.chunks(FRAGMENTS_PER_CALL) {
            found.extend(empty_if_down(self.disks.contained(disk, some.to_vec()).await)?);
        }
        Ok(found)
    }

    /// Records the fragments that a blob lacks, so that they are counted and rebuilt. Skips a place if one of its disks
    /// did not answer, because that disk might still have the fragment.
    async fn note_losses(
        &self,
        shard: ShardId,
        RunBlob { label, place }: &RunBlob,
        present: &BTreeSet<FragmentId>,
    ) -> Result<(), CollectError> {
        let (holders, down) = (self.round.places.holders(BlobGroup::from(place)), self.disks.down());
        let is_silent = |index| holders.iter().any(|(disk, held)| *held == index && down.contains(disk));
        let mut notes = Vec::new();
        for index in place.geometry.indexes() {
            if !(present.contains(&FragmentId::new(place.blob, index))
                || place.missing.contains(index)
                || is_silent(index))
            {
                let note = FragmentNote {
                    label: label.clone(),
                    blob: place.blob,
                    index: index.get(),
                    ..FragmentNote::default()
                };
                notes.push(self.round.submit(shard, ShardStep::MarkDegraded, MarkDegraded(note)));
            }
        }
        try_join_all(notes).await.map(drop)
    }
}

fn empty_if_down<T: Default>(answer: Result<T, DiskFailure>) -> Result<T, CollectError> {
    match answer {
        Ok(found) => Ok(found),
        Err(DiskFailure::Down) => Ok(T::default()),
        Err(DiskFailure::Later(error)) => Err(error),
    }
}
