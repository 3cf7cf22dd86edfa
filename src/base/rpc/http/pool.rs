//! Pools of connections, one for each peer and `CallClass`. Each disk has three classes: writes, reads and
//! reservations. All other calls ("control calls") form one more.
//!
//! # Invariants
//! A call waits only for connections of its own class. So if a disk hangs, the node's other disks can still be called,
//! and the node still answers status calls. Writes that wait for a slow sync delay no read.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_runtime::{Context, Instant, gauges};
use cairn_types::{ErrorKind, Role};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::wire::Wire;
use crate::limits::{CONNECT_WAIT_MAX, CONNECTIONS_FOR_CONTROL_MAX, CONNECTIONS_PER_DISK_MAX, IDLE_CLOSE};
use crate::message::Failure;
use crate::security::{Peer, Security, refused_server};
use crate::transport::{CallClass, CallError};

pub(super) struct Pool {
    context: Context,
    security: Security,
    pub(super) connections_per_disk: usize,
    class_pools: Mutex<ClassPools>,
}

struct ClassPools {
    by_class: BTreeMap<(Peer, CallClass), Arc<ClassPool>>,
    /// Time at which the idle connections of all classes were last checked.
    swept: Instant,
}

/// The connections of one class to one peer.
struct ClassPool {
    peer: Peer,
    permits: Arc<Semaphore>,
    idle: Mutex<Vec<Idle>>,
}

struct Idle {
    wire: Wire,
    since: Instant,
    security_version: u64,
}

/// A connection for one call. It is closed when dropped without [`Pool::give_back`].
pub(super) struct Connection {
    pub(super) wire: Wire,
    /// Whether the connection was used for earlier calls. If so, the peer may have closed it in the meantime.
    pub(super) reused: bool,
    /// The value of [`Security::version`] when the connection was opened. When that version changes, the connection is
    /// not reused, so that a new TLS handshake takes place.
    security_version: u64,
    class_pool: Arc<ClassPool>,
    _permit: OwnedSemaphorePermit,
}

impl Pool {
    pub(super) fn new(context: Context, security: Security) -> Self {
        let class_pools = ClassPools { by_class: BTreeMap::new(), swept: context.clock.now() };
        Self { context, security, connections_per_disk: CONNECTIONS_PER_DISK_MAX, class_pools: Mutex::new(class_pools) }
    }

    /// Returns a connection to `peer` for a call of `class`: an idle one if possible, else a new one. If all
    /// connections stay in use until the deadline, the error is `Busy`, not `Unreachable`.
    ///
    /// # Cancel safety
    /// Cancel-safe, but the caller loses its position in the queue.
    pub(super) async fn take(&self, peer: &Peer, class: CallClass, deadline: Instant) -> Result<Connection, CallError> {
        let class_pool = self.class_pool(peer, class);
        let permit = self.context.clock.until(deadline, Arc::clone(&class_pool.permits).acquire_owned()).await;
        let permit = permit.map_err(|_| all_in_use(peer))?.expect("the semaphore of a pool is never closed");
        let security_version = self.security.version();
        if let Some(wire) = class_pool.take_idle(self.context.clock.now(), security_version) {
            return Ok(Connection { wire, reused: true, security_version, class_pool, _permit: permit });
        }
        let wire = self.connect(peer, deadline).await?;
        Ok(Connection { wire, reused: false, security_version, class_pool, _permit: permit })
    }

    /// Opens a new connection to replace one that the peer has closed.
    pub(super) async fn replace(&self, gone: Connection, deadline: Instant) -> Result<Connection, CallError> {
        let wire = self.connect(&gone.class_pool.peer, deadline).await?;
        Ok(Connection { wire, reused: false, ..gone })
    }

    /// Keeps the connection of a finished call for the next one.
    pub(super) fn give_back(&self, connection: Connection) {
        let (since, security_version) = (self.context.clock.now(), connection.security_version);
        let idle = Idle { wire: connection.wire, since, security_version };
        connection.class_pool.idle.lock().push(idle);
    }

    fn class_pool(&self, peer: &Peer, class: CallClass) -> Arc<ClassPool> {
        let now = self.context.clock.now();
        let mut class_pools = self.class_pools.lock();
        // Close idle connections in all pools. Otherwise a pool that is no longer used would keep its connections
        // forever.
        if now >= class_pools.swept + IDLE_CLOSE {
            class_pools.swept = now;
            class_pools.by_class.values().for_each(|class_pool| class_pool.close_idle(now));
        }
        let new_pool = || Arc::new(ClassPool::new(peer, class, self.connections_per_disk));
        Arc::clone(class_pools.by_class.entry((peer.clone(), class)).or_insert_with(new_pool))
    }

    /// Opens a connection. The peer's host must accept it within [`CONNECT_WAIT_MAX`], but the TLS handshake may take
    /// until `deadline`.
    ///
    /// The handshake needs the peer's process, which may only be busy. So a slow handshake is treated like a slow
    /// answer on an open connection. Otherwise all busy peers would seem dead at once after a change of certificates,
    /// because such a change replaces every connection.
    async fn connect(&self, peer: &Peer, deadline: Instant) -> Result<Wire, CallError> {
        let Context { clock, net, .. } = &self.context;
        let socket = clock.until(deadline.min(clock.now() + CONNECT_WAIT_MAX), net.connect(&peer.address)).await;
        let socket = socket.map_err(|elapsed| not_reached(peer, elapsed.to_string()))?;
        let socket = socket.map_err(|error| not_reached(peer, error.to_string()))?;
        match clock.until(deadline, self.security.connect(socket, peer, Role::Storage)).await {
            Ok(Ok((stream, _))) => Ok(Wire::new(stream)),
            Ok(Err(error)) => {
                let failure = refused_server(&error).ok_or_else(|| not_reached(peer, error.to_string()))?;
                self.security.log_distrust(peer, &failure);
                Err(CallError::Failed(failure))
            }
            Err(_) => Err(CallError::Deadline { peer: peer.address.clone() }),
        }
    }
}

impl ClassPool {
    fn new(peer: &Peer, class: CallClass, connections_per_disk: usize) -> Self {
        let connections = match class {
            CallClass::Control => CONNECTIONS_FOR_CONTROL_MAX,
            CallClass::Disk(_) | CallClass::DiskRead(_) | CallClass::DiskRoom(_) => connections_per_disk,
        };
        let permits = Arc::new(Semaphore::new(connections));
        if class != CallClass::Control {
            let used = move |free: &Semaphore| (connections - free.available_permits()) as u64;
            gauges::limit("calls_to_one_disk", connections as u64, &permits, used);
        }
        Self { peer: peer.clone(), permits, idle: Mutex::new(Vec::new()) }
    }

    fn take_idle(&self, now: Instant, security_version: u64) -> Option<Wire> {
        self.close_idle(now);
        let mut idle = self.idle.lock();
        idle.retain(|connection| connection.security_version == security_version);
        // Take the most recently used connection. Under light load, the other connections then stay idle long enough to
        // be closed.
        std::iter::from_fn(|| idle.pop()).find_map(|Idle { mut wire, .. }| wire.is_quiet().then_some(wire))
    }

    /// Closes connections that were idle for [`IDLE_CLOSE`].
    fn close_idle(&self, now: Instant) {
        self.idle.lock().retain(|connection| connection.since + IDLE_CLOSE > now);
    }
}

fn not_reached(peer: &Peer, reason: String) -> CallError {
    CallError::Unreachable { peer: peer.address.clone(), reason }
}

fn all_in_use(peer: &Peer) -> CallError {
    let text = format!("all connections to {peer} for calls of this kind were in use until the deadline");
    CallError::Failed(Failure::plain(ErrorKind::Busy, text))
}
