//! Writes one blob to the disks of a placement group.
//!
//! # Invariants
//! All fragments of a blob go to one group. Enough of them (the write floor) are written under the same epoch of that
//! group. If the group fails, or its disks have changed, the same bytes are written again as a new blob. The first
//! attempt may leave fragments behind. Nothing references them, so the garbage collector deletes them.
//! # Concurrency
//! Memory ("room") is reserved on all disks before the first cell is sent. The disks are asked in the order of their
//! ids, so two blobs cannot deadlock by waiting for each other's room. After that, a fragment write ("put") never has
//! to wait for room. Short fragments are an exception: they reserve nothing and ask for room when they arrive. While
//! such a fragment waits, it holds no room elsewhere, so this cannot deadlock either.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::{ClearDegraded, FragmentNote};
use cairn_catalog::rows::{BlobPlace, FragmentSet};
use cairn_metadata::{BlobTicket, Route};
use cairn_runtime::{Instant, watch};
use cairn_storage::{PutFragment, StorageError, Traffic};
use cairn_types::s3::StorageClass;
use cairn_types::{FragmentIndex, GroupId, Label};
use tokio::sync::oneshot;

use super::blob::FilledBlob;
use super::group::Group;
use super::puts::{PutEnd, Puts, Room, report_disk};
use super::recovered::recovered_group;
use crate::error::BlobError;
use crate::limits::{
    BLOB_WRITE_MAX, GROUPS_TRIED_MAX, LATE_WAIT_MAX, RESERVE_WAIT_MAX, REST_WAIT_MAX, REST_WAIT_MEDIANS,
};
use crate::objects::Core;

/// A blob with enough durable fragments to be published (the write floor).
pub(super) struct Written {
    pub(super) place: BlobPlace,
    pub(super) ticket: BlobTicket,
}

/// A blob with enough durable fragments to be published, and the puts that are still running.
struct Sent {
    place: BlobPlace,
    puts: Puts,
}

/// A filled blob on its way to the disks.
pub(super) struct Writer {
    pub(super) core: Arc<Core>,
    /// The bucket, object key and run that the blob belongs to. The label is stored with every fragment.
    pub(super) label: Label,
    pub(super) filled: FilledBlob,
    /// Keeps the garbage collector from deleting the blob. If the bytes are rewritten under a new blob id, the old
    /// ticket is dropped at once, so that nobody tries to repair the abandoned blob.
    pub(super) ticket: BlobTicket,
    /// Shortest wait for the remaining fragments, once enough are durable. At most [`REST_WAIT_MAX`].
    pub(super) rest_wait_min: Duration,
}

impl Writer {
    /// Writes the blob to a placement group, or to others if that fails. `done` gets the result as soon as the blob is
    /// ready to be published. After that, this task finishes the remaining puts; see [`LateFragments`].
    pub(super) async fn write(
        mut self,
        group: Group,
        publish_signal: watch::Receiver<bool>,
        done: oneshot::Sender<Result<Written, BlobError>>,
    ) {
        let sent = self.write_to_some_group(group).await;
        let Self { core, label, filled, ticket, .. } = self;
        match sent {
            Ok(Sent { place, puts }) => {
                let late_fragments = LateFragments { core, label, place: place.clone() };
                // Each running put holds the bytes that it needs, so `filled` can be dropped. Keep the memory reserved
                // in the budget until the puts have ended.
                let memory = filled.memory.clone();
                drop(filled);
                // The receiver may be gone because the upload was abandoned. The garbage collector then deletes these
                // fragments.
                let _ = done.send(Ok(Written { place, ticket }));
                let durable = late_fragments.gather(puts).await;
                drop(memory);
                late_fragments.note(durable, publish_signal).await;
            }
            Err(error) => drop(done.send(Err(error))),
        }
    }

    /// Tries one placement group after the other, beginning with `first`, until the blob is durable. If an attempt
    /// might have stored fragments, the next attempt uses a new blob id. Gives up after `GROUPS_TRIED_MAX` failures or
    /// after `BLOB_WRITE_MAX`.
    async fn write_to_some_group(&mut self, first: Group) -> Result<Sent, BlobError> {
        let clock = self.core.context.clock.clone();
        let deadline = clock.now() + BLOB_WRITE_MAX;
        let mut group = self.core.choose_again_if_moved(first).await?;
        let (mut tried, mut failures, mut is_id_used) = (Vec::new(), 0, false);
        loop {
            if is_id_used || group.geometry != self.filled.layout.geometry() {
                self.reencode_for(&group);
            }
            let GroupFailure { cause, error } = match self.write_to_group(&group).await {
                Ok(sent) => return Ok(sent),
                Err(failure) => failure,
            };
            is_id_used = cause != FailureCause::NoRoom;
            let has_moved = cause == FailureCause::OldEpoch
                && self.core.placement.renew(&self.core.context, group.id, group.epoch).await;
            if !has_moved {
                tracing::warn!(
                    %error,
                    group = %group.id,
                    blob = %self.filled.blob,
                    "could not write a blob to a placement group"
                );
                tried.push(group.id);
                // A busy group does not count as a failure. An upload that is already under way keeps trying until the
                // deadline.
                failures += usize::from(!matches!(error, BlobError::Busy));
            }
            if failures == GROUPS_TRIED_MAX || clock.now() >= deadline {
                let is_slow = group.targets().into_iter().any(|(_, disk)| self.core.is_slow(disk));
                return Err(if is_slow { BlobError::Busy } else { error });
            }
            group = self.next_group(group.class, &tried, error).await?;
        }
    }

    /// Chooses the group for the next attempt, after the last one ended with `error`.
    async fn next_group(&self, class: StorageClass, tried: &[GroupId], error: BlobError) -> Result<Group, BlobError> {
        match self.core.choose_group(class, tried).await {
            // In a small cluster there may be no other group. Then choose again among all groups, including those
            // already tried. The new choice avoids the disks that are now known to be down.
            Err(BlobError::NoPlacement) => self.core.choose_group(class, &[]).await.map_err(|_| error),
            result => result,
        }
    }

    /// Encodes the bytes again as a new blob in the geometry of `group`.
    fn reencode_for(&mut self, group: &Group) {
        self.ticket = self.core.session.next_blob();
        let reencoded = self.filled.reencoded(&self.core.pool, self.ticket.blob(), group.geometry);
        self.filled = reencoded.expect("a blob is never empty");
    }

    async fn write_to_group(&self, group: &Group) -> Result<Sent, GroupFailure> {
        let mut puts = Puts::default();
        for room in self.reserve(group).await? {
            let fragment = self.fragment(group, room.index);
            puts.start(Arc::clone(&self.core), group.class, room, fragment);
        }
        let durable = self.wait_until_durable(group, &mut puts).await?;
        let missing = group.geometry.indexes().filter(|index| !durable.contains(*index)).collect();
        let place = BlobPlace {
            blob: self.filled.blob,
            group: group.id,
            group_epoch: group.epoch,
            geometry: group.geometry,
            length: self.filled.layout.blob_len(),
            missing,
            digest: self.filled.digest,
            ..BlobPlace::default()
        };
        Ok(Sent { place, puts })
    }

    /// Reserves memory on the disks of the group. If all its disks were up when the group was chosen, every disk must
    /// reserve; otherwise the attempt fails and another group is tried. If some were already down, reaching the write
    /// floor is enough. In both cases the attempt fails as soon as a disk answers that it is busy, or does not answer
    /// in time.
    async fn reserve(&self, group: &Group) -> Result<Vec<Room>, GroupFailure> {
        let deadline = self.core.context.clock.now() + RESERVE_WAIT_MAX;
        let bytes = self.filled.layout.payload_len() as u64;
        let mut rooms = Vec::new();
        for (index, disk) in group.targets() {
            let Some(service) = self.core.services.of(disk) else { continue };
            let reserved = service.reserve(disk, bytes, deadline);
            match self.core.context.clock.until(deadline, reserved).await.unwrap_or(Err(StorageError::Busy)) {
                Ok(reservation) => rooms.push(Room { index, service, reservation }),
                Err(StorageError::Busy) => return Err(GroupFailure::no_room(BlobError::Busy)),
                Err(error) => report_disk(&self.core, disk, Err::<(), _>(&error)),
            }
        }
        let written = rooms.len() as u8;
        let floor = if group.is_whole() { group.geometry.fragments() } else { group.geometry.write_floor() };
        if written < floor {
            return Err(GroupFailure::no_room(BlobError::BelowFloor { written, floor }));
        }
        Ok(rooms)
    }

    fn fragment(&self, group: &Group, index: FragmentIndex) -> PutFragment {
        let (payload, digests) = self.filled.fragment(index);
        PutFragment {
            label: self.label.clone(),
            blob: self.filled.blob,
            index,
            geometry: group.geometry,
            group: group.id,
            epoch: group.epoch,
            blob_bytes: self.filled.layout.blob_len(),
            payload,
            digests,
            traffic: Traffic::Client,
        }
    }

    /// Waits until enough fragments are durable (the write floor), then waits briefly for the others.
    async fn wait_until_durable(&self, group: &Group, puts: &mut Puts) -> Result<FragmentSet, GroupFailure> {
        let floor = group.geometry.write_floor();
        let (mut durable, mut times, mut rest_until) = (FragmentSet::EMPTY, Vec::new(), None);
        let below_floor = |cause, written| GroupFailure { cause, error: BlobError::BelowFloor { written, floor } };
        while let Some(end) = self.next_end(puts, rest_until).await {
            match end.result {
                Ok(()) => {
                    durable.insert(end.index);
                    times.push(end.took);
                }
                // The disk refused this fragment. Try another group, which might accept all fragments of the blob.
                Err(_) if end.is_refused && group.is_whole() => {
                    return Err(below_floor(FailureCause::Puts, durable.count()));
                }
                // A stale epoch means that a disk of the group was replaced. If too few fragments are durable so far,
                // the attempt fails. Otherwise the blob can still be published: the new disk gets its fragment from the
                // other disks.
                Err(StorageError::StaleEpoch) if rest_until.is_none() => {
                    return Err(below_floor(FailureCause::OldEpoch, durable.count()));
                }
                Err(_) => {}
            }
            if durable.count() >= floor && rest_until.is_none() {
                rest_until = Some(self.rest_until(&mut times));
            }
            if usize::from(durable.count()) + puts.count() < usize::from(floor) {
                break;
            }
        }
        let written = durable.count();
        if written < floor { Err(below_floor(FailureCause::Puts, written)) } else { Ok(durable) }
    }

    /// Waits for the next put to end. Returns `None` if no put is running, or at the time `until`.
    async fn next_end(&self, puts: &mut Puts, until: Option<Instant>) -> Option<PutEnd> {
        match until {
            None => puts.next().await,
            Some(until) => self.core.context.clock.until(until, puts.next()).await.ok().flatten(),
        }
    }

    /// Returns when to stop waiting for the remaining fragments. `times` are the durations of the successful puts.
    fn rest_until(&self, times: &mut [Duration]) -> Instant {
        times.sort_unstable();
        let median = times.get(times.len() / 2).copied().unwrap_or_default();
        self.core.context.clock.now() + (median * REST_WAIT_MEDIANS).clamp(self.rest_wait_min, REST_WAIT_MAX)
    }
}

/// Why a group did not take a blob.
struct GroupFailure {
    cause: FailureCause,
    error: BlobError,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FailureCause {
    /// The disks did not reserve room. No cell was sent, so the blob keeps its id.
    NoRoom,
    /// Puts failed. Some fragments may be stored, so the next attempt needs a new blob id.
    Puts,
    /// A disk knows a newer epoch of the group, so one of the group's disks has been replaced. Some fragments may be
    /// stored.
    OldEpoch,
}

impl GroupFailure {
    fn no_room(error: BlobError) -> Self {
        Self { cause: FailureCause::NoRoom, error }
    }
}

/// The fragments of one blob whose writes finish after the upload has stopped waiting for them.
///
/// A blob may be published as soon as enough fragments are durable (the write floor). Its row then lists the other
/// fragments as missing. If such a fragment becomes durable later, it is removed from that list. This is safe even if
/// the fragment's disk has been replaced in the group meanwhile, because the new disk copies the fragment from the old
/// one.
struct LateFragments {
    core: Arc<Core>,
    label: Label,
    place: BlobPlace,
}

impl LateFragments {
    /// Waits for the fragments that are still being written, and returns those that became durable. The wait is short,
    /// because these writes hold memory.
    async fn gather(&self, mut puts: Puts) -> Vec<FragmentIndex> {
        let clock = &self.core.context.clock;
        let until = clock.now() + LATE_WAIT_MAX;
        let mut durable = Vec::new();
        loop {
            match clock.until(until, puts.next()).await {
                Ok(Some(end)) if end.result.is_ok() => durable.push(end.index),
                Ok(Some(_)) => {}
                Ok(None) => return durable,
                Err(_) => {
                    self.give_up(&puts);
                    return durable;
                }
            }
        }
    }

    /// Clears the "missing" marks of the `durable` fragments in the metadata, once the body is published. Unlike
    /// `gather`, this function can afford a long wait, because it holds none of the body's buffers.
    async fn note(&self, durable: Vec<FragmentIndex>, mut publish_signal: watch::Receiver<bool>) {
        // The wait fails if the upload was abandoned.
        if durable.is_empty() || publish_signal.wait_for(|published| *published).await.is_err() {
            return;
        }
        // After a recovery, the place may be on another disk. The garbage collector asks that one.
        let table = self.core.placement.recent(&self.core.context).await;
        if !table.is_ok_and(|table| recovered_group(table.map(), &self.place).is_none()) {
            return;
        }
        for index in durable {
            tracing::debug!(blob = %self.place.blob, %index, "a slow disk has now stored its fragment");
            self.clear(index).await;
        }
    }

    /// If a disk has not answered, reports it as failing, so that it gets no new blobs for a while. A disk that is
    /// known to be slow is not reported, because other blobs might have to wait for it.
    fn give_up(&self, puts: &Puts) {
        for disk in puts.disks() {
            tracing::warn!(
                blob = %self.place.blob,
                %disk,
                "a disk did not store a fragment in time: the blob is below full redundancy"
            );
            if !self.core.is_slow(disk) {
                self.core.services.note(disk, false);
            }
        }
    }

    async fn clear(&self, index: FragmentIndex) {
        let note = FragmentNote {
            label: self.label.clone(),
            blob: self.place.blob,
            index: index.get(),
            ..FragmentNote::default()
        };
        let command = ClearDegraded(note);
        let (client, deadline) = (self.core.session.client(), self.core.catalog_deadline());
        if let Err(error) = client.submit(Route::of_label(&self.label), command, deadline).await {
            // The fragment stays marked as missing for now. The garbage collector asks the disk later and clears the
            // mark.
            tracing::debug!(
                %error, blob = %self.place.blob,
                "could not record in the metadata that a slow disk has now stored its fragment"
            );
        }
    }
}
