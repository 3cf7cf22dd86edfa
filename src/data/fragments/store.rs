//! The fragment store of one disk: put, delete, and the life cycle of the store.

use std::io;
use std::sync::Arc;

use cairn_journal::{Damage, Journal, JournalOptions, OnFence};
use cairn_runtime::disk::{Disk, is_shortage};
use cairn_runtime::kv::{self, Kv};
use cairn_runtime::{Entropy, OnExit, TaskHandle, Tasks, boxed};
use cairn_types::{DiskId, Epoch, FragmentId, GroupId};
use parking_lot::Mutex;

use crate::applier::{self, ApplierQueue};
use crate::error::{GetError, OpenStoreError, PutError, WriteError};
use crate::fragment::Fragment;
use crate::index::Index;
use crate::lead::payload_is_good;
use crate::lead_cache::LeadCache;
use crate::limits::{
    DELETES_PER_APPEND, INDEX_RESERVE_BYTES, LEAD_CACHE_BYTES_DEFAULT, SEGMENT_BYTES_DEFAULT, SEGMENT_BYTES_MIN,
};
use crate::loss_marker::LossMarker;
use crate::pipeline::{Appends, Pipeline};
use crate::recovery::catch_up;
use crate::rows::content_digest;

#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// Id of the disk. An index that belongs to another disk is rebuilt.
    pub disk: DiskId,
    /// Size of each segment file.
    pub segment_bytes: u64,
    /// Memory for cached leads (heads of fragment records).
    pub lead_cache_bytes: usize,
    /// Disk space reserved for the index. Space for two segments is reserved on top of this, for deletes and
    /// compaction.
    pub index_reserve_bytes: u64,
    /// Maximum number of empty segment files to keep for reuse. Reusing a file avoids allocating its disk space again.
    pub spares_max: usize,
    /// After a failed write or sync, a disk is *fenced*: it refuses all writes. This field says whether opening the
    /// store lifts the fence. Pass `OnFence::Lift` only after the root shard has allowed that.
    pub on_fence: OnFence,
}

impl StoreOptions {
    /// Returns the default settings for `disk`.
    pub fn new(disk: DiskId) -> Self {
        Self {
            disk,
            segment_bytes: SEGMENT_BYTES_DEFAULT,
            lead_cache_bytes: LEAD_CACHE_BYTES_DEFAULT,
            index_reserve_bytes: INDEX_RESERVE_BYTES,
            spares_max: 4,
            on_fence: OnFence::Keep,
        }
    }

    fn journal(&self) -> JournalOptions {
        JournalOptions {
            file_bytes: self.segment_bytes,
            spares_max: self.spares_max,
            reserve_bytes: 2 * self.segment_bytes + self.index_reserve_bytes,
            on_fence: self.on_fence,
            ..JournalOptions::for_segments(Arc::new(payload_is_good))
        }
    }
}

/// Findings of [`FragmentStore::open`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StoreRecovered {
    /// The damage that was found. Opening checks only the segment headers, the newest segment and the records that were
    /// missing from the index. A scrub finds damage elsewhere.
    pub damage: Vec<Damage>,
    /// Whether the disk refuses writes because an earlier one failed.
    pub is_fenced: bool,
    pub index_was_rebuilt: bool,
    /// Number of records that were missing from the index.
    pub replayed_records: u64,
}

/// The fragments of one disk.
pub struct FragmentStore {
    pub(crate) journal: Arc<Journal>,
    pub(crate) index: Arc<Index>,
    pub(crate) applier: Arc<ApplierQueue>,
    pub(crate) pipeline: Pipeline,
    pub(crate) leads: Arc<LeadCache>,
    /// Held during a compaction, so that only one runs at a time.
    pub(crate) compacting: tokio::sync::Mutex<()>,
    pub(crate) loss_marker: LossMarker,
    applier_task: Mutex<Option<TaskHandle<()>>>,
}

impl FragmentStore {
    /// Recovers the segments in `directory`, brings the index in `kv` up to date and starts the background tasks under
    /// `tasks`. The caller must have checked the [`crate::DiskIdentity`] of the directory. No other store may use `kv`.
    #[boxed]
    pub async fn open(
        directory: Arc<dyn Disk>,
        kv: Arc<dyn Kv>,
        entropy: Entropy,
        tasks: &Tasks,
        options: StoreOptions,
    ) -> Result<(Self, StoreRecovered), OpenStoreError> {
        if options.segment_bytes < SEGMENT_BYTES_MIN {
            return Err(OpenStoreError::SegmentBytes(options.segment_bytes));
        }
        let loss_marker = LossMarker::read(Arc::clone(&directory)).await;
        let opened = Journal::open(directory, entropy, tasks, options.journal()).await;
        let (journal, found) = opened.map_err(OpenStoreError::Segments)?;
        if !found.damage.is_empty() {
            loss_marker.set().await;
        }
        let caught_up = match catch_up(&journal, options.disk, &kv, &loss_marker).await {
            Ok(caught_up) => caught_up,
            Err(error) => {
                // Close the journal: the caller may open the disk again with a new index.
                journal.close().await;
                return Err(error);
            }
        };
        let recovered = StoreRecovered {
            damage: [found.damage, caught_up.damage].concat(),
            is_fenced: found.is_fenced,
            index_was_rebuilt: caught_up.was_rebuilt,
            replayed_records: caught_up.replayed,
        };
        let leads = LeadCache::new(options.lead_cache_bytes);
        Ok((Self::start(journal, caught_up.index, leads, loss_marker, tasks), recovered))
    }

    fn start(journal: Journal, index: Index, leads: LeadCache, loss_marker: LossMarker, tasks: &Tasks) -> Self {
        let (journal, index, leads) = (Arc::new(journal), Arc::new(index), Arc::new(leads));
        leads.register_gauges();
        let applier = Arc::new(ApplierQueue::default());
        let (sequence, bounds) = index.tables(|tables| (tables.sequence_max(), tables.bounds.bounds.clone()));
        let run = applier::run(Arc::clone(&applier), Arc::clone(&index), Arc::clone(&leads));
        let task = tasks.spawn("fragment index", OnExit::Ignore, run);
        let pipeline = Pipeline::new(Arc::clone(&journal), Arc::clone(&applier), sequence, bounds);
        Self {
            journal,
            index,
            applier,
            pipeline,
            leads,
            compacting: tokio::sync::Mutex::default(),
            loss_marker,
            applier_task: Mutex::new(Some(task)),
        }
    }

    /// Stores a fragment and returns when it is durable and indexed. Storing the same fragment again changes nothing.
    ///
    /// # Cancel safety
    /// Dropping the future does not cancel the write; only its result is lost.
    pub async fn put(&self, fragment: Fragment) -> Result<(), PutError> {
        fragment.layout().map_err(PutError::Invalid)?;
        if self.has_same(&fragment).await? {
            return Ok(());
        }
        let completion = self.pipeline.put(fragment)?;
        completion.await.unwrap_or(Err(WriteError::Closed)).map_err(PutError::Write)
    }

    /// Returns one result for each of `fragments`, in order: whether the disk has it, with no known damage.
    pub async fn contains(&self, fragments: &[FragmentId]) -> Result<Vec<bool>, GetError> {
        let rows = self.index.fragments(fragments).await.map_err(GetError::Index)?;
        Ok(rows.iter().map(|row| row.as_ref().is_some_and(|row| !row.is_damaged)).collect())
    }

    /// Deletes fragments and returns when the records of the deletion (tombstones) are durable. Missing fragments are
    /// skipped.
    ///
    /// # Cancel safety
    /// Dropping the future does not cancel the deletion; only its result is lost.
    pub async fn delete(&self, fragments: &[FragmentId]) -> Result<(), WriteError> {
        self.delete_under(fragments, None).await
    }

    /// Like [`FragmentStore::delete`], for fragments whose place had left this disk at `epoch` of `group`. Fails if the
    /// disk knows a newer epoch, because the place might have returned.
    pub async fn delete_moved(&self, group: GroupId, epoch: Epoch, fragments: &[FragmentId]) -> Result<(), WriteError> {
        self.delete_under(fragments, Some((group, epoch))).await
    }

    async fn delete_under(&self, fragments: &[FragmentId], under: Option<(GroupId, Epoch)>) -> Result<(), WriteError> {
        let rows = self.index.fragments(fragments).await.map_err(|error| WriteError::Index(Arc::new(error)))?;
        let there = fragments.iter().copied().zip(rows).filter(|(_, row)| row.is_some()).map(|(id, _)| id);
        let there: Vec<FragmentId> = there.collect();
        let completions: Vec<_> =
            there.chunks(DELETES_PER_APPEND).map(|some| self.pipeline.delete(some, under)).collect();
        for completion in completions {
            completion?.await.unwrap_or(Err(WriteError::Closed))?;
        }
        Ok(())
    }

    /// Frees disk space by deleting empty spare segments, then retries index writes that failed for lack of space.
    pub async fn make_space(&self) -> io::Result<()> {
        self.journal.give_back_spares().await?;
        self.applier.try_again();
        Ok(())
    }

    /// Returns whether the disk accepts writes. This is `false` after a failed write or sync. After a failure in a
    /// segment, it stays `false` across restarts (see `StoreOptions::on_fence`).
    pub fn is_writable(&self) -> bool {
        self.journal.fenced().is_none() && self.applier.failed().is_none()
    }

    /// Returns how many more bytes must become free before the disk accepts new fragments; 0 if it accepts them now.
    /// `free_bytes` is the free space of the device.
    pub fn missing_bytes(&self, free_bytes: u64) -> u64 {
        self.journal.missing_bytes(free_bytes)
    }

    /// Returns how many appends have begun and ended.
    pub fn appends(&self) -> Appends {
        self.pipeline.appends()
    }

    /// Returns the error that made the disk refuse writes.
    pub fn fenced(&self) -> Option<Arc<io::Error>> {
        self.journal.fenced().or_else(|| self.applier.failed())
    }

    /// Returns the reason why the index takes no more writes, if opening the store again can end that.
    pub fn index_failure(&self) -> Option<String> {
        let failed = self.applier.failed().filter(|error| is_shortage(error)).map(|error| error.to_string());
        failed.or_else(|| kv::lasting_failure(self.index.kv()).map(|error| error.to_string()))
    }

    /// Returns whether the disk might have lost fragments that the metadata does not list as lost yet. This becomes
    /// true if `open` rebuilds the index or finds damage. It stays true, also across restarts, until the disk has been
    /// compared with the metadata.
    pub fn may_have_unknown_losses(&self) -> bool {
        self.loss_marker.is_set()
    }

    /// Notes that the metadata now lists every lost fragment of this disk.
    pub async fn note_losses_known(&self) {
        self.loss_marker.clear().await;
    }

    /// Shuts down cleanly: writes and indexes everything queued, ends the current segment and flushes the index.
    pub async fn close(&self) -> io::Result<()> {
        self.journal.close().await;
        self.applier.close();
        let task = self.applier_task.lock().take();
        if let Some(task) = task {
            // Ignore the result: it only matters that the task has ended, even if it was aborted.
            let _ = task.await;
        }
        match self.index.kv().flush().await {
            // A shortage is harmless here: the next start rebuilds the unflushed index rows from the segments.
            Err(error) if is_shortage(&error) => Ok(()),
            flushed => flushed,
        }
    }

    /// Returns whether the disk already has this fragment undamaged. Fails if it has different bytes under the same id.
    async fn has_same(&self, fragment: &Fragment) -> Result<bool, PutError> {
        let Some(row) = self.index.fragment(fragment.id()).await.map_err(PutError::Lookup)? else {
            return Ok(false);
        };
        let digests: Vec<u8> = fragment.digests.iter().flat_map(|digest| digest.to_be_bytes()).collect();
        let is_same = row.content == content_digest(fragment.blob, &digests)
            && row.geometry == fragment.geometry
            && row.blob_bytes == fragment.blob_bytes;
        let different = PutError::Different { blob: fragment.blob, index: fragment.index };
        if is_same { Ok(!row.is_damaged) } else { Err(different) }
    }
}
