//! Audits the disks of a node: finds fragments that a disk lacks although the catalog believes that they are there.
//!
//! A disk that was restored from a snapshot looks healthy from the inside. So every disk that has just been opened is
//! "unchecked" until it has been compared with the other disks of its groups. The node reports this state, and the
//! healer does not claim full redundancy meanwhile. Checked disks are audited again regularly.
//!
//! An audit only records losses in the catalog. The healer then counts them, and has them rebuilt.
//!
//! # Crash
//! Nothing is stored. After a restart every disk is unchecked.

mod disk;

use std::collections::BTreeMap;
use std::time::Duration;

use cairn_metadata::MetadataError;
use cairn_placement::ClusterMap;
use cairn_runtime::pause::doubled;
use cairn_runtime::watch;
use cairn_storage::DiskStatus;
use cairn_types::planted::Bug;
use cairn_types::{DiskId, GroupCount};
use futures::FutureExt;
use futures::future::join_all;
use parking_lot::Mutex;

use self::disk::{DiskAudit, Progress};
use super::Filler;
use crate::limits::{
    AUDIT_INTERVAL, AUDIT_PAUSE_FACTOR, AUDIT_RETRY_MAX, AUDIT_RETRY_MIN, COUNTS_WAIT_MAX, SHARD_CALL_MAX,
    SWEEP_TURN_MAX,
};
use crate::{Collector, CollectorSettings};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Standing {
    /// The disk was opened or is short of fragments, and no audit has compared it with the disks that answer and
    /// recorded its losses.
    New,
    /// An audit could not be completed, for example because another disk is down, or is recording losses.
    InDoubt,
    Checked,
}

#[derive(Clone, Copy)]
struct Entry {
    opening: u64,
    /// Distinguishes this entry from earlier entries of the disk. Their audits say nothing about this one.
    ticket: u64,
    works: bool,
    standing: Standing,
}

/// The standing of each disk of the node. Shared by the auditing task and the reporting task.
pub(super) struct Audits {
    entries: Mutex<BTreeMap<DiskId, Entry>>,
    /// The last ticket. A new ticket wakes the auditing task.
    tickets: watch::Sender<u64>,
    /// Signals that a disk has become checked, so that the next report need not wait.
    pub(super) passed: watch::Sender<()>,
}

impl Audits {
    pub(super) fn new() -> Self {
        Self { entries: Mutex::default(), tickets: watch::Sender::new(0), passed: watch::Sender::new(()) }
    }

    /// Takes note of the disks that the node has now.
    pub(super) fn note_disks(&self, disks: &[DiskStatus]) {
        let mut entries = self.entries.lock();
        let known = std::mem::take(&mut *entries);
        for status in disks {
            let same = known.get(&status.disk).copied().filter(|entry| entry.opening == status.opening);
            let entry = same.unwrap_or_else(|| {
                self.tickets.send_modify(|last| *last += 1);
                Entry { opening: status.opening, ticket: *self.tickets.borrow(), works: true, standing: Standing::New }
            });
            entries.insert(status.disk, Entry { works: !status.has_failed(), ..entry });
        }
    }

    /// Treats all disks as if they had just been opened.
    pub(super) fn forget(&self) {
        self.entries.lock().clear();
    }

    pub(super) fn is_unchecked(&self, status: &DiskStatus) -> bool {
        self.standing(status) != Standing::Checked
    }

    fn standing(&self, status: &DiskStatus) -> Standing {
        if Bug::OldDiskTrusted.is_planted() {
            return Standing::Checked;
        }
        let entry = self.entries.lock().get(&status.disk).copied();
        entry.filter(|entry| entry.opening == status.opening).map_or(Standing::New, |entry| entry.standing)
    }

    fn change(&self, disk: DiskId, ticket: u64, change: impl FnOnce(Standing) -> Standing) {
        let mut entries = self.entries.lock();
        let Some(entry) = entries.get_mut(&disk).filter(|entry| entry.ticket == ticket) else { return };
        let before = entry.standing;
        entry.standing = change(before);
        if entry.standing == Standing::Checked && before != Standing::Checked {
            self.passed.send_replace(());
        }
    }
}

impl Filler {
    /// Returns whether a disk may have losses that no audit has recorded yet, because it was just opened or is short of
    /// fragments. Meanwhile, [`Filler::backlog`] may miss lost fragments of the disk.
    pub fn awaits_audit(&self, disk: &DiskStatus) -> bool {
        self.audits.standing(disk) == Standing::New
    }

    pub(super) async fn audit_always(&self) {
        if Bug::OldDiskTrusted.is_planted() {
            return std::future::pending().await;
        }
        let (clock, mut tickets) = (&self.context.clock, self.audits.tickets.subscribe());
        let mut progress: BTreeMap<u64, Progress> = BTreeMap::new();
        let (mut regular_at, mut pause) = (clock.now() + AUDIT_INTERVAL, Duration::ZERO);
        loop {
            if clock.within(pause, tickets.changed()).await.is_ok() {
                pause = Duration::ZERO;
            }
            let (began, mut due) = (clock.now(), self.audits.entries.lock().clone());
            let is_regular = began >= regular_at;
            progress.retain(|ticket, _| !is_regular && due.values().any(|entry| entry.ticket == *ticket));
            due.retain(|_, entry| entry.works && (is_regular || entry.standing != Standing::Checked));
            let mut audits: Vec<DiskAudit<'_>> = due
                .iter()
                .map(|(disk, entry)| DiskAudit::new(self, *disk, *entry, progress.remove(&entry.ticket)))
                .collect();
            self.audit(&mut audits).await;
            progress.extend(audits.into_iter().filter_map(DiskAudit::end));
            if is_regular {
                regular_at = clock.now() + AUDIT_INTERVAL.max((clock.now() - began) * AUDIT_PAUSE_FACTOR);
            }
            pause = doubled(pause, 1, AUDIT_RETRY_MAX).max(AUDIT_RETRY_MIN);
        }
    }

    async fn audit(&self, audits: &mut [DiskAudit<'_>]) {
        if audits.is_empty() {
            return;
        }
        if let Err(error) = self.try_audit(audits).await {
            tracing::debug!(%error, "could not yet compare the disks of this node with the other disks");
            audits.iter_mut().for_each(DiskAudit::fail);
        }
        if audits.iter().any(|audit| audit.losses > 0) {
            // The healer reads the counts before the reports. Stay unchecked until its counts include the losses.
            self.context.clock.sleep(COUNTS_WAIT_MAX).await;
        }
    }

    async fn try_audit(&self, audits: &mut [DiskAudit<'_>]) -> Result<(), MetadataError> {
        let map = self.current_map().await?;
        let compared: Vec<_> = audits.iter_mut().map(|audit| audit.compare(&map).boxed()).collect();
        join_all(compared).await.into_iter().collect::<Result<(), _>>()?;
        let counts = self.counts().await?;
        // Places may have moved during the comparison. Only the groups that are unchanged count as compared.
        let map = self.current_map().await?;
        audits.iter_mut().for_each(|audit| audit.conclude(&map, &counts));
        self.compare_with_catalog(audits, &map, &counts).await
    }

    /// Finds the blobs that no list shows, because all disks of their group went back in time together. A disk then has
    /// fewer fragments than the catalog counts, and only a walk through the whole catalog tells which ones are lost.
    async fn compare_with_catalog(
        &self,
        audits: &mut [DiskAudit<'_>],
        map: &ClusterMap,
        counts: &[GroupCount],
    ) -> Result<(), MetadataError> {
        let mut short = Vec::new();
        for audit in audits {
            // Count again: objects may have been deleted and collected since the first count.
            if audit.is_short(map, counts).await && audit.is_short(map, &self.counts().await?).await {
                audit.doubt();
                short.push(audit);
            }
        }
        if short.is_empty() {
            return Ok(());
        }
        let clock = &self.context.clock;
        // Restored metadata names many fragments that are gone or have moved. `check-restore` deals with these.
        if self.client.has_unfinished_restore(clock.now() + SHARD_CALL_MAX).await? {
            short.into_iter().for_each(|audit| audit.is_complete = false);
            return Ok(());
        }
        tracing::warn!("disks have fewer fragments than the metadata counts: comparing all blobs with the disks");
        short.iter().for_each(|audit| audit.distrust());
        let (context, client, services) = (self.context.clone(), self.client.clone(), self.peers.services.clone());
        let collector = Collector::new(context, client, services, CollectorSettings::default());
        let verified = collector.verify_redundancy(clock.now() + SWEEP_TURN_MAX).await;
        let verified = verified.inspect_err(|error| tracing::warn!(%error, "the comparison of all blobs failed")).ok();
        clock.sleep(COUNTS_WAIT_MAX).await;
        short.into_iter().for_each(|audit| audit.note_verified(verified.as_ref()));
        Ok(())
    }

    async fn counts(&self) -> Result<Vec<GroupCount>, MetadataError> {
        self.client.all_group_counts(self.context.clock.now() + SHARD_CALL_MAX).await
    }
}
