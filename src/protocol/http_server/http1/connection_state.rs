//! Per-connection state. The request handler shares it with the `Gate`. The gate checks each request *head*
//! (request line and headers) before hyper sees it. Handler and gate both count the requests of the connection from 1,
//! and identify a request by that number.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context as PollContext, Poll};

use cairn_s3::S3Error;
use futures::task::AtomicWaker;
use parking_lot::Mutex;

#[derive(Default)]
pub struct ConnectionState {
    /// Number of requests that have reached the handler.
    handled: AtomicU64,
    /// Whether `refused` has a value. Lets ordinary requests avoid taking the lock.
    is_refused: AtomicBool,
    /// The number of the refused request on this connection, and the error to answer it with.
    refused: Mutex<Option<(u64, S3Error)>>,
    /// The number of the connection's final request, or 0 if that is not known yet.
    last: AtomicU64,
    /// Whether the client may still be sending when the connection ends. If so, the gate reads and discards the input
    /// for a while. Closing at once would reset the connection, and the client could lose the answer.
    lingers: AtomicBool,
    /// Whether the connection stays open after a request with a chunked body. Normally it is closed, because the gate
    /// cannot tell where such a body ends. If it stays open, the gate passes later requests to hyper unchecked.
    outlasts_chunks: AtomicBool,
    /// Whether the gate must write `100 Continue` before the next answer.
    owes_continue: AtomicBool,
    continued: AtomicWaker,
    /// Whether the gate must find out if the client has closed the connection.
    owes_probe: AtomicBool,
    probed: AtomicWaker,
    has_client_left: AtomicBool,
}

impl ConnectionState {
    /// Notes that the gate refused head number `head` (counting from 1).
    pub(super) fn refuse(&self, head: u64, error: S3Error) {
        *self.refused.lock() = Some((head, error));
        self.is_refused.store(true, Ordering::Release);
        self.end_after(head);
        self.linger();
    }

    /// Notes that no head after number `head` will be read.
    pub(super) fn end_after(&self, head: u64) {
        self.last.store(head, Ordering::Release);
    }

    /// Returns whether the client may still be sending when the connection ends.
    pub(super) fn lingers(&self) -> bool {
        self.lingers.load(Ordering::Acquire)
    }

    /// Notes that the client may still be sending when the connection ends.
    #[inline]
    pub fn linger(&self) {
        self.lingers.store(true, Ordering::Release);
    }

    /// Keeps the connection open after a request with a chunked body. Use this only for direct connections from other
    /// regions, whose calls are usually chunked. Skipping the gate's checks is safe there, because there is no HTTP
    /// proxy that could disagree with hyper about where a request ends.
    #[inline]
    pub fn outlast_chunks(&self) {
        self.outlasts_chunks.store(true, Ordering::Release);
    }

    pub(super) fn outlasts_chunks(&self) -> bool {
        self.outlasts_chunks.load(Ordering::Acquire)
    }

    /// Asks the gate to write `100 Continue` once hyper has written all earlier answers.
    pub(super) fn owe_continue(&self) {
        self.owes_continue.store(true, Ordering::Release);
    }

    pub(super) fn owes_continue(&self) -> bool {
        self.owes_continue.load(Ordering::Acquire)
    }

    pub(super) fn note_continued(&self) {
        self.owes_continue.store(false, Ordering::Release);
        self.continued.wake();
    }

    /// Waits until the gate has written the `100 Continue` that it owes.
    pub(super) fn poll_continued(&self, context: &mut PollContext<'_>) -> Poll<()> {
        self.continued.register(context.waker());
        if self.owes_continue() { Poll::Pending } else { Poll::Ready(()) }
    }

    /// Asks the gate whether the client has closed the connection. Call it only after the whole body is read.
    pub(super) fn owe_probe(&self) {
        self.owes_probe.store(true, Ordering::Release);
    }

    pub(super) fn owes_probe(&self) -> bool {
        self.owes_probe.load(Ordering::Acquire)
    }

    pub(super) fn note_probed(&self, has_client_left: bool) {
        self.has_client_left.store(has_client_left, Ordering::Release);
        self.owes_probe.store(false, Ordering::Release);
        self.probed.wake();
    }

    /// Waits for the probe that the gate owes, if any. Returns whether the client is known to have left.
    pub(super) fn poll_has_client_left(&self, context: &mut PollContext<'_>) -> Poll<bool> {
        self.probed.register(context.waker());
        if self.owes_probe() { Poll::Pending } else { Poll::Ready(self.has_client_left.load(Ordering::Acquire)) }
    }

    /// Counts a request that has reached the handler, and returns its number.
    #[inline]
    pub fn next(&self) -> u64 {
        self.handled.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Removes and returns the error for request number `head`, if the gate refused that request's head.
    pub fn refusal(&self, head: u64) -> Option<S3Error> {
        if !self.is_refused.load(Ordering::Acquire) {
            return None;
        }
        self.refused.lock().take_if(|(number, _)| *number == head).map(|(_, error)| error)
    }

    /// Returns whether request number `head` is the last of the connection.
    #[inline]
    pub fn is_last(&self, head: u64) -> bool {
        self.last.load(Ordering::Acquire) == head
    }
}
