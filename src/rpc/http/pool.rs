//! Pools of connections, one for each peer and class of calls.
//!
//! # Invariants
//! A call waits only for connections of its own class. So a disk that hangs blocks neither the other disks of its node
//! nor status calls to the node.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use cairn_runtime::{Context, Instant, OnExit};
use cairn_types::ErrorKind;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::codec::Pieces;
use crate::limits::{CONNECT_WAIT_MAX, CONNECTIONS_FOR_CONTROL_MAX, CONNECTIONS_PER_DISK_MAX, IDLE_CLOSE};
use crate::message::Failure;
use crate::transport::{CallClass, CallError};

pub(super) struct Pool {
    context: Context,
    class_pools: Mutex<ClassPools>,
}

struct ClassPools {
    by_class: BTreeMap<(SocketAddr, CallClass), Arc<ClassPool>>,
    /// Time at which the idle connections of all classes were last checked.
    swept: Instant,
}

/// The connections of one class to one peer.
struct ClassPool {
    address: SocketAddr,
    permits: Arc<Semaphore>,
    idle: Mutex<Vec<Idle>>,
}

struct Idle {
    sender: SendRequest<Pieces>,
    since: Instant,
}

/// A connection for one call. It is closed when dropped without [`Pool::give_back`].
pub(super) struct Connection {
    pub(super) sender: SendRequest<Pieces>,
    /// Whether the connection carried other calls before: the peer may have closed it meanwhile.
    pub(super) reused: bool,
    class_pool: Arc<ClassPool>,
    _permit: OwnedSemaphorePermit,
}

impl Pool {
    pub(super) fn new(context: Context) -> Self {
        let class_pools = ClassPools { by_class: BTreeMap::new(), swept: context.clock.now() };
        Self { context, class_pools: Mutex::new(class_pools) }
    }

    /// Returns a connection to `address` for a call of `class`: an idle one if possible, else a new one. If all
    /// connections stay in use until the deadline, the peer counts as busy, not as dead.
    ///
    /// # Cancel safety
    /// Cancel-safe, but the caller loses its position in the queue.
    pub(super) async fn take(
        &self,
        address: SocketAddr,
        class: CallClass,
        deadline: Instant,
    ) -> Result<Connection, CallError> {
        let class_pool = self.class_pool(address, class);
        let permit = self.context.clock.until(deadline, Arc::clone(&class_pool.permits).acquire_owned()).await;
        let permit = permit.map_err(|_| all_in_use(address))?.expect("the semaphore of a pool is never closed");
        while let Some(mut sender) = class_pool.take_idle(self.context.clock.now()) {
            // Wait until hyper has finished the last call. This fails if the peer has closed the connection.
            if matches!(self.context.clock.until(deadline, sender.ready()).await, Ok(Ok(()))) {
                return Ok(Connection { sender, reused: true, class_pool, _permit: permit });
            }
        }
        let connected = self.context.clock.until(deadline, self.connect(address)).await;
        let late = |elapsed: cairn_runtime::Elapsed| not_reached(address, elapsed.to_string());
        let sender = connected.map_err(late)??;
        Ok(Connection { sender, reused: false, class_pool, _permit: permit })
    }

    /// Opens a new connection to replace one that the peer has closed.
    pub(super) async fn replace(&self, gone: Connection) -> Result<Connection, CallError> {
        let sender = self.connect(gone.class_pool.address).await?;
        Ok(Connection { sender, reused: false, ..gone })
    }

    /// Keeps the connection of a finished call for the next one.
    pub(super) fn give_back(&self, connection: Connection) {
        let idle = Idle { sender: connection.sender, since: self.context.clock.now() };
        connection.class_pool.idle.lock().push(idle);
    }

    fn class_pool(&self, address: SocketAddr, class: CallClass) -> Arc<ClassPool> {
        let now = self.context.clock.now();
        let mut class_pools = self.class_pools.lock();
        // Close idle connections in all pools. Otherwise a pool that is no longer used would keep its connections
        // forever.
        if now >= class_pools.swept + IDLE_CLOSE {
            class_pools.swept = now;
            class_pools.by_class.values().for_each(|class_pool| class_pool.close_idle(now));
        }
        Arc::clone(
            class_pools.by_class.entry((address, class)).or_insert_with(|| Arc::new(ClassPool::new(address, class))),
        )
    }

    async fn connect(&self, address: SocketAddr) -> Result<SendRequest<Pieces>, CallError> {
        let stream = self.context.clock.within(CONNECT_WAIT_MAX, self.context.net.connect(address)).await;
        let stream = match stream {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(not_reached(address, error.to_string())),
            Err(elapsed) => return Err(not_reached(address, elapsed.to_string())),
        };
        let (sender, connection) =
            handshake(TokioIo::new(stream)).await.map_err(|error| not_reached(address, error.to_string()))?;
        self.context.tasks.spawn("rpc connection", OnExit::Ignore, async move {
            if let Err(error) = connection.await {
                tracing::debug!(peer = %address, %error, "connection ended");
            }
        });
        Ok(sender)
    }
}

impl ClassPool {
    fn new(address: SocketAddr, class: CallClass) -> Self {
        let connections = match class {
            CallClass::Control => CONNECTIONS_FOR_CONTROL_MAX,
            CallClass::Disk(_) => CONNECTIONS_PER_DISK_MAX,
        };
        Self { address, permits: Arc::new(Semaphore::new(connections)), idle: Mutex::new(Vec::new()) }
    }

    fn take_idle(&self, now: Instant) -> Option<SendRequest<Pieces>> {
        self.close_idle(now);
        // Take the most recently used connection. Under light load, the other connections then stay idle long enough to
        // be closed.
        self.idle.lock().pop().map(|connection| connection.sender)
    }

    /// Closes connections that were idle for [`IDLE_CLOSE`].
    fn close_idle(&self, now: Instant) {
        self.idle.lock().retain(|connection| connection.since + IDLE_CLOSE > now);
    }
}

fn not_reached(peer: SocketAddr, reason: String) -> CallError {
    CallError::Unreachable { peer, reason }
}

fn all_in_use(peer: SocketAddr) -> CallError {
    let text = format!("all connections to {peer} for calls of this kind were in use until the deadline");
    CallError::Failed(Failure::plain(ErrorKind::Busy, text))
}
