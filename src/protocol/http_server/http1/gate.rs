//! A filter between a connection and hyper. It checks every request head (request line and headers), and enforces the
//! timeouts.
//!
//! # Invariants
//! A head reaches hyper only if hyper can parse it, and if the lengths of head and body are unambiguous (X1 and X2 in
//! `docs/internals/invariants.md`). hyper never sees a refused head or anything after it. Instead, hyper gets a
//! harmless substitute request. The handler of that request finds the error in the [`ConnectionState`] and sends it to
//! the client.
//!
//! Bodies are not copied: they are read directly into hyper's buffer.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as PollContext, Poll, ready};

use cairn_runtime::Clock;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::ConnectionLimits;
use super::connection_state::ConnectionState;
use super::head_check::{BadHead, BodyLength, HeadCheck, check, too_slow};
use super::stall_timer::StallTimer;
use crate::limits::{BODY_PROGRESS_BYTES, HEAD_MAX, LINGER_BYTES_MAX, LINGER_MAX};

/// The harmless request that hyper gets in place of a refused head.
const SUBSTITUTE_GET: &[u8] = b"GET / HTTP/1.1\r\nhost: refused\r\nconnection: close\r\n\r\n";
/// The substitute for a refused request with the method `HEAD`, whose answer must have no body.
const SUBSTITUTE_HEAD: &[u8] = b"HEAD / HTTP/1.1\r\nhost: refused\r\nconnection: close\r\n\r\n";
const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";
/// Read size for the rest of an incomplete head, and for input that is discarded.
const PIECE_BYTES: usize = 4_096;

/// A connection's stream with checked request heads.
///
/// Usually a read takes the fast path, `poll_fast`: whole heads and bodies go directly into hyper's buffer. If a head
/// arrives in pieces, the pieces are collected in `held` (`poll_slow`), and hyper sees the head once it is complete.
pub(super) struct Gate<S> {
    stream: S,
    shared: Arc<ConnectionState>,
    limits: ConnectionLimits,
    phase: Phase,
    /// Number of heads that hyper got, including substitutes.
    heads: u64,
    /// The beginning of an incomplete head.
    held: Vec<u8>,
    /// Checked bytes that hyper has not read yet.
    passed: Vec<u8>,
    reading: StallTimer,
    /// Bytes that arrived after the last restart of the read timeout.
    since_progress: u64,
    writing: StallTimer,
    lingering: StallTimer,
    /// Bytes discarded by `poll_linger`.
    discarded: u64,
    /// Bytes of [`CONTINUE`] that `poll_continue` has written so far.
    continue_bytes: usize,
}

/// The kind of input that comes next.
enum Phase {
    Head,
    /// A body. The number says how many of its bytes have not arrived yet.
    Body(u64),
    /// A chunked body. Only hyper can tell where it ends, so no head is read after it.
    Chunked,
    /// Nothing more, because a head was refused.
    Refused,
}

impl<S> Gate<S> {
    pub(super) fn new(stream: S, shared: Arc<ConnectionState>, clock: Clock, limits: ConnectionLimits) -> Self {
        let stall_timer = || StallTimer::new(clock.clone());
        Self {
            stream,
            shared,
            limits,
            phase: Phase::Head,
            heads: 0,
            held: Vec::new(),
            passed: Vec::new(),
            reading: stall_timer(),
            since_progress: 0,
            writing: stall_timer(),
            lingering: stall_timer(),
            discarded: 0,
            continue_bytes: 0,
        }
    }

    /// Returns how many of these bytes hyper may see now. The rest belongs to an incomplete or refused head.
    fn admit(&mut self, bytes: &[u8]) -> usize {
        let mut at = 0;
        while at < bytes.len() {
            match self.phase {
                Phase::Chunked => return bytes.len(),
                Phase::Refused => return at,
                Phase::Body(left) => {
                    let step = left.min((bytes.len() - at) as u64);
                    at += step as usize;
                    self.phase = if step == left { Phase::Head } else { Phase::Body(left - step) };
                }
                Phase::Head => match check(&bytes[at..]) {
                    HeadCheck::Partial => return at,
                    HeadCheck::Bad(bad) => {
                        self.refuse(*bad);
                        return at;
                    }
                    HeadCheck::Good(facts) => {
                        at += facts.len;
                        self.begin_body(facts.body);
                    }
                },
            }
        }
        at
    }

    fn begin_body(&mut self, body: BodyLength) {
        self.heads += 1;
        self.since_progress = 0;
        // Idle time before this request does not count for the timeout of its body.
        self.reading.renew();
        self.phase = match body {
            BodyLength::Known(0) => Phase::Head,
            BodyLength::Known(length) => Phase::Body(length),
            BodyLength::Chunked => {
                self.shared.end_after(self.heads);
                Phase::Chunked
            }
        };
    }

    fn refuse(&mut self, bad: BadHead) {
        self.heads += 1;
        self.phase = Phase::Refused;
        self.held = Vec::new();
        self.shared.refuse(self.heads, bad.error);
        self.passed.extend_from_slice(if bad.is_head { SUBSTITUTE_HEAD } else { SUBSTITUTE_GET });
    }

    /// Records that `bytes` bytes arrived, and restarts the read timeout if that is enough progress. `is_first` is true
    /// if these bytes begin a new head. Later pieces of an incomplete head do not restart the timeout.
    fn progress(&mut self, bytes: usize, is_first: bool) {
        self.since_progress += bytes as u64;
        let is_enough = match self.phase {
            // A head has a single timeout, which begins with its first byte.
            Phase::Head => is_first || self.held.is_empty(),
            // A connection from another region stays in this phase between its calls, so any byte is progress.
            Phase::Chunked if self.shared.outlasts_chunks() => true,
            Phase::Body(_) | Phase::Chunked => self.since_progress >= BODY_PROGRESS_BYTES,
            Phase::Refused => true,
        };
        if is_enough {
            self.since_progress = 0;
            self.reading.renew();
        } else {
            self.reading.pause();
        }
    }

    /// Called when no input is available. Returns `Pending` until the timeout of the current phase expires.
    fn poll_stalled(&mut self, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        let limit = match self.phase {
            Phase::Head if self.held.is_empty() => self.limits.idle_timeout,
            Phase::Head => HEAD_MAX,
            Phase::Chunked if self.shared.outlasts_chunks() => self.limits.idle_timeout,
            Phase::Body(_) | Phase::Chunked => self.limits.upload_timeout,
            Phase::Refused => return Poll::Pending,
        };
        if !self.reading.is_over(limit, context) {
            return Poll::Pending;
        }
        match self.phase {
            Phase::Head if !self.held.is_empty() => {
                let bad = too_slow(&self.held);
                self.refuse(bad);
                Poll::Ready(Ok(()))
            }
            // Report a read of zero bytes. hyper takes that as the end of the stream, and closes the idle connection
            // without an answer.
            Phase::Head | Phase::Refused => Poll::Ready(Ok(())),
            Phase::Body(_) | Phase::Chunked => {
                self.shared.linger();
                Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
            }
        }
    }

    /// Moves as many bytes as fit from `passed` into hyper's buffer.
    fn give(&mut self, buffer: &mut ReadBuf<'_>) {
        let step = self.passed.len().min(buffer.remaining());
        buffer.put_slice(&self.passed[..step]);
        self.passed.drain(..step);
    }
}

impl<S: AsyncRead + Unpin> Gate<S> {
    /// Reads directly into hyper's buffer, then truncates the buffer to hide an incomplete or refused head. Returns
    /// `Step::Ended` at the end of the stream or after the idle timeout.
    fn poll_fast(&mut self, context: &mut PollContext<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<Step>> {
        let before = buffer.filled().len();
        match Pin::new(&mut self.stream).poll_read(context, buffer) {
            Poll::Pending => return self.poll_stalled(context).map_ok(|()| Step::Ended),
            Poll::Ready(result) => result?,
        }
        let came = buffer.filled().len() - before;
        if came == 0 {
            return Poll::Ready(Ok(Step::Ended));
        }
        let admitted = self.admit(&buffer.filled()[before..]);
        if !matches!(self.phase, Phase::Refused) {
            self.held.extend_from_slice(&buffer.filled()[before + admitted..]);
        }
        buffer.set_filled(before + admitted);
        self.progress(came, true);
        Poll::Ready(Ok(if admitted > 0 { Step::Passed } else { Step::Held }))
    }

    /// Reads more of an incomplete head.
    fn poll_slow(&mut self, context: &mut PollContext<'_>) -> Poll<io::Result<Step>> {
        let mut piece = [0; PIECE_BYTES];
        let mut buffer = ReadBuf::new(&mut piece);
        match Pin::new(&mut self.stream).poll_read(context, &mut buffer) {
            Poll::Pending => return self.poll_stalled(context).map_ok(|()| Step::Held),
            Poll::Ready(result) => result?,
        }
        if buffer.filled().is_empty() {
            return Poll::Ready(Ok(Step::Ended));
        }
        self.keep(buffer.filled());
        Poll::Ready(Ok(Step::Held))
    }

    /// Returns whether the input ends after the present request, without waiting. Keeps the bytes of a further request.
    fn has_client_left(&mut self, context: &mut PollContext<'_>) -> bool {
        if !self.passed.is_empty() || matches!(self.phase, Phase::Refused) {
            return false;
        }
        let mut piece = [0; PIECE_BYTES];
        let mut buffer = ReadBuf::new(&mut piece);
        let read = Pin::new(&mut self.stream).poll_read(context, &mut buffer);
        if buffer.filled().is_empty() {
            return read.is_ready();
        }
        self.keep(buffer.filled());
        false
    }

    /// Checks bytes that were read outside hyper's buffer, and stores them. `passed` must be empty.
    fn keep(&mut self, came: &[u8]) {
        let mut bytes = std::mem::take(&mut self.held);
        bytes.extend_from_slice(came);
        let admitted = self.admit(&bytes);
        if matches!(self.phase, Phase::Refused) {
            // `refuse` has already put the substitute request into `passed`. The bytes that came before the refused
            // head must reach hyper first.
            self.passed.splice(0..0, bytes.drain(..admitted));
        } else {
            self.passed.extend(bytes.drain(..admitted));
            self.held = bytes;
        }
        self.progress(came.len(), false);
    }

    /// Reads and discards input from a client that is still sending after its request was refused. Closing immediately
    /// would reset the connection, and the client could lose the response.
    fn poll_linger(&mut self, context: &mut PollContext<'_>) -> Poll<()> {
        let mut piece = [0; PIECE_BYTES];
        while self.discarded < LINGER_BYTES_MAX {
            let mut buffer = ReadBuf::new(&mut piece);
            match Pin::new(&mut self.stream).poll_read(context, &mut buffer) {
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() => self.discarded += buffer.filled().len() as u64,
                Poll::Ready(_) => return Poll::Ready(()),
                Poll::Pending if self.lingering.is_over(LINGER_MAX, context) => return Poll::Ready(()),
                Poll::Pending => return Poll::Pending,
            }
        }
        Poll::Ready(())
    }
}

/// The result of a read.
enum Step {
    /// hyper's buffer has new bytes.
    Passed,
    /// hyper's buffer has no new bytes, but there may be some in `passed`.
    Held,
    /// The stream has ended.
    Ended,
}

impl<S: AsyncRead + Unpin> AsyncRead for Gate<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let gate = &mut *self;
        loop {
            if !gate.passed.is_empty() {
                gate.give(buffer);
                return Poll::Ready(Ok(()));
            }
            if matches!(gate.phase, Phase::Refused) {
                return Poll::Pending;
            }
            let step = if gate.held.is_empty() {
                ready!(gate.poll_fast(context, buffer))?
            } else {
                ready!(gate.poll_slow(context))?
            };
            match step {
                Step::Passed | Step::Ended => return Poll::Ready(Ok(())),
                Step::Held => {}
            }
        }
    }
}

impl<S: AsyncWrite + Unpin> Gate<S> {
    /// Applies the write timeout to the `result` of a write: fails if the client has read nothing for too long.
    fn poll_written<T>(&mut self, context: &mut PollContext<'_>, result: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        match result {
            Poll::Ready(result) => {
                self.writing.renew();
                Poll::Ready(result)
            }
            Poll::Pending if self.writing.is_over(self.limits.download_timeout, context) => {
                Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
            }
            Poll::Pending => Poll::Pending,
        }
    }

    /// Writes the `100 Continue` that the connection owes. Call it only between two answers.
    fn poll_continue(&mut self, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        while self.continue_bytes < CONTINUE.len() {
            let written = Pin::new(&mut self.stream).poll_write(context, &CONTINUE[self.continue_bytes..]);
            match ready!(self.poll_written(context, written))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                bytes => self.continue_bytes += bytes,
            }
        }
        self.continue_bytes = 0;
        self.shared.note_continued();
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Gate<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut PollContext<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.poll_written(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut PollContext<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.poll_written(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        // hyper flushes only after it has written its whole buffer, so the previous answer is complete.
        if self.shared.owes_continue() {
            ready!(self.poll_continue(context))?;
        }
        // hyper reads nothing between a request's body and its answer, but it flushes whenever the handler waits.
        if self.shared.owes_probe() {
            let has_left = self.has_client_left(context);
            self.shared.note_probed(has_left);
        }
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.poll_written(context, flushed)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut PollContext<'_>) -> Poll<io::Result<()>> {
        // TLS writes a closing message, which blocks if the client does not read. So the write timeout applies here
        // too.
        let closed = Pin::new(&mut self.stream).poll_shutdown(context);
        ready!(self.poll_written(context, closed))?;
        if self.shared.lingers() {
            ready!(self.poll_linger(context));
        }
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests;
