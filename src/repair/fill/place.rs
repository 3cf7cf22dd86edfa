//! Fills one place: gives its disk every fragment that belongs there, and proves that none is lacking.
//!
//! An example: disk 9 takes over fragment 2 of group 17 from disk 4. First, the disks of the group are told to refuse
//! the older epoch, so that no gateway with an old map can still add a blob that disk 9 would miss. Then the list of
//! disk 9 is compared with the lists of the others, the missing fragments are written, and the lists are compared
//! again. When nothing is lacking, the place is whole.
//!
//! # Invariants
//! P3: a place counts as whole only after two steps. First, enough disks refuse the older epochs that no write with
//! such an epoch can reach the write floor. Second, a later comparison of the lists finds no missing fragment.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::command::{CommandBody, FragmentNote};
use cairn_catalog::query::{Answer, BlobCheck, BlobState, CheckBlobs, Query};
use cairn_metadata::{MetadataClient, MetadataError, PlaceName, Route, StuckBlob};
use cairn_placement::{ClusterMap, PlacementGroup};
use cairn_storage::StorageError;
use cairn_types::planted::Bug;
use cairn_types::{DiskId, Epoch, FragmentIndex, Geometry, GroupId, ShardId};
use futures::future::join_all;
use futures::{FutureExt, StreamExt};

use super::group_lists::{GroupBlob, GroupLists};
use super::peers::Peers;
use super::restore::{Restore, RestoreError};
use super::work::{Filled, Left, Work};
use crate::limits::{FRAGMENTS_PER_CALL, RESTORES_AT_ONCE, SHARD_CALL_MAX};

/// A place that is assigned to one of this node's disks.
pub(super) struct Place<'a> {
    pub(super) peers: &'a Peers,
    pub(super) client: &'a MetadataClient,
    pub(super) work: &'a Work,
    pub(super) map: &'a ClusterMap,
    pub(super) group: &'a PlacementGroup,
    pub(super) index: FragmentIndex,
    pub(super) name: PlaceName,
    /// Whether the disk has refused a fragment because it is full.
    pub(super) is_full: AtomicBool,
}

/// A blob whose fragment the disk lacks.
struct Lacking {
    blob: GroupBlob,
    /// Whether the catalog lists the fragment as missing.
    is_noted: bool,
}

/// Result of one comparison of the lists.
#[derive(Default)]
struct Pass {
    /// Number of missing fragments, counting only blobs that were written before the disk got the place.
    lacking: u64,
    /// Whether a fragment could not be written.
    has_failed: bool,
    /// Disks that did not list their fragments.
    silent: BTreeSet<DiskId>,
}

impl Place<'_> {
    /// Fills the place, as far as the disks of the group allow.
    pub(super) async fn fill(&self) -> Result<Filled, MetadataError> {
        let mut disks = self.refuse_older_epochs().await;
        self.measure(&disks).await;
        loop {
            let pass = self.compare(&disks).await?;
            // A dead disk refuses writes and does not list its fragments. The other disks may still be enough.
            disks.retain(|disk| !pass.silent.contains(disk));
            if pass.has_failed || !disks.contains(&self.disk()) {
                return Ok(Filled::NotYet);
            }
            if pass.lacking == 0 {
                let is_whole = self.are_enough(&disks) || Bug::WholeTooEarly.is_planted();
                return Ok(if is_whole { Filled::Whole } else { Filled::NotYet });
            }
        }
    }

    fn disk(&self) -> DiskId {
        self.group.disks[usize::from(self.index.get())]
    }

    /// Tells all disks of the group to refuse writes with an older epoch. Returns the disks that now refuse such
    /// writes.
    async fn refuse_older_epochs(&self) -> BTreeSet<DiskId> {
        let all: BTreeSet<DiskId> = self.group.geometry.indexes().flat_map(|index| self.older_holders(index)).collect();
        let all: Vec<DiskId> = all.into_iter().chain([self.disk()]).collect();
        let epoch = vec![(self.group.id, self.group.epoch)];
        let raise = |disk: DiskId| self.raise(disk, epoch.clone()).boxed();
        let raised = join_all(all.iter().copied().map(raise)).await.into_iter();
        // A fenced disk refuses every fragment, and still lists those that it has.
        let refuses = |result: &Result<(), StorageError>| matches!(result, Ok(()) | Err(StorageError::Fenced));
        all.into_iter().zip(raised).filter(|(_, result)| refuses(result)).map(|(disk, _)| disk).collect()
    }

    /// Returns whether the lists from `disks` are enough to prove that no fragment is missing. All of `disks` refuse
    /// the older epochs and have listed their fragments. Disks that an administrator has removed are counted
    /// separately: they cannot be listed, but they cannot receive new blobs either.
    fn are_enough(&self, disks: &BTreeSet<DiskId>) -> bool {
        let (mut hidden, mut gone) = (0, 0);
        for index in self.group.geometry.indexes() {
            let mut unlisted = self.older_holders(index);
            unlisted.retain(|disk| !disks.contains(disk));
            if unlisted.iter().any(|disk| !self.map.is_gone(*disk)) {
                hidden += 1;
            } else if !unlisted.is_empty() {
                gone += 1;
            }
        }
        no_blob_can_hide(self.group.geometry, hidden, gone)
    }

    async fn raise(&self, disk: DiskId, epochs: Vec<(GroupId, Epoch)>) -> Result<(), StorageError> {
        self.peers.call(disk, |service, until| async move { service.raise_epochs(disk, epochs, until).await }).await
    }

    /// Returns the disks that held the place `index` in older epochs. This includes the current disk, unless it got the
    /// place only in the current epoch.
    fn older_holders(&self, index: FragmentIndex) -> Vec<DiskId> {
        let present = self.group.disks[usize::from(index.get())];
        match self.group.filling_of(index) {
            Some(filling) if filling.since == self.group.epoch => filling.former.clone(),
            Some(filling) => filling.former.iter().copied().chain([present]).collect(),
            None => vec![present],
        }
    }

    /// Counts the fragments that the disk lacks, so that the remaining time can be estimated. Blobs that nothing
    /// references count too.
    async fn measure(&self, disks: &BTreeSet<DiskId>) {
        let mut lists = GroupLists::new(self.peers.clone(), self.group.id, disks.iter().copied());
        let mut left = Left::default();
        loop {
            let blobs = lists.next(FRAGMENTS_PER_CALL).await;
            if blobs.is_empty() {
                break;
            }
            blobs.iter().filter(|blob| !blob.is_on(self.disk(), self.index)).for_each(|blob| left.add(blob));
        }
        self.work.measured(self.name, left);
    }

    /// Compares the fragment lists of `disks` with the list of the place's own disk, and writes the fragments that this
    /// disk lacks.
    async fn compare(&self, disks: &BTreeSet<DiskId>) -> Result<Pass, MetadataError> {
        let mut lists = GroupLists::new(self.peers.clone(), self.group.id, disks.iter().copied());
        let mut pass = Pass::default();
        loop {
            let blobs = lists.next(FRAGMENTS_PER_CALL).await;
            if blobs.is_empty() {
                break;
            }
            let absent = blobs.into_iter().filter(|blob| !blob.is_on(self.disk(), self.index)).collect();
            let lacking = self.wanted(self.still_absent(absent).await).await?;
            pass.lacking += lacking.iter().filter(|lacking| self.is_older(&lacking.blob)).count() as u64;
            pass.has_failed |= !self.restore_all(lacking).await?;
        }
        pass.silent = lists.silent;
        Ok(pass)
    }

    /// Returns whether a blob was written before the disk got the place. Writers of newer blobs send their fragments
    /// directly to this disk.
    fn is_older(&self, blob: &GroupBlob) -> bool {
        blob.written < self.name.since
    }

    /// Filters out the blobs whose fragments arrived after the disk was listed. This happens because clients keep
    /// writing.
    async fn still_absent(&self, blobs: Vec<GroupBlob>) -> Vec<GroupBlob> {
        if blobs.is_empty() {
            return blobs;
        }
        let (disk, names) = (self.disk(), blobs.iter().map(|blob| (blob.blob, self.index)).collect());
        let there = self.peers.call(disk, |service, until| async move { service.contains(disk, names, until).await });
        match there.await {
            Ok(there) => blobs.into_iter().zip(there).filter(|(_, there)| !there).map(|(blob, _)| blob).collect(),
            Err(_) => blobs,
        }
    }

    /// Filters out the blobs that nothing will ever reference. Their fragments do not need to be rebuilt.
    async fn wanted(&self, blobs: Vec<GroupBlob>) -> Result<Vec<Lacking>, MetadataError> {
        let mut by_shard: BTreeMap<ShardId, Vec<GroupBlob>> = BTreeMap::new();
        let map = self.client.shard_map(self.deadline()).await?;
        for blob in blobs {
            let shard = map.shard_for(blob.label.bucket, blob.label.key.as_bytes());
            by_shard.entry(shard.map(|shard| shard.id).unwrap_or_default()).or_default().push(blob);
        }
        let mut wanted = Vec::new();
        for (shard, blobs) in by_shard {
            wanted.extend(self.check(shard, blobs).await?);
        }
        Ok(wanted)
    }

    async fn check(&self, shard: ShardId, blobs: Vec<GroupBlob>) -> Result<Vec<Lacking>, MetadataError> {
        let check = |blob: &GroupBlob| BlobCheck { label: blob.label.clone(), blob: blob.blob, ..BlobCheck::default() };
        let query = CheckBlobs { blobs: blobs.iter().map(check).collect(), ..CheckBlobs::default() };
        let answer = self.client.query(Route::Shard(shard), Query::CheckBlobs(query), self.deadline()).await?;
        let Answer::Checked(checked) = answer else { return Err(MetadataError::UnexpectedAnswer { shard }) };
        if (checked.states.len(), checked.missing.len()) != (blobs.len(), blobs.len()) {
            return Err(MetadataError::UnexpectedAnswer { shard });
        }
        let lacking =
            blobs.into_iter().zip(checked.states).zip(checked.missing).filter_map(|((blob, state), missing)| {
                let is_wanted = match state {
                    BlobState::Referenced => true,
                    // The blob may still be published. If it was written after the disk got the place, its writer sends
                    // the fragment.
                    BlobState::Undecided => self.is_older(&blob),
                    BlobState::Garbage | BlobState::Collectable | BlobState::WrongShard => false,
                };
                is_wanted.then(|| Lacking { blob, is_noted: missing.contains(self.index) })
            });
        Ok(lacking.collect())
    }

    /// Restores the missing fragments, several at once. Returns whether all were written.
    async fn restore_all(&self, lacking: Vec<Lacking>) -> Result<bool, MetadataError> {
        let restores: Vec<_> = lacking.iter().map(|lacking| self.restore(lacking).boxed()).collect();
        let results: Vec<_> = futures::stream::iter(restores).buffer_unordered(RESTORES_AT_ONCE).collect().await;
        results.into_iter().try_fold(true, |all, result| Ok(all & result?))
    }

    async fn restore(&self, lacking: &Lacking) -> Result<bool, MetadataError> {
        if self.is_full.load(Ordering::Relaxed) {
            // The write would fail, so do not waste reads on the other disks.
            return Ok(false);
        }
        let Lacking { blob, is_noted } = lacking;
        let group = (self.group.id, self.group.epoch);
        let restore = Restore { peers: self.peers, blob, index: self.index, disk: self.disk(), group };
        let clock = &self.peers.clock;
        let began = clock.now();
        let restored = restore.run().await;
        // Pause for as long as the restore took, to leave at least half of the disk's time to clients.
        clock.sleep(clock.now() - began).await;
        match restored {
            Ok(bytes) => {
                self.work.restored(self.name, blob.blob, bytes);
                if *is_noted {
                    self.note_restored(blob).await?;
                }
                Ok(true)
            }
            Err(error) => {
                if matches!(&error, RestoreError::Disk { source: StorageError::Full, .. }) {
                    self.is_full.store(true, Ordering::Relaxed);
                }
                tracing::warn!(blob = %blob.blob, group = %self.group.id, index = %self.index, %error, "a lost fragment could not be rebuilt yet");
                if matches!(error, RestoreError::TooFew { .. }) {
                    let (label, reason) = (blob.label.clone(), error.to_string());
                    self.work.stuck(StuckBlob { label, blob: blob.blob, reason, ..StuckBlob::default() });
                }
                Ok(false)
            }
        }
    }

    /// Tells the catalog that a fragment is no longer missing.
    async fn note_restored(&self, blob: &GroupBlob) -> Result<(), MetadataError> {
        let (label, index) = (blob.label.clone(), self.index.get());
        let note = FragmentNote { label: label.clone(), blob: blob.blob, index, ..FragmentNote::default() };
        self.client.submit(Route::of_label(&label), CommandBody::ClearDegraded(note), self.deadline()).await.map(drop)
    }

    fn deadline(&self) -> cairn_runtime::Instant {
        self.peers.clock.now() + SHARD_CALL_MAX
    }
}

/// Returns whether every readable blob is certain to appear in at least one disk's list. `hidden` is the number of
/// places with a disk that did not answer. `gone` is the number of other places with a permanently removed disk.
///
/// A published blob has at least as many fragments as the write floor, and it is readable while k of them exist. For
/// example, suppose that one disk of a 1 + 1 group is gone and the other is restarting. Then only the new disk can be
/// listed, and its list proves nothing.
fn no_blob_can_hide(geometry: Geometry, hidden: usize, gone: usize) -> bool {
    hidden < usize::from(geometry.data()) || hidden + gone < usize::from(geometry.write_floor())
}

#[cfg(test)]
mod tests {
    use super::{Geometry, no_blob_can_hide};

    #[test]
    fn finding_every_blob_requires_lists_from_a_minimum_number_of_disks() {
        let enough = [(4, 2, 2), (8, 4, 3), (1, 2, 2), (1, 1, 1), (1, 0, 1)];
        for (data, parity, enough) in enough {
            let geometry = Geometry::new(data, parity).expect("a geometry");
            for listed in 0..=usize::from(geometry.fragments()) {
                let is_proved = no_blob_can_hide(geometry, usize::from(geometry.fragments()) - listed, 0);
                assert_eq!(is_proved, listed >= enough, "{data}+{parity}, {listed} disks are listed");
            }
        }
    }

    #[test]
    fn when_disks_are_gone_fewer_of_the_remaining_disks_may_be_silent() {
        let cases = [((1, 1), 1, 1, false), ((1, 1), 0, 1, true), ((1, 2), 1, 1, false), ((1, 2), 0, 2, true)];
        for ((data, parity), hidden, gone, is_proved) in
            cases.into_iter().chain([((4, 2), 3, 2, true), ((4, 2), 4, 1, false)])
        {
            let geometry = Geometry::new(data, parity).expect("a geometry");
            assert_eq!(no_blob_can_hide(geometry, hidden, gone), is_proved, "{data}+{parity}: {hidden} and {gone}");
        }
    }
}
