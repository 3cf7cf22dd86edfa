//! Flushes the rows of a node to disk, so that old log entries can be purged (deleted). Also detects a failed log,
//! failed shards, a learner's refusal and low disk space.
//!
//! While a leader sends a *copy* of a shard's rows (a snapshot) to another member, it keeps the log entries that this
//! member will need afterwards. Those entries stay on disk. This module limits the memory that their index takes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cairn_runtime::Instant;
use cairn_runtime::select::{Either, select};
use cairn_types::ShardId;
use cairn_types::planted::Bug;

use super::{Node, Shard};
use crate::limits::{COPY_BUDGETS_MAX, FLUSH_CHECK_INTERVAL, LOG_FILES_MAX, LOG_FILES_MIN};

/// Runs until shutdown, or until the log fails. A failed log stops all shards of the node.
pub(super) async fn run(node: Arc<Node>) {
    let context = node.context.clone();
    let mut flushed = context.clock.now();
    node.measure_rows().await;
    loop {
        let pause = context.clock.sleep_about(FLUSH_CHECK_INTERVAL);
        if let Either::Left(()) = select(context.tasks.shutdown_requested(), pause).await {
            return;
        }
        if let Some(failure) = node.log.fenced() {
            tracing::error!(failure, "the metadata log has failed; the node answers nothing until it is restarted");
            *node.quarantine.lock() = Some(failure);
            node.stop_shards().await;
            context.tasks.shutdown_requested().await;
            return;
        }
        // This check is more frequent than `LEARNER_WAIT_MAX`, so a write that waits for the learner is not answered.
        if node.all_shards().iter().any(|shard| shard.learners.is_refused()) {
            let reason = "its learner has seen a later start of this node, or knows that the node was given up: the \
                          directory is an old copy";
            node.quarantine_for(reason).await;
        }
        node.stop_failed_shards().await;
        node.exports.drop_idle(context.clock.now());
        node.limit_copies();
        node.flush_if_due(&mut flushed).await;
        node.check_space().await;
        if let Err(error) = node.log.release_files().await {
            tracing::warn!(%error, "old files of the log could not be deleted");
        }
    }
}

impl Node {
    /// Removes the shards whose local member could not apply a command or use its log. The other shards continue.
    async fn stop_failed_shards(&self) {
        for shard in self.all_shards() {
            let Some(failure) = shard.failure() else { continue };
            tracing::error!(
                shard = %shard.id, failure,
                "a shard has stopped on this node: fix the failure. After a lack of space or open files the shard \
                 resumes by itself; otherwise restart the node"
            );
            self.failed.lock().insert(shard.id, failure);
            self.shards.write().remove(&shard.id);
            shard.stop().await;
        }
    }

    async fn measure_rows(&self) {
        match self.kv.file_bytes().await {
            Ok(bytes) => self.space.rows.store(bytes, Ordering::Relaxed),
            Err(error) => tracing::debug!(%error, "the size of the rows could not be read"),
        }
    }

    async fn check_space(&self) {
        match self.log.free_bytes().await {
            Ok(free) => match self.space.note(free) {
                Some(true) => tracing::warn!(
                    free,
                    "the metadata disk is nearly full: only deletes are accepted until space is free"
                ),
                Some(false) => tracing::info!(free, "the metadata log has space again"),
                None => {}
            },
            Err(error) => tracing::warn!(%error, "the free space for the metadata log could not be read"),
        }
    }

    /// Returns whether the entries that are kept for copies of the rows take more memory than their budget.
    pub(super) fn are_copies_over_budget(&self) -> bool {
        self.bytes_kept_for_copies() > self.settings.log_bytes_before_flush
    }

    fn bytes_kept_for_copies(&self) -> u64 {
        self.all_shards().iter().map(|shard| shard.bytes_kept_for_copies()).sum()
    }

    /// The log entries that are kept for copies have a memory budget. If they grow beyond `COPY_BUDGETS_MAX` times the
    /// budget, cancels the copies of the shard that keeps the most entries. The entries can outgrow the budget: a shard
    /// that is over budget refuses new data, but each delete still adds an entry.
    fn limit_copies(&self) {
        if self.bytes_kept_for_copies() > self.settings.log_bytes_before_flush.saturating_mul(COPY_BUDGETS_MAX)
            && let Some(shard) = self.all_shards().into_iter().max_by_key(|shard| shard.bytes_kept_for_copies())
        {
            tracing::warn!(
                shard = %shard.id,
                "the log outgrew its memory while a shard was being copied, so the copy starts again; \
                 raise `metadata-log-memory` if this repeats"
            );
            shard.copies.give_up();
        }
    }

    /// Returns whether the log must be purged now, because it takes too much memory or disk space. While a snapshot is
    /// being sent, the number of files is limited only if disk space is short.
    fn is_pressed(&self) -> bool {
        let now = self.context.clock.now();
        let files_max = match self.space.is_short() {
            true => LOG_FILES_MIN,
            false if self.all_shards().iter().any(|shard| shard.copies.oldest(now).is_some()) => usize::MAX,
            false => LOG_FILES_MAX,
        };
        // A flush cannot free the index of the entries that are kept for copies.
        let bytes = self.log.bytes().saturating_sub(self.bytes_kept_for_copies());
        bytes > self.settings.log_bytes_before_flush || self.log.file_count() > files_max
    }

    async fn flush_if_due(&self, flushed: &mut Instant) {
        let now = self.context.clock.now();
        let is_pressed = self.is_pressed();
        if !is_pressed && now < *flushed + self.settings.flush_interval {
            self.all_shards().iter().for_each(|shard| shard.log.want_cut(None));
            return;
        }
        *flushed = now;
        for shard in self.all_shards() {
            shard.flush(is_pressed, &self.space, self.settings.entries_kept).await;
        }
        self.measure_rows().await;
        if is_pressed {
            // Entries that cannot be purged yet need not stay in memory: they can be read from disk.
            self.log.shrink(self.settings.log_bytes_before_flush / 2);
            self.move_failed_logs().await;
        }
    }

    /// Copies the entries of stopped shards to the end of the node's log. These entries are never purged, so they would
    /// otherwise keep old files from being deleted.
    async fn move_failed_logs(&self) {
        let failed: Vec<ShardId> = self.failed.lock().keys().copied().collect();
        for shard in failed {
            if let Err(error) = self.log.free_oldest_file_of(shard).await {
                tracing::warn!(
                    %shard, %error,
                    "cannot move the log entries of a stopped shard, so an old log file cannot be deleted yet"
                );
            }
        }
    }
}

impl Shard {
    /// Returns the memory that the copies of the rows keep in use. Only the index of folded entries counts, because
    /// all other entries can still be folded.
    fn bytes_kept_for_copies(&self) -> u64 {
        self.copies.oldest(self.clock().now()).map_or(0, |rows| self.log.folded_bytes_after(rows.index()))
    }

    /// Purges the log entries that were applied before the last flush. Then flushes the rows that have changed in the
    /// meantime.
    ///
    /// Entries that the receiver of a copy still needs are not purged. Of the others, the newest `entries_kept` stay
    /// too, unless the log is short of memory or disk space (`is_pressed`).
    async fn flush(&self, is_pressed: bool, space: &LogSpace, entries_kept: u64) {
        let flushed = self.state.flushed();
        // While space is short, new data is refused, and the entries for snapshot receivers are still kept. They are
        // purged only when the log has no space even for deletes.
        let keeps_copies = !space.is_used_up() && !Bug::LogCutDuringCopy.is_planted();
        let copied = self.copies.oldest(self.clock().now()).filter(|_| keeps_copies);
        let free = flushed.map(|flushed| copied.map_or(flushed, |copied| copied.min(flushed)));
        self.log.want_cut(free.filter(|free| is_pressed && Some(*free) > self.log.purged()));
        let kept = if is_pressed { 0 } else { entries_kept };
        if let Some(cut) = free.and_then(|free| free.index().checked_sub(kept)) {
            // An error, here and below, means that the member has stopped. `stop_failed_shards` notices this.
            let _ = self.raft.trigger().purge_log(cut).await;
        }
        if self.state.applied() > flushed {
            let _ = self.raft.trigger().snapshot().await;
        }
    }
}

/// The log's free space at the last check, and its reserve. The reserve is the number of bytes that should stay free.
pub(super) struct LogSpace {
    free: AtomicU64,
    reserve: u64,
    /// Size of the files of the rows, which share the device with the log.
    rows: AtomicU64,
}

impl LogSpace {
    /// Starts with unlimited free space, until the first check.
    pub(super) fn new(reserve: u64) -> Self {
        Self { free: AtomicU64::new(u64::MAX), reserve, rows: AtomicU64::new(0) }
    }

    pub(super) fn rows_bytes(&self) -> u64 {
        self.rows.load(Ordering::Relaxed)
    }

    /// Returns the free bytes beyond the reserve; 0 until the first check.
    pub(super) fn room_bytes(&self) -> u64 {
        match self.free.load(Ordering::Relaxed) {
            u64::MAX => 0,
            free => free.saturating_sub(self.reserve),
        }
    }

    /// Notes the free bytes. Returns the new value of `is_short` if it has changed, otherwise `None`.
    pub(super) fn note(&self, free: u64) -> Option<bool> {
        let was_short = self.is_short();
        self.free.store(free, Ordering::Relaxed);
        Some(self.is_short()).filter(|is_short| *is_short != was_short)
    }

    /// Returns whether free space is below the reserve. The log then refuses commands that add data.
    pub(super) fn is_short(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.reserve
    }

    /// Returns whether less than half of the reserve is left. The log then refuses all entries. The disk must never
    /// become really full: a failed append would stop a shard, and votes need some space too.
    pub(super) fn is_used_up(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.reserve / 2
    }
}

#[cfg(test)]
mod tests {
    use super::LogSpace;

    #[test]
    fn a_change_is_reported_once() {
        let space = LogSpace::new(100);
        assert_eq!((space.note(200), space.is_short()), (None, false));
        assert_eq!((space.note(99), space.is_used_up()), (Some(true), false));
        assert_eq!((space.note(49), space.is_used_up()), (None, true));
        assert_eq!((space.note(100), space.is_short()), (Some(false), false));
    }
}
