//! The memory budget shared by all key-value engines of a process.

use rocksdb::{Cache, WriteBufferManager};

/// One block cache and one limit on memtables, shared by every engine of a process. Cheap to clone.
#[derive(Clone)]
pub struct KvBudget {
    pub(super) cache: Cache,
    pub(super) write_buffers: WriteBufferManager,
}

impl KvBudget {
    /// Creates a budget with `cache_bytes` for blocks and blobs and `write_buffer_bytes` for memtables. If the
    /// memtables exceed their limit, the engine that is being written to flushes its memtables. No writer is delayed.
    pub fn new(cache_bytes: usize, write_buffer_bytes: usize) -> Self {
        Self {
            // With 0 the cache estimates the size of its entries itself.
            cache: Cache::new_hyper_clock_cache(cache_bytes, 0),
            write_buffers: WriteBufferManager::new_write_buffer_manager(write_buffer_bytes, false),
        }
    }
}
