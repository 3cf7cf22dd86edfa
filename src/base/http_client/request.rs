//! The body of a request, and the progress of sending it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::{Clock, Elapsed, Instant};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Frame;
use parking_lot::Mutex;

use crate::error::BodyError;
use crate::limits::BUFFER_BYTES_MAX;

pub enum RequestBody {
    /// Bytes that are sent with a `Content-Length`.
    Whole(Bytes),
    /// A body of unknown length, which is read while it is sent in chunks.
    Stream(BoxStream<'static, Result<Bytes, BodyError>>),
}

impl RequestBody {
    pub fn empty() -> Self {
        Self::Whole(Bytes::new())
    }
}

/// A body in the form that hyper sends.
pub(crate) type WireBody = UnsyncBoxBody<Bytes, BodyCut>;

/// Makes hyper abandon a request. [`Sending`] keeps the real error for the caller.
#[derive(Debug, thiserror::Error)]
#[error("the rest of the body cannot be read")]
pub(crate) struct BodyCut;

/// Tracks the progress of sending a request, so that a stalled request can time out.
#[derive(Clone)]
pub(crate) struct Sending {
    clock: Clock,
    state: Arc<Mutex<SendingState>>,
}

struct SendingState {
    last_progress: Instant,
    failure_of_body: Option<BodyError>,
}

impl Sending {
    pub(crate) fn new(clock: Clock) -> Self {
        let state = SendingState { last_progress: clock.now(), failure_of_body: None };
        Self { clock, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns a body that reports its progress and its failure to `self`.
    pub(crate) fn watch(&self, body: RequestBody) -> WireBody {
        let pieces = match body {
            RequestBody::Whole(bytes) => return Full::new(bytes).map_err(|never| match never {}).boxed_unsync(),
            RequestBody::Stream(pieces) => pieces,
        };
        let cut = |piece: Bytes| {
            let starts = (0..piece.len()).step_by(BUFFER_BYTES_MAX);
            stream::iter(starts.map(move |at| Ok(piece.slice(at..piece.len().min(at + BUFFER_BYTES_MAX)))))
        };
        let sending = self.clone();
        let frames = pieces.map_ok(cut).try_flatten().map(move |piece: Result<Bytes, BodyError>| {
            let mut state = sending.state.lock();
            state.last_progress = sending.clock.now();
            piece.map(Frame::data).map_err(|failure| {
                state.failure_of_body = Some(failure);
                BodyCut
            })
        });
        StreamBody::new(frames).boxed_unsync()
    }

    /// Waits for `answer`. Gives up if the request makes no progress for `stall`.
    pub(crate) async fn unless_stalled<F: Future>(&self, stall: Duration, answer: F) -> Result<F::Output, Elapsed> {
        let mut answer = pin!(answer);
        loop {
            let deadline = self.state.lock().last_progress + stall;
            if self.clock.now() >= deadline {
                return Err(Elapsed);
            }
            if let Ok(answered) = self.clock.until(deadline, &mut answer).await {
                return Ok(answered);
            }
        }
    }

    /// If reading the request's own body has failed, returns that error.
    pub(crate) fn failure_of_body(&self) -> Option<BodyError> {
        self.state.lock().failure_of_body.take()
    }
}
