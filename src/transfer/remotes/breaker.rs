//! Keeps the reads of clients from piling up at a server that hangs.

use std::sync::Arc;

use cairn_runtime::Instant;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A circuit breaker for the reads of clients. While the server hangs, one read at a time tries it, and the others
/// fail at once. Otherwise they would occupy the gateway's places for requests.
pub struct Breaker {
    state: Mutex<Health>,
    trial: Arc<Semaphore>,
}

#[derive(Clone, Copy)]
enum Health {
    Answered(Instant),
    Hangs,
}

/// The server hangs, and another read is already trying it.
pub struct Hangs;

impl Breaker {
    pub fn new(now: Instant) -> Self {
        Self { state: Mutex::new(Health::Answered(now)), trial: Arc::new(Semaphore::new(1)) }
    }

    /// Admits a read, which keeps the result until it has an answer.
    pub fn admit(&self) -> Result<Option<OwnedSemaphorePermit>, Hangs> {
        match *self.state.lock() {
            Health::Answered(_) => Ok(None),
            Health::Hangs => Arc::clone(&self.trial).try_acquire_owned().map(Some).map_err(|_| Hangs),
        }
    }

    pub fn note_answer(&self, now: Instant) {
        *self.state.lock() = Health::Answered(now);
    }

    /// Notes that a read has timed out. If another read got an answer meanwhile, only one object is slow.
    pub fn note_silence(&self, since: Instant) {
        let mut state = self.state.lock();
        if matches!(*state, Health::Answered(at) if at <= since) {
            *state = Health::Hangs;
        }
    }
}
