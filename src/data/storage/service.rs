//! The interface of a storage node. It has two implementations. Callers in the same process use the node directly,
//! without encoding or copying payloads. Other processes use an HTTP/1.1 client, which also runs over the simulated
//! network.
//!
//! # Invariants
//! The ids refer to `docs/internals/invariants.md`. D2: `put` returns after the fragment is durable on its disk. D6: a
//! cell is sent together with its digest, and the reader verifies it. P2: a put with an outdated placement group epoch
//! is refused.
//!
//! # Cancel safety
//! Dropping the future of a `put` loses only the answer: the fragment might still be stored. It stays invisible until a
//! version references its blob. An unreferenced fragment is garbage-collected once its blob can no longer be published.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use cairn_erasure::StripeNumber;
use cairn_fragments::limits::{SEGMENT_BYTES_DEFAULT, SEGMENTS_PER_DEVICE_MIN};
use cairn_fragments::{ListedFragment, StoredCell};
use cairn_placement::ClusterMap;
use cairn_runtime::Instant;
use cairn_runtime::kv;
use cairn_types::record::{record, record_enum};
use cairn_types::{BlobId, Digest128, DiskId, Epoch, FragmentId, FragmentIndex, Geometry, GroupId, Label};

use crate::error::StorageError;
use crate::limits::KEPT_FREE_PERCENT;

record_enum! {
    /// The purpose of a read or write. On a busy disk, clients come first.
    pub enum Traffic {
        1 => Client,
        /// Copying or rebuilding fragments for the disk that should hold them, for example after another disk was lost.
        2 => Rebuild,
    }
}

/// A fragment on its way to a disk.
#[derive(Clone, Debug)]
pub struct PutFragment {
    /// Identifies the metadata row that lists the blob. The garbage collector reads that row to learn whether the
    /// fragment is still needed.
    pub label: Label,
    pub blob: BlobId,
    /// Which of the blob's fragments this is, for example 0 to 5 in the geometry 4+2.
    pub index: FragmentIndex,
    pub geometry: Geometry,
    pub group: GroupId,
    /// Epoch of the group as the sender knows it.
    pub epoch: Epoch,
    /// Length of the blob, which determines the lengths of all cells.
    pub blob_bytes: u64,
    /// All cells, one after the other. Buffers that are aligned to 4 KiB are written without a copy.
    pub payload: Vec<Bytes>,
    /// Digest of each cell, in order.
    pub digests: Vec<Digest128>,
    pub traffic: Traffic,
}

impl PutFragment {
    pub fn id(&self) -> FragmentId {
        FragmentId::new(self.blob, self.index)
    }
}

/// Selects cells of one fragment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReadCells {
    pub blob: BlobId,
    pub index: FragmentIndex,
    pub first_stripe: u32,
    /// Number of stripes.
    pub stripes: u32,
    pub traffic: Traffic,
}

/// Cells of one fragment with their stored digests. The caller must verify them.
#[derive(Clone, Debug, Default)]
pub struct Cells {
    /// The cells, one after the other.
    pub payload: Bytes,
    /// Digest of each cell, in order.
    pub digests: Vec<Digest128>,
}

/// Reads the cells that the operating system has in memory. No call waits for a device, so a client's task may call.
pub trait PageCache {
    /// Returns whether `stripes` cells from `first` on seem to be in memory. Looks only at both ends of the range.
    fn has_cells(&self, disk: DiskId, id: FragmentId, first: StripeNumber, stripes: u32) -> bool;

    /// Returns `None` if the cell is not in memory, and after any error. [`FragmentService::read_cells`] tells why.
    fn try_read_cell(&self, disk: DiskId, id: FragmentId, stripe: StripeNumber) -> Option<StoredCell>;
}

/// Memory ("room") reserved for one incoming fragment, released on drop. A remote node keeps the reservation only until
/// the deadline of the `reserve` call. For a short fragment, the client may skip the remote reservation: see
/// [`RoomGuard::is_promised`].
pub struct Reservation {
    pub disk: DiskId,
    pub bytes: u64,
    /// Releases the room on drop. Opaque to everyone except the service that created it.
    pub guard: Box<dyn RoomGuard>,
}

/// Keeps room reserved. Holds a memory permit for a local disk, or a reservation number for a remote disk.
pub trait RoomGuard: std::any::Any + Send + Sync {
    /// Returns whether the disk has already reserved the room. If not, the call to `put` requests the room. A
    /// full, read-only or missing disk is then noticed only during the put.
    fn is_promised(&self) -> bool {
        true
    }

    /// Converts to `Any`, so that the service that made the guard can downcast it.
    fn into_any(self: Box<Self>) -> Box<dyn std::any::Any>;
}

/// Fragments of one placement group that another disk has taken over.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MovedCopies {
    pub group: GroupId,
    /// The group's epoch in the map which says that the place has moved.
    pub epoch: Epoch,
    pub fragments: Vec<FragmentId>,
}

/// The fragments of a disk that are to be listed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ListRange {
    /// Lists only the fragments of this placement group. `None` lists the fragments of all groups.
    pub group: Option<GroupId>,
    /// Start the listing after this fragment.
    pub after: Option<FragmentId>,
}

record! {
    /// State of a disk, as its node reports it.
    #[derive(Eq)]
    pub struct DiskStatus {
        1 => pub disk: DiskId,
        /// `false` if the disk is fenced, that is, it refuses writes after a failed sync. It still serves reads.
        2 => pub writable: bool,
        /// Size of the device.
        3 => pub capacity_bytes: u64,
        /// Bytes taken by segments.
        4 => pub used_bytes: u64,
        /// Total payload size of the live (not deleted) fragments.
        5 => pub live_bytes: u64,
        /// Number of live fragments.
        6 => pub fragments: u64,
        /// Bytes that must become free before a full disk takes new fragments again; 0 if the disk is not full. Deletes
        /// always work.
        7 => pub missing_bytes: u64,
        /// Free space of the device; 0 while the disk is full (`missing_bytes` is above 0).
        8 => pub free_bytes: u64,
        /// Whether the device answers reads. If not, gateways avoid the disk.
        9 => pub is_readable: bool,
        /// Whether writes have been waiting for the device for seconds, and none has ended.
        10 => pub is_stalled: bool,
        /// Whether the device has finished no read or write for seconds, although a read is waiting.
        11 => pub is_hanging: bool,
        /// Changes whenever the disk is opened again, also by a new process. It might then be an older copy of itself.
        12 => pub opening: u64,
        /// Whether writes have recently waited for the device for seconds.
        13 => pub is_slow: bool,
        /// Whether the disk has been stalled for longer than any request waits.
        14 => pub is_stuck: bool,
        /// Seconds since the device has last answered a probe, if the disk rests so that it can sleep; otherwise 0.
        15 => pub unchecked_seconds: u64,
    }
}

record! {
    /// Summary of a disk's fragments in one placement group. Two disks that hold the same blobs have equal summaries.
    #[derive(Copy, Eq)]
    pub struct GroupDigest without unknown {
        /// Number of fragments, including damaged ones.
        1 => pub fragments: u64,
        /// Sum of the hashes of their blob ids.
        2 => pub set: Digest128,
    }
}

/// How a disk takes new fragments. The variants are ordered from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum WritePace {
    #[default]
    Quick,
    /// Writes have recently waited for seconds.
    Slow,
    /// Writes are waiting now. The disk gets new fragments only if there are too few quick disks.
    Stalled,
    /// The disk has been stalled for so long that waiting is useless.
    Stuck,
    /// The disk is down, full, fenced or draining.
    Refused,
}

impl DiskStatus {
    /// Returns whether the device fails or hangs. The disk then counts as missing.
    pub fn has_failed(&self) -> bool {
        !self.is_readable || self.is_hanging
    }

    /// Returns whether the disk takes new fragments now. A fenced, stalled or full disk does not.
    pub fn takes_writes(&self) -> bool {
        self.writable && !self.is_stalled && self.missing_bytes == 0
    }

    pub fn write_pace(&self) -> WritePace {
        if !self.writable || self.missing_bytes > 0 {
            WritePace::Refused
        } else if self.is_stuck {
            WritePace::Stuck
        } else if self.is_stalled {
            WritePace::Stalled
        } else if self.is_slow {
            WritePace::Slow
        } else {
            WritePace::Quick
        }
    }

    /// Returns how many bytes downloads from tiers may still add to the device.
    pub(crate) fn spare_bytes(&self) -> u64 {
        // A disk refuses writes once it lacks its reserve for the index and two segments, and room for a next segment.
        let segment = (self.capacity_bytes / SEGMENTS_PER_DEVICE_MIN).min(SEGMENT_BYTES_DEFAULT);
        let reserve = kv::reserve_bytes(self.capacity_bytes) + 3 * segment;
        // Other programs may fill most of a laptop's disk. A share of the whole device could then stop every restore.
        let usable = self.used_bytes.saturating_add(self.free_bytes);
        self.free_bytes.saturating_sub(reserve + usable / 100 * KEPT_FREE_PERCENT)
    }

    /// Returns how full the device is, in percent.
    pub(crate) fn filled_percent(&self) -> u8 {
        let free = (u128::from(self.free_bytes) * 100).checked_div(u128::from(self.capacity_bytes));
        100 - free.unwrap_or(100).min(100) as u8
    }
}

/// Stores, reads and deletes fragments on the disks of one node.
#[async_trait]
pub trait FragmentService: Send + Sync + 'static {
    /// Reserves room for a fragment of `bytes`. Waits in line until `deadline`, then fails with `Busy`.
    async fn reserve(&self, disk: DiskId, bytes: u64, deadline: Instant) -> Result<Reservation, StorageError>;

    /// Stores a fragment; returns when it is durable. Storing the same fragment again changes nothing and succeeds.
    async fn put(&self, room: Reservation, fragment: PutFragment, deadline: Instant) -> Result<(), StorageError>;

    /// Reads cells of a fragment. Fails with `NoSuchFragment` if the disk lacks the fragment or one of the stripes.
    async fn read_cells(&self, disk: DiskId, cells: ReadCells, deadline: Instant) -> Result<Cells, StorageError>;

    /// Returns the page cache of the node's disks, or `None` if the node is another process.
    fn page_cache(&self) -> Option<&dyn PageCache>;

    /// Returns for each of `fragments` whether the disk has it. A fragment that is known to be damaged counts as
    /// missing.
    async fn contains(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError>;

    /// Returns for each of `fragments` whether the disk can read it back whole. Every cell is read and checked against
    /// its digest, so keep the list short. If a fragment is damaged, later calls to [`FragmentService::contains`]
    /// report it as missing. A fragment also counts as damaged if a working device fails twice to read it.
    async fn verify(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError>;

    /// Deletes fragments of blobs that nothing will ever reference; returns when the deletion is durable. Deleting a
    /// missing fragment succeeds.
    async fn delete(&self, disk: DiskId, fragments: Vec<FragmentId>, deadline: Instant) -> Result<(), StorageError>;

    /// Deletes the old copies of fragments whose place has moved to another disk. Fails with `StaleEpoch` if the disk
    /// knows a newer epoch of the group, because the place might have returned. A node of release 0.1.0 ignores the
    /// epoch.
    async fn delete_moved(&self, disk: DiskId, moved: MovedCopies, deadline: Instant) -> Result<(), StorageError>;

    /// Lists at most `limit` fragments of a disk in the order of their blob ids.
    async fn list(
        &self,
        disk: DiskId,
        range: ListRange,
        limit: usize,
        deadline: Instant,
    ) -> Result<Vec<ListedFragment>, StorageError>;

    /// Durably records the epochs of placement groups. From then on, the disk refuses puts with an older epoch.
    async fn raise_epochs(
        &self,
        disk: DiskId,
        epochs: Vec<(GroupId, Epoch)>,
        deadline: Instant,
    ) -> Result<(), StorageError>;

    /// Returns the digest of each of `groups`, without reading the device. Returns `None` for a node of release 0.1.0,
    /// which sends no digests.
    async fn digests(
        &self,
        disk: DiskId,
        groups: Vec<GroupId>,
        deadline: Instant,
    ) -> Result<Option<Vec<GroupDigest>>, StorageError>;

    /// Returns the state of all disks of the node.
    async fn status(&self, deadline: Instant) -> Result<Vec<DiskStatus>, StorageError>;
}

/// Finds the `FragmentService` for a disk. That service is either the local node or a client of another node.
#[async_trait]
pub trait FragmentServices: Send + Sync + 'static {
    /// Returns the service that has the disk; `None` if the disk is not on the map.
    fn of(&self, disk: DiskId) -> Option<Arc<dyn FragmentService>>;

    /// Returns whether the disk seems to be up. This is only a hint: a wrong answer can cause a retry but cannot affect
    /// correctness.
    fn is_up(&self, disk: DiskId) -> bool;

    /// Returns whether the disk seems to be up and takes new fragments. Full, stalled, fenced and draining disks serve
    /// reads, but take no new fragments.
    fn takes_writes(&self, disk: DiskId) -> bool;

    /// Returns how the disk seems to take new fragments. The default suits an implementation that knows no slow disks.
    fn write_pace(&self, disk: DiskId) -> WritePace {
        if self.takes_writes(disk) { WritePace::Quick } else { WritePace::Refused }
    }

    /// Returns how full the disk was at its last status, in percent; 0 while this is unknown.
    fn filled_percent(&self, disk: DiskId) -> u8;

    /// Returns how many bytes downloads from tiers may add to the disk, as of its last status. `None` means unknown.
    fn spare_bytes(&self, _disk: DiskId) -> Option<u64> {
        None
    }

    /// Notes whether a call to the disk worked, so that later choices use or avoid the disk.
    fn note(&self, disk: DiskId, worked: bool);

    /// Asks for the status of each disk that counts as down, or has not reported yet. The default does nothing, which
    /// suits an implementation that always knows the present state.
    async fn recheck_down_disks(&self) {}

    /// Switches to `map`, unless it is older than the current cluster map.
    fn follow(&self, map: &ClusterMap);
}
