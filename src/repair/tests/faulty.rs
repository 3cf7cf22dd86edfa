//! A storage node into which tests can inject faults.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_runtime::sim::SimDisk;
use cairn_runtime::{Context, Instant};
use cairn_storage::{
    Cells, DiskStatus, FoundFragment, FragmentService, ListRange, PutFragment, ReadCells, Reservation, StorageError,
};
use cairn_types::{BlobId, DiskId, Epoch, FragmentIndex, GroupId, SessionId};
use parking_lot::Mutex;

/// The way in which a node reacts to calls.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Behavior {
    /// The node works normally.
    Fine,
    /// The node cannot be reached.
    Down,
    /// The node answers deletes with `Busy`.
    Busy,
    /// The node never answers a delete.
    Silent,
    /// Calls to `raise_epochs` fail, as if the node were cut off from the nodes that fill places.
    KeepsEpochs,
    /// The disk damages every fragment that it writes, and reports success.
    DamagesWrites,
    /// The node sends damaged cells.
    DamagesReads,
    /// The disk reports that it takes no more writes, as it would after a failed sync.
    Fenced,
    /// The disk reports that its writes are stalled, and stores nothing.
    Stalled,
    /// The disk needs a second for each fragment that it writes.
    Slow,
    /// Calls to `verify`, which read fragments back, fail with an I/O error.
    FailsReadBack,
}

pub(super) struct Faulty {
    inner: Arc<dyn FragmentService>,
    pub(super) device: SimDisk,
    pub(super) behavior: Mutex<Behavior>,
    /// Whether the disk can read its fragments back. If false, `verify` reports every fragment as bad.
    pub(super) reads_back: Mutex<bool>,
}

impl Faulty {
    pub(super) fn new(inner: Arc<dyn FragmentService>, device: SimDisk) -> Self {
        Self { inner, device, behavior: Mutex::new(Behavior::Fine), reads_back: Mutex::new(true) }
    }

    fn up(&self) -> Result<Behavior, StorageError> {
        let behavior = *self.behavior.lock();
        if behavior == Behavior::Down { Err(StorageError::Unreachable) } else { Ok(behavior) }
    }
}

/// Returns the bytes with one bit flipped.
fn damaged(bytes: &Bytes) -> Bytes {
    let mut bytes = bytes.to_vec();
    bytes[0] ^= 1;
    bytes.into()
}

#[async_trait]
impl FragmentService for Faulty {
    async fn reserve(&self, disk: DiskId, bytes: u64, deadline: Instant) -> Result<Reservation, StorageError> {
        self.up()?;
        self.inner.reserve(disk, bytes, deadline).await
    }

    async fn put(&self, room: Reservation, mut fragment: PutFragment, deadline: Instant) -> Result<(), StorageError> {
        if self.up()? == Behavior::DamagesWrites {
            fragment.payload = fragment.payload.iter().map(damaged).collect();
        }
        if self.up()? == Behavior::Stalled {
            return Err(StorageError::Busy);
        }
        if self.up()? == Behavior::Slow {
            Context::current().clock.sleep(Duration::from_secs(1)).await;
        }
        self.inner.put(room, fragment, deadline).await
    }

    async fn read_cells(&self, disk: DiskId, cells: ReadCells, deadline: Instant) -> Result<Cells, StorageError> {
        let is_damaging = self.up()? == Behavior::DamagesReads;
        let mut sent = self.inner.read_cells(disk, cells, deadline).await?;
        if is_damaging {
            sent.payload = damaged(&sent.payload);
        }
        Ok(sent)
    }

    async fn contains(
        &self,
        disk: DiskId,
        fragments: Vec<(BlobId, FragmentIndex)>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        self.up()?;
        self.inner.contains(disk, fragments, deadline).await
    }

    async fn verify(
        &self,
        disk: DiskId,
        fragments: Vec<(BlobId, FragmentIndex)>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        if self.up()? == Behavior::FailsReadBack {
            return Err(StorageError::Io("input/output error".to_owned()));
        }
        if !*self.reads_back.lock() {
            return Ok(vec![false; fragments.len()]);
        }
        self.inner.verify(disk, fragments, deadline).await
    }

    async fn delete(
        &self,
        disk: DiskId,
        fragments: Vec<(BlobId, FragmentIndex)>,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        match self.up()? {
            Behavior::Busy => Err(StorageError::Busy),
            Behavior::Silent => std::future::pending().await,
            _ => self.inner.delete(disk, fragments, deadline).await,
        }
    }

    async fn list(
        &self,
        disk: DiskId,
        range: ListRange,
        limit: usize,
        deadline: Instant,
    ) -> Result<Vec<FoundFragment>, StorageError> {
        self.up()?;
        self.inner.list(disk, range, limit, deadline).await
    }

    async fn note_swept(
        &self,
        disk: DiskId,
        swept: Vec<(SessionId, u64)>,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        self.up()?;
        self.inner.note_swept(disk, swept, deadline).await
    }

    async fn raise_epochs(
        &self,
        disk: DiskId,
        epochs: Vec<(GroupId, Epoch)>,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        if self.up()? == Behavior::KeepsEpochs {
            return Err(StorageError::Unreachable);
        }
        self.inner.raise_epochs(disk, epochs, deadline).await
    }

    async fn status(&self, deadline: Instant) -> Result<Vec<DiskStatus>, StorageError> {
        let writable = self.up()? != Behavior::Fenced;
        let is_stalled = self.up()? == Behavior::Stalled;
        Ok(self
            .inner
            .status(deadline)
            .await?
            .into_iter()
            .map(|disk| DiskStatus { writable, is_stalled, ..disk })
            .collect())
    }
}
