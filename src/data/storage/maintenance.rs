//! Background work on a disk: compaction frees the space of deleted fragments, and the scrub reads all data to find
//! damage.
//!
//! # Invariants
//! A segment is freed only after all its live (not deleted) records were verified, copied to another segment and synced
//! (D7 in `docs/internals/invariants.md`). A segment that cannot be compacted is skipped for a while, so that it does
//! not block the others.
//!
//! # Concurrency
//! Several disks can be directories on one device. Such disks compact one after the other: they share a reserve of
//! free space that is only large enough to compact one segment at a time.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_fragments::{CompactError, FragmentStore, SegmentUsage};
use cairn_journal::FileId;
use cairn_runtime::select::select;
use cairn_runtime::{Context, Instant, OnExit, Tasks};
use cairn_types::DiskId;
use parking_lot::Mutex;

use crate::ballast::Ballast;
use crate::limits::{COMPACTION_RETRY, IDLE_SEGMENT_DEAD_BYTES_MIN, MAINTENANCE_INTERVAL, SCRUB_BYTES_PER_SECOND_MIN};
use crate::node::MountedDisk;
use crate::scrub::{DiskScrub, LostFragments};

/// Lock that a disk holds while it compacts; all disks of one device share it.
type Turn = Arc<tokio::sync::Mutex<()>>;

/// Runs compaction and scrub for the disks of a process, until shutdown.
pub struct Maintenance {
    context: Context,
    /// Records the lost fragments that the scrub detects.
    lost: Arc<dyn LostFragments>,
    scrub_rate: u64,
    /// The locks of each device (file system), by its id.
    devices: Mutex<BTreeMap<u64, DeviceLocks>>,
}

#[derive(Clone, Default)]
struct DeviceLocks {
    compaction: Turn,
    /// Held by the disk that keeps the device's ballast file. That file only occupies space, and is removed when the
    /// device is full.
    ballast: Arc<tokio::sync::Mutex<()>>,
}

impl Maintenance {
    pub fn new(context: Context, lost: Arc<dyn LostFragments>) -> Self {
        Self { context, lost, scrub_rate: SCRUB_BYTES_PER_SECOND_MIN, devices: Mutex::default() }
    }

    /// Makes the scrub read at least this many bytes per second.
    #[must_use]
    pub fn with_scrub_rate(self, bytes_per_second: u64) -> Self {
        Self { scrub_rate: bytes_per_second.max(SCRUB_BYTES_PER_SECOND_MIN), ..self }
    }

    /// Starts the background tasks of a disk. To stop them, shut down the returned `Tasks`.
    pub fn start(&self, disk: &MountedDisk) -> Tasks {
        let context = Context { tasks: self.context.tasks.child(), ..self.context.clone() };
        let locks = self.devices.lock().entry(disk.directory.file_system()).or_default().clone();
        let ballast = Ballast::new(Arc::clone(&disk.directory));
        context.tasks.spawn("ballast", OnExit::Report, ballast.keep(context.clone(), locks.ballast));
        let turn = locks.compaction;
        let store = Arc::clone(&disk.store);
        let scrub = DiskScrub::new(context.clone(), disk.id, store, Arc::clone(&self.lost), self.scrub_rate);
        context.tasks.spawn("scrub", OnExit::Report, scrub.run());
        let mut compaction = DiskCompaction::new(context.clone(), disk.id, Arc::clone(&disk.store), turn);
        let tasks = context.tasks.clone();
        context.tasks.spawn("compaction", OnExit::Report, async move {
            // Compaction is cancel-safe, so shutdown can interrupt it at any point.
            select(tasks.shutdown_requested(), compaction.run()).await;
        });
        context.tasks
    }
}

pub(crate) struct DiskCompaction {
    context: Context,
    disk: DiskId,
    store: Arc<FragmentStore>,
    turn: Turn,
    /// Segments that could not be compacted, and when they are tried again.
    set_aside: BTreeMap<FileId, Instant>,
    /// Usage of the newest segment at the last check. If it is unchanged at the next one, the disk is idle.
    newest: Option<SegmentUsage>,
}

impl DiskCompaction {
    pub(crate) fn new(context: Context, disk: DiskId, store: Arc<FragmentStore>, turn: Turn) -> Self {
        Self { context, disk, store, turn, set_aside: BTreeMap::new(), newest: None }
    }

    async fn run(&mut self) {
        loop {
            self.context.clock.sleep_about(MAINTENANCE_INTERVAL).await;
            if let Err(error) = self.store.make_space().await {
                tracing::warn!(disk = %self.disk, %error, "cannot delete spare segment files to free space");
            }
            self.end_idle_segment().await;
            self.compact_all().await;
        }
    }

    /// Closes the newest segment if it is worth compacting and the disk is idle. Only a closed segment can be
    /// compacted. Without this step, deleted fragments would keep their space in the newest segment until new writes
    /// have filled it.
    async fn end_idle_segment(&mut self) {
        let newest = self.store.segments().last().copied();
        let is_idle = newest == std::mem::replace(&mut self.newest, newest);
        let percent = self.store.compaction_live_percent().await;
        let is_worth_it = |segment: SegmentUsage| {
            // A settled segment is closed already.
            !segment.is_settled
                && segment.is_live_up_to(percent)
                && segment.record_bytes - segment.live_bytes >= IDLE_SEGMENT_DEAD_BYTES_MIN
        };
        if is_idle
            && newest.is_some_and(is_worth_it)
            && let Err(error) = self.store.end_segment().await
        {
            tracing::warn!(disk = %self.disk, %error, "cannot close the newest segment file for compaction");
        }
    }

    /// Compacts segments until there are no candidates left.
    pub(crate) async fn compact_all(&mut self) {
        while let Some(segment) = self.next().await {
            let _turn = Arc::clone(&self.turn).lock_owned().await;
            match self.store.compact(segment, &self.context.clock).await {
                Ok(compacted) => tracing::info!(disk = %self.disk, %segment, ?compacted, "segment compacted"),
                Err(error) if error.is_of_segment() => self.set_aside(segment, &error),
                Err(error) => {
                    tracing::warn!(disk = %self.disk, %segment, %error, "segment could not be compacted");
                    return;
                }
            }
        }
    }

    /// Returns the next segment to compact. Skips the segments whose compaction has failed recently.
    async fn next(&mut self) -> Option<FileId> {
        let now = self.context.clock.now();
        self.set_aside.retain(|_, again| *again > now);
        self.store.compaction_candidates().await.into_iter().find(|segment| !self.set_aside.contains_key(segment))
    }

    fn set_aside(&mut self, segment: FileId, error: &CompactError) {
        tracing::error!(
            disk = %self.disk, %segment, error = error as &dyn std::error::Error,
            "segment could not be compacted: its dead bytes stay on the disk until a later try succeeds"
        );
        metrics::counter!("cairn_compaction_failures_total", "disk" => self.disk.0.to_string()).increment(1);
        self.set_aside.insert(segment, self.context.clock.now() + COMPACTION_RETRY);
    }
}

#[cfg(test)]
mod tests;
