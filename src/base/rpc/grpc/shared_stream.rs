//! The client's end of a gRPC stream that carries many calls. A call on it needs no headers and no HTTP/2 stream of its
//! own, and calls that wait together are sent as one frame.
//!
//! The stream is only a shortcut. While it is opening, full or closed, the caller makes an ordinary gRPC call.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::select::{Either3, select, select3};
use cairn_runtime::{Context, OnExit, Tasks};
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, oneshot};
use tonic::Streaming;
use tonic::transport::Channel;

use super::proto::call_response::Outcome;
use super::proto::peer_client::PeerClient;
use super::proto::{CallRequest, CallResponse, NumberedRequest, NumberedResponse};
use crate::limits::{SHARED_CALL_BYTES_MAX, SHARED_CALLS_MAX, SHARED_CALLS_UNSENT_MAX};

/// Dropping this value closes the stream. Calls that were sent still get their answers.
pub(super) struct SharedStream(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    /// Notified when the stream is closed and no call waits any more.
    finished: Notify,
}

#[derive(Default)]
struct State {
    phase: Phase,
    last_number: u64,
    waiting: BTreeMap<u64, oneshot::Sender<CallResponse>>,
}

#[derive(Default)]
enum Phase {
    #[default]
    Opening,
    Open(mpsc::Sender<NumberedRequest>),
    Closed,
}

impl SharedStream {
    /// Opens a stream in the background.
    pub(super) fn open(context: &Context, client: PeerClient<Channel>) -> Self {
        let shared = Arc::<Shared>::default();
        let reader = Reader(Arc::clone(&shared));
        context.tasks.spawn("rpc stream", OnExit::Ignore, reader.run(context.tasks.clone(), client));
        Self(shared)
    }

    #[cfg(test)]
    pub(super) fn is_open(&self) -> bool {
        matches!(self.0.state.lock().phase, Phase::Open(_))
    }

    pub(super) fn is_closed(&self) -> bool {
        matches!(self.0.state.lock().phase, Phase::Closed)
    }

    /// Queues a call. Returns `None`, and sends nothing, if the stream cannot take the call now.
    pub(super) fn send(&self, request: &CallRequest) -> Option<SentCall> {
        let mut state = self.0.state.lock();
        let Phase::Open(requests) = &state.phase else { return None };
        if request.head.len() + request.payload.len() > SHARED_CALL_BYTES_MAX || state.waiting.len() >= SHARED_CALLS_MAX
        {
            return None;
        }
        let number = state.last_number + 1;
        requests.try_send(NumberedRequest { number, request: Some(request.clone()) }).ok()?;
        let (sender, response) = oneshot::channel();
        state.last_number = number;
        state.waiting.insert(number, sender);
        Some(SentCall { shared: Arc::clone(&self.0), number, response })
    }
}

impl Drop for SharedStream {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl Shared {
    /// Takes no more calls. The server sees the end of the stream after the calls that are queued.
    fn close(&self) {
        self.change(|state| state.phase = Phase::Closed);
    }

    fn stop_waiting(&self, number: u64) -> Option<oneshot::Sender<CallResponse>> {
        self.change(|state| state.waiting.remove(&number))
    }

    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);
        if matches!(state.phase, Phase::Closed) && state.waiting.is_empty() {
            self.finished.notify_one();
        }
        result
    }
}

/// A call that may have reached the server.
pub(super) struct SentCall {
    shared: Arc<Shared>,
    number: u64,
    response: oneshot::Receiver<CallResponse>,
}

impl SentCall {
    /// Returns `None` if the stream has ended without the answer.
    pub(super) async fn response(mut self) -> Option<CallResponse> {
        (&mut self.response).await.ok()
    }
}

impl Drop for SentCall {
    fn drop(&mut self) {
        self.shared.stop_waiting(self.number);
    }
}

/// The task that hands each answer to its call. When it ends, all waiting calls end too.
struct Reader(Arc<Shared>);

impl Reader {
    async fn run(self, tasks: Tasks, client: PeerClient<Channel>) {
        let mut serve = pin!(self.serve(client));
        // At shutdown, wait only for the calls that were sent.
        if let Either3::Third(()) =
            select3(serve.as_mut(), self.0.finished.notified(), tasks.shutdown_requested()).await
        {
            self.0.close();
            select(serve, self.0.finished.notified()).await;
        }
    }

    async fn serve(&self, mut client: PeerClient<Channel>) {
        let (requests, mut unsent) = mpsc::channel(SHARED_CALLS_UNSENT_MAX);
        let Ok(opened) = client.calls(futures::stream::poll_fn(move |context| unsent.poll_recv(context))).await else {
            return;
        };
        drop(client);
        self.0.change(|state| {
            if matches!(state.phase, Phase::Opening) {
                state.phase = Phase::Open(requests);
            }
        });
        self.hand_out(opened.into_inner()).await;
    }

    async fn hand_out(&self, mut responses: Streaming<NumberedResponse>) {
        while let Ok(Some(NumberedResponse { number, response, is_stopping })) = responses.message().await {
            if is_stopping {
                self.0.close();
            } else if let Some(call) = self.0.stop_waiting(number) {
                // The caller may have given up just now.
                let _ = call.send(detached(response.unwrap_or_default()));
            }
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.0.change(|state| *state = State { phase: Phase::Closed, ..State::default() });
    }
}

/// Copies a short answer out of the stream's buffer. That buffer is as large as the longest answer, and a row in a cache
/// would keep all of it alive.
fn detached(mut response: CallResponse) -> CallResponse {
    if let Some(Outcome::Success(success)) = &mut response.outcome
        && success.head.len() <= SHARED_CALL_BYTES_MAX
    {
        success.head = Bytes::copy_from_slice(&success.head);
    }
    response
}
