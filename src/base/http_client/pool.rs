//! The idle connections of one client.

use cairn_runtime::{Clock, Instant};
use parking_lot::Mutex;

use crate::connection::Connection;
use crate::limits::{IDLE_CONNECTIONS_MAX, IDLE_MAX, REUSE_WAIT_MAX};

pub(crate) struct Pool {
    pub(crate) clock: Clock,
    /// The connection that was used last is at the end.
    idle: Mutex<Vec<Idle>>,
}

struct Idle {
    connection: Connection,
    expires: Instant,
}

impl Pool {
    pub(crate) fn new(clock: Clock) -> Self {
        Self { clock, idle: Mutex::default() }
    }

    /// Returns a connection that is ready for a request. Skips those that have expired or were closed.
    pub(crate) async fn take(&self) -> Option<Connection> {
        loop {
            let Idle { mut connection, expires } = self.idle.lock().pop()?;
            if self.clock.now() < expires
                && matches!(self.clock.within(REUSE_WAIT_MAX, connection.sender.ready()).await, Ok(Ok(())))
            {
                return Some(connection);
            }
        }
    }

    /// Keeps a connection, or closes it if the pool is full.
    pub(crate) fn put(&self, connection: Connection) {
        let now = self.clock.now();
        let mut idle = self.idle.lock();
        idle.retain(|other| now < other.expires);
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(Idle { connection, expires: now + IDLE_MAX });
        }
    }

    /// Closes the idle connections. If one connection has failed, the idle ones are probably broken too. Each of them
    /// would make one more request fail.
    pub(crate) fn clear(&self) {
        self.idle.lock().clear();
    }
}
