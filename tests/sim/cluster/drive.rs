//! A drive: the device behind one disk of the cluster. A test can carry it to another node, or copy it.

use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::kv::KvRead;
use cairn_runtime::sim::{CrashPolicy, KvCrash, SimDisk, SimKv};
use cairn_types::DiskId;

/// A device with segments and an index. Clones refer to the same device.
#[derive(Clone)]
pub(crate) struct Drive {
    /// The bytes by which the root shard recognises the drive when it registers again.
    pub(super) claim: Bytes,
    /// The drive's id in the cluster; `None` while the drive is empty.
    pub(crate) disk: Option<DiskId>,
    pub(crate) device: SimDisk,
    pub(super) engine: SimKv,
    /// The index at the moment of the last power cut, until the drive is opened again. A power cut loses rows of the
    /// index, although their fragments are durable.
    pub(super) index_at_stop: Option<Arc<dyn KvRead>>,
}

impl Drive {
    /// Returns the rows that say where the drive's fragments are.
    pub(crate) fn index(&self) -> Arc<dyn KvRead> {
        self.index_at_stop.clone().unwrap_or_else(|| self.engine.mount().snapshot())
    }

    /// Returns an independent copy, as a snapshot of a volume does. The copy lacks the data that was not synced. Its
    /// index agrees with its segments, so the copy looks healthy.
    pub(crate) fn copy(&self) -> Self {
        let mut copy = Self { device: self.device.fork(), engine: self.engine.fork(), ..self.clone() };
        copy.engine.crash(KvCrash::KeepUnflushed);
        copy.lose_power();
        copy
    }

    pub(super) fn lose_power(&mut self) {
        self.index_at_stop = Some(self.index());
        self.device.crash(CrashPolicy::LoseUnsynced);
        self.engine.crash(KvCrash::LoseUnflushed);
    }
}
