//! Calls to the disks of a placement group, each with a deadline.

use std::future::Future;
use std::sync::Arc;

use cairn_runtime::{Clock, Instant};
use cairn_storage::{FragmentService, FragmentServices, StorageError};
use cairn_types::DiskId;

use crate::limits::DISK_CALL_MAX;

/// A client for the disks of all nodes. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Peers {
    pub(crate) clock: Clock,
    pub(crate) services: Arc<dyn FragmentServices>,
}

impl Peers {
    /// Calls a disk. If the disk does not answer in time, the result is [`StorageError::Lost`]: the call may still take
    /// effect.
    pub(crate) async fn call<T, F>(
        &self,
        disk: DiskId,
        call: impl FnOnce(Arc<dyn FragmentService>, Instant) -> F,
    ) -> Result<T, StorageError>
    where
        F: Future<Output = Result<T, StorageError>>,
    {
        let service = self.services.of(disk).ok_or(StorageError::NoSuchDisk(disk))?;
        let until = self.clock.now() + DISK_CALL_MAX;
        self.clock.until(until, call(service, until)).await.unwrap_or(Err(StorageError::Lost))
    }
}
