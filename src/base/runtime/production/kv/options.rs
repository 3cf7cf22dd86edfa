//! The configuration of RocksDB, and the memory budget that is shared by all engines of a process.

use std::sync::Arc;

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, BlockBasedTablePinningTier, Cache, DBCompressionType, InfoLogger, LogLevel,
    Options, WriteBufferManager,
};

use crate::limits::KV_BLOB_BYTES_MIN;
use crate::{gauges, kv};

const MIB: usize = 1024 * 1024;

/// The purpose of an engine, which decides its configuration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KvProfile {
    /// The state of metadata shards. Has larger memtables (write buffers in memory), for bursts of writes and for the
    /// bytes of small objects.
    Metadata,
    /// The index of one disk. Its rows are small, and a process may open many such engines. The data can be rebuilt, so
    /// a damaged index is emptied when it is opened.
    Index,
}

impl KvProfile {
    fn memtable_bytes(self) -> usize {
        match self {
            Self::Metadata => 64 * MIB,
            Self::Index => 8 * MIB,
        }
    }

    fn memtables(self) -> i32 {
        match self {
            Self::Metadata => 4,
            Self::Index => 3,
        }
    }
}

pub(super) fn options(profile: KvProfile, budget: &KvBudget, device_bytes: u64) -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    // After the device was full, RocksDB resumes only when the device has room for all memtables.
    let fitting_bytes = kv::reserve_bytes(device_bytes) as usize / profile.memtables() as usize;
    options.set_write_buffer_size(profile.memtable_bytes().min(fitting_bytes));
    options.set_max_write_buffer_number(profile.memtables());
    options.set_write_buffer_manager(&budget.write_buffers);
    options.set_compression_type(DBCompressionType::Lz4);
    // One flush and one compaction at a time: `background.rs` relies on this. For the same reason
    // `avoid_unnecessary_blocking_io` stays off. It would delete files on any number of the shared flush threads.
    options.set_max_background_jobs(2);
    // Keep every SST file (data file) open. If a file were closed, RocksDB would answer `get_cached` with an empty
    // value, instead of saying that the row is not in memory.
    options.set_max_open_files(-1);
    // If an SST file has many deleted rows, compact it early. Otherwise scans would read these rows again and again.
    options.add_compact_on_deletion_collector_factory(4_096, 2_048, 0.5);
    options.set_block_based_table_factory(&tables(budget));
    set_blobs(&mut options, budget);
    set_log(&mut options);
    options
}

fn tables(budget: &KvBudget) -> BlockBasedOptions {
    let mut tables = BlockBasedOptions::default();
    tables.set_block_cache(&budget.cache);
    tables.set_bloom_filter(10.0, false);
    tables.set_optimize_filters_for_memory(true);
    // Keep RocksDB's index and filter blocks in the cache too, so that they count against the budget.
    tables.set_cache_index_and_filter_blocks(true);
    tables.set_cache_index_and_filter_blocks_with_high_priority(true);
    tables.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // Split index and filter into blocks of 4 KiB. Each has megabytes, which a look-up would read whole after a miss in
    // the cache.
    tables.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    tables.set_partition_filters(true);
    // By default RocksDB pins the list of these blocks for every file. With long keys, that could exceed the budget.
    tables.set_top_level_index_pinning_tier(BlockBasedTablePinningTier::FlushAndSimilar);
    tables
}

/// Stores large values in RocksDB's blob files (unrelated to Cairn's blobs), so that compaction does not rewrite them.
/// Compression is off, because these values are the bodies of small objects, which rarely compress well.
fn set_blobs(options: &mut Options, budget: &KvBudget) {
    options.set_enable_blob_files(true);
    options.set_min_blob_size(KV_BLOB_BYTES_MIN);
    options.set_blob_compression_type(DBCompressionType::None);
    options.set_blob_file_size(256 * MIB as u64);
    // `blob_garbage.rs` turns it off while it is not needed.
    options.set_enable_blob_gc(true);
    options.set_blob_cache(&budget.cache);
}

/// Sends RocksDB's warnings to the log of the process. By default they go to a file beside the data, written under the
/// engine's lock. On a hanging device, that write would block every thread that uses the engine.
fn set_log(options: &mut Options) {
    options.set_log_level(LogLevel::Warn);
    // The level is low, because the owner of the engine reports each failure, and write stalls are normal.
    options.set_info_logger(InfoLogger::new_callback_logger(LogLevel::Warn, |_, line| tracing::debug!("{line}")));
    options.set_stats_dump_period_sec(0);
}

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
