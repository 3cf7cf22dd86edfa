//! Implements openraft's log storage for one shard.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::sync::{Arc, Weak};

use cairn_types::ShardId;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};

use super::store::{LogStore, ShardLog};
use crate::network::Elections;
use crate::raft::{Entry, LogId, RaftTypes, Vote};

/// The log of one shard. All clones refer to the same log.
#[derive(Clone)]
pub(crate) struct ShardLogStorage {
    shard: ShardId,
    store: Arc<LogStore>,
    log: Arc<ShardLog>,
    /// Weak, because `Elections` refers to the Raft that owns this storage.
    elections: Weak<Elections>,
}

impl ShardLogStorage {
    pub(crate) fn new(shard: ShardId, store: Arc<LogStore>) -> Self {
        let log = store.shard(shard);
        Self { shard, store, log, elections: Weak::new() }
    }

    /// Lets `elections` keep an election alive while a vote is being saved.
    pub(crate) fn with_elections(self, elections: &Arc<Elections>) -> Self {
        Self { elections: Arc::downgrade(elections), ..self }
    }
}

impl RaftLogStorage<RaftTypes> for ShardLogStorage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<RaftTypes>> {
        let tail = self.log.tail.lock();
        Ok(LogState { last_purged_log_id: tail.purged(), last_log_id: tail.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let write = self.store.save_vote(self.shard, &self.log, *vote);
        match self.elections.upgrade() {
            Some(elections) => elections.save_vote(*vote, write).await,
            None => write.await,
        }
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<RaftTypes>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.store.append(self.shard, &self.log, entries.into_iter().collect(), callback)
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> io::Result<()> {
        self.store.truncate_after(self.shard, &self.log, last_log_id)
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        self.store.purge(self.shard, &self.log, log_id).await
    }
}

/// Entries come from memory, or from disk if their commands were dropped from memory.
impl RaftLogReader<RaftTypes> for ShardLogStorage {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let found = self.log.tail.lock().find(range);
        self.store.read(self.shard, found).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.log.tail.lock().vote())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let found = self.log.tail.lock().limited(start, end);
        self.store.read(self.shard, found).await
    }
}
