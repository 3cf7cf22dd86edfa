//! Records in the metadata which fragments are lost, so that the number of blobs below full redundancy is exact.
//!
//! If a read finds a fragment missing or damaged, it puts the fragment into a queue of suspects. Several disks might
//! have the fragment. A background task asks each of these disks to read the whole fragment back. The fragment is
//! marked as missing only if no disk can read it.
//!
//! # Invariants
//! A fragment is noted as lost only after all disks that might have it were asked, and each answered that it cannot
//! read the fragment back (E8 in docs/internals/invariants.md). These cases are not losses: a bit flipped in the
//! network, the fragment has moved, or a disk is down. Reads never wait for the verification.
//!
//! # Limits
//! At most [`LOST_QUEUED_MAX`] suspects wait in the queue. Up to [`LOST_SEEN_MAX`] recent suspects are remembered, so
//! that they are not verified again soon. Further suspects are dropped; the next read or the scrub finds them again.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::command::{FragmentNote, MarkDegraded};
use cairn_metadata::Route;
use cairn_runtime::Instant;
use cairn_runtime::select::{Either, select};
use cairn_types::{BlobId, DiskId, Epoch, FragmentId, FragmentIndex, GroupId, Label};
use parking_lot::Mutex;
use tokio::sync::mpsc;

use crate::limits::{FRAGMENT_VERIFY_MAX, LOST_QUEUED_MAX, LOST_SEEN_FOR, LOST_SEEN_MAX};
use crate::objects::Core;

/// A fragment that a disk did not return, or returned damaged.
#[derive(Clone, Debug)]
pub(crate) struct Suspect {
    pub(crate) label: Label,
    pub(crate) group: GroupId,
    /// Epoch of the group when the blob was written.
    pub(crate) written: Epoch,
    pub(crate) disk: DiskId,
    pub(crate) blob: BlobId,
    pub(crate) index: FragmentIndex,
}

impl Suspect {
    fn id(&self) -> FragmentId {
        FragmentId::new(self.blob, self.index)
    }
}

/// The sending end of the queue. Reads add their suspects here.
pub(crate) struct SuspectQueue {
    queue: mpsc::Sender<Suspect>,
    seen: Mutex<Seen>,
}

/// The receiving end of the queue.
pub(crate) struct SuspectReceiver(mpsc::Receiver<Suspect>);

/// Recently queued suspects, each with the earliest time at which it may be queued again.
#[derive(Default)]
struct Seen(BTreeMap<FragmentId, Instant>);

impl Seen {
    /// Returns whether the suspect should be verified now, and remembers it if so.
    fn insert(&mut self, id: FragmentId, now: Instant) -> bool {
        if self.0.get(&id).is_some_and(|until| *until > now) {
            return false;
        }
        if self.0.len() >= LOST_SEEN_MAX {
            self.0.retain(|_, until| *until > now);
        }
        if self.0.len() >= LOST_SEEN_MAX {
            return false;
        }
        self.0.insert(id, now + LOST_SEEN_FOR);
        true
    }
}

impl SuspectQueue {
    /// Creates both ends of the queue.
    pub(crate) fn new() -> (Self, SuspectReceiver) {
        let (queue, suspects) = mpsc::channel(LOST_QUEUED_MAX);
        (Self { queue, seen: Mutex::default() }, SuspectReceiver(suspects))
    }

    /// Queues a suspect, unless the same fragment was queued a short time ago.
    pub(crate) fn push(&self, suspect: Suspect, now: Instant) {
        let id = suspect.id();
        if self.seen.lock().insert(id, now) && self.queue.try_send(suspect).is_err() {
            self.forget(id);
        }
    }

    fn forget(&self, id: FragmentId) {
        self.seen.lock().0.remove(&id);
    }
}

/// Verifies suspects until shutdown.
pub(crate) async fn verify_suspects(core: Arc<Core>, mut suspects: SuspectReceiver) {
    loop {
        match select(core.context.tasks.shutdown_requested(), suspects.0.recv()).await {
            Either::Left(()) | Either::Right(None) => return,
            Either::Right(Some(suspect)) => {
                if !verify(&core, &suspect).await {
                    core.suspect_queue.forget(suspect.id());
                }
            }
        }
    }
}

/// Returns `true` if the fragment was found intact or was marked as missing. After `false`, the caller forgets the
/// suspect, so that the next read of the fragment queues it again.
async fn verify(core: &Core, suspect: &Suspect) -> bool {
    match is_lost(core, suspect).await {
        Some(true) => mark(core, suspect).await,
        Some(false) => true,
        None => false,
    }
}

/// Returns whether the fragment is lost: no disk can read it back. Returns `None` if this is not certain, because a
/// disk does not answer or the placement group has changed in the meantime.
async fn is_lost(core: &Core, suspect: &Suspect) -> Option<bool> {
    let group = core.placement.group(&core.context, suspect.group).await.ok()??;
    for disk in group.holders(suspect.index, suspect.written) {
        if can_read_back(core, disk, suspect).await? {
            return Some(false);
        }
    }
    let newest = core.placement.refresh(&core.context).await.ok()?;
    (newest.map().group(group.id) == Some(&group)).then_some(true)
}

/// Asks a disk to read the whole fragment back. Returns `None` if there is no answer.
async fn can_read_back(core: &Core, disk: DiskId, suspect: &Suspect) -> Option<bool> {
    let service = core.services.of(disk)?;
    let clock = &core.context.clock;
    let deadline = clock.now() + FRAGMENT_VERIFY_MAX;
    let verified = service.verify(disk, vec![suspect.id()], deadline);
    match clock.until(deadline, verified).await {
        Ok(Ok(good)) => good.first().copied(),
        Ok(Err(error)) => {
            tracing::debug!(%error, %disk, blob = %suspect.blob, "could not verify a fragment");
            None
        }
        Err(_) => None,
    }
}

/// Marks the fragment as missing in the metadata. Returns whether that succeeded.
async fn mark(core: &Core, suspect: &Suspect) -> bool {
    let Suspect { label, blob, index, disk, .. } = suspect;
    let note = FragmentNote { label: label.clone(), blob: *blob, index: index.get(), ..FragmentNote::default() };
    let (client, deadline) = (core.session.client(), core.catalog_deadline());
    match client.submit(Route::of_label(label), MarkDegraded(note), deadline).await {
        Ok(_) => {
            metrics::counter!("cairn_fragments_lost_total").increment(1);
            tracing::warn!(%blob, %index, %disk, "a disk has lost a fragment: its blob is below full redundancy");
            true
        }
        Err(error) => {
            tracing::debug!(%error, %blob, %index, "could not note a lost fragment in the catalog");
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_runtime::Context;
    use cairn_runtime::sim::SimWorld;
    use cairn_types::{BlobSequence, Geometry, SessionId};

    use super::{BlobId, FragmentId, LOST_SEEN_FOR, LOST_SEEN_MAX, Seen};

    #[test]
    fn recent_suspects_are_not_verified_again_and_their_number_is_limited() {
        SimWorld::run(1, |_| async {
            let index = Geometry::new(1, 1).unwrap().index(0).unwrap();
            let name = |number: usize| FragmentId::new(BlobId::new(SessionId(1), BlobSequence(number as u64)), index);
            let now = Context::current().clock.now();
            let mut seen = Seen::default();
            assert!(seen.insert(name(0), now));
            assert!(!seen.insert(name(0), now));
            (1..LOST_SEEN_MAX).for_each(|number| assert!(seen.insert(name(number), now)));
            assert!(!seen.insert(name(LOST_SEEN_MAX), now), "there is no room");
            let later = now + LOST_SEEN_FOR;
            assert!(seen.insert(name(0), later), "it may have been lost again");
            assert!(seen.insert(name(LOST_SEEN_MAX), later), "the others are forgotten");
        });
    }
}
