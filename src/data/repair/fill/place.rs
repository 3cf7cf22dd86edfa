//! Fills one place: gives its disk every fragment that belongs there, and proves that none is lacking.
//!
//! An example: disk 9 takes over fragment 2 of group 17 from disk 4. First, the disks of the group are told to refuse
//! the older epoch. Otherwise a gateway with an old map could still add a blob without sending a fragment to disk 9.
//! Then disk 9's list of fragments is compared with the lists of the other disks. The missing fragments are written,
//! and the lists are compared again. When nothing is lacking, the place is "whole".
//!
//! # Invariants
//! Reads must find every blob even while a place moves (P3 in `docs/internals/invariants.md`). So a place counts as
//! whole only after two steps. First, enough disks must refuse the older epochs. A write with an older epoch then
//! stores too few fragments to be published. Second, a later comparison of the lists must find no missing fragment.
//! The proof holds only if the group is still the same afterwards, which the caller checks.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::command::{ClearDegraded, MarkDegraded};
use cairn_catalog::query::BlobState;
use cairn_metadata::{MetadataClient, MetadataError, PlaceName, StuckBlob};
use cairn_placement::{ClusterMap, PlacementGroup};
use cairn_storage::StorageError;
use cairn_types::planted::Bug;
use cairn_types::{DiskId, Epoch, FragmentId, FragmentIndex, Geometry, GroupId};
use futures::future::{join, join_all};
use futures::{FutureExt, StreamExt, TryStreamExt};

use super::group_lists::{Copy, GroupBlob, GroupLists};
use super::ledger::{Ledger, Verdict};
use super::peers::Peers;
use super::restore::{Restore, RestoreError, RestoreMemory, Restored};
use super::stuck::Names;
use super::work::{Filled, Left, Work};
use crate::limits::{
    FILL_TURN_MIN, FRAGMENTS_PER_CALL, FRAGMENTS_PER_VERIFY, NOTES_AT_ONCE, RESTORES_AT_ONCE, SHARD_CALL_MAX,
};

/// A place that is assigned to one of this node's disks.
pub(super) struct Place<'a> {
    pub(super) peers: &'a Peers,
    pub(super) client: &'a MetadataClient,
    pub(super) work: &'a Work,
    pub(super) memory: &'a RestoreMemory,
    pub(super) map: &'a ClusterMap,
    pub(super) group: &'a PlacementGroup,
    pub(super) index: FragmentIndex,
    pub(super) name: PlaceName,
    /// Whether the disk has refused a fragment because it is full or fenced (closed to writes after a failed write or
    /// sync).
    pub(super) refuses_writes: AtomicBool,
}

/// A blob whose fragment the disk lacks.
struct Lacking {
    blob: GroupBlob,
    note: Note,
}

/// The metadata's verdict on a fragment that the disk lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Note {
    /// The catalog lists the fragment as missing.
    Missing,
    /// The catalog believes that the fragment is present.
    Present,
    /// The blob's shard did not answer.
    Unknown,
}

/// Result of one comparison of the lists.
#[derive(Default)]
struct Pass {
    /// Number of fragments that were written, counting only blobs from before the disk got the place.
    lacking: u64,
    /// Number of fragments of such blobs that the disk had already.
    present: u64,
    /// Fragments that could not be written, and damaged sources that could not be recorded.
    failed: u64,
    /// Number of `failed` fragments that cannot be rebuilt, because a stripe has too few good cells on the listed disks
    /// (fewer than four for 4 + 2).
    lost: u64,
    /// Blobs with too few fragments left to be rebuilt. The list is limited to the room in the node's report to the
    /// leader.
    stuck: Vec<StuckBlob>,
    /// Whether the comparison ended early, because more endangered places wait.
    is_interrupted: bool,
    /// Disks that did not list their fragments.
    silent: BTreeSet<DiskId>,
}

impl Place<'_> {
    /// Fills the place, as far as the disks of the group allow. Compares the disks' lists and writes the missing
    /// fragments, again and again, until a comparison finds nothing missing or a fragment cannot be written.
    pub(super) async fn fill(&self) -> Result<Filled, MetadataError> {
        let mut disks = self.refuse_older_epochs().await;
        let mut pass = join(self.compare(&disks).boxed(), self.measure(&disks).boxed()).await.0?;
        // An earlier attempt may have ended between writing a fragment and reading it back. So if the new disk already
        // had fragments of older blobs, they must all be read back at the end.
        let mut has_unread = pass.present > 0 && self.group.filling_of(self.index).is_some();
        loop {
            if pass.is_interrupted {
                return Ok(Filled::Interrupted);
            }
            self.report_stuck(pass.stuck).await;
            // Go on without the disks that did not list their fragments, for example a fenced disk whose device is
            // dead. The other disks may still be enough.
            disks.retain(|disk| !pass.silent.contains(disk));
            if pass.failed > 0 && pass.failed == pass.lost && pass.silent.is_empty() {
                return Ok(Filled::OnlyLostBlobsLeft);
            }
            if pass.failed > 0 || !disks.contains(&self.disk()) {
                return Ok(Filled::NotYet);
            }
            if pass.lacking == 0 {
                if !self.are_enough(&disks) && !Bug::WholeTooEarly.is_planted() {
                    return Ok(Filled::NotYet);
                }
                if !has_unread {
                    return Ok(Filled::Whole);
                }
                if !self.read_all_back().await {
                    return Ok(Filled::NotYet);
                }
                has_unread = false;
            }
            pass = self.compare(&disks).boxed().await?;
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
        // A fenced disk counts too: it refuses all writes of any epoch, and can still list its fragments.
        let refuses = |result: &Result<(), StorageError>| matches!(result, Ok(()) | Err(StorageError::Fenced));
        all.into_iter().zip(raised).filter(|(_, result)| refuses(result)).map(|(disk, _)| disk).collect()
    }

    /// Returns whether the lists from `disks` are enough to prove that no fragment is missing. All of `disks` refuse
    /// the older epochs and have listed their fragments. `no_blob_can_hide` explains the proof.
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

    /// Counts the fragments that the disk lacks, even those of unreferenced blobs. Stores that count in `self.work`, so
    /// that the remaining time can be estimated.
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

    /// Tells the disk to read back its fragments of this place. The disk marks damaged ones, so that they count as
    /// missing in the next comparison. Returns `false` if the device fails to read.
    async fn read_all_back(&self) -> bool {
        let disk = self.disk();
        let mut list = GroupLists::new(self.peers.clone(), self.group.id, [disk]);
        loop {
            let ids: Vec<_> = list
                .next(FRAGMENTS_PER_VERIFY)
                .await
                .iter()
                .map(|blob| FragmentId::new(blob.blob, self.index))
                .collect();
            if ids.is_empty() {
                return list.silent.is_empty();
            }
            let read = self.peers.call(disk, |service, until| async move { service.verify(disk, ids, until).await });
            if let Err(error) = read.await {
                tracing::warn!(
                    %disk,
                    %error,
                    "the disk cannot read rebuilt fragments back: replace it if this goes on"
                );
                return false;
            }
        }
    }

    /// Compares the fragment lists of `disks` with the list of the place's own disk, and writes the fragments that this
    /// disk lacks.
    async fn compare(&self, disks: &BTreeSet<DiskId>) -> Result<Pass, MetadataError> {
        let mut lists = GroupLists::new(self.peers.clone(), self.group.id, disks.iter().copied());
        let (mut pass, mut ledger) = (Pass::default(), Ledger::new(self.peers, self.client));
        let turn_end = self.peers.clock.now() + FILL_TURN_MIN;
        while !pass.is_interrupted {
            let blobs = lists.next(FRAGMENTS_PER_CALL).await;
            if blobs.is_empty() {
                break;
            }
            pass.failed += u64::from(!self.record_listed_damage(&blobs, &mut ledger).await?);
            let (present, absent): (Vec<_>, Vec<_>) =
                blobs.into_iter().partition(|blob| blob.is_on(self.disk(), self.index));
            pass.present += present.iter().filter(|blob| self.is_older(blob)).count() as u64;
            let judged = ledger.judge(self.still_absent(absent).await).await?;
            let lacking = judged.into_iter().filter_map(|(blob, verdict)| self.wanted(blob, verdict)).collect();
            let is_last_chance = lists.silent.is_empty() && self.no_disk_can_return(disks);
            let restored = self.restore_all(lacking, is_last_chance, &ledger, &mut pass).await?;
            let now = self.peers.clock.now();
            pass.is_interrupted = restored > 0 && now >= turn_end && self.work.must_give_way(self.name, now);
        }
        pass.silent = lists.silent;
        Ok(pass)
    }

    /// Returns whether it is useless to wait for a disk that might come back with more fragments. Waiting is useless if
    /// the place's former disks were removed, and all remaining disks of the group have sent their lists. `listed` has
    /// the disks that have sent one. There is one exception: waiting goes on if the group has lost more places than it
    /// has parity fragments. Its blobs can only be saved if an administrator admits a removed disk again.
    fn no_disk_can_return(&self, listed: &BTreeSet<DiskId>) -> bool {
        let is_gone = |disk: &DiskId| self.map.is_gone(*disk);
        let mut holders = self.group.geometry.indexes().flat_map(|index| self.older_holders(index));
        self.group.filling_of(self.index).is_some_and(|filling| filling.former.iter().all(is_gone))
            && holders.all(|disk| listed.contains(&disk) || is_gone(&disk))
            && !self.map.is_broken(self.group)
    }

    /// Records the fragments of other places that their disks list as damaged. The reader that found the damage may
    /// have crashed before it told the catalog. Returns whether all of them are recorded.
    async fn record_listed_damage(&self, blobs: &[GroupBlob], ledger: &mut Ledger<'_>) -> Result<bool, MetadataError> {
        let mut is_recorded = true;
        for (index, disk) in self.group.geometry.indexes().zip(self.group.disks.iter().copied()) {
            let damaged: Vec<GroupBlob> =
                blobs.iter().filter(|blob| blob.damaged.contains(&Copy { index, disk })).cloned().collect();
            if !damaged.is_empty() && index != self.index && self.group.filling_of(index).is_none() {
                is_recorded &= !ledger.record_absent(damaged, index, &[disk]).await?.is_partial;
            }
        }
        Ok(is_recorded)
    }

    /// Returns the indexes of the `damaged` sources whose place has no other copy of the fragment.
    fn lost_with(&self, blob: &GroupBlob, damaged: &[Copy]) -> BTreeSet<FragmentIndex> {
        let is_good = |copy: Copy| blob.copies.contains(&copy) && !damaged.contains(&copy);
        let is_lost = |copy: &&Copy| {
            let holders = self.group.holders(copy.index, self.group.epoch);
            holders.contains(&copy.disk) && !holders.into_iter().any(|disk| is_good(Copy { disk, ..**copy }))
        };
        damaged.iter().filter(is_lost).map(|copy| copy.index).collect()
    }

    /// Returns whether a blob was written before the disk got the place. Writers of newer blobs send their fragments
    /// directly to this disk.
    fn is_older(&self, blob: &GroupBlob) -> bool {
        blob.written < self.name.since
    }

    /// Asks the disk again, and returns the blobs whose fragment it still lacks. Clients keep writing, so a fragment
    /// can arrive after the disk has sent its list.
    async fn still_absent(&self, blobs: Vec<GroupBlob>) -> Vec<GroupBlob> {
        if blobs.is_empty() {
            return blobs;
        }
        let (disk, ids) = (self.disk(), blobs.iter().map(|blob| FragmentId::new(blob.blob, self.index)).collect());
        let there = self.peers.call(disk, |service, until| async move { service.contains(disk, ids, until).await });
        match there.await {
            Ok(there) => blobs.into_iter().zip(there).filter(|(_, there)| !there).map(|(blob, _)| blob).collect(),
            Err(_) => blobs,
        }
    }

    /// Returns the blob if its fragment must be rebuilt. Returns `None` if nothing will ever reference the blob.
    ///
    /// If a shard does not answer, it is unknown which of its blobs are unreferenced, so all of them are rebuilt. When
    /// the shard is back, the sweep deletes the needless fragments, and the collector corrects the rows that still list
    /// a rebuilt fragment as missing.
    fn wanted(&self, blob: GroupBlob, verdict: Option<Verdict>) -> Option<Lacking> {
        let Some(Verdict { state, missing }) = verdict else { return Some(Lacking { blob, note: Note::Unknown }) };
        let is_wanted = match state {
            BlobState::Referenced => true,
            // The blob might still be published. If it was written after the disk got the place, its writer sends the
            // fragment.
            BlobState::Undecided => self.is_older(&blob),
            BlobState::Garbage | BlobState::Collectable | BlobState::WrongShard => false,
        };
        let note = if missing.contains(self.index) { Note::Missing } else { Note::Present };
        is_wanted.then_some(Lacking { blob, note })
    }

    /// Writes fragments again, several at once, and tells the catalog what has changed. Blobs with the fewest fragments
    /// come first. Returns the number of fragments written.
    ///
    /// With `is_last_chance`, a blob that cannot be rebuilt is recorded as lost, and does not count as lacking.
    /// Otherwise one such blob would keep the place from ever becoming whole, and the group could not replace further
    /// disks.
    async fn restore_all(
        &self,
        mut lacking: Vec<Lacking>,
        is_last_chance: bool,
        ledger: &Ledger<'_>,
        pass: &mut Pass,
    ) -> Result<u64, MetadataError> {
        lacking.sort_by_key(|lacking| lacking.blob.copies.len());
        let restores: Vec<_> =
            lacking.iter().map(|lacking| async move { (lacking, self.restore(&lacking.blob).await) }.boxed()).collect();
        let results: Vec<_> = futures::stream::iter(restores).buffer_unordered(RESTORES_AT_ONCE).collect().await;
        let (mut restored, mut notes) = (0, Vec::new());
        for (Lacking { blob, note }, Restored { result, damaged }) in results {
            let mut lost = self.lost_with(blob, &damaged);
            let may_give_up = is_last_chance && *note != Note::Unknown && self.is_older(blob);
            match result {
                Ok(_) => {
                    restored += 1;
                    pass.lacking += u64::from(self.is_older(blob));
                    lost.remove(&self.index);
                    if *note == Note::Missing {
                        notes.push(ledger.tell(blob, self.index, ClearDegraded).boxed());
                    }
                }
                Err(error @ RestoreError::TooFew { is_certain: true, .. }) if may_give_up => {
                    lost.extend((*note == Note::Present).then_some(self.index));
                    self.note_stuck(blob, &error, pass);
                }
                Err(error) => self.note_failure(blob, &error, pass),
            }
            if *note == Note::Unknown {
                // The disks have marked the damage, so the next attempt finds it in their lists.
                pass.failed += lost.len() as u64;
            } else {
                notes.extend(lost.into_iter().map(|index| ledger.tell(blob, index, MarkDegraded).boxed()));
            }
        }
        futures::stream::iter(notes).buffer_unordered(NOTES_AT_ONCE).try_collect::<()>().await?;
        Ok(restored)
    }

    /// Restores one fragment. There is no rate limit here, because the disks serve clients before rebuild traffic.
    async fn restore(&self, blob: &GroupBlob) -> Restored {
        let (disk, group, epoch) = (self.disk(), self.group.id, self.group.epoch);
        let restore = Restore { peers: self.peers, memory: self.memory, blob, index: self.index, disk, group, epoch };
        if self.refuses_writes.load(Ordering::Relaxed) {
            // The write would fail, so skip the reads from the other disks.
            let result = restore.check_sources().and(Err(RestoreError::Disk { disk, source: StorageError::Full }));
            return Restored { result, damaged: Vec::new() };
        }
        let restored = restore.run().await;
        match restored.result {
            Ok(bytes) => {
                self.work.restored(self.name, bytes);
                metrics::counter!("cairn_rebuilt_bytes_total", "disk" => disk.0.to_string()).increment(bytes);
            }
            Err(RestoreError::Disk { source: StorageError::Full | StorageError::Fenced, .. }) => {
                self.refuses_writes.store(true, Ordering::Relaxed);
            }
            Err(_) => {}
        }
        restored
    }

    /// Counts a failure. Only the first failure of a comparison is logged: a place may have a million blobs.
    fn note_failure(&self, blob: &GroupBlob, error: &RestoreError, pass: &mut Pass) {
        if pass.failed == 0 {
            tracing::warn!(
                blob = %blob.blob,
                group = %self.group.id,
                index = %self.index,
                %error,
                "a lost fragment could not be rebuilt yet"
            );
        }
        pass.failed += 1;
        if let RestoreError::TooFew { is_certain, .. } = error {
            pass.lost += u64::from(*is_certain);
            self.note_stuck(blob, error, pass);
        }
    }

    fn note_stuck(&self, blob: &GroupBlob, error: &RestoreError, pass: &mut Pass) {
        if pass.stuck.len() < self.work.room_for_stuck(self.name) {
            let (label, reason) = (blob.label.clone(), error.to_string());
            pass.stuck.push(StuckBlob { label, blob: blob.blob, reason, ..StuckBlob::default() });
        }
    }

    /// Adds bucket names and version ids to the blobs that cannot be rebuilt, and keeps them for the node's next
    /// report.
    async fn report_stuck(&self, stuck: Vec<StuckBlob>) {
        let names = Names { client: self.client, deadline: self.deadline() };
        let named = join_all(stuck.into_iter().map(|stuck| names.add_to(stuck).boxed())).await;
        self.work.set_stuck(self.name, named.into_iter().flatten().collect());
    }

    fn deadline(&self) -> cairn_runtime::Instant {
        self.peers.clock.now() + SHARD_CALL_MAX
    }
}

/// Returns whether every readable blob is certain to appear in at least one disk's list. `hidden` counts the places
/// with a disk that did not answer. `gone` counts the other places with a disk that was removed from the cluster.
///
/// There are two proofs, and one is enough. First, a readable blob has at least k fragments (four for 4 + 2). So if
/// fewer than k places are hidden, at least one of these fragments is on a disk that sent its list. Second, a published
/// blob was written to at least `write_floor` places. So if fewer places than that are hidden or gone, at least one
/// fragment was written to a disk that sent its list.
///
/// For example, suppose that one disk of a 1 + 1 group is gone and the other is restarting. Then only the new disk can
/// be listed, and its list proves nothing.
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
