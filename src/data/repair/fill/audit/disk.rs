//! One attempt to audit one disk.
//!
//! Each disk keeps a digest of the blobs that it has in each placement group. If the digests of two disks are equal at
//! any moment, neither lacks a blob that the other has. If they differ, the lists of the group are compared. Digests
//! also differ for harmless reasons, such as writes in flight and orphans, so only the catalog says what is a loss.

use std::collections::{BTreeMap, BTreeSet};

use cairn_metadata::MetadataError;
use cairn_placement::{ClusterMap, PlacementGroup};
use cairn_storage::{GroupDigest, ListRange, StorageError};
use cairn_types::{DiskId, FragmentIndex, GroupCount, GroupId};
use futures::FutureExt;
use futures::future::join_all;

use super::{Entry, Standing};
use crate::VerifiedRedundancy;
use crate::fill::Filler;
use crate::fill::group_lists::{GroupBlob, GroupLists};
use crate::fill::ledger::Ledger;
use crate::fill::restore::{Restore, RestoreError};
use crate::limits::{DIGEST_SAMPLE_PAUSE, DIGEST_SAMPLES, FRAGMENTS_PER_CALL, STAGED_WAIT};

/// The results that the next attempt can build on.
#[derive(Default)]
pub(super) struct Progress {
    /// Each group as it was compared, with the disks that took part. The audited disk is among them once its own list
    /// needs no further look.
    compared: BTreeMap<GroupId, (PlacementGroup, BTreeSet<DiskId>)>,
    /// Whether all blobs of the catalog were compared with the disk.
    is_verified: bool,
}

/// A place in which the audited disk is the present or a former disk.
#[derive(Clone, Copy)]
struct Held<'m> {
    group: &'m PlacementGroup,
    index: FragmentIndex,
}

impl Held<'_> {
    fn holders(self) -> Vec<DiskId> {
        self.group.holders(self.index, self.group.epoch)
    }

    fn is_filling(self) -> bool {
        self.group.filling_of(self.index).is_some()
    }
}

pub(super) struct DiskAudit<'a> {
    filler: &'a Filler,
    ledger: Ledger<'a>,
    disk: DiskId,
    entry: Entry,
    progress: Progress,
    /// Disks that did not answer in this attempt.
    silent: BTreeSet<DiskId>,
    /// Whether this attempt may have left a loss unrecorded, although the other disks showed it.
    is_partial: bool,
    /// Whether the disk still lacks its fragment of an open upload, which another attempt might rebuild.
    lacks_staged: bool,
    pub(super) losses: usize,
    pub(super) is_complete: bool,
}

impl<'a> DiskAudit<'a> {
    pub(super) fn new(filler: &'a Filler, disk: DiskId, entry: Entry, progress: Option<Progress>) -> Self {
        let (ledger, progress) = (Ledger::new(&filler.peers, &filler.client), progress.unwrap_or_default());
        Self {
            filler,
            ledger,
            disk,
            entry,
            progress,
            silent: BTreeSet::new(),
            is_partial: false,
            lacks_staged: false,
            losses: 0,
            is_complete: false,
        }
    }

    /// Ends the attempt. Returns the ticket and the progress if another attempt is needed.
    pub(super) fn end(self) -> Option<(u64, Progress)> {
        if self.losses > 0 {
            tracing::warn!(
                disk = %self.disk, fragments = self.losses,
                "the disk lacks fragments that it had stored, perhaps because it is an old copy: they are rebuilt"
            );
        }
        self.filler.audits.change(self.disk, self.entry.ticket, |standing| match standing {
            _ if self.is_complete => Standing::Checked,
            _ if self.ledger.has_unrecorded_loss => Standing::New,
            // A regular audit that cannot reach every disk gives no reason for doubt.
            Standing::Checked => Standing::Checked,
            Standing::New if self.is_partial || self.silent.contains(&self.disk) => Standing::New,
            Standing::New | Standing::InDoubt => Standing::InDoubt,
        });
        (!self.is_complete).then_some((self.entry.ticket, self.progress))
    }

    /// Notes that the attempt has ended early, because a shard or the disk itself did not answer.
    pub(super) fn fail(&mut self) {
        (self.is_complete, self.is_partial) = (false, true);
    }

    /// Makes a checked disk unchecked, because it has lost fragments.
    pub(super) fn doubt(&self) {
        let doubted = |standing| if standing == Standing::Checked { Standing::InDoubt } else { standing };
        self.filler.audits.change(self.disk, self.entry.ticket, doubted);
    }

    /// Treats the disk like one that has just been opened, because it has lost fragments that no count shows yet.
    pub(super) fn distrust(&self) {
        self.filler.audits.change(self.disk, self.entry.ticket, |_| Standing::New);
    }

    fn is_regular(&self) -> bool {
        self.entry.standing == Standing::Checked
    }

    /// Returns the places to audit. Leaves out a place whose former disk is gone, because all its blobs count as
    /// endangered anyway. A regular audit leaves all moving places to the filler.
    fn places<'m>(&self, map: &'m ClusterMap) -> Vec<Held<'m>> {
        let all = map.groups.iter().flat_map(|group| group.geometry.indexes().map(move |index| Held { group, index }));
        let is_audited = |held: &Held<'_>| {
            let holders = held.holders();
            holders.contains(&self.disk)
                && !holders.iter().any(|disk| map.is_gone(*disk))
                && !(held.is_filling() && self.is_regular())
        };
        all.filter(is_audited).collect()
    }

    /// Returns the disks of the group that the audit still has to look at. This can include the audited disk.
    fn open(&self, map: &ClusterMap, group: &PlacementGroup) -> BTreeSet<DiskId> {
        let indexes = group.geometry.indexes().filter(|index| !self.is_regular() || group.filling_of(*index).is_none());
        let done = self.progress.compared.get(&group.id).filter(|(then, _)| then == group);
        let is_open = |disk: &DiskId| !map.is_gone(*disk) && done.is_none_or(|(_, disks)| !disks.contains(disk));
        indexes.flat_map(|index| group.holders(index, group.epoch)).filter(is_open).collect()
    }

    /// Returns the open disks of the group that have not failed to answer.
    fn reachable(&self, map: &ClusterMap, group: &PlacementGroup) -> BTreeSet<DiskId> {
        &self.open(map, group) - &self.silent
    }

    fn settle(&mut self, group: &PlacementGroup, disks: impl IntoIterator<Item = DiskId>) {
        let known = self.progress.compared.remove(&group.id).filter(|(then, _)| then == group);
        let mut known = known.unwrap_or_else(|| (group.clone(), BTreeSet::new()));
        known.1.extend(disks);
        self.progress.compared.insert(group.id, known);
    }

    /// Compares the disk with the other disks of its groups, and records the fragments that it has lost.
    pub(super) async fn compare(&mut self, map: &ClusterMap) -> Result<(), MetadataError> {
        let places = self.places(map);
        self.look_at_own_lists(map, &places).await;
        for sample in 0..DIGEST_SAMPLES {
            if sample > 0 {
                self.filler.context.clock.sleep(DIGEST_SAMPLE_PAUSE).await;
            }
            if self.compare_digests(map, &places).await {
                break;
            }
        }
        let mut staged = Vec::new();
        for held in places {
            if self.silent.contains(&self.disk) {
                break;
            }
            let compared = self.compare_lists(map, held, &mut staged).await;
            if compared.is_err() || staged.len() >= FRAGMENTS_PER_CALL {
                self.complete_staged(std::mem::take(&mut staged)).await;
            }
            compared?;
        }
        self.complete_staged(staged).await;
        Ok(())
    }

    /// Finds the groups in which the disk's digest can be trusted. Digests ignore a fragment's index and its damage.
    /// For example, an old copy may hold all blobs of a group, but for a place that the disk had earlier.
    async fn look_at_own_lists(&mut self, map: &ClusterMap, places: &[Held<'_>]) {
        let disk = self.disk;
        let open: Vec<_> = places.iter().filter(|held| self.open(map, held.group).contains(&disk)).copied().collect();
        if !self.is_regular() && !open.is_empty() {
            // An old copy has also forgotten which epochs it must refuse. A failure is harmless: a disk that cannot
            // store the epochs stores no fragments either.
            let (peers, epochs) = (&self.filler.peers, open.iter().map(|held| (held.group.id, held.group.epoch)));
            let epochs: Vec<_> = epochs.filter(|(_, epoch)| epoch.0 > 1).collect();
            if !epochs.is_empty() {
                let _ = peers.call(disk, |own, until| async move { own.raise_epochs(disk, epochs, until).await }).await;
            }
        }
        for held in open.into_iter().filter(|held| !held.is_filling()) {
            let is_plain = if self.is_regular() { Ok(true) } else { self.is_plain(held).await };
            match is_plain {
                Ok(true) => self.settle(held.group, [disk]),
                Ok(false) => {}
                Err(_) => {
                    self.silent.insert(disk);
                    return;
                }
            }
        }
    }

    /// Returns whether all fragments that the disk has in the group are undamaged and belong to its place.
    async fn is_plain(&self, held: Held<'_>) -> Result<bool, StorageError> {
        let (disk, peers) = (self.disk, &self.filler.peers);
        let mut range = ListRange { group: Some(held.group.id), after: None };
        loop {
            let page =
                peers.call(disk, |own, until| async move { own.list(disk, range, FRAGMENTS_PER_CALL, until).await });
            let page = page.await?;
            if page.iter().any(|found| found.is_damaged || found.id.index != held.index) {
                return Ok(false);
            }
            let Some(last) = page.last() else { return Ok(true) };
            range.after = Some(last.id);
        }
    }

    /// Settles each pair of disks with equal digests. Returns whether no digests differed.
    async fn compare_digests(&mut self, map: &ClusterMap, places: &[Held<'_>]) -> bool {
        let mut wanted: BTreeMap<DiskId, Vec<GroupId>> = BTreeMap::new();
        for Held { group, .. } in places {
            let reachable = self.reachable(map, group);
            if !reachable.is_empty() && !reachable.contains(&self.disk) {
                reachable
                    .into_iter()
                    .chain([self.disk])
                    .for_each(|disk| wanted.entry(disk).or_default().push(group.id));
            }
        }
        let asked: Vec<_> = wanted.iter().map(|(disk, groups)| self.digests(*disk, groups).boxed()).collect();
        let answers = join_all(asked).await;
        let mut digests = BTreeMap::new();
        for (disk, answer) in wanted.into_keys().zip(answers) {
            match answer {
                Ok(answer) => drop(digests.insert(disk, answer)),
                Err(_) => drop(self.silent.insert(disk)),
            }
        }
        let own = digests.remove(&self.disk).unwrap_or_default();
        let mut all_equal = true;
        for (disk, theirs) in digests {
            for (id, digest) in theirs {
                match map.group(id).filter(|_| own.get(&id) == Some(&digest)) {
                    Some(group) => self.settle(group, [disk]),
                    None => all_equal = false,
                }
            }
        }
        all_equal
    }

    /// Returns a disk's digests of `groups`. The result is empty if the disk's node sends no digests.
    async fn digests(&self, disk: DiskId, groups: &[GroupId]) -> Result<BTreeMap<GroupId, GroupDigest>, StorageError> {
        let mut all = BTreeMap::new();
        for some in groups.chunks(FRAGMENTS_PER_CALL) {
            let asked = some.to_vec();
            let call =
                self.filler.peers.call(disk, |node, until| async move { node.digests(disk, asked, until).await });
            all.extend(some.iter().copied().zip(call.await?.unwrap_or_default()));
        }
        Ok(all)
    }

    /// Compares the lists of a group, unless the digests have settled it. Adds to `staged` the unpublished blobs whose
    /// fragment the disk lacks.
    async fn compare_lists<'m>(
        &mut self,
        map: &ClusterMap,
        held: Held<'m>,
        staged: &mut Vec<(Held<'m>, GroupBlob)>,
    ) -> Result<(), MetadataError> {
        let (Held { group, index }, holders) = (held, held.holders());
        if self.reachable(map, group).is_empty() || holders.iter().any(|disk| self.silent.contains(disk)) {
            return Ok(());
        }
        let all = group.geometry.indexes().flat_map(|index| group.holders(index, group.epoch));
        let disks: BTreeSet<DiskId> = all.filter(|disk| !map.is_gone(*disk) && !self.silent.contains(disk)).collect();
        let mut lists = GroupLists::new(self.filler.peers.clone(), group.id, disks.iter().copied());
        loop {
            let mut blobs = lists.next(FRAGMENTS_PER_CALL).await;
            self.silent.extend(&lists.silent);
            if holders.iter().any(|disk| self.silent.contains(disk)) {
                return Ok(());
            }
            if blobs.is_empty() {
                self.settle(group, &disks - &lists.silent);
                return Ok(());
            }
            blobs.retain(|blob| !holders.iter().any(|disk| blob.is_on(*disk, index)));
            let Some(undecided) = self.record(held, blobs).await? else { return Ok(()) };
            if !self.is_regular() {
                staged.extend(undecided.into_iter().map(|blob| (held, blob)));
            }
        }
    }

    /// Records the losses among `blobs`. Returns the unpublished blobs, or `None` if an answer is missing.
    async fn record(&mut self, held: Held<'_>, blobs: Vec<GroupBlob>) -> Result<Option<Vec<GroupBlob>>, MetadataError> {
        let recorded = self.ledger.record_absent(blobs, held.index, &held.holders()).await?;
        self.losses += recorded.losses;
        self.is_partial |= recorded.is_partial;
        if recorded.losses > 0 {
            self.doubt();
        }
        Ok((!recorded.is_partial).then_some(recorded.undecided))
    }

    /// Rebuilds the disk's fragments of slow uploads. The writer of such a blob may believe that the disk has stored
    /// its fragment, and the catalog cannot record a loss before the blob is published.
    async fn complete_staged(&mut self, staged: Vec<(Held<'_>, GroupBlob)>) {
        if staged.is_empty() {
            return;
        }
        // Most of these blobs are ordinary writes in flight, which end in a moment.
        self.filler.context.clock.sleep(STAGED_WAIT).await;
        for (held, blob) in staged {
            let Held { group, index } = held;
            let Ok(Some(undecided)) = self.record(held, vec![blob]).await else {
                self.retry_staged(group);
                continue;
            };
            let Filler { peers, memory, .. } = self.filler;
            if group.disks[usize::from(index.get())] != self.disk {
                continue;
            }
            for blob in &undecided {
                let restore =
                    Restore { peers, memory, blob, index, disk: self.disk, group: group.id, epoch: group.epoch };
                let Err(error) = restore.run().boxed().await.result else { continue };
                tracing::debug!(blob = %blob.blob, %error, "could not complete an unpublished blob");
                // An abandoned write often has too few fragments, and cannot be published.
                let is_hopeless = matches!(error, RestoreError::TooFew { is_certain: true, .. })
                    && !group.disks.iter().any(|disk| self.silent.contains(disk));
                if !is_hopeless {
                    self.retry_staged(group);
                }
            }
        }
    }

    fn retry_staged(&mut self, group: &PlacementGroup) {
        self.progress.compared.remove(&group.id);
        self.lacks_staged = true;
    }

    /// Decides whether the comparison was complete. A group without any known blob does not wait for silent disks.
    pub(super) fn conclude(&mut self, map: &ClusterMap, counts: &[GroupCount]) {
        let used: BTreeSet<GroupId> = counts.iter().filter(|count| count.blobs > 0).map(|count| count.group).collect();
        let is_done = |held: &Held<'_>| !used.contains(&held.group.id) || self.open(map, held.group).is_empty();
        self.is_complete = !self.lacks_staged && self.places(map).iter().all(is_done);
    }

    /// Returns whether the disk has fewer fragments in a whole place than the catalog believes.
    pub(super) async fn is_short(&mut self, map: &ClusterMap, counts: &[GroupCount]) -> bool {
        let whole = self.places(map).into_iter().filter(|held| !held.is_filling() && !self.progress.is_verified);
        let indexes: BTreeMap<GroupId, FragmentIndex> = whole.map(|held| (held.group.id, held.index)).collect();
        let mut expected: BTreeMap<GroupId, u64> = BTreeMap::new();
        for count in counts {
            if indexes.get(&count.group).is_some_and(|index| !count.missing.contains(*index)) {
                *expected.entry(count.group).or_default() += count.blobs;
            }
        }
        let groups: Vec<GroupId> = expected.keys().copied().collect();
        let Ok(own) = self.digests(self.disk, &groups).await else {
            self.fail();
            return false;
        };
        own.iter().any(|(group, digest)| digest.fragments < expected[group])
    }

    /// Takes the result of comparing all blobs with the disks; `None` if that comparison has failed.
    pub(super) fn note_verified(&mut self, verified: Option<&VerifiedRedundancy>) {
        self.progress.is_verified =
            verified.is_some_and(|verified| verified.unrecorded == 0 && !verified.disks_down.contains(&self.disk));
        if !self.progress.is_verified {
            self.fail();
        }
    }
}
