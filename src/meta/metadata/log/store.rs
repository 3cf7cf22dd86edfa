//! Writes the log of a node, and keeps the state of each shard's log in memory.
//!
//! A *truncation* removes the newest entries of a shard, and a *purge* removes the oldest. A node's *generation* grows
//! with each start of the node. A *checkpoint* is a record that repeats the current votes, purges and generations, so
//! that older files can be deleted.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_journal::{AppendError, FileId, Journal, JournalRecord, RecordPlace, Reserve};
use cairn_runtime::disk::ReadMode;
use cairn_runtime::write_watch::WriteWatch;
use cairn_types::{Generation, NodeId, ShardId};
use openraft::EntryPayload;
use openraft::storage::IOFlushed;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use super::entries::Found;
use super::records::{
    CHECKPOINT, CheckpointHead, CutHead, FORGET, ForgetHead, GENERATION, GenerationRecord, PURGE, ShardCheckpoint,
    TRUNCATE, VOTE, VoteHead, decode_entry, entry_record, head_record,
};
use super::tail::Tail;
use crate::raft::{Entry, LogId, LogIdRecord, Membership, RaftTypes, Vote, VoteRecord};

/// The log of a node: the journal on disk, and the state of each shard's log.
pub(crate) struct LogStore {
    journal: Journal,
    writes: WriteWatch,
    shards: Mutex<BTreeMap<ShardId, Arc<ShardLog>>>,
    generations: Mutex<BTreeMap<NodeId, GenerationRecord>>,
    /// The generations that this process has recorded and synced.
    durable_generations: Arc<Mutex<BTreeMap<NodeId, Generation>>>,
}

#[derive(Default)]
pub(crate) struct ShardLog {
    pub(super) tail: Mutex<Tail>,
    /// See [`ShardLog::is_only_voter`].
    only_voter: OnlyVoter,
}

/// Whether this member is known to be the only voter of its shard.
#[derive(Default)]
struct OnlyVoter {
    marked: AtomicBool,
    /// Counts the votes, truncations and membership changes. Each of these events sets `marked` to `false`. A caller
    /// reads the count before it checks that the member is the only voter. If the count has changed in the meantime,
    /// the check might be out of date, and `mark_only_voter` does nothing.
    changes: Mutex<u64>,
}

impl LogStore {
    pub(super) fn new(
        journal: Journal,
        writes: WriteWatch,
        tails: BTreeMap<ShardId, Tail>,
        generations: BTreeMap<NodeId, GenerationRecord>,
    ) -> Self {
        let shard = |(id, tail)| (id, Arc::new(ShardLog { tail: Mutex::new(tail), only_voter: OnlyVoter::default() }));
        let shards = Mutex::new(tails.into_iter().map(shard).collect());
        Self { journal, writes, shards, generations: Mutex::new(generations), durable_generations: Arc::default() }
    }

    /// Returns the watch that tells whether entries and votes wait for the device.
    pub(crate) fn writes(&self) -> &WriteWatch {
        &self.writes
    }

    /// Returns the log of `shard`; creates an empty one if there is none.
    pub(crate) fn shard(&self, shard: ShardId) -> Arc<ShardLog> {
        Arc::clone(self.shards.lock().entry(shard).or_default())
    }

    /// Returns whether the log knows no shard and no node.
    pub(super) fn is_empty(&self) -> bool {
        self.shards.lock().is_empty() && self.generations.lock().is_empty()
    }

    /// Returns the record of the last time that `node` is known to have started.
    pub(crate) fn generation(&self, node: NodeId) -> Option<GenerationRecord> {
        self.generations.lock().get(&node).cloned()
    }

    /// Durably records that a node's process has started. The caller must have checked that the generation is not older
    /// than the recorded one. Returns at once if the record is durable already. So a caller that gave up during a slow
    /// sync succeeds with a later call.
    pub(crate) async fn record_generation(&self, start: GenerationRecord) -> io::Result<()> {
        let (node, generation) = (start.node, start.generation);
        let is_durable = self.durable_generations.lock().get(&node) == Some(&generation);
        let is_known = |known: GenerationRecord| known.start == start.start && known.renewals >= start.renewals;
        if is_durable && self.generation(node).is_some_and(is_known) {
            return Ok(());
        }
        let record = head_record(GENERATION, &start);
        let (durable, (sender, receiver)) = (Arc::clone(&self.durable_generations), oneshot::channel());
        let done = move |outcome: Result<Vec<RecordPlace>, AppendError>| {
            if outcome.is_ok() {
                durable.lock().insert(node, generation);
            }
            // The caller may have given up.
            let _ = sender.send(outcome);
        };
        {
            let mut generations = self.generations.lock();
            generations.insert(node, start);
            self.journal.append_with(vec![record], Reserve::Use, done).map_err(to_io)?;
        }
        receiver.await.unwrap_or(Err(AppendError::Closed)).map(drop).map_err(to_io)
    }

    /// Records a peer's renewal, without waiting for the sync. Returns `false` if the log does not know this start.
    pub(crate) fn note_renewal(&self, renewed: GenerationRecord) -> bool {
        let mut generations = self.generations.lock();
        let Some(known) = generations.get_mut(&renewed.node).filter(|known| known.start == renewed.start) else {
            return false;
        };
        if renewed.renewals > known.renewals {
            // If the record is lost, this node only knows an older count after its next start.
            let _ = self.journal.append_with(vec![head_record(GENERATION, &renewed)], Reserve::Use, drop);
            *known = renewed;
        }
        true
    }

    /// Appends entries. They are readable when the call returns. `done` is notified when they are durable.
    pub(crate) fn append(
        &self,
        shard: ShardId,
        log: &Arc<ShardLog>,
        entries: Vec<Entry>,
        done: IOFlushed<RaftTypes>,
    ) -> io::Result<()> {
        if entries.is_empty() {
            done.io_completed(Ok(()));
            return Ok(());
        }
        if entries.iter().any(|entry| matches!(entry.payload, EntryPayload::Membership(_))) {
            log.clear_only_voter();
        }
        let records: Vec<JournalRecord> = entries.iter().map(|entry| entry_record(shard, entry)).collect();
        let ids: Vec<LogId> = entries.iter().map(|entry| entry.log_id).collect();
        let stored = Arc::clone(log);
        let mut tail = log.tail.lock();
        for entry in entries {
            tail.push(entry).map_err(io::Error::other)?;
        }
        let write = self.writes.begin();
        let completed = move |outcome: Result<Vec<RecordPlace>, AppendError>| match outcome {
            Ok(places) => {
                drop(write);
                let mut tail = stored.tail.lock();
                ids.into_iter().zip(places).for_each(|(id, place)| tail.stored(id, place));
                drop(tail);
                done.io_completed(Ok(()));
            }
            Err(error) => done.io_completed(Err(to_io(error))),
        };
        self.journal.append_with(records, Reserve::Keep, completed).map_err(to_io)
    }

    /// Durably records a vote.
    ///
    /// One vote needs no wait: the news that the election of the member's present term has a winner. The member's term
    /// and choice are durable already, and a crash that loses the news also loses every entry of the winner. Waiting
    /// would keep a new leader from sending heartbeats.
    pub(crate) async fn save_vote(&self, shard: ShardId, log: &ShardLog, vote: Vote) -> io::Result<()> {
        log.clear_only_voter();
        let record = head_record(VOTE, &VoteHead { shard, vote: VoteRecord::of(&vote) });
        let pending = {
            let mut tail = log.tail.lock();
            let is_undecided =
                |before: Vote| !before.is_committed() && before.leader_id().term == vote.leader_id().term;
            let names_winner = vote.is_committed() && tail.vote().is_some_and(is_undecided);
            tail.set_vote(vote);
            if names_winner {
                return self.append_in_background(record);
            }
            self.journal.append(vec![record], Reserve::Use)
        };
        let _write = self.writes.begin();
        pending.await.map(|_| ()).map_err(to_io)
    }

    /// Removes the entries after `keep`. The truncation is written in order with the other records, but nobody waits
    /// for its sync.
    pub(super) fn truncate_after(&self, shard: ShardId, log: &ShardLog, keep: Option<LogId>) -> io::Result<()> {
        log.clear_only_voter();
        let record = head_record(TRUNCATE, &CutHead { shard, at: keep.map(LogIdRecord::of) });
        let mut tail = log.tail.lock();
        tail.truncate_after(keep);
        self.append_in_background(record)
    }

    /// Removes the entries up to `upto`. Normally the call returns before the purge is synced.
    ///
    /// After a snapshot from the leader, `upto` may lie beyond the end of the log. In that case the call waits for the
    /// sync, because a crash could otherwise lose the purge and leave a gap before the next entries.
    pub(super) async fn purge(&self, shard: ShardId, log: &ShardLog, upto: LogId) -> io::Result<()> {
        let record = head_record(PURGE, &CutHead { shard, at: Some(LogIdRecord::of(upto)) });
        let pending = {
            let mut tail = log.tail.lock();
            let is_beyond = tail.last() < Some(upto);
            tail.purge(upto);
            if !is_beyond {
                return self.append_in_background(record);
            }
            self.journal.append(vec![record], Reserve::Use)
        };
        pending.await.map(|_| ()).map_err(to_io)
    }

    /// Durably forgets the log of a shard, except its vote. This node's member of the shard must have stopped.
    pub(crate) async fn forget(&self, shard: ShardId) -> io::Result<()> {
        let log = self.shard(shard);
        log.clear_only_voter();
        let record = head_record(FORGET, &ForgetHead { shard });
        let pending = {
            let mut tail = log.tail.lock();
            tail.forget();
            self.journal.append(vec![record], Reserve::Use)
        };
        pending.await.map_err(to_io)?;
        // An append that completed during the wait may have recorded its file in `tail`, which would keep the file from
        // being deleted. So clear `tail` again.
        log.tail.lock().forget();
        Ok(())
    }

    /// Returns the bytes that the entries of all shards take in memory.
    pub(crate) fn bytes(&self) -> u64 {
        self.shards.lock().values().map(|shard| shard.tail.lock().bytes()).sum()
    }

    pub(crate) fn file_count(&self) -> usize {
        self.journal.files().len()
    }

    /// Returns how many bytes the log may still write.
    pub(crate) async fn free_bytes(&self) -> io::Result<u64> {
        self.journal.free_bytes().await
    }

    /// Deletes the files that no shard needs. Writes a checkpoint first, to preserve the votes, purges and generations
    /// in those files.
    pub(crate) async fn release_files(&self) -> io::Result<()> {
        let files = self.journal.files();
        let oldest_needed = self.oldest_needed();
        let is_first_needed = files.first().is_none_or(|first| *first >= oldest_needed.unwrap_or(FileId(u64::MAX)));
        if is_first_needed || files.len() < 2 {
            return Ok(());
        }
        let checkpoint = self.write_checkpoint().await?;
        // Compute the oldest needed file again. The file of an entry is known only after its append has completed. The
        // checkpoint is durable now, so all earlier appends have completed.
        let keep = self.oldest_needed().unwrap_or(checkpoint).min(checkpoint);
        for file in self.journal.files().into_iter().filter(|file| *file < keep) {
            if self.journal.is_sealed(file) {
                self.journal.release(file).await.map_err(io::Error::other)?;
            }
        }
        Ok(())
    }

    /// If the oldest file holds entries of `shard`, copies all entries of that shard to the end of the log. The shard
    /// then no longer keeps that file from being deleted.
    pub(crate) async fn free_oldest_file_of(&self, shard: ShardId) -> io::Result<()> {
        let log = self.shard(shard);
        let oldest = log.tail.lock().oldest_file();
        if oldest.is_none() || oldest != self.journal.files().first().copied() {
            return Ok(());
        }
        let (mut rewritten, mut next) = (Tail::default(), 0);
        loop {
            let found = log.tail.lock().limited(next, u64::MAX);
            let entries = self.read(shard, found).await?;
            let Some(last) = entries.last().map(|entry| entry.log_id.index()) else { break };
            let records = entries.iter().map(|entry| entry_record(shard, entry)).collect();
            let places = self.journal.append(records, Reserve::Keep).await.map_err(to_io)?;
            entries.into_iter().zip(places).for_each(|(entry, place)| rewritten.put(entry, place));
            next = last + 1;
        }
        log.tail.lock().move_to(rewritten);
        Ok(())
    }

    /// Returns entries of `shard` with their commands; reads those that are only on disk.
    pub(super) async fn read(&self, shard: ShardId, found: Vec<Found>) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::with_capacity(found.len());
        for found in found {
            match found {
                Found::InMemory(entry) => entries.push(entry),
                Found::OnDisk(place) => {
                    let record = self.journal.read_record(place, ReadMode::Cached).await;
                    let (head, command) = record.map_err(io::Error::other)?;
                    entries.push(decode_entry(head.head, command).map_err(io::Error::other)?.1);
                }
                Found::Folded(stretch) => entries.extend(stretch.read(&self.journal, shard).await?),
            }
        }
        Ok(entries)
    }

    /// Returns the entries of a shard from `index` on.
    pub(crate) async fn entries_from(&self, shard: ShardId, index: u64) -> io::Result<Vec<Entry>> {
        let found = self.shard(shard).tail.lock().find(index..);
        self.read(shard, found).await
    }

    /// Drops the oldest entries from memory, so that the unfolded entries of all shards take at most `bytes_max`.
    pub(crate) fn shrink(&self, bytes_max: u64) {
        let shards: Vec<Arc<ShardLog>> = self.shards.lock().values().cloned().collect();
        let share = bytes_max / (shards.len() as u64).max(1);
        shards.iter().for_each(|shard| shard.tail.lock().shrink(share));
    }

    /// Returns the reason why the log can no longer be written; `None` if it can.
    pub(crate) fn fenced(&self) -> Option<String> {
        self.journal.fenced().map(|error| error.to_string())
    }

    /// Writes a checkpoint and deletes every file before it. Call this only if all entries of the log have been applied
    /// to the rows.
    pub(crate) async fn discard_old_files(&self) -> io::Result<()> {
        let first = self.write_checkpoint().await?;
        for file in self.journal.files().into_iter().filter(|file| *file < first) {
            self.journal.release(file).await.map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Lets records wait while space or file descriptors are short. A refused record would stop its shard.
    pub(crate) fn wait_out_shortages(&self) {
        self.journal.wait_out_shortages();
    }

    /// Writes all pending records and closes the log.
    pub(crate) async fn close(&self) {
        self.journal.close().await;
    }

    fn oldest_needed(&self) -> Option<FileId> {
        self.shards.lock().values().filter_map(|shard| shard.tail.lock().oldest_file()).min()
    }

    /// Writes a durable checkpoint and returns its file.
    pub(crate) async fn write_checkpoint(&self) -> io::Result<FileId> {
        let pending = self.append_checkpoint();
        let places = pending.await.map_err(|_| io::Error::other("the journal is closed"))?.map_err(to_io)?;
        Ok(places.first().map(|place| place.position.file).unwrap_or_default())
    }

    /// Appends a checkpoint. Holds every lock until the checkpoint is queued, so that no other record can be queued
    /// between reading the state and appending it.
    fn append_checkpoint(&self) -> oneshot::Receiver<Result<Vec<RecordPlace>, AppendError>> {
        let shards = self.shards.lock();
        let generations = self.generations.lock();
        let tails: Vec<(ShardId, MutexGuard<'_, Tail>)> =
            shards.iter().map(|(id, shard)| (*id, shard.tail.lock())).collect();
        let shard = |(id, tail): &(ShardId, MutexGuard<'_, Tail>)| ShardCheckpoint {
            shard: *id,
            vote: tail.vote().as_ref().map(VoteRecord::of),
            purged: tail.purged().map(LogIdRecord::of),
        };
        let head = CheckpointHead {
            shards: tails.iter().map(shard).collect(),
            generations: generations.values().cloned().collect(),
            ..CheckpointHead::default()
        };
        let (sender, receiver) = oneshot::channel();
        let done = move |outcome| {
            // The waiting task may be gone if the node has stopped.
            let _ = sender.send(outcome);
        };
        if let Err(error) = self.journal.append_with(vec![head_record(CHECKPOINT, &head)], Reserve::Use, done) {
            tracing::warn!(%error, "a checkpoint of the log could not be written");
        }
        receiver
    }

    /// Appends a record without waiting for its sync.
    fn append_in_background(&self, record: JournalRecord) -> io::Result<()> {
        let log_failure = |outcome: Result<Vec<RecordPlace>, AppendError>| {
            if let Err(error) = outcome {
                tracing::warn!(%error, "a truncation, purge or election result could not be written to the log");
            }
        };
        self.journal.append_with(vec![record], Reserve::Use, log_failure).map_err(to_io)
    }
}

impl ShardLog {
    /// Returns whether a read can skip the heartbeats that confirm the leadership. Three facts must be known for that:
    /// this member is the only voter, it is the leader, and it has applied an entry of its own term. Every vote,
    /// truncation or membership change resets the result to `false` before its record is appended.
    pub(crate) fn is_only_voter(&self) -> bool {
        self.only_voter.marked.load(Ordering::Acquire)
    }

    /// Returns the number of votes, truncations and membership changes so far. Call this before checking whether the
    /// member is the only voter, and pass the result to `mark_only_voter`.
    pub(crate) fn voter_changes(&self) -> u64 {
        *self.only_voter.changes.lock()
    }

    /// Marks the member as the only voter. `changes` is an earlier result of `voter_changes`. Does nothing if that
    /// count is out of date.
    pub(crate) fn mark_only_voter(&self, changes: u64) {
        let now = self.only_voter.changes.lock();
        if *now == changes {
            self.only_voter.marked.store(true, Ordering::Release);
        }
    }

    /// Returns the newest membership in the log; `None` if the log has none.
    pub(crate) fn last_membership(&self) -> Option<Membership> {
        self.tail.lock().last_membership().cloned()
    }

    /// Notes that the entries up to `upto` should be purged. From now on they are not sent to other members, because
    /// Raft does not purge entries while it is sending them. `None` withdraws the request.
    pub(crate) fn want_cut(&self, upto: Option<LogId>) {
        self.tail.lock().want_cut(upto);
    }

    /// Returns whether the entry after `previous` is waiting to be purged, as requested by `want_cut`.
    pub(crate) fn is_cut_at(&self, previous: Option<&LogId>) -> bool {
        self.tail.lock().is_cut_at(previous)
    }

    pub(crate) fn vote(&self) -> Option<Vote> {
        self.tail.lock().vote()
    }

    /// Returns the id of the last entry. If the log is empty, returns the id of the last purged entry.
    pub(crate) fn last(&self) -> Option<LogId> {
        self.tail.lock().last()
    }

    /// Drops the entries up to `upto` from memory only. The caller then makes the purge durable with
    /// [`LogStore::write_checkpoint`] or [`LogStore::discard_old_files`].
    pub(crate) fn forget_up_to(&self, upto: Option<LogId>) {
        if let Some(upto) = upto {
            self.tail.lock().purge(upto);
        }
    }

    /// Returns the bytes that the folded entries after `index` take in memory. They cannot be made any smaller.
    pub(crate) fn folded_bytes_after(&self, index: u64) -> u64 {
        self.tail.lock().folded_bytes_after(index)
    }

    pub(crate) fn purged(&self) -> Option<LogId> {
        self.tail.lock().purged()
    }

    fn clear_only_voter(&self) {
        let mut changes = self.only_voter.changes.lock();
        *changes += 1;
        self.only_voter.marked.store(false, Ordering::Release);
    }
}

pub(super) fn to_io(error: AppendError) -> io::Error {
    io::Error::other(error)
}
