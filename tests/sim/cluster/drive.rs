//! A drive: the device behind one data directory. A test can carry it to another machine, or copy it.

use std::sync::Arc;

use cairn_directories::{FRAGMENTS, INDEX, METADATA, ROWS};
use cairn_runtime::kv::KvRead;
use cairn_runtime::sim::{KvCrash, SimDisk, SimVolume};
use cairn_types::DiskId;

/// A device with a file system. Clones refer to the same device.
#[derive(Clone)]
pub(crate) struct Drive {
    pub(super) volume: SimVolume,
    /// The drive's id in the cluster; `None` until a process has opened the drive as a disk.
    pub(crate) disk: Option<DiskId>,
    /// The index at the moment of the last power cut, until the drive is opened again. A power cut loses rows of the
    /// index, although their fragments are durable.
    pub(super) index_at_stop: Option<Arc<dyn KvRead>>,
}

impl Drive {
    pub(super) fn new(volume: SimVolume) -> Self {
        Self { volume, disk: None, index_at_stop: None }
    }

    /// Returns the folder of the segments. The drive must be a disk.
    pub(crate) fn fragments(&self) -> SimDisk {
        self.volume.disk(FRAGMENTS).expect("a disk has segments")
    }

    /// Returns the folder of the Raft log. The drive must have a metadata member.
    pub(crate) fn log(&self) -> SimDisk {
        self.volume.disk(METADATA).expect("a member has a log")
    }

    /// Returns the rows that say where the drive's fragments are. The drive must be a disk.
    pub(crate) fn index(&self) -> Arc<dyn KvRead> {
        let present = || self.volume.kv(INDEX).expect("a disk has an index").mount().snapshot();
        self.index_at_stop.clone().unwrap_or_else(present)
    }

    /// Returns the rows of the metadata member on the drive.
    pub(super) fn rows(&self) -> Option<Arc<dyn KvRead>> {
        Some(self.volume.kv(ROWS)?.mount().snapshot())
    }

    /// Returns an independent copy, as a snapshot of a volume does. The copy lacks the data that was not synced. Its
    /// index agrees with its segments, so the copy looks healthy.
    pub(crate) fn copy(&self) -> Self {
        let mut copy = Self { volume: self.volume.fork(), ..self.clone() };
        copy.volume.kv(INDEX).expect("a disk has an index").crash(KvCrash::KeepUnflushed);
        copy.lose_power();
        copy
    }

    pub(super) fn keep_index(&mut self) {
        self.index_at_stop = self.disk.map(|_| self.index());
    }

    pub(super) fn lose_power(&mut self) {
        self.keep_index();
        self.volume.lose_power();
    }
}
