//! The state that belongs to one session id. A writer gets a new incarnation each time its session is fenced.

use std::sync::atomic::{AtomicBool, Ordering};

use cairn_types::SessionId;

use super::blobs::Blobs;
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

    /// Marks the session as closed by its owner, so that no other session follows.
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
