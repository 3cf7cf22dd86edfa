//! Lets Raft read a shard's log. Entries come from memory, or from disk if their commands were dropped from memory.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;

use openraft::{OptionalSend, RaftLogReader};

use super::storage::ShardLogStorage;
use crate::limits::APPEND_BYTES_MAX;
use crate::raft::{Entry, RaftTypes, Vote};

impl RaftLogReader<RaftTypes> for ShardLogStorage {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let found = self.log.tail.lock().find(range);
        self.store.read(found).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.log.tail.lock().vote())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let found = self.log.tail.lock().limited(start, end, APPEND_BYTES_MAX);
        self.store.read(found).await
    }
}
