//! Computes the MD5s of several bodies at the same time. A vector (SIMD) instruction works on several values at once,
//! here one for each body.
//!
//! # Invariants
//! Each byte of a body is hashed once, in the order in which it was pushed. No byte is copied: the hashing reads the
//! same buffers that are sent to the disks.
//! # Concurrency
//! Simultaneous bodies share a task, which hashes a piece of each in one pass. The task ends when its last body is
//! finished. A pass costs the same for two bodies as for eight, so the task lets bytes wait for those of other bodies,
//! but only briefly ([`Bodies::is_worth_a_pass`]): their memory is released only after hashing. If
//! the task is stopped or panics, its bodies get no digest, their memory is released, and later bodies get a new task.
//! # Limits
//! Queued bytes count against the memory budget for incoming bodies, because each `Batch` holds a `BytePermit`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use cairn_md5::{LANES, Md5Lane, update_all};
use cairn_runtime::permits::BytePermit;
use cairn_runtime::{Clock, Context, OnExit};
use cairn_s3::checksum::Md5Digest;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::limits::{BODIES_PER_HASHER, HASHER_BACKLOG_BYTES, HASHER_TURN_BYTES, HASHER_WAIT_MAX, HASHERS_MAX};
use crate::objects::Core;

/// The MD5 of one body. The body joins a task of [`Hashers`] with its first bytes.
pub(super) struct BodyMd5 {
    core: Arc<Core>,
    hash: Option<BodyHash>,
}

impl BodyMd5 {
    pub(super) fn new(core: Arc<Core>) -> Self {
        Self { core, hash: None }
    }

    pub(super) fn push(&mut self, batch: Batch) {
        self.hash.get_or_insert_with(|| self.core.hashers.begin(&self.core.context)).push(batch);
    }

    /// Returns the digest of all bytes, or `None` if the process stops. Waits for no other body.
    pub(super) async fn finish(self) -> Option<Md5Digest> {
        match self.hash {
            Some(hash) => hash.finish().await,
            None => Some(Md5Digest::of(b"")),
        }
    }
}

/// Consecutive bytes of a body, and the permit for their memory.
pub(super) struct Batch {
    pub(super) pieces: Vec<Bytes>,
    pub(super) memory: Arc<BytePermit>,
}

/// All hashing tasks of the process.
#[derive(Default)]
pub(crate) struct Hashers(Mutex<Vec<Arc<Hasher>>>);

impl Hashers {
    /// Begins the MD5 of a body. Joins a task that already has other bodies if possible: the more bodies a task has,
    /// the less each of them costs.
    fn begin(&self, context: &Context) -> BodyHash {
        let mut hashers = self.0.lock();
        hashers.retain(|hasher| !hasher.inbox.lock().is_dead);
        let bodies: Vec<usize> = hashers.iter().map(|hasher| hasher.inbox.lock().bodies).collect();
        let place = match bodies.iter().position(|bodies| *bodies < BODIES_PER_HASHER) {
            Some(place) => place,
            None if hashers.len() < HASHERS_MAX => {
                hashers.push(Arc::default());
                hashers.len() - 1
            }
            None => (0..bodies.len()).min_by_key(|place| bodies[*place]).expect("there are hashers"),
        };
        let hasher = Arc::clone(&hashers[place]);
        let number = hasher.join(context);
        BodyHash { hasher, number, is_finishing: false }
    }
}

/// A task that hashes several bodies together. It runs only while there are bodies.
#[derive(Default)]
struct Hasher {
    inbox: Mutex<Inbox>,
    woken: Notify,
}

#[derive(Default)]
struct Inbox {
    /// Bodies that have begun and not ended.
    bodies: usize,
    is_running: bool,
    /// Whether the task was stopped or panicked while it still had bodies. Messages to it are then dropped, so that
    /// `BodyHash::finish` returns `None` instead of waiting forever.
    is_dead: bool,
    next: u64,
    messages: Vec<(u64, Message)>,
}

enum Message {
    Bytes(Batch),
    Finish(oneshot::Sender<Md5Digest>),
    Abandon,
}

impl Hasher {
    /// Adds a body, and starts the task if it is not running. Returns the number that identifies the body in messages.
    fn join(self: &Arc<Self>, context: &Context) -> u64 {
        let (number, was_running) = {
            let mut inbox = self.inbox.lock();
            let number = inbox.next;
            inbox.next += 1;
            inbox.bodies += 1;
            (number, std::mem::replace(&mut inbox.is_running, true))
        };
        if !was_running {
            let guard = TaskGuard { hasher: Arc::clone(self), is_over: false };
            context.tasks.spawn("md5", OnExit::Ignore, work(guard, context.clock.clone()));
        }
        number
    }

    fn send(&self, number: u64, message: Message) {
        let mut inbox = self.inbox.lock();
        if !inbox.is_dead {
            inbox.messages.push((number, message));
            self.woken.notify_one();
        }
    }
}

/// Detects that the task ended early. An abort or a panic drops the guard before `is_over` is set. The guard then marks
/// the hasher as dead.
struct TaskGuard {
    hasher: Arc<Hasher>,
    is_over: bool,
}

impl Drop for TaskGuard {
    fn drop(&mut self) {
        if self.is_over {
            return;
        }
        let messages = {
            let mut inbox = self.hasher.inbox.lock();
            inbox.is_dead = true;
            std::mem::take(&mut inbox.messages)
        };
        // Drop the messages outside the lock, because dropping them wakes the tasks that wait for a digest.
        drop(messages);
    }
}

/// The MD5 of a body that is still arriving.
struct BodyHash {
    hasher: Arc<Hasher>,
    number: u64,
    is_finishing: bool,
}

impl BodyHash {
    fn push(&self, batch: Batch) {
        self.hasher.send(self.number, Message::Bytes(batch));
    }

    /// Returns the digest of all bytes, or `None` if the task was stopped or panicked.
    async fn finish(mut self) -> Option<Md5Digest> {
        let (sender, receiver) = oneshot::channel();
        self.is_finishing = true;
        self.hasher.send(self.number, Message::Finish(sender));
        receiver.await.ok()
    }
}

impl Drop for BodyHash {
    fn drop(&mut self) {
        if !self.is_finishing {
            self.hasher.send(self.number, Message::Abandon);
        }
    }
}

/// The hashing state of one body.
#[derive(Default)]
struct Body {
    md5: Md5Lane,
    pieces: VecDeque<(Bytes, Arc<BytePermit>)>,
    /// The length of all `pieces`.
    queued_bytes: usize,
    /// How many of `queued_bytes` have waited for [`HASHER_WAIT_MAX`].
    overdue_bytes: usize,
    digest_sender: Option<oneshot::Sender<Md5Digest>>,
}

#[derive(Default)]
struct Bodies(BTreeMap<u64, Body>);

async fn work(mut guard: TaskGuard, clock: Clock) {
    let hasher = Arc::clone(&guard.hasher);
    let (mut bodies, mut ended) = (Bodies::default(), 0);
    let mut overdue_at = clock.now() + HASHER_WAIT_MAX;
    loop {
        let messages = {
            let mut inbox = hasher.inbox.lock();
            inbox.bodies -= ended;
            if inbox.bodies == 0 {
                inbox.is_running = false;
                guard.is_over = true;
                return;
            }
            std::mem::take(&mut inbox.messages)
        };
        let abandoned = bodies.take(messages);
        if bodies.waiting() == 0 {
            overdue_at = clock.now() + HASHER_WAIT_MAX;
        } else if clock.now() >= overdue_at {
            overdue_at = clock.now() + HASHER_WAIT_MAX;
            bodies.0.values_mut().for_each(|body| body.overdue_bytes = body.queued_bytes);
        }
        let is_hashing = bodies.is_worth_a_pass();
        if is_hashing {
            bodies.hash();
        }
        ended = abandoned + bodies.send_digests();
        if is_hashing {
            // Let other tasks push bytes meanwhile. Hashing several bodies together costs little more than hashing one.
            tokio::task::yield_now().await;
        } else if ended == 0 && bodies.waiting() == 0 {
            hasher.woken.notified().await;
            overdue_at = clock.now() + HASHER_WAIT_MAX;
        } else if ended == 0 {
            // The next turn of the loop handles both outcomes.
            let _ = clock.until(overdue_at, hasher.woken.notified()).await;
        }
    }
}

impl Bodies {
    /// Takes new messages. Returns the number of bodies that were abandoned.
    fn take(&mut self, messages: Vec<(u64, Message)>) -> usize {
        let mut abandoned = 0;
        for (number, message) in messages {
            match message {
                Message::Bytes(Batch { pieces, memory }) => {
                    let body = self.0.entry(number).or_default();
                    body.queued_bytes += pieces.iter().map(Bytes::len).sum::<usize>();
                    let pieces = pieces.into_iter().filter(|piece| !piece.is_empty());
                    body.pieces.extend(pieces.map(|piece| (piece, Arc::clone(&memory))));
                }
                Message::Finish(digest_sender) => self.0.entry(number).or_default().digest_sender = Some(digest_sender),
                Message::Abandon => {
                    self.0.remove(&number);
                    abandoned += 1;
                }
            }
        }
        abandoned
    }

    /// Returns the number of bodies that have bytes queued.
    fn waiting(&self) -> usize {
        self.0.values().filter(|body| body.queued_bytes > 0).count()
    }

    /// Returns whether to hash now: no further body could join the pass, or one body should not wait any longer.
    fn is_worth_a_pass(&self) -> bool {
        let is_urgent = |body: &Body| {
            body.overdue_bytes > 0
                || body.queued_bytes > HASHER_BACKLOG_BYTES
                || (body.queued_bytes > 0 && body.digest_sender.is_some())
        };
        self.waiting() >= self.0.len().clamp(1, LANES) || self.0.values().any(is_urgent)
    }

    /// Hashes a piece of each body that has bytes queued. All pieces have the same length, so that no body is left to
    /// be hashed alone.
    fn hash(&mut self) {
        let fronts = self.0.values().filter_map(|body| Some(body.pieces.front()?.0.len()));
        let len = fronts.fold(HASHER_TURN_BYTES, usize::min);
        let waiting = self.0.values_mut().filter_map(|body| Some((&mut body.md5, &body.pieces.front()?.0[..len])));
        update_all(&mut waiting.collect::<Vec<_>>());
        for body in self.0.values_mut() {
            let Some((piece, _)) = body.pieces.front_mut() else { continue };
            piece.advance(len);
            body.queued_bytes -= len;
            body.overdue_bytes = body.overdue_bytes.saturating_sub(len);
            if piece.is_empty() {
                body.pieces.pop_front();
            }
        }
    }

    /// Sends the digest of each body that is completely hashed. Returns the number of these bodies.
    fn send_digests(&mut self) -> usize {
        let mut sent = 0;
        self.0.retain(|_, body| {
            let digest_sender = body.digest_sender.take_if(|_| body.pieces.is_empty());
            let Some(digest_sender) = digest_sender else { return true };
            // The receiver may be gone.
            let _ = digest_sender.send(Md5Digest(std::mem::take(&mut body.md5).finish()));
            sent += 1;
            false
        });
        sent
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cairn_runtime::permits::ByteBudget;
    use cairn_runtime::sim;
    use futures::future::join_all;

    use super::*;

    fn bytes(number: usize, len: usize) -> Bytes {
        (0..len).map(|place| (place * 7 + number) as u8).collect()
    }

    /// Hashes a body in uneven pieces. Some bodies pause between pieces, so that others overtake them.
    async fn hash(hashers: &Hashers, budget: &ByteBudget, number: usize) -> Option<Md5Digest> {
        let (context, body) = (Context::current(), bytes(number, number * 5_003));
        let hash = hashers.begin(&context);
        for pieces in body.chunks(40_000) {
            let memory = Arc::new(budget.take(pieces.len() as u64).await);
            let pieces = pieces.chunks(9_999).map(Bytes::copy_from_slice).collect();
            hash.push(Batch { pieces, memory });
            if number.is_multiple_of(3) {
                tokio::task::yield_now().await;
            }
        }
        if number.is_multiple_of(5) {
            return None;
        }
        let digest = hash.finish().await.expect("the task runs");
        assert_eq!(digest, Md5Digest::of(&body), "body {number}");
        Some(digest)
    }

    #[test]
    fn simultaneous_bodies_get_the_right_digests() {
        sim::run(1, |_| async move {
            let (hashers, budget) = (Hashers::default(), ByteBudget::new(400_000));
            for round in 0..2 {
                let all = join_all((0..80).map(|number| hash(&hashers, &budget, number))).await;
                assert_eq!(all.iter().flatten().count(), 64, "round {round}: a fifth was abandoned");
                // The memory of the abandoned bodies comes back as well.
                drop(budget.take(400_000).await);
                tokio::task::yield_now().await;
            }
            let hashers = hashers.0.lock();
            assert_eq!(hashers.len(), 5, "80 bodies fill five tasks");
            for hasher in hashers.iter() {
                let inbox = hasher.inbox.lock();
                assert_eq!((inbox.bodies, inbox.is_running, inbox.messages.len()), (0, false, 0));
            }
        });
    }

    #[test]
    fn bodies_of_a_task_that_was_stopped_have_no_digest_and_later_ones_do() {
        sim::run(3, |context| async move {
            let (hashers, budget) = (Hashers::default(), ByteBudget::new(1_000));
            let mut doomed = context.clone();
            doomed.tasks = context.tasks.child();
            let [waiting, pushing] = [(); 2].map(|()| hashers.begin(&doomed));
            let memory = Arc::new(budget.take(1_000).await);
            pushing.push(Batch { pieces: vec![bytes(1, 1_000)], memory });
            let waiting = context.tasks.spawn("waiting", OnExit::Ignore, waiting.finish());
            tokio::task::yield_now().await;
            doomed.tasks.shutdown(Duration::ZERO).await;
            assert_eq!(waiting.await, Ok(None));
            let memory = Arc::new(context.clock.within(Duration::from_secs(1), budget.take(1_000)).await.unwrap());
            pushing.push(Batch { pieces: vec![bytes(1, 1_000)], memory });
            assert_eq!(pushing.finish().await, None);
            assert!(budget.try_take(1_000).is_some(), "a dead task holds no memory");
            assert_eq!(hashers.begin(&context).finish().await, Some(Md5Digest::of(b"")));
        });
    }

    #[test]
    fn bytes_wait_only_briefly_for_a_body_that_has_stalled() {
        sim::run(4, |context| async move {
            let (hashers, budget, clock) = (Hashers::default(), ByteBudget::new(1_000), &context.clock);
            // Returns how long the bytes have kept their memory.
            let push = async |hash: &BodyHash| {
                let (memory, began) = (Arc::new(budget.take(1_000).await), clock.now());
                hash.push(Batch { pieces: vec![bytes(1, 1_000)], memory });
                drop(budget.take(1_000).await);
                clock.now() - began
            };
            let stalled = hashers.begin(&context);
            assert_eq!(push(&stalled).await, Duration::ZERO, "a lone body waits for nobody");
            clock.sleep(10 * HASHER_WAIT_MAX).await;
            let other = hashers.begin(&context);
            assert_eq!(push(&other).await, HASHER_WAIT_MAX);

            let (memory, began) = (Arc::new(budget.take(1_000).await), clock.now());
            other.push(Batch { pieces: vec![bytes(1, 1_000)], memory });
            assert_eq!(other.finish().await, Some(Md5Digest::of(&bytes(1, 1_000).repeat(2))));
            assert_eq!(clock.now(), began, "a complete body waits for nobody");
        });
    }

    #[test]
    fn a_body_without_bytes_has_a_digest() {
        sim::run(2, |context| async move {
            let hash = Hashers::default().begin(&context);
            assert_eq!(hash.finish().await, Some(Md5Digest::of(b"")));
        });
    }
}
