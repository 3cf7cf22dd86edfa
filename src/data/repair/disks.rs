//! The garbage collector's calls to disks. Each call has a deadline. If a disk does not answer, it counts as down for
//! the rest of the collector's current phase, such as the sweep.
//!
//! The collector deletes the rows of garbage runs even while a disk is down. That disk then keeps its fragments of
//! these runs. These fragments do not leak: once the disk is back, the sweep finds that no row references them and
//! deletes them.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;

use cairn_runtime::Instant;
use cairn_storage::{FragmentService, ListRange, ListedFragment, MovedCopies, StorageError};
use cairn_types::{DiskId, FragmentId};
use parking_lot::Mutex;

use crate::error::{CollectError, DiskStep};
use crate::limits::{DISK_CALL_MAX, FRAGMENTS_PER_CALL};
use crate::round::Round;

/// Calls disks during one phase of a garbage collection round, and remembers which disks are down.
pub(crate) struct Disks<'a> {
    round: &'a Round,
    down: Mutex<BTreeSet<DiskId>>,
}

/// Why a call to a disk failed.
#[derive(Debug, PartialEq)]
pub(crate) enum DiskFailure {
    /// The disk is down or takes no writes.
    Down,
    /// The disk is up, and a later round may succeed.
    Later(CollectError),
}

impl<'a> Disks<'a> {
    pub(crate) fn new(round: &'a Round) -> Self {
        Self { round, down: Mutex::default() }
    }

    /// Returns the disks that turned out to be down.
    pub(crate) fn down(&self) -> BTreeSet<DiskId> {
        self.down.lock().clone()
    }

    /// Deletes fragments. When the call returns, the deletions are durable.
    pub(crate) async fn delete(&self, disk: DiskId, ids: &[FragmentId]) -> Result<(), DiskFailure> {
        // Nothing may be deleted while a restore of the metadata is unfinished. Check that here, before every deletion,
        // because a restore may have begun after the round started.
        self.round.check_may_delete().await.map_err(DiskFailure::Later)?;
        for some in ids.chunks(FRAGMENTS_PER_CALL) {
            let call = |service: Arc<dyn FragmentService>, until| {
                let some = some.to_vec();
                async move { service.delete(disk, some, until).await }
            };
            self.call(disk, DiskStep::Delete, call).await?;
            self.round.pace.spend(&self.round.core.context.clock, some.len()).await;
        }
        Ok(())
    }

    /// Deletes at most [`FRAGMENTS_PER_CALL`] copies whose place has moved. Returns `false`, and deletes nothing, if
    /// the disk knows a newer epoch of their group.
    pub(crate) async fn delete_moved(&self, disk: DiskId, moved: MovedCopies) -> Result<bool, DiskFailure> {
        self.round.check_may_delete().await.map_err(DiskFailure::Later)?;
        let count = moved.fragments.len();
        let call = |service: Arc<dyn FragmentService>, until| async move {
            match service.delete_moved(disk, moved, until).await {
                Err(StorageError::StaleEpoch) => Ok(false),
                deleted => deleted.map(|()| true),
            }
        };
        let is_deleted = self.call(disk, DiskStep::Delete, call).await?;
        self.round.pace.spend(&self.round.core.context.clock, count).await;
        Ok(is_deleted)
    }

    /// Returns a page of the disk's fragments; empty at the end.
    pub(crate) async fn list(&self, disk: DiskId, range: ListRange) -> Result<Vec<ListedFragment>, DiskFailure> {
        let call = |service: Arc<dyn FragmentService>, until| async move {
            service.list(disk, range, FRAGMENTS_PER_CALL, until).await
        };
        self.call(disk, DiskStep::List, call).await
    }

    /// Returns the fragments in `ids` that the disk has. Does not read the fragments. Takes at most
    /// [`FRAGMENTS_PER_CALL`] ids.
    pub(crate) async fn contained(&self, disk: DiskId, ids: Vec<FragmentId>) -> Result<Vec<FragmentId>, DiskFailure> {
        let asked = ids.clone();
        let call = |service: Arc<dyn FragmentService>, until| async move { service.contains(disk, asked, until).await };
        let present = self.call(disk, DiskStep::Contains, call).await?;
        accepted(disk, DiskStep::Contains, ids, &present)
    }

    /// Returns the fragments in `ids` that the disk can read back undamaged. Takes at most
    /// [`FRAGMENTS_PER_VERIFY`](crate::limits::FRAGMENTS_PER_VERIFY) ids.
    pub(crate) async fn verified(&self, disk: DiskId, ids: Vec<FragmentId>) -> Result<Vec<FragmentId>, DiskFailure> {
        let asked = ids.clone();
        let call = |service: Arc<dyn FragmentService>, until| async move { service.verify(disk, asked, until).await };
        let good = self.call(disk, DiskStep::Verify, call).await?;
        accepted(disk, DiskStep::Verify, ids, &good)
    }

    pub(crate) async fn call<T, F>(
        &self,
        disk: DiskId,
        step: DiskStep,
        call: impl FnOnce(Arc<dyn FragmentService>, Instant) -> F,
    ) -> Result<T, DiskFailure>
    where
        F: Future<Output = Result<T, StorageError>>,
    {
        if self.down.lock().contains(&disk) {
            return Err(DiskFailure::Down);
        }
        self.round.check_deadline().map_err(DiskFailure::Later)?;
        let core = &self.round.core;
        let Some(service) = core.services.of(disk) else { return Err(self.mark_down(disk)) };
        let until = self.round.deadline.min(core.context.clock.now() + DISK_CALL_MAX);
        // The wait is limited here too, because a service in this process may ignore the deadline.
        let result = core.context.clock.until(until, call(service, until)).await;
        match result.unwrap_or(Err(StorageError::Lost)) {
            Ok(value) => {
                core.services.note(disk, true);
                Ok(value)
            }
            Err(source) => Err(self.failure(disk, step, source)),
        }
    }

    fn failure(&self, disk: DiskId, step: DiskStep, source: StorageError) -> DiskFailure {
        match source {
            // The round's deadline ended the call, which says nothing about the disk.
            StorageError::Lost if self.round.check_deadline().is_err() => DiskFailure::Later(CollectError::Deadline),
            StorageError::NoSuchDisk(_)
            | StorageError::Fenced
            | StorageError::Unreachable
            | StorageError::Lost
            | StorageError::Io(_) => {
                tracing::debug!(%disk, %step, error = %source, "a disk does not respond properly and is skipped");
                self.round.core.services.note(disk, false);
                self.mark_down(disk)
            }
            StorageError::Busy
            | StorageError::Full
            | StorageError::NoSuchFragment
            | StorageError::StaleEpoch
            | StorageError::BelowSweptFloor
            | StorageError::Invalid(_)
            | StorageError::Corrupt => later(disk, step, source),
        }
    }

    fn mark_down(&self, disk: DiskId) -> DiskFailure {
        self.down.lock().insert(disk);
        DiskFailure::Down
    }
}

/// Returns the fragments for which the disk answered yes.
fn accepted(
    disk: DiskId,
    step: DiskStep,
    ids: Vec<FragmentId>,
    answers: &[bool],
) -> Result<Vec<FragmentId>, DiskFailure> {
    if answers.len() != ids.len() {
        let source =
            StorageError::Invalid(format!("the disk gave {} answers for {} fragments", answers.len(), ids.len()));
        return Err(later(disk, step, source));
    }
    Ok(ids.into_iter().zip(answers).filter(|(_, yes)| **yes).map(|(id, _)| id).collect())
}

fn later(disk: DiskId, step: DiskStep, source: StorageError) -> DiskFailure {
    DiskFailure::Later(CollectError::Disk { disk, step, source })
}
