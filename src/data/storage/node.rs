//! The disks of one storage node.
//!
//! # Invariants
//! Memory ("room") is reserved before a fragment is received, and released when the fragment is stored or refused. So
//! the fragments that a disk holds in memory never exceed its budget.
//!
//! # Limits
//! The caller chooses each disk's memory budget (the setting `disk-queue-size`).

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use cairn_erasure::StripeNumber;
use cairn_erasure::limits::CELL_BYTES;
use cairn_fragments::{Appends, Fragment, FragmentStore, GetError, ListedFragment, PutError, StoredCell, WriteError};
use cairn_runtime::disk::{Disk, Space};
use cairn_runtime::limits::DURABLE_WAIT_MAX;
use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_runtime::trace::Span;
use cairn_runtime::write_watch::WriteWatch;
use cairn_runtime::{Clock, Instant};
use cairn_types::{DiskId, Epoch, FragmentId, GroupId, MIB};
use futures::FutureExt;
use futures::future::join;
use parking_lot::{Mutex, RwLock};

use crate::bandwidth::Bandwidth;
use crate::error::StorageError;
use crate::limits::{LOOK_SHARED_FOR, SPACE_WAIT_MAX, WRITE_STALL_MAX};
use crate::probe::{DeviceProbe, DeviceState, StallWatch};
use crate::service::{
    Cells, DiskStatus, FragmentService, GroupDigest, ListRange, MovedCopies, PageCache, PutFragment, ReadCells,
    Reservation, RoomGuard, Traffic,
};

/// An open disk, ready to be given to a [`StorageNode`].
pub struct MountedDisk {
    pub id: DiskId,
    pub store: Arc<FragmentStore>,
    /// The disk's directory, used to query the device's free space.
    pub directory: Arc<dyn Disk>,
}

/// Serves the fragments on the disks of this process. Disks may be added and removed while it runs.
pub struct StorageNode {
    clock: Clock,
    /// Memory budget of each disk for the fragments that it is receiving.
    room_bytes: u64,
    disks: RwLock<BTreeMap<DiskId, Arc<Mounted>>>,
    /// Number of disks that were added so far.
    openings: AtomicU64,
    /// Set by [`StorageNode::let_only_disk_rest`].
    host: OnceLock<Box<dyn DiskHost>>,
}

/// The rest of a process whose only disk may sleep.
pub trait DiskHost: Send + Sync {
    /// Returns whether the process has exactly one data directory. A directory whose disk is missing counts too.
    fn has_one_directory(&self) -> bool;
    /// Returns a number that changes whenever another part of the process writes to the device.
    fn use_mark(&self) -> u64;
    /// Tells those parts that their next write may have to wait for the disk to spin up.
    fn expect_spin_up(&self);
}

struct Mounted {
    store: Arc<FragmentStore>,
    directory: Arc<dyn Disk>,
    room: ByteBudget,
    /// Divides the device's bandwidth between clients and rebuilding. All disks on one device share it.
    bandwidth: Arc<Bandwidth>,
    /// Notices when writes hang.
    stall: Mutex<StallWatch>,
    /// Notices when puts are slow.
    puts: WriteWatch,
    /// Last known space of the device.
    space: Mutex<Space>,
    /// Checks whether the device still answers, by reading one sector in each status call.
    probe: Mutex<DeviceProbe>,
    /// When the last look began, and the disk's appends at that time. `None` unless that look found the device working.
    last_look: Mutex<Option<(Instant, Appends)>>,
    /// Number of calls that have begun to read fragments.
    reads: AtomicU64,
    /// Whether the disk was last logged as full. Used to log only changes.
    is_full: AtomicBool,
    /// See [`DiskStatus::opening`].
    opening: u64,
}

impl Mounted {
    /// Runs a read or write of the store. If the call succeeds after a long wait, tells `probe` that the device is only
    /// busy, not hanging. A quick success proves nothing: it might come from the operating system's cache, which works
    /// even if the device is dead.
    async fn watch_progress<T, E>(&self, clock: &Clock, call: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let began = clock.now();
        let done = call.await?;
        let now = clock.now();
        if now >= began + SPACE_WAIT_MAX {
            self.probe.lock().note_progress(now);
        }
        Ok(done)
    }

    /// Returns the space and the state of the device. Repeats the result of a look that has just been made.
    async fn look(&self, clock: &Clock) -> (Space, DeviceState) {
        let now = clock.now();
        let appends = self.store.appends();
        if self.last_look.lock().is_some_and(|(began, known)| known == appends && now < began + LOOK_SHARED_FOR) {
            return (*self.space.lock(), DeviceState::Working);
        }
        let (space, device) = join(self.space(clock), self.device_state(clock)).await;
        *self.last_look.lock() = (device == DeviceState::Working).then_some((now, appends));
        (space, device)
    }

    async fn device_state(&self, clock: &Clock) -> DeviceState {
        let reading = self.probe.lock().read(&self.directory, clock.now());
        let result = clock.within(SPACE_WAIT_MAX, reading).await.ok();
        self.probe.lock().note(result, clock.now())
    }

    /// Reads a fragment back. After a read error the device is probed. If the device works, the fragment is read again,
    /// and another error marks it as damaged. A dead device marks nothing: its disk counts as missing instead.
    async fn verify(&self, clock: &Clock, id: FragmentId) -> Result<bool, GetError> {
        match self.store.verify(&[id]).await {
            Err(GetError::Read(_)) if self.answers_probe(clock).await => Ok(self.store.read_again(id).await?.is_none()),
            verified => Ok(verified? == [true]),
        }
    }

    async fn answers_probe(&self, clock: &Clock) -> bool {
        let reading = self.probe.lock().read(&self.directory, clock.now());
        let has_worked = reading.await;
        self.probe.lock().note(Some(has_worked), clock.now());
        has_worked
    }

    /// Returns the total and free space of the device, or the last known value if the device is slow: one slow disk
    /// must not delay the status and make the whole node look dead.
    async fn space(&self, clock: &Clock) -> Space {
        let asked = clock.within(SPACE_WAIT_MAX, self.directory.space()).await;
        let mut known = self.space.lock();
        if let Ok(Ok(space)) = asked {
            *known = space;
        }
        *known
    }

    /// Writes one line to the log when the disk becomes full, and one when it is no longer full.
    fn log_when_full(&self, disk: DiskId, missing_bytes: u64) {
        let is_full = missing_bytes > 0;
        if self.is_full.swap(is_full, Ordering::Relaxed) == is_full {
            return;
        }
        if is_full {
            let missing_mib = missing_bytes.div_ceil(MIB);
            tracing::warn!(
                %disk, missing_mib,
                "the disk is full: it takes no new data until `missing_mib` more MiB are free"
            );
        } else {
            tracing::info!(%disk, "the disk takes new data again");
        }
    }
}

/// Room on a disk of this process; given back on drop.
struct LocalGuard(#[allow(dead_code, reason = "held for its drop")] BytePermit);

impl RoomGuard for LocalGuard {
    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

impl StorageNode {
    /// Creates a node with `disks`. Each disk receives at most `room_bytes` of fragments at once.
    pub fn new(clock: Clock, disks: Vec<MountedDisk>, room_bytes: u64) -> Self {
        // Count from the time of the start, so that the next process uses other numbers.
        let openings = AtomicU64::new(clock.wall().0);
        let node = Self { clock, room_bytes, disks: RwLock::default(), openings, host: OnceLock::new() };
        disks.into_iter().for_each(|disk| node.add(disk));
        node
    }

    /// Stops probing this node's disk while it is the only one and unused, so that it can sleep.
    pub fn let_only_disk_rest(&self, host: Box<dyn DiskHost>) {
        self.host.get_or_init(|| host);
    }

    /// Starts serving an additional disk.
    pub fn add(&self, disk: MountedDisk) {
        let MountedDisk { id, store, directory } = disk;
        // Create the counter now, with the value 0. Otherwise Prometheus would miss the counter's first increase.
        metrics::counter!("cairn_rebuilt_bytes_total", "disk" => id.0.to_string()).increment(0);
        let room = ByteBudget::new(self.room_bytes).shown_as("disk_room_bytes");
        let mut disks = self.disks.write();
        let neighbour = disks.values().find(|other| other.directory.device() == directory.device());
        let shared = neighbour.map(|other| Arc::clone(&other.bandwidth));
        let mounted = Mounted {
            store,
            directory,
            room,
            bandwidth: shared.unwrap_or_else(|| Arc::new(Bandwidth::new(self.clock.clone()))),
            stall: Mutex::default(),
            puts: WriteWatch::new(self.clock.clone()),
            space: Mutex::default(),
            probe: Mutex::default(),
            last_look: Mutex::default(),
            reads: AtomicU64::default(),
            is_full: AtomicBool::default(),
            opening: self.openings.fetch_add(1, Ordering::Relaxed) + 1,
        };
        disks.insert(id, Arc::new(mounted));
    }

    /// Stops serving a disk, and returns its store. Calls that have begun go on.
    pub fn remove(&self, disk: DiskId) -> Option<Arc<FragmentStore>> {
        self.disks.write().remove(&disk).map(|disk| Arc::clone(&disk.store))
    }

    /// Returns the fragment stores of all disks.
    pub fn stores(&self) -> Vec<(DiskId, Arc<FragmentStore>)> {
        self.disks.read().iter().map(|(id, disk)| (*id, Arc::clone(&disk.store))).collect()
    }

    /// Returns the id of each disk's physical device.
    pub fn devices(&self) -> Vec<u64> {
        self.disks.read().values().map(|disk| disk.directory.device()).collect()
    }

    fn disk(&self, disk: DiskId) -> Result<Arc<Mounted>, StorageError> {
        self.disks.read().get(&disk).cloned().ok_or(StorageError::NoSuchDisk(disk))
    }

    /// Returns the age of the device's last answer, if the disk rests instead of being probed.
    fn rest(&self, disk: &Mounted) -> Option<Duration> {
        let host = self.host.get().filter(|host| host.has_one_directory())?;
        // A disk that still owes an answer is not idle.
        let appends = Some(disk.store.appends()).filter(|appends| appends.ended >= appends.begun)?;
        let own_uses = appends.begun + disk.reads.load(Ordering::Relaxed);
        let use_mark = host.use_mark().wrapping_add(own_uses);
        let age = disk.probe.lock().rest(use_mark, self.clock.now())?;
        disk.puts.expect_spin_up();
        host.expect_spin_up();
        Some(age)
    }

    async fn status_of(&self, id: DiskId, disk: &Mounted) -> DiskStatus {
        let unchecked = self.rest(disk);
        let (space, device) = match unchecked {
            Some(_) => (disk.space(&self.clock).await, DeviceState::Working),
            None => disk.look(&self.clock).await,
        };
        let usage = disk.store.usage();
        let missing_bytes = disk.store.missing_bytes(space.free_bytes);
        disk.log_when_full(id, missing_bytes);
        let waited = disk.stall.lock().note(disk.store.appends(), self.clock.now());
        let is_stalled = waited >= WRITE_STALL_MAX && !disk.probe.lock().may_spin_up(self.clock.now());
        DiskStatus {
            disk: id,
            is_readable: device != DeviceState::Unreadable,
            is_hanging: device == DeviceState::Hanging,
            writable: disk.store.is_writable(),
            is_stalled,
            is_slow: is_stalled || disk.puts.is_slow(),
            is_stuck: waited >= DURABLE_WAIT_MAX,
            missing_bytes,
            free_bytes: if missing_bytes > 0 { 0 } else { space.free_bytes },
            capacity_bytes: space.total_bytes,
            used_bytes: usage.live_bytes + usage.dead_bytes,
            live_bytes: usage.payload_bytes,
            fragments: usage.fragments,
            opening: disk.opening,
            unchecked_seconds: unchecked.map_or(0, |age| age.as_secs()),
            ..DiskStatus::default()
        }
    }
}

/// Converts a fragment into the type that the store takes.
pub(crate) fn fragment_of(put: PutFragment) -> Fragment {
    Fragment {
        label: put.label,
        blob: put.blob,
        index: put.index,
        geometry: put.geometry,
        group: put.group,
        epoch: put.epoch,
        blob_bytes: put.blob_bytes,
        payload: put.payload,
        digests: put.digests,
    }
}

fn write_error(error: &WriteError) -> StorageError {
    match error {
        WriteError::Full => StorageError::Full,
        WriteError::Busy => StorageError::Busy,
        WriteError::StaleEpoch => StorageError::StaleEpoch,
        WriteError::Fenced(_) | WriteError::Closed => StorageError::Fenced,
        WriteError::TooLarge => StorageError::Invalid(error.to_string()),
        WriteError::Unknown(_) | WriteError::Unprepared(_) | WriteError::Index(_) => {
            StorageError::Io(error.to_string())
        }
    }
}

fn put_error(error: &PutError) -> StorageError {
    match error {
        PutError::Write(error) => write_error(error),
        PutError::FloorRefused(_) => StorageError::BelowSweptFloor,
        PutError::StaleEpoch { .. } => StorageError::StaleEpoch,
        PutError::Invalid(_) | PutError::Different { .. } => StorageError::Invalid(error.to_string()),
        PutError::Lookup(_) => StorageError::Io(error.to_string()),
    }
}

fn get_error(error: &GetError) -> StorageError {
    match error {
        GetError::NoSuchFragment | GetError::NoSuchStripe { .. } => StorageError::NoSuchFragment,
        GetError::Corrupt => StorageError::Corrupt,
        GetError::Read(_) | GetError::Index(_) | GetError::Mark(_) => StorageError::Io(error.to_string()),
    }
}

impl PageCache for StorageNode {
    fn has_cells(&self, disk: DiskId, id: FragmentId, first: StripeNumber, stripes: u32) -> bool {
        self.disk(disk).is_ok_and(|mounted| mounted.store.has_cells_in_memory(id, first, stripes))
    }

    fn try_read_cell(&self, disk: DiskId, id: FragmentId, stripe: StripeNumber) -> Option<StoredCell> {
        let mounted = self.disk(disk).ok()?;
        mounted.reads.fetch_add(1, Ordering::Relaxed);
        // The read needs no device, but a rebuild must also leave the processor to clients.
        let _transfer = mounted.bandwidth.begin(Traffic::Client, CELL_BYTES as u64).now_or_never();
        mounted.store.try_get_cell(id, stripe)
    }
}

#[async_trait]
impl FragmentService for StorageNode {
    async fn reserve(&self, disk: DiskId, bytes: u64, deadline: Instant) -> Result<Reservation, StorageError> {
        let mounted = self.disk(disk)?;
        if !mounted.store.is_writable() {
            return Err(StorageError::Fenced);
        }
        let permit = match mounted.room.try_take(bytes) {
            Some(permit) => permit,
            None => self.clock.until(deadline, mounted.room.take(bytes)).await.map_err(|_| StorageError::Busy)?,
        };
        Ok(Reservation { disk, bytes, guard: Box::new(LocalGuard(permit)) })
    }

    async fn put(&self, room: Reservation, fragment: PutFragment, deadline: Instant) -> Result<(), StorageError> {
        let mounted = self.disk(room.disk)?;
        let bytes: usize = fragment.payload.iter().map(bytes::Bytes::len).sum();
        if bytes as u64 > room.bytes {
            return Err(StorageError::Invalid("the fragment is larger than the memory reserved for it".to_owned()));
        }
        let put = async {
            let _transfer = mounted.bandwidth.begin(fragment.traffic, bytes as u64).await;
            let _write = mounted.puts.begin();
            mounted.watch_progress(&self.clock, mounted.store.put(fragment_of(fragment))).await
        };
        let put = Span::step("write fragment").with_number("cairn.disk", room.disk.0).run(put);
        // A timeout is reported as `Lost` (outcome unknown), because the fragment may still become durable later.
        let put = self.clock.until(deadline, put).await.map_err(|_| StorageError::Lost)?;
        drop(room);
        put.map_err(|error| put_error(&error))
    }

    async fn read_cells(&self, disk: DiskId, cells: ReadCells, deadline: Instant) -> Result<Cells, StorageError> {
        let mounted = self.disk(disk)?;
        mounted.reads.fetch_add(1, Ordering::Relaxed);
        let first = StripeNumber(cells.first_stripe);
        let read = async {
            let _transfer = mounted.bandwidth.begin(cells.traffic, u64::from(cells.stripes) * CELL_BYTES as u64).await;
            let id = FragmentId::new(cells.blob, cells.index);
            let read = match cells.traffic {
                Traffic::Client => mounted.store.get_cells(id, first, cells.stripes).left_future(),
                Traffic::Rebuild => mounted.store.get_cells_for_rebuild(id, first, cells.stripes).right_future(),
            };
            mounted.watch_progress(&self.clock, read).await
        };
        let read = Span::step("read cells").with_number("cairn.disk", disk.0).run(read);
        let read = self.clock.until(deadline, read).await.map_err(|_| StorageError::Busy)?;
        let read = read.map_err(|error| get_error(&error))?;
        Ok(Cells { payload: read.payload, digests: read.digests })
    }

    fn page_cache(&self) -> Option<&dyn PageCache> {
        Some(self)
    }

    async fn contains(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        _deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        self.disk(disk)?.store.contains(&fragments).await.map_err(|error| get_error(&error))
    }

    async fn verify(
        &self,
        disk: DiskId,
        fragments: Vec<FragmentId>,
        deadline: Instant,
    ) -> Result<Vec<bool>, StorageError> {
        let mounted = self.disk(disk)?;
        mounted.reads.fetch_add(1, Ordering::Relaxed);
        let verify = async {
            // Wait for bandwidth like any read for rebuilding. The lengths of the fragments are unknown here, so the
            // read is counted with the minimum size, `TRANSFER_BYTES_MIN`.
            let _transfer = mounted.bandwidth.begin(Traffic::Rebuild, 0).await;
            let mut good = Vec::with_capacity(fragments.len());
            for id in fragments {
                good.push(mounted.verify(&self.clock, id).await?);
            }
            Ok::<_, GetError>(good)
        };
        let verified = self.clock.until(deadline, verify).await.map_err(|_| StorageError::Busy)?;
        verified.map_err(|error| get_error(&error))
    }

    async fn delete(&self, disk: DiskId, fragments: Vec<FragmentId>, _deadline: Instant) -> Result<(), StorageError> {
        self.disk(disk)?.store.delete(&fragments).await.map_err(|error| write_error(&error))
    }

    async fn delete_moved(&self, disk: DiskId, moved: MovedCopies, _deadline: Instant) -> Result<(), StorageError> {
        let deleted = self.disk(disk)?.store.delete_moved(moved.group, moved.epoch, &moved.fragments).await;
        deleted.map_err(|error| write_error(&error))
    }

    async fn list(
        &self,
        disk: DiskId,
        range: ListRange,
        limit: usize,
        _deadline: Instant,
    ) -> Result<Vec<ListedFragment>, StorageError> {
        self.disk(disk)?.store.list(range.group, range.after, limit).await.map_err(|error| get_error(&error))
    }

    async fn raise_epochs(
        &self,
        disk: DiskId,
        epochs: Vec<(GroupId, Epoch)>,
        _deadline: Instant,
    ) -> Result<(), StorageError> {
        self.disk(disk)?.store.raise_epochs(&epochs).await.map_err(|error| write_error(&error))
    }

    async fn digests(
        &self,
        disk: DiskId,
        groups: Vec<GroupId>,
        _deadline: Instant,
    ) -> Result<Option<Vec<GroupDigest>>, StorageError> {
        let mounted = self.disk(disk)?;
        let contents = groups.into_iter().map(|group| mounted.store.group(group));
        Ok(Some(contents.map(|content| GroupDigest { fragments: content.fragments, set: content.set }).collect()))
    }

    async fn status(&self, _deadline: Instant) -> Result<Vec<DiskStatus>, StorageError> {
        let disks = self.disks.read().clone();
        Ok(futures::future::join_all(disks.iter().map(|(id, disk)| self.status_of(*id, disk))).await)
    }
}
