//! A key-value engine for tests. Its writes can be made to stall or to panic.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_runtime::kv::{CachedRead, Kv, KvRead, KvWrite, ReadWork, Replace};
use cairn_runtime::watch;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Writes {
    /// Writes succeed.
    Happen,
    /// Writes wait until the test changes the mode.
    Stall,
    /// Writes panic.
    Panic,
}

/// Forwards calls to `inner`. Writes first stall or panic if `writes` says so.
pub struct HookedKv {
    pub inner: Arc<dyn Kv>,
    pub writes: watch::Receiver<Writes>,
}

#[async_trait]
impl Kv for HookedKv {
    fn get_cached(&self, key: &[u8]) -> io::Result<CachedRead> {
        self.inner.get_cached(key)
    }

    async fn run_read(&self, work: ReadWork) -> io::Result<()> {
        self.inner.run_read(work).await
    }

    async fn write(&self, batch: Vec<KvWrite>) -> io::Result<()> {
        let mut writes = self.writes.clone();
        let now = *writes.wait_for(|writes| *writes != Writes::Stall).await.expect("the test goes on");
        assert_eq!(now, Writes::Happen, "the test asked for a panic");
        self.inner.write(batch).await
    }

    fn try_write(&self, _: &[KvWrite]) -> io::Result<bool> {
        Ok(false)
    }

    async fn flush(&self) -> io::Result<()> {
        self.inner.flush().await
    }

    async fn file_bytes(&self) -> io::Result<u64> {
        self.inner.file_bytes().await
    }

    fn snapshot(&self) -> Arc<dyn KvRead> {
        self.inner.snapshot()
    }

    async fn begin_replace(&self, ranges: Vec<Range<Bytes>>) -> io::Result<Box<dyn Replace>> {
        self.inner.begin_replace(ranges).await
    }

    async fn condemn(&self) -> io::Result<()> {
        self.inner.condemn().await
    }

    async fn close(&self) {
        self.inner.close().await;
    }
}
