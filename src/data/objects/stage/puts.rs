//! Sends the fragments of one blob to their disks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::limits::DURABLE_WAIT_MAX;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Instant, OnExit};
use cairn_storage::{FragmentService, PutFragment, Reservation, StorageError};
use cairn_types::s3::StorageClass;
use cairn_types::{DiskId, FragmentIndex};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;

use crate::limits::{FRAGMENT_PUT_MAX, SLOW_PUT_CHECK_INTERVAL};
use crate::objects::Core;

/// Memory that one disk has reserved for a fragment.
pub(super) struct Room {
    pub(super) index: FragmentIndex,
    pub(super) service: Arc<dyn FragmentService>,
    pub(super) reservation: Reservation,
}

/// The fragment writes ("puts") of one blob that are still running.
#[derive(Default)]
pub(super) struct Puts {
    running: FuturesUnordered<BoxFuture<'static, PutEnd>>,
    disks: BTreeMap<FragmentIndex, DiskId>,
}

/// The result of one put.
pub(super) struct PutEnd {
    pub(super) index: FragmentIndex,
    pub(super) took: Duration,
    pub(super) result: Result<(), StorageError>,
    /// Whether the disk refused the fragment, so that nothing was stored. There are two cases. In the first, the disk
    /// is full. In the second, the fragment was sent without a reservation, and the disk turned out to be unreachable,
    /// unknown, or closed for writes after a failed sync.
    pub(super) is_refused: bool,
}

impl Puts {
    /// Starts to send a fragment. It is sent while [`Puts::next`] is polled.
    pub(super) fn start(&mut self, core: Arc<Core>, class: StorageClass, room: Room, fragment: PutFragment) {
        self.disks.insert(room.index, room.reservation.disk);
        self.running.push(Box::pin(put_one(core, class, room, fragment)));
    }

    /// Waits for the next put to end. Returns `None` if none is running.
    ///
    /// # Cancel safety
    /// Cancel-safe: if this future is dropped, the puts pause until the method is awaited again.
    pub(super) async fn next(&mut self) -> Option<PutEnd> {
        let end = self.running.next().await?;
        self.disks.remove(&end.index);
        Some(end)
    }

    pub(super) fn count(&self) -> usize {
        self.running.len()
    }

    /// Returns the disks that have not answered yet.
    pub(super) fn disks(&self) -> impl Iterator<Item = DiskId> {
        self.disks.values().copied()
    }
}

async fn put_one(core: Arc<Core>, class: StorageClass, room: Room, fragment: PutFragment) -> PutEnd {
    let clock = &core.context.clock;
    let (index, disk, began) = (room.index, room.reservation.disk, clock.now());
    let deadline = began + DURABLE_WAIT_MAX;
    let was_promised = room.reservation.guard.is_promised();
    let (group, epoch) = (fragment.group, fragment.epoch);
    let put = room.service.put(room.reservation, fragment, deadline);
    let result = match clock.until(deadline, select(put, patience_ends(&core, class, disk, began))).await {
        Ok(Either::Left(result)) => result,
        Ok(Either::Right(())) | Err(_) => Err(StorageError::Lost),
    };
    // A slow disk is not down: reads still use it, and its pace already keeps other blobs away.
    if !(matches!(result, Err(StorageError::Lost)) && core.is_slow(disk)) {
        report_disk(&core, disk, result.as_ref());
    }
    if matches!(result, Err(StorageError::StaleEpoch)) {
        // Looks up the new epoch in the background, because later blobs would be refused too. This blob does not wait
        // for the lookup: the other disks might still store enough of its fragments.
        let shared = Arc::clone(&core);
        let renewal = async move {
            shared.placement.renew(&shared.context, group, epoch).await;
        };
        core.context.tasks.spawn("cluster map", OnExit::Ignore, renewal);
    }
    // A reservation covers only buffer memory, not disk space. So the disk may answer `Full` even after a reservation.
    let is_full = matches!(result, Err(StorageError::Full));
    let is_refused = is_full || (!was_promised && matches!(&result, Err(error) if has_no_room(error)));
    PutEnd { index, took: clock.now() - began, result, is_refused }
}

/// Waits until a put that began at `began` should be given up.
async fn patience_ends(core: &Core, class: StorageClass, disk: DiskId, began: Instant) {
    core.context.clock.sleep_until(began + FRAGMENT_PUT_MAX).await;
    while core.is_worth_waiting_for(class, disk) {
        core.context.clock.sleep(SLOW_PUT_CHECK_INTERVAL).await;
    }
}

/// Returns whether the error means that the disk takes no fragments and has not stored this one.
fn has_no_room(error: &StorageError) -> bool {
    matches!(error, StorageError::Unreachable | StorageError::Fenced | StorageError::NoSuchDisk(_))
}

/// Reports the result of a call to a disk, so that later calls avoid a failing disk. An answer such as `Busy` or
/// `NoSuchFragment` does not count as a failure.
pub(crate) fn report_disk<T>(core: &Core, disk: DiskId, result: Result<T, &StorageError>) {
    match result {
        Ok(_) => core.services.note(disk, true),
        Err(
            StorageError::Unreachable
            | StorageError::Lost
            | StorageError::Io(_)
            | StorageError::Fenced
            | StorageError::Full
            | StorageError::NoSuchDisk(_),
        ) => core.services.note(disk, false),
        Err(
            StorageError::Busy
            | StorageError::NoSuchFragment
            | StorageError::StaleEpoch
            | StorageError::BelowSweptFloor
            | StorageError::Invalid(_)
            | StorageError::Corrupt,
        ) => {}
    }
}
