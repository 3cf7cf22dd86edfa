//! The state that belongs to one session id, including the sequence numbers of its blobs. When its session is fenced, a
//! writer opens a session with a new id, and gets a new `Incarnation`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::command::ResolveBlobs;
use cairn_catalog::limits::FLOOR_EXCEPTIONS_MAX;
use cairn_catalog::rows::NumberSet;
use cairn_types::{BlobId, BlobSequence, SessionId, ShardId};
use parking_lot::Mutex;

use super::numbers::Numbers;

pub(crate) struct Incarnation {
    pub(crate) session: SessionId,
    pub(crate) numbers: Numbers,
    pub(crate) blobs: Blobs,
    ended: AtomicBool,
    fenced: AtomicBool,
}

impl Incarnation {
    pub(crate) fn new(session: SessionId) -> Self {
        Self {
            session,
            numbers: Numbers::default(),
            blobs: Blobs::default(),
            ended: AtomicBool::new(false),
            fenced: AtomicBool::new(false),
        }
    }

    /// Marks the session as closed by its owner, so that no new session is opened in its place.
    pub(crate) fn end(&self) -> SessionId {
        self.ended.store(true, Ordering::Release);
        self.session
    }

    /// Notes that a shard refused the session as fenced.
    pub(crate) fn set_fenced(&self) {
        self.fenced.store(true, Ordering::Release);
    }

    /// Returns whether a shard refused the session as fenced.
    pub(crate) fn is_fenced(&self) -> bool {
        self.fenced.load(Ordering::Acquire)
    }

    /// Returns whether the owner closed the session.
    pub(crate) fn is_ended(&self) -> bool {
        self.ended.load(Ordering::Acquire)
    }
}

/// Tracks which blob sequence numbers are in use, and what each shard has been told about them.
#[derive(Default)]
pub(crate) struct Blobs(Mutex<Sequences>);

#[derive(Default)]
struct Sequences {
    last: u64,
    open: BTreeSet<u64>,
    sent: BTreeMap<ShardId, ResolveBlobs>,
}

/// Marks a blob id as in use. The writer takes the ticket before it sends the blob's first byte. It keeps the ticket
/// until the blob is published or abandoned. After the ticket is dropped, the session tells the shards that the blob is
/// no longer in use. The garbage collector may then delete the blob's fragments if nothing references them.
pub struct BlobTicket {
    blob: BlobId,
    incarnation: Arc<Incarnation>,
}

impl BlobTicket {
    pub(crate) fn take(incarnation: Arc<Incarnation>) -> Self {
        let mut sequences = incarnation.blobs.0.lock();
        sequences.last += 1;
        let sequence = sequences.last;
        sequences.open.insert(sequence);
        drop(sequences);
        Self { blob: BlobId::new(incarnation.session, BlobSequence(sequence)), incarnation }
    }

    pub fn blob(&self) -> BlobId {
        self.blob
    }
}

impl Drop for BlobTicket {
    fn drop(&mut self) {
        self.incarnation.blobs.0.lock().open.remove(&self.blob.sequence.0);
    }
}

impl Blobs {
    /// Returns the update to send to `shard`, or `None` if the shard already has it. The update says that all blobs
    /// with numbers below `floor` are no longer in use, except those in `exceptions`.
    pub(crate) fn update(&self, shard: ShardId) -> Option<ResolveBlobs> {
        let sequences = self.0.lock();
        // The floor is normally just above the last blob, and all blobs in use are exceptions. If there are too many
        // for the list, the floor stops at the first blob that does not fit.
        let floor = sequences.open.iter().nth(FLOOR_EXCEPTIONS_MAX).map_or(sequences.last + 1, |sequence| *sequence);
        let exceptions: NumberSet = sequences.open.range(..floor).copied().collect();
        let update = ResolveBlobs { floor: BlobSequence(floor), exceptions, ..ResolveBlobs::default() };
        // Numbers start at 1, so a floor of 1 tells the shard nothing.
        let is_known = floor == 1 || sequences.sent.get(&shard) == Some(&update);
        (!is_known).then_some(update)
    }

    /// Notes that `shard` has received `update`.
    pub(crate) fn sent(&self, shard: ShardId, update: ResolveBlobs) {
        self.0.lock().sent.insert(shard, update);
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::SessionId;

    use super::{Arc, BlobSequence, BlobTicket, FLOOR_EXCEPTIONS_MAX, Incarnation, ShardId};

    const SHARD: ShardId = ShardId(1);

    #[test]
    fn a_slow_blob_becomes_an_exception_and_does_not_hold_the_floor_back() {
        let incarnation = Arc::new(Incarnation::new(SessionId(7)));
        assert!(incarnation.blobs.update(SHARD).is_none());
        let slow = BlobTicket::take(Arc::clone(&incarnation));
        drop(BlobTicket::take(Arc::clone(&incarnation)));
        let update = incarnation.blobs.update(SHARD).unwrap();
        assert_eq!(update.floor, BlobSequence(3));
        assert_eq!(update.exceptions.iter().collect::<Vec<_>>(), [1]);
        incarnation.blobs.sent(SHARD, update);
        assert!(incarnation.blobs.update(SHARD).is_none());
        drop(slow);
        assert!(incarnation.blobs.update(SHARD).unwrap().exceptions.is_empty());
    }

    #[test]
    fn the_floor_stops_rising_when_the_list_of_exceptions_is_full() {
        let incarnation = Arc::new(Incarnation::new(SessionId(7)));
        let tickets: Vec<_> =
            (0..FLOOR_EXCEPTIONS_MAX + 5).map(|_| BlobTicket::take(Arc::clone(&incarnation))).collect();
        let update = incarnation.blobs.update(SHARD).unwrap();
        assert_eq!(update.floor.0, FLOOR_EXCEPTIONS_MAX as u64 + 1);
        assert_eq!(update.exceptions.len(), FLOOR_EXCEPTIONS_MAX);
        drop(tickets);
    }
}
