//! Slows a body down.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as PollContext, Poll, ready};

use bytes::Bytes;

type Grant = Pin<Box<dyn Future<Output = usize> + Send + Sync>>;

/// A rate of bytes that several bodies share.
pub trait Allowance: Send + Sync {
    /// Waits until some of the `wanted` bytes may pass, and returns their number.
    fn grant(self: Arc<Self>, wanted: usize) -> Grant;
}

/// Holds one piece of a body, and releases it as fast as an [`Allowance`] permits.
pub struct Pacer {
    allowance: Arc<dyn Allowance>,
    held: Bytes,
    /// Bytes that passed before the body had a pacer, and still need a grant.
    owed: usize,
    grant: Option<Grant>,
    has_waited: bool,
}

impl Pacer {
    pub fn new(allowance: Arc<dyn Allowance>) -> Self {
        Self { allowance, held: Bytes::new(), owed: 0, grant: None, has_waited: false }
    }

    pub fn into_allowance(self) -> Arc<dyn Allowance> {
        self.allowance
    }

    pub(super) fn owing(self, owed: usize) -> Self {
        Self { owed, ..self }
    }

    pub(super) fn has_waited(&self) -> bool {
        self.has_waited
    }

    #[inline]
    pub fn held_bytes(&self) -> usize {
        self.held.len()
    }

    /// # Panics
    /// If a part of the previous piece is still held.
    pub fn hold(&mut self, piece: Bytes) {
        assert!(self.held.is_empty(), "the previous piece is released first");
        self.held = piece;
    }

    /// Returns the next bytes of the held piece, or `None` if all are released.
    pub fn poll_release(&mut self, context: &mut PollContext<'_>) -> Poll<Option<Bytes>> {
        while self.owed > 0 {
            let paid = ready!(self.poll_grant(context, self.owed));
            self.owed -= paid;
        }
        if self.held.is_empty() {
            return Poll::Ready(None);
        }
        let bytes = ready!(self.poll_grant(context, self.held.len()));
        Poll::Ready(Some(self.held.split_to(bytes)))
    }

    fn poll_grant(&mut self, context: &mut PollContext<'_>, wanted: usize) -> Poll<usize> {
        let grant = self.grant.get_or_insert_with(|| Arc::clone(&self.allowance).grant(wanted));
        let granted = grant.as_mut().poll(context);
        self.has_waited |= granted.is_pending();
        let bytes = ready!(granted);
        self.grant = None;
        Poll::Ready(bytes)
    }
}
