//! Limits the number of open connections, and closes idle ones to make room for new clients.
//!
//! # Invariants
//! There are never more connections than allowed, and idle clients cannot lock others out (L2 and X2 in
//! `docs/internals/invariants.md`). When the limit is reached, the connection that has been idle longest is closed. A
//! connection counts as idle until the request line and all headers of a request have arrived. It also counts as idle
//! while it waits for an unauthenticated client to send the body.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context as PollContext, Poll};
use std::time::Duration;

use cairn_runtime::{Clock, gauges};
use futures::task::AtomicWaker;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use crate::limits::IDLE_SEARCH_PAUSE;

/// The value of `idle_since` while a request is under way. It is the largest value, so a search for the smallest
/// `idle_since` finds idle connections first.
const BUSY: u64 = u64::MAX;

/// Counts connections. Clones share the count.
#[derive(Clone)]
pub struct Connections(Arc<Shared>);

struct Shared {
    clock: Clock,
    max: usize,
    free: Arc<Semaphore>,
    open: Mutex<BTreeMap<u64, Arc<State>>>,
    /// A logical clock that advances whenever a connection is opened or becomes idle. Used to find the connection that
    /// has been idle longest.
    turn: AtomicU64,
}

/// The part of a connection's state that other connections can see.
struct State {
    /// The logical time (`Shared::turn`) at which the connection became idle, or [`BUSY`].
    idle_since: AtomicU64,
    /// Whether the connection must end.
    is_ending: AtomicBool,
    /// Wakes the connection's task when it must end.
    end: Notify,
    /// Wakes a request that waits for an unauthenticated client to send the body.
    unauthenticated_sender: AtomicWaker,
}

/// One open connection. It is counted until dropped.
pub struct Connection {
    connections: Connections,
    number: u64,
    state: Arc<State>,
    _permit: OwnedSemaphorePermit,
}

/// A request under way. The connection becomes idle when this value is dropped.
pub struct Busy {
    connections: Connections,
    state: Arc<State>,
}

/// A handle for a request whose sender is not authenticated yet. While the gateway waits for more of that request's
/// body, the connection counts as idle and can be closed to make room for another client.
#[derive(Clone)]
pub struct UnauthenticatedSender {
    connections: Connections,
    state: Arc<State>,
}

impl Connections {
    pub fn new(clock: Clock, max: usize) -> Self {
        let free = Arc::new(Semaphore::new(max));
        Self(Arc::new(Shared { clock, max, free, open: Mutex::default(), turn: AtomicU64::new(0) }))
    }

    /// Adds the limit and the number of open connections to the metrics.
    pub fn shown_as(self, name: &'static str) -> Self {
        gauges::limit(name, self.0.max as u64, &self.0, |shared| shared.open.lock().len() as u64);
        self
    }

    #[inline]
    pub fn count(&self) -> usize {
        self.0.max - self.0.free.available_permits()
    }

    /// Waits for a free slot and registers a new connection. If the limit is reached, closes the connection that has
    /// been idle longest.
    ///
    /// # Cancel safety
    /// Cancel-safe, but an idle connection may have been closed unnecessarily.
    pub async fn open(&self) -> Connection {
        loop {
            if let Ok(permit) = Arc::clone(&self.0.free).try_acquire_owned() {
                return self.opened(permit);
            }
            self.end_longest_idle();
            let freed = Arc::clone(&self.0.free).acquire_owned();
            // The chosen connection may take a while to close if it is still sending a response. After a short wait,
            // look for another idle connection.
            if let Ok(permit) = self.0.clock.within(IDLE_SEARCH_PAUSE, freed).await {
                return self.opened(permit.expect("the semaphore of connections is never closed"));
            }
        }
    }

    /// Waits until no connection is open.
    pub async fn all_ended(&self) {
        let all = u32::try_from(self.0.max).unwrap_or(u32::MAX);
        // Each open connection holds one permit of the semaphore, so all permits are free only when none is open.
        // Release them at once, because another listener may be waiting in this function too.
        let _ = self.0.free.acquire_many(all).await;
    }

    fn opened(&self, permit: OwnedSemaphorePermit) -> Connection {
        let number = self.next_turn();
        let state = Arc::new(State {
            idle_since: AtomicU64::new(number),
            is_ending: AtomicBool::new(false),
            end: Notify::new(),
            unauthenticated_sender: AtomicWaker::new(),
        });
        self.0.open.lock().insert(number, Arc::clone(&state));
        Connection { connections: self.clone(), number, state, _permit: permit }
    }

    fn end_longest_idle(&self) {
        let open = self.0.open.lock();
        let longest = open.values().min_by_key(|state| state.idle_since.load(Ordering::Relaxed));
        if let Some(state) = longest.filter(|state| state.idle_since.load(Ordering::Relaxed) != BUSY) {
            // Exclude this connection from the next search.
            state.idle_since.store(BUSY, Ordering::Relaxed);
            state.is_ending.store(true, Ordering::Release);
            state.end.notify_one();
            state.unauthenticated_sender.wake();
        }
    }

    fn next_turn(&self) -> u64 {
        self.0.turn.fetch_add(1, Ordering::Relaxed)
    }
}

impl Connection {
    /// Marks the connection as busy until the returned value is dropped.
    pub fn begin_request(&self) -> Busy {
        self.state.idle_since.store(BUSY, Ordering::Relaxed);
        Busy { connections: self.connections.clone(), state: Arc::clone(&self.state) }
    }

    /// Waits until the connection has been idle for `duration` without a break. Idle time before this call does not
    /// count.
    pub async fn until_idle_for(&self, duration: Duration) {
        loop {
            let before = self.state.idle_since.load(Ordering::Relaxed);
            self.connections.0.clock.sleep(duration).await;
            if before != BUSY && before == self.state.idle_since.load(Ordering::Relaxed) {
                return;
            }
        }
    }

    /// Waits until this connection is told to close. That happens when a new connection needs its slot.
    pub async fn told_to_end(&self) {
        self.state.end.notified().await;
    }
}

impl Busy {
    /// Returns a handle that marks the connection as idle during waits for the body. Use it only until authentication
    /// succeeds.
    #[inline]
    pub fn unauthenticated_sender(&self) -> UnauthenticatedSender {
        UnauthenticatedSender { connections: self.connections.clone(), state: Arc::clone(&self.state) }
    }
}

impl UnauthenticatedSender {
    /// Marks the connection as idle while the gateway waits for more of the body. Returns `Ready` if the connection
    /// must close to make room for another.
    pub(crate) fn poll_wait(&self, context: &mut PollContext<'_>) -> Poll<()> {
        self.state.unauthenticated_sender.register(context.waker());
        if self.state.is_ending.load(Ordering::Acquire) {
            return Poll::Ready(());
        }
        // Set `idle_since` only on the first poll of a wait, so that later polls do not reset it.
        if self.state.idle_since.load(Ordering::Relaxed) == BUSY {
            self.state.idle_since.store(self.connections.next_turn(), Ordering::Relaxed);
        }
        Poll::Pending
    }

    /// Notes that the client sent something, so the connection is busy again.
    #[inline]
    pub fn resume(&self) {
        self.state.idle_since.store(BUSY, Ordering::Relaxed);
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.connections.0.open.lock().remove(&self.number);
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.state.idle_since.store(self.connections.next_turn(), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::time::Duration;

    use cairn_runtime::select::{Either, select};
    use cairn_runtime::{Context, OnExit, sim};

    use super::{Connection, Connections};

    /// Keeps a connection open until it must end.
    fn keep(context: &Context, connection: Connection) {
        context.tasks.spawn("connection", OnExit::Ignore, async move { connection.told_to_end().await });
    }

    /// Returns whether a connection must end within a second.
    async fn ends(context: &Context, connection: &Connection) -> bool {
        context.clock.within(Duration::from_secs(1), connection.told_to_end()).await.is_ok()
    }

    #[test]
    fn a_client_that_keeps_opening_connections_locks_nobody_out() {
        sim::run(1, |context| async move {
            let connections = Connections::new(context.clock.clone(), 4);
            for _ in 0..100 {
                keep(&context, connections.open().await);
            }
            assert_eq!(connections.count(), 4);
        });
    }

    #[test]
    fn the_connection_that_was_idle_longest_is_evicted() {
        sim::run(2, |context| async move {
            let connections = Connections::new(context.clock.clone(), 3);
            let [first, second, third] = [connections.open().await, connections.open().await, connections.open().await];
            let busy = first.begin_request();
            drop(second.begin_request());
            // The first is busy, and the second was busy a moment ago. So the third has been idle longest.
            let Either::Right(is_told) = select(connections.open(), ends(&context, &third)).await else {
                panic!("a connection was opened, although none was free")
            };
            assert!(is_told);
            drop((busy, third));
            assert_eq!(connections.count(), 2);
        });
    }

    #[test]
    fn an_unauthenticated_upload_can_be_evicted_only_while_it_is_stalled() {
        sim::run(4, |context| async move {
            let (connections, wait) = (Connections::new(context.clock.clone(), 1), Duration::from_secs(10));
            let only = connections.open().await;
            let busy = only.begin_request();
            let unauthenticated_sender = busy.unauthenticated_sender();
            assert!(
                context.clock.within(wait, poll_fn(|context| unauthenticated_sender.poll_wait(context))).await.is_err()
            );
            unauthenticated_sender.resume();
            assert!(context.clock.within(wait, connections.open()).await.is_err(), "the client sent bytes");
            context.tasks.spawn("request", OnExit::Ignore, async move {
                poll_fn(|context| unauthenticated_sender.poll_wait(context)).await;
                drop((busy, only));
            });
            assert!(context.clock.within(wait, connections.open()).await.is_ok());
        });
    }

    #[test]
    fn a_new_connection_waits_while_all_are_busy() {
        sim::run(3, |context| async move {
            let connections = Connections::new(context.clock.clone(), 1);
            let only = connections.open().await;
            let busy = only.begin_request();
            let wait = Duration::from_secs(10);
            assert!(context.clock.within(wait, connections.open()).await.is_err());
            drop(busy);
            keep(&context, only);
            assert!(context.clock.within(wait, connections.open()).await.is_ok());
        });
    }
}
