//! A disk in memory with the faults of real disks: writes that are lost, torn (partly stored), damaged or stored at the
//! wrong offset.
//!
//! A [`SimDisk`] is the device. [`SimDisk::mount`] returns the [`crate::disk::Disk`] for one process. Both also work
//! without a `SimWorld`, in a plain `#[tokio::test]`.
//!
//! # Invariants
//! Only synced data is durable. The device stores the durable state and all later versions of every item: each sector,
//! each file length and each name. In a power cut, a [`CrashPolicy`] decides for each item which version survives.
//! Syncing a file makes its bytes and its length durable; only [`crate::disk::Disk::sync_names`] makes its name
//! durable. A sync covers the writes that ended before it was called. It does not cover writes that are made while it
//! runs. As on Linux, the data of a failed sync never becomes durable, even if a later sync succeeds.
//!
//! # Crash
//! A step is a call that writes, syncs or changes a name. [`SimDisk::cut_power_at_step`] cuts the power in the middle
//! of a step. The effects of this call stay unsynced. The call fails, and so do all later calls. [`SimDisk::crash`]
//! then decides which data survives, and restores the power. [`SimDisk::fork`] copies the device, so that a test can
//! try every possible outcome of the same crash.

mod crash;
mod device;
mod faults;
mod inode;
mod mount;
mod names;

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

pub use self::crash::{CrashPolicy, SurvivingVersion, Unsynced};
use self::device::Device;
pub(in crate::sim) use self::faults::{input_output_error, no_space, take};
use self::mount::Mount;
use crate::disk::{Disk, Space};

/// A simulated device. Clones refer to the same device.
#[derive(Clone)]
pub struct SimDisk(Arc<Mutex<Device>>);

impl SimDisk {
    /// Creates an empty device of 1 TiB without latency. `seed` is used for random latencies and partial writes.
    pub fn new(label: impl Into<String>, seed: u64) -> Self {
        Self(Arc::new(Mutex::new(Device::new(label.into(), seed))))
    }

    /// Opens the device for one process. After a crash or an unmount, all calls to the returned directory and its files
    /// fail.
    pub fn mount(&self) -> Arc<dyn Disk> {
        Arc::new(Mount::new(Arc::clone(&self.0)))
    }

    /// Returns a copy of the device with its synced and unsynced data and its planned faults. Mounts are not copied.
    pub fn fork(&self) -> Self {
        Self(Arc::new(Mutex::new(self.0.lock().clone())))
    }

    /// Returns the number of steps so far. A step is a call that writes, syncs or changes a name.
    pub fn steps(&self) -> u64 {
        self.0.lock().steps
    }

    /// Cuts the power in the middle of the given step. The first step of a device is 1.
    pub fn cut_power_at_step(&self, step: u64) {
        self.0.lock().cut_at = Some(step);
    }

    pub fn has_power(&self) -> bool {
        self.0.lock().has_power
    }

    /// Returns all items that a power cut may lose, in a fixed order.
    pub fn unsynced(&self) -> Vec<Unsynced> {
        self.0.lock().unsynced()
    }

    /// Crashes the device: `policy` decides which unsynced data survives. Then the power is back and all mounts are
    /// invalid.
    pub fn crash(&self, mut policy: CrashPolicy<'_>) {
        self.0.lock().crash(&mut policy);
    }

    /// Simulates a process crash without a power cut. Mounts become invalid, but no data is lost and none becomes
    /// durable.
    pub fn unmount(&self) {
        self.0.lock().unmount();
    }

    /// Empties the device, as if it had been replaced, and invalidates all mounts.
    pub fn wipe(&self) {
        self.0.lock().wipe();
    }

    /// Sets the size of the device. Writes beyond it fail with `StorageFull`.
    pub fn set_capacity(&self, bytes: u64) {
        self.0.lock().capacity_bytes = bytes;
    }

    /// Imitates a copy-on-write file system such as ZFS. Allocating reserves no space, and every write needs free
    /// space. A write that does not fit is done in part, and fails with `StorageFull`.
    pub fn set_copy_on_write(&self) {
        self.0.lock().is_copy_on_write = true;
    }

    /// Makes each call take a random time from `range`. If that time is zero, the call only yields once.
    pub fn set_latency(&self, range: Range<Duration>) {
        self.0.lock().latency = range;
    }

    /// Makes each sync that begins from now on take `delay` longer. Other calls keep their speed.
    pub fn delay_syncs(&self, delay: Duration) {
        self.0.lock().sync_delay = delay;
    }

    /// Makes the next `count` file creations fail, as if the process had too many open files.
    pub fn fail_creations(&self, count: u32) {
        self.0.lock().faults.creations = count;
    }

    /// Makes the next `count` syncs of files fail.
    pub fn fail_syncs(&self, count: u32) {
        self.0.lock().faults.syncs = count;
    }

    /// Makes the next `count` calls of `sync_names` fail.
    pub fn fail_name_syncs(&self, count: u32) {
        self.0.lock().faults.name_syncs = count;
    }

    /// Makes the next `count` writes fail. A part of each may still be written.
    pub fn fail_writes(&self, count: u32) {
        self.0.lock().faults.writes = count;
    }

    /// Makes the next `count` reads fail.
    pub fn fail_reads(&self, count: u32) {
        self.0.lock().faults.reads = count;
    }

    /// Makes the next `count` writes report success without writing anything.
    pub fn drop_writes(&self, count: u32) {
        self.0.lock().faults.dropped_writes = count;
    }

    /// Makes the next write report success but land at the wrong place, shifted by `sectors`.
    pub fn misdirect_write(&self, sectors: i64) {
        self.0.lock().faults.misdirected_write = Some(sectors);
    }

    /// Makes every `n`-th non-blocking read miss the cache; 0 turns this off.
    pub fn miss_cache_every(&self, n: u32) {
        self.0.lock().faults.miss_cache_every = n;
    }

    /// Flips one bit of the byte at `offset` of file `name`, as a damaged disk would.
    pub fn flip_bit(&self, name: &str, offset: u64, bit: u8) -> io::Result<()> {
        self.0.lock().flip_bit(name, offset, bit)
    }

    /// Makes the sector at `offset` of file `name` unreadable until it is written again.
    pub fn break_sector(&self, name: &str, offset: u64) -> io::Result<()> {
        self.0.lock().break_sector(name, offset)
    }
}

/// The calls of the simulated file system. They need no mount, and take no time.
impl SimDisk {
    pub(super) fn inode_of(&self, name: &str) -> io::Result<u64> {
        self.0.lock().names.find(name)
    }

    pub(super) fn content_of(&self, name: &str) -> io::Result<Bytes> {
        let mut device = self.0.lock();
        let id = device.names.find(name)?;
        let len = device.inode(id).len();
        device.read(id, 0, len as usize)
    }

    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        self.0.lock().remove(name)
    }

    /// Returns the files and folders that are in no folder.
    pub(super) fn top_names(&self) -> BTreeSet<String> {
        self.0.lock().names.present.keys().filter_map(|name| name.split('/').next()).map(str::to_owned).collect()
    }

    pub(super) fn space(&self) -> Space {
        self.0.lock().space()
    }
}

#[cfg(test)]
mod tests;
