//! Counts large answers, such as listings, against a budget until they are sent.
//!
//! # Invariants
//! The labels name the invariants that the rules support. See `docs/internals/invariants.md`.
//!
//! X2, L2: an answer above [`ANSWER_BYTES_UNCOUNTED`] holds room in the budget until its last piece is handed to the
//! connection. Anonymous and authenticated callers have separate budgets. An answer that is larger than its whole
//! budget is sent while it is the only one.
//!
//! A request that needs room takes it from answers that are overdue, and their connections break off. So a client that
//! does not read delays others by a few seconds at most. A recipient's waiting requests get room only while the
//! recipient holds less than half of the budget, so that its large answers leave room for those of others.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::http1::{BodyCut, ResponseBody};
use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_runtime::{Clock, Instant};
use cairn_s3::limits::DELETE_OBJECTS_MAX;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::AccountId;
use futures::{FutureExt, stream};
use parking_lot::Mutex;

use crate::limits::{
    ANSWER_BYTES_UNCOUNTED, ANSWER_HOLD_MAX, ANSWER_PIECE_BYTES, ANSWER_QUEUES, ANSWER_SEARCH_PAUSE, ANSWER_STALL_MAX,
    ANSWER_WAIT_MAX, SEGMENT_LISTS_BYTES_MAX,
};

/// The caller for whom an answer is kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Recipient {
    Account(AccountId),
    Anonymous(IpAddr),
}

/// The memory budgets for answers.
pub(crate) struct AnswerMemory {
    authenticated: Arc<Share>,
    anonymous: Arc<Share>,
}

struct Share {
    clock: Clock,
    capacity: u64,
    budget: ByteBudget,
    /// A request waits for `budget` only while it holds the lock of its recipient. So the many requests of one
    /// recipient take turns with those of the others. Several recipients can have the same lock.
    queues: [tokio::sync::Mutex<()>; ANSWER_QUEUES],
    /// For each queue, the part of `budget` that its requests may reserve.
    quotas: [ByteBudget; ANSWER_QUEUES],
    unsent: Mutex<UnsentAnswers>,
    /// For the lists of segments of large objects. A download holds its list for long, so answers must not wait for it.
    segment_lists: ByteBudget,
}

#[derive(Default)]
struct UnsentAnswers {
    /// The answers by their number, which grows with each answer.
    answers: BTreeMap<u64, Unsent>,
    last_number: u64,
}

struct Unsent {
    rest: Bytes,
    began: Instant,
    /// When the connection last took a piece.
    progressed: Instant,
    _permits: Vec<BytePermit>,
}

/// The memory that is reserved for one answer; returned on drop.
pub(crate) struct AnswerRoom {
    share: Arc<Share>,
    bytes: u64,
    permits: Vec<BytePermit>,
}

impl AnswerMemory {
    /// Takes two ninths of the memory for documents. Anonymous callers get a quarter of that.
    pub(crate) fn new(clock: &Clock, document_memory_bytes: u64) -> Self {
        let share = |capacity, name| Share::new(clock, capacity, name);
        let quarter = document_memory_bytes / 18;
        Self { authenticated: share(3 * quarter, "answer_bytes"), anonymous: share(quarter, "anonymous_answer_bytes") }
    }

    /// Returns one budget for all callers, because a single picture may need all of it.
    pub(crate) fn of_images(clock: &Clock, bytes: u64) -> Self {
        let share = Share::new(clock, bytes, "image_bytes");
        Self { authenticated: Arc::clone(&share), anonymous: share }
    }

    /// Returns a room of zero bytes in the recipient's budget.
    pub(crate) fn room_for(&self, recipient: Recipient) -> AnswerRoom {
        let share = match recipient {
            Recipient::Account(_) => &self.authenticated,
            Recipient::Anonymous(_) => &self.anonymous,
        };
        AnswerRoom { share: Arc::clone(share), bytes: 0, permits: Vec::new() }
    }

    /// Reserves memory for the list of segments of a large object.
    ///
    /// # Errors
    /// `SlowDown`
    pub(crate) fn hold_segment_list(&self, is_anonymous: bool, bytes: u64) -> Result<BytePermit, S3Error> {
        let share = if is_anonymous { &self.anonymous } else { &self.authenticated };
        share.segment_lists.try_take(bytes).ok_or_else(|| S3ErrorCode::SlowDown.into())
    }

    /// Waits for a room of `bytes`.
    ///
    /// # Errors
    /// `SlowDown` after [`ANSWER_WAIT_MAX`].
    pub(crate) async fn reserve(&self, recipient: Recipient, bytes: u64) -> Result<AnswerRoom, S3Error> {
        let AnswerRoom { share, .. } = self.room_for(recipient);
        let permits = share.clock.within(ANSWER_WAIT_MAX, share.take_in_turn(recipient, bytes)).await;
        let permits = permits.map_err(|_| S3Error::from(S3ErrorCode::SlowDown))?;
        Ok(AnswerRoom { bytes: bytes.min(share.capacity), share, permits })
    }
}

impl Recipient {
    fn queue(self) -> usize {
        let number = match self {
            Self::Account(account) => u128::from(account.number),
            Self::Anonymous(IpAddr::V4(address)) => address.to_bits().into(),
            // One client usually has a whole network of 64 bits.
            Self::Anonymous(IpAddr::V6(address)) => address.to_bits() >> 64,
        };
        (number % ANSWER_QUEUES as u128) as usize
    }
}

impl Share {
    fn new(clock: &Clock, capacity: u64, name: &'static str) -> Arc<Self> {
        Arc::new(Self {
            clock: clock.clone(),
            capacity,
            budget: ByteBudget::new(capacity).shown_as(name),
            queues: std::array::from_fn(|_| tokio::sync::Mutex::new(())),
            quotas: std::array::from_fn(|_| ByteBudget::new(capacity / 2)),
            unsent: Mutex::default(),
            segment_lists: ByteBudget::new(SEGMENT_LISTS_BYTES_MAX),
        })
    }

    async fn take_in_turn(&self, recipient: Recipient, bytes: u64) -> Vec<BytePermit> {
        let _turn = self.queues[recipient.queue()].lock().await;
        let of_quota = self.take_from(&self.quotas[recipient.queue()], bytes).await;
        vec![of_quota, self.take_from(&self.budget, bytes).await]
    }

    async fn take_from(&self, budget: &ByteBudget, bytes: u64) -> BytePermit {
        let mut taking = pin!(budget.take(bytes));
        loop {
            if let Some(permit) = taking.as_mut().now_or_never() {
                return permit;
            }
            if !self.drop_an_overdue_answer()
                && let Ok(permit) = self.clock.within(ANSWER_SEARCH_PAUSE, taking.as_mut()).await
            {
                return permit;
            }
        }
    }

    /// Frees the oldest answer whose client has stopped reading or reads too slowly. Returns whether there was one.
    fn drop_an_overdue_answer(&self) -> bool {
        let now = self.clock.now();
        let is_overdue =
            |answer: &Unsent| now >= answer.progressed + ANSWER_STALL_MAX || now >= answer.began + ANSWER_HOLD_MAX;
        let mut unsent = self.unsent.lock();
        let number = unsent.answers.iter().find(|(_, answer)| is_overdue(answer)).map(|(number, _)| *number);
        number.and_then(|number| unsent.answers.remove(&number)).is_some()
    }
}

impl AnswerRoom {
    /// Grows the room to at least `bytes` without waiting. Returns whether that was possible.
    #[must_use]
    pub(crate) fn try_grow_to(&mut self, bytes: u64) -> bool {
        let missing = bytes.min(self.share.capacity).saturating_sub(self.bytes);
        if missing == 0 {
            return true;
        }
        loop {
            if let Some(permit) = self.share.budget.try_take(missing) {
                self.permits.push(permit);
                // A budget counts whole KiB. Without the rounding, the last step could ask for more than is left.
                self.bytes += missing.next_multiple_of(1_024);
                return true;
            }
            if !self.share.drop_an_overdue_answer() {
                return false;
            }
        }
    }

    /// Gives back memory, but keeps up to `bytes` of each step by which the room has grown.
    pub(crate) fn shrink_to(&mut self, bytes: u64) {
        self.permits.iter_mut().for_each(|permit| permit.shrink_to(bytes));
        self.bytes = self.bytes.min(bytes);
    }

    /// Returns a body that sends `document`, and holds this room until then.
    pub(crate) fn send(self, document: Bytes) -> ResponseBody {
        // The buffer of a document has grown by doubling.
        let mut buffer = Vec::from(document);
        buffer.shrink_to_fit();
        let (left, now) = (buffer.len() as u64, self.share.clock.now());
        let mut unsent = self.share.unsent.lock();
        unsent.last_number += 1;
        let number = unsent.last_number;
        unsent
            .answers
            .insert(number, Unsent { rest: buffer.into(), began: now, progressed: now, _permits: self.permits });
        drop(unsent);
        ResponseBody::Stream { first: None, rest: Box::pin(stream::iter(Pieces { share: self.share, number })), left }
    }
}

/// The pieces of an unsent answer. Each is a copy, because a slice would keep the whole answer in memory.
struct Pieces {
    share: Arc<Share>,
    number: u64,
}

impl Iterator for Pieces {
    type Item = Result<Bytes, BodyCut>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut unsent = self.share.unsent.lock();
        let Some(answer) = unsent.answers.get_mut(&self.number) else { return Some(Err(BodyCut)) };
        answer.progressed = self.share.clock.now();
        let piece = answer.rest.split_to(ANSWER_PIECE_BYTES.min(answer.rest.len()));
        drop(unsent);
        (!piece.is_empty()).then(|| Ok(Bytes::copy_from_slice(&piece)))
    }
}

impl Drop for Pieces {
    fn drop(&mut self) {
        self.share.unsent.lock().answers.remove(&self.number);
    }
}

/// Returns the size to reserve for the answer to this document of `DeleteObjects`. The answer repeats the keys and
/// version ids. Returns `None` if the answer is too small to be counted.
pub(crate) fn delete_answer_bytes(document: &[u8]) -> Option<u64> {
    const ENTRY_BYTES_MIN: usize = "<Object><Key>k</Key></Object>".len();
    /// Enough for the elements of a result, with a delete marker's id or an error's code and message.
    const RESULT_BYTES: usize = 256;
    let escaped_bytes = |byte: &u8| match byte {
        b'<' | b'>' => "&lt;".len(),
        // 0xEF begins U+FFFE and U+FFFF, which XML cannot hold as they are.
        b'"' | b'&' | ..b' ' | 0x7F | 0xEF => "&quot;".len(),
        _ => 1,
    };
    let entries = (document.len() / ENTRY_BYTES_MIN).min(DELETE_OBJECTS_MAX);
    let bytes = document.iter().map(escaped_bytes).sum::<usize>() + entries * RESULT_BYTES;
    (bytes > ANSWER_BYTES_UNCOUNTED).then_some(bytes as u64)
}

#[cfg(test)]
mod tests;
