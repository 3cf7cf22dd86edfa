//! A storage node into which a test can inject failures.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_runtime::sim::SimDisk;
use cairn_runtime::{Clock, Instant};
use cairn_storage::{
    Cells, DiskStatus, FragmentService, GroupDigest, ListRange, ListedFragment, MovedCopies, PageCache, PutFragment,
    ReadCells, Reservation, RoomGuard, StorageError,
};
use cairn_types::{BlobId, DiskId, Epoch, FragmentId, GroupId};
use parking_lot::Mutex;

/// The faults of one node.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    /// The node cannot be reached.
    pub down: bool,
    /// Puts fail with an I/O error.
    pub puts_fail: bool,
    /// The disk damages every fragment that it writes, and reports success.
    pub corrupts_writes: bool,
    /// The disk reports that it takes no more writes, as it would after a failed sync.
    pub fenced: bool,
    /// The disk reports that its writes are stalled, and stores nothing.
    pub stalled: bool,
    /// Extra duration of each put.
    pub put_delay: Duration,
    /// Extra duration of each read.
    pub read_delay: Duration,
    /// The node is in the reader's process, and offers its page cache. Reads from there ignore the other faults.
    pub is_local: bool,
    /// Flips one bit in the answer to every read. The disk's copy stays intact.
    pub corrupts_reads: bool,
    /// All stored fragments seem damaged: reads return a flipped bit, and `verify` answers `false`.
    pub damaged: bool,
    /// Makes `reserve` succeed without reserving anything, as it does for short fragments that go to a remote node.
    /// `put` then reserves the memory itself.
    pub reserves_nothing: bool,
    /// Calls to `verify` fail with an I/O error.
    pub verifies_fail: bool,
    /// The node answers deletes with `Busy`.
    pub deletes_are_busy: bool,
    /// The node never answers a delete.
    pub deletes_hang: bool,
    /// Time for which a delete of moved copies is under way.
    pub delete_delay: Duration,
    /// Changing this number makes the disk look as if it had been opened again.
    pub reopenings: u64,
    /// The node sends no digests, like a node of release 0.1.0.
    pub has_no_digests: bool,
    /// Calls to `raise_epochs` fail, so the disk keeps its old epochs. This imitates a node that is cut off from the
    /// nodes that rebuild fragments.
    pub keeps_epochs: bool,
}

/// A reservation that reserved nothing.
struct NotReserved;

impl RoomGuard for NotReserved {
    fn is_promised(&self) -> bool {
        false
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

/// Numbers of calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallCounts {
    pub puts: u64,
    pub reads: u64,
    /// Reads that ran to their end, instead of being dropped by the caller.
    pub finished_reads: u64,
    pub cells: u64,
    pub verifies: u64,
    pub lists: u64,
    pub moved_deletes: u64,
}

/// Wraps a real storage node, and injects the failures that are set in `faults`.
pub struct FaultyNode {
    inner: Arc<dyn FragmentService>,
    clock: Clock,
    pub device: SimDisk,
    pub faults: Mutex<Faults>,
    pub calls: Mutex<CallCounts>,
    /// The blobs of all puts that the node has accepted.
    pub blobs_seen: Mutex<BTreeSet<BlobId>>,
}

impl FaultyNode {
    pub(crate) fn new(inner: Arc<dyn FragmentService>, device: SimDisk, clock: Clock) -> Self {
        Self { inner, clock, device, faults: Mutex::default(), calls: Mutex::default(), blobs_seen: Mutex::default() }
    }

    fn up(&self) -> Result<Faults, StorageError> {
        let faults = self.faults.lock().clone();
        if faults.down { Err(StorageError::Unreachable) } else { Ok(faults) }
    }
}

fn with_a_flipped_bit(payload: &Bytes) -> Bytes {
    let mut bytes = payload.to_vec();
    let middle = bytes.len() / 2;
    if let Some(byte) = bytes.get_mut(middle) {
        *byte ^= 4;
    }
    bytes.into()
}

#[async_trait]
impl FragmentService for FaultyNode {
    async fn reserve(&self, disk: DiskId, bytes: u64, deadline: Instant) -> Result<Reservation, StorageError> {
        if self.faults.lock().reserves_nothing {
            return Ok(Reservation { disk, bytes, guard: Box::new(NotReserved) });
        }
        self.up()?;
        self.inner.reserve(disk, bytes, deadline).await
    }

    async fn put(
        &self,
        mut room: Reservation,
        mut fragment: PutFragment,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        let faults = self.up()?;
        if !room.guard.is_promised() {
            room = self.inner.reserve(room.disk, room.bytes, deadline).await?;
        }
        self.calls.lock().puts += 1;
        if faults.puts_fail {
            return Err(StorageError::Io("the test lets puts fail".into()));
        }
        if faults.stalled {
            return Err(StorageError::Busy);
        }
        if faults.corrupts_writes {
            fragment.payload = fragment.payload.iter().map(with_a_flipped_bit).collect();
        }
        self.blobs_seen.lock().insert(fragment.blob);
        self.clock.sleep(faults.put_delay).await;
        self.inner.put(room, fragment, deadline).await
    }

    async fn read_cells(&self, disk: DiskId, cells: ReadCells, deadline: Instant) -> Result<Cells, StorageError> {
        let faults = self.up()?;
        {
            let mut calls = self.calls.lock();
            calls.reads += 1;
            calls.cells += u64::from(cells.stripes);
        }
        self.clock.sleep(faults.read_delay).await;
        let mut read = self.inner.read_cells(disk, cells, deadline).await?;
        self.calls.lock().finished_reads += 1;
        if faults.corrupts_reads || faults.damaged {
            read.payload = with_a_flipped_bit(&read.payload);
        }
        Ok(read)
    }

    fn page_cache(&self) -> Option<&dyn PageCache> {
        self.inner.page_cache().filter(|_| self.faults.lock().is_local)
    }

    async fn contains(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        self.up()?;
        self.inner.contains(disk, fragments, deadline).await
    }

    async fn verify(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        let faults = self.up()?;
        self.calls.lock().verifies += 1;
        if faults.verifies_fail {
            return Err(StorageError::Io("input/output error".into()));
        }
        if faults.damaged {
            return Ok(vec![false; fragments.len()]);
        }
        self.inner.verify(disk, fragments, deadline).await
    }

    async fn delete(&self, disk: DiskId, fragments: Vec<FragmentId>, deadline: Instant) -> Result<(), StorageError> {
        let faults = self.up()?;
        if faults.deletes_are_busy {
            return Err(StorageError::Busy);
        }
        if faults.deletes_hang {
            return std::future::pending().await;
        }
        self.inner.delete(disk, fragments, deadline).await
    }

    async fn list(
        &self,
        disk: DiskId,
        range: ListRange,
        limit: usize,
        deadline: Instant,
    ) -> Result<Vec<ListedFragment>, StorageError> {
        self.up()?;
        self.calls.lock().lists += 1;
        self.inner.list(disk, range, limit, deadline).await
    }

    async fn delete_moved(&self, disk: DiskId, moved: MovedCopies, deadline: Instant) -> Result<(), StorageError> {
        let faults = self.up()?;
        self.calls.lock().moved_deletes += 1;
        self.clock.sleep(faults.delete_delay).await;
        self.inner.delete_moved(disk, moved, deadline).await
    }

    async fn digests(
        &self,
        disk: DiskId,
        groups: Vec<GroupId>,
        deadline: Instant,
    ) -> Result<Option<Vec<GroupDigest>>, StorageError> {
        if self.up()?.has_no_digests {
            return Ok(None);
        }
        self.inner.digests(disk, groups, deadline).await
    }

    async fn raise_epochs(
        &self,
        disk: DiskId,
        epochs: Vec<(GroupId, Epoch)>,
        deadline: Instant,
    ) -> Result<(), StorageError> {
        if self.up()?.keeps_epochs {
            return Err(StorageError::Unreachable);
        }
        self.inner.raise_epochs(disk, epochs, deadline).await
    }

    async fn status(&self, deadline: Instant) -> Result<Vec<DiskStatus>, StorageError> {
        let faults = self.up()?;
        let mut disks = self.inner.status(deadline).await?;
        for disk in &mut disks {
            disk.writable &= !faults.fenced;
            disk.is_stalled |= faults.stalled;
            disk.opening += faults.reopenings;
        }
        Ok(disks)
    }
}
