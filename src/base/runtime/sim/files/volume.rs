//! A simulated volume: a device with a file system. A test can mount it on any node, copy it, and cut its power.

use std::fs::TryLockError;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::tree::{Holders, Tree};
use crate::disk::{Disk, Space};
use crate::files::FolderLock;
use crate::kv::Kv;
use crate::sim::{CrashPolicy, KvCrash, Random, SimDisk, SimKv};

/// Clones refer to the same volume. Each folder that is opened as a disk or as an engine has a [`SimDisk`] or a
/// [`SimKv`] of its own, which follows the folder when that is renamed.
#[derive(Clone)]
pub struct SimVolume(Arc<Mutex<Volume>>);

#[derive(Clone)]
pub(super) struct Volume {
    pub(super) tree: Tree,
    /// Number of times that the volume was mounted.
    pub(super) mountings: u64,
    /// Each new disk of the volume begins as a copy of this one.
    blank: SimDisk,
    /// Differs between a volume and its copies.
    serial: u64,
    random: Random,
}

impl SimVolume {
    pub(crate) fn new(blank: SimDisk, seed: u64) -> Self {
        let volume = Volume { tree: Tree::new(), mountings: 0, blank, serial: seed, random: Random::new(seed) };
        Self(Arc::new(Mutex::new(volume)))
    }

    /// Returns the empty disk from which the disks that are made from now on take their capacity and latency.
    pub fn blank(&self) -> SimDisk {
        self.lock().blank.clone()
    }

    /// Returns the disk of a folder, if the folder was ever opened as one.
    pub fn disk(&self, folder: &str) -> Option<SimDisk> {
        self.lock().tree.folder(folder.as_ref()).ok()?.disk.clone()
    }

    /// Returns the engine of a folder, if the folder was ever opened as one.
    pub fn kv(&self, folder: &str) -> Option<SimKv> {
        self.lock().tree.folder(folder.as_ref()).ok()?.engine.clone()
    }

    /// Returns an independent copy, with the synced and the unsynced data.
    pub fn fork(&self) -> Self {
        let mut original = self.lock();
        let mut random = original.random.fork();
        let mut copy = Volume { serial: random.u64(), random, blank: original.blank.fork(), ..original.clone() };
        for folder in copy.tree.folders() {
            folder.disk = folder.disk.as_ref().map(SimDisk::fork);
            folder.engine = folder.engine.as_ref().map(SimKv::fork);
            folder.holders = Holders::default();
        }
        Self(Arc::new(Mutex::new(copy)))
    }

    /// Loses all data that was not synced. The disks and engines that are open fail from now on.
    pub fn lose_power(&self) {
        let (disks, engines) = self.release();
        disks.iter().for_each(|disk| disk.crash(CrashPolicy::LoseUnsynced));
        engines.iter().for_each(|engine| engine.crash(KvCrash::LoseUnflushed));
    }

    /// Ends all locks, and returns the disks and engines. The caller must invalidate their handles.
    pub(crate) fn release(&self) -> (Vec<SimDisk>, Vec<SimKv>) {
        let (mut disks, mut engines) = (Vec::new(), Vec::new());
        for folder in self.lock().tree.folders() {
            folder.holders = Holders::default();
            disks.extend(folder.disk.clone());
            engines.extend(folder.engine.clone());
        }
        (disks, engines)
    }

    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Volume> {
        self.0.lock()
    }
}

impl Volume {
    /// Returns a number that changes with each mounting, like that of a device that is plugged in again.
    pub(super) fn device_number(&self) -> u64 {
        self.serial.wrapping_add(self.mountings)
    }

    /// Returns the space of the fullest disk. The disks of a volume do not take space from each other.
    pub(super) fn space(&mut self) -> Space {
        let spaces = self.tree.folders().filter_map(|folder| folder.disk.as_ref().map(SimDisk::space));
        spaces.min_by_key(|space| space.free_bytes).unwrap_or_else(|| self.blank.space())
    }

    pub(super) fn try_lock(&mut self, path: &Path) -> Result<FolderLock, TryLockError> {
        let holders = &mut self.tree.folder(path).map_err(TryLockError::Error)?.holders;
        if holders.lock.strong_count() > 0 {
            return Err(TryLockError::WouldBlock);
        }
        let lock = Arc::new(());
        holders.lock = Arc::downgrade(&lock);
        Ok(Box::new(lock))
    }

    pub(super) fn open_disk(&mut self, path: &Path) -> io::Result<Arc<dyn Disk>> {
        let folder = self.tree.folder(path)?;
        if folder.holders.disk.as_ref().is_some_and(|holder| holder.strong_count() > 0) {
            return Err(ErrorKind::ResourceBusy.into());
        }
        let disk = folder.disk.get_or_insert_with(|| self.blank.fork()).mount();
        folder.holders.disk = Some(Arc::downgrade(&disk));
        Ok(disk)
    }

    pub(super) fn open_engine(&mut self, path: &Path) -> io::Result<Arc<dyn Kv>> {
        self.tree.create_dir_all(path)?;
        let folder = self.tree.folder(path)?;
        if folder.holders.engine.as_ref().is_some_and(|holder| holder.strong_count() > 0) {
            return Err(ErrorKind::ResourceBusy.into());
        }
        let engine = folder.engine.get_or_insert_default();
        // An engine that was closed in a running process has flushed its rows. A condemned one opens empty.
        engine.crash(KvCrash::KeepUnflushed);
        let engine = engine.mount();
        folder.holders.engine = Some(Arc::downgrade(&engine));
        Ok(engine)
    }
}
