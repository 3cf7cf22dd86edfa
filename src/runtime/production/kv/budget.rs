//! The memory budget shared by all key-value engines of a process.

use std::sync::Arc;

use rocksdb::{Cache, WriteBufferManager};

use crate::gauges;

/// One block cache and one limit on memtables, shared by every engine of a process. Cheap to clone.
#[derive(Clone)]
pub struct KvBudget {
    pub(super) cache: Cache,
    cache_bytes: usize,
    pub(super) write_buffers: WriteBufferManager,
}

impl KvBudget {
    /// Creates a budget with `cache_bytes` for RocksDB's cache of blocks and large values, and `write_buffer_bytes` for
    /// memtables. If the memtables exceed their limit, the engine that is being written to flushes its memtables. No
    /// writer is delayed.
    pub fn new(cache_bytes: usize, write_buffer_bytes: usize) -> Self {
        Self {
            // With 0 the cache estimates the size of its entries itself.
            cache: Cache::new_hyper_clock_cache(cache_bytes, 0),
            cache_bytes,
            write_buffers: WriteBufferManager::new_write_buffer_manager(write_buffer_bytes, false),
        }
    }

    /// Shows the budget and its use in the metrics for as long as `engine` lives.
    pub(super) fn register_gauges<T: Send + Sync + 'static>(&self, engine: &Arc<T>) {
        let (cache, buffers) = (self.cache.clone(), self.write_buffers.clone());
        gauges::limit("row_cache_bytes", self.cache_bytes as u64, engine, move |_| cache.get_usage() as u64);
        let buffer_bytes = buffers.get_buffer_size() as u64;
        gauges::limit("write_buffer_bytes", buffer_bytes, engine, move |_| buffers.get_usage() as u64);
    }
}
