//! Gives each engine a thread for its flushes and one for its compactions.
//!
//! RocksDB has one pool of flush threads and one pool of compaction threads for the whole process, by default with one
//! thread each. A flush on a hanging device would then stop the flushes of all engines. An engine runs at most one
//! flush and one compaction at a time (see `options.rs`), so pools with a thread for each engine are always enough.

use parking_lot::Mutex;
use rocksdb::Env;

static POOLS: Mutex<Pools> = Mutex::new(Pools { engines: 0, threads: 0 });

struct Pools {
    engines: i32,
    /// Size of each pool: the largest number of engines that were open at once.
    threads: i32,
}

/// One engine's claim on a thread in each pool. It must be dropped after the database, which waits for its jobs.
pub(super) struct BackgroundThreads(());

impl BackgroundThreads {
    pub(super) fn reserve() -> Result<Self, rocksdb::Error> {
        // This is a handle to the one environment of the process.
        let mut environment = Env::new()?;
        let mut pools = POOLS.lock();
        pools.engines += 1;
        pools.threads = pools.threads.max(pools.engines);
        environment.set_high_priority_background_threads(pools.threads);
        environment.set_low_priority_background_threads(pools.threads);
        Ok(Self(()))
    }
}

impl Drop for BackgroundThreads {
    fn drop(&mut self) {
        POOLS.lock().engines -= 1;
    }
}
