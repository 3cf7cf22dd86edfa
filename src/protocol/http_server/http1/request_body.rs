//! Reads the body of a request, and gives up on clients that are too slow.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context as PollContext, Poll, ready};

use bytes::Bytes;
use cairn_s3::{S3Error, S3ErrorCode};
use http_body::{Body, Frame};
use hyper::body::Incoming;

use super::connection_state::ConnectionState;
use super::pacer::Pacer;
use crate::connections::UnauthenticatedSender;

/// The bytes of a request's body as they arrive. Before the first poll, nothing is read and no `100 Continue` is sent.
pub struct RequestBody {
    source: Source,
    /// A handle that marks the connection as idle while we wait for the body. At the connection limit, the gateway
    /// closes the connection that has been idle longest. `None` once the sender is authenticated.
    unauthenticated_sender: Option<UnauthenticatedSender>,
    /// Whether reading was aborted because the connection limit is reached and this connection must make room for
    /// a new one.
    is_evicted: bool,
    bytes: u64,
    is_finished: bool,
    pacer: Option<Pacer>,
    /// Set together with `pacer`.
    connection: Option<Arc<ConnectionState>>,
    counter: Option<Arc<AtomicU64>>,
}

enum Source {
    Connection(Incoming),
    Memory(Bytes),
}

impl Source {
    #[inline]
    fn is_at_end(&self) -> bool {
        match self {
            Self::Connection(incoming) => incoming.is_end_stream(),
            Self::Memory(bytes) => bytes.is_empty(),
        }
    }
}

impl RequestBody {
    #[inline]
    pub fn new(incoming: Incoming, unauthenticated_sender: Option<UnauthenticatedSender>) -> Self {
        Self::of(Source::Connection(incoming), unauthenticated_sender)
    }

    /// Returns the body of a request that this process sends to itself.
    pub fn in_memory(bytes: Bytes) -> Self {
        Self::of(Source::Memory(bytes), None)
    }

    #[inline]
    fn of(source: Source, unauthenticated_sender: Option<UnauthenticatedSender>) -> Self {
        let is_finished = source.is_at_end();
        Self {
            source,
            unauthenticated_sender,
            is_evicted: false,
            bytes: 0,
            is_finished,
            pacer: None,
            connection: None,
            counter: None,
        }
    }

    /// Slows the body down. The bytes read so far, such as those that came with a form's fields, are paid for first.
    pub fn slow_down(&mut self, pacer: Pacer, connection: Arc<ConnectionState>) {
        self.connection = Some(connection);
        self.pacer = Some(pacer.owing(self.bytes as usize));
    }

    /// Adds the bytes read so far to `counter`, and later bytes as they arrive. Only the first call has an effect.
    pub fn count_in(&mut self, counter: &Arc<AtomicU64>) {
        if self.counter.is_none() {
            counter.fetch_add(self.bytes, Ordering::Relaxed);
            self.counter = Some(Arc::clone(counter));
        }
    }

    /// Notes that the sender is authenticated. From now on, waiting for the body does not count as idle. So the
    /// connection is not closed to make room for a new one.
    #[inline]
    pub fn note_authenticated(&mut self) {
        self.unauthenticated_sender = None;
    }

    /// Returns whether the connection must close at once, because the connection limit is reached and a new client is
    /// waiting.
    #[inline]
    pub fn is_evicted(&self) -> bool {
        self.is_evicted
    }

    /// Returns whether the whole body was read. Also `true` if the request has no body.
    #[inline]
    pub fn is_finished(&self) -> bool {
        self.is_finished
    }

    /// Returns the number of bytes read, including the framing of signed chunks.
    #[inline]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the next bytes, or `None` at the end.
    ///
    /// # Errors
    /// - `RequestTimeout` if the client stopped sending.
    /// - `RequestTimeout` if the client is not authenticated, and its connection must close to make room for another.
    /// - `IncompleteBody` if the client disconnected.
    pub fn poll_next(&mut self, context: &mut PollContext<'_>) -> Poll<Option<Result<Bytes, S3Error>>> {
        loop {
            if let Some(pacer) = &mut self.pacer
                && let Some(bytes) = ready!(pacer.poll_release(context))
            {
                return Poll::Ready(Some(Ok(bytes)));
            }
            if self.is_finished {
                return self.poll_end(context);
            }
            let polled = match &mut self.source {
                Source::Connection(incoming) => Pin::new(incoming).poll_frame(context),
                Source::Memory(bytes) => Poll::Ready(Some(Ok(Frame::data(std::mem::take(bytes))))),
            };
            match (&self.unauthenticated_sender, &polled) {
                (Some(unauthenticated_sender), Poll::Pending) => {
                    ready!(unauthenticated_sender.poll_wait(context));
                    self.is_evicted = true;
                    return Poll::Ready(Some(Err(S3ErrorCode::RequestTimeout.into())));
                }
                (Some(unauthenticated_sender), Poll::Ready(_)) => unauthenticated_sender.resume(),
                (None, _) => {}
            }
            match ready!(polled) {
                None => self.is_finished = true,
                Some(Err(error)) => return Poll::Ready(Some(Err(cut(&error)))),
                Some(Ok(frame)) => {
                    // Skip HTTP trailers. The trailers of S3 are inside an `aws-chunked` body, so they arrive as data.
                    if let Ok(data) = frame.into_data() {
                        self.bytes += data.len() as u64;
                        self.is_finished = self.source.is_at_end();
                        if let Some(counter) = &self.counter {
                            counter.fetch_add(data.len() as u64, Ordering::Relaxed);
                        }
                        match &mut self.pacer {
                            Some(pacer) => pacer.hold(data),
                            None => return Poll::Ready(Some(Ok(data))),
                        }
                    }
                }
            }
        }
    }

    /// Ends the body. Fails a body that was held back until its client left, because the client may since have written
    /// a newer object to the same key.
    fn poll_end(&mut self, context: &mut PollContext<'_>) -> Poll<Option<Result<Bytes, S3Error>>> {
        let Some(connection) = &self.connection else { return Poll::Ready(None) };
        if self.pacer.take().is_some_and(|pacer| pacer.has_waited()) {
            connection.owe_probe();
            // The gate probes when hyper flushes, and hyper may have flushed already in this round.
            context.waker().wake_by_ref();
        }
        let has_left = ready!(connection.poll_has_client_left(context));
        Poll::Ready(has_left.then(|| Err(S3ErrorCode::IncompleteBody.into())))
    }

    /// The async form of [`RequestBody::poll_next`].
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<Bytes, S3Error>> {
        std::future::poll_fn(|context| self.poll_next(context)).await
    }
}

/// Returns the S3 error for a body that ended early: `RequestTimeout` after a timeout, otherwise `IncompleteBody`.
fn cut(error: &hyper::Error) -> S3Error {
    let mut cause: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(inner) = cause {
        if inner.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::TimedOut) {
            return S3ErrorCode::RequestTimeout.into();
        }
        cause = inner.source();
    }
    S3ErrorCode::IncompleteBody.into()
}
