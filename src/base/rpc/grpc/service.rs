//! Passes the calls that arrive over gRPC on to the router.
//!
//! # Cancel safety
//! tonic drops a call's future when the caller's connection closes. So each call runs in a task of its own, and no
//! handler is stopped halfway.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::select::{Either, select};
use cairn_runtime::trace::Span;
use cairn_runtime::{Context, OnExit};
use cairn_types::ErrorKind;
use futures::StreamExt;
use futures::stream::{BoxStream, poll_fn};
use tokio::sync::mpsc;
use tonic::{Request, Response, Status, Streaming};

use super::proto::call_response::Outcome;
use super::proto::peer_server::Peer;
use super::proto::{self, CallRequest, CallResponse, NumberedRequest, NumberedResponse};
use crate::handler::Router;
use crate::limits::{CALL_WAIT_MAX, SHARED_CALLS_SERVED_MAX};
use crate::message::{Failure, Message};
use crate::security::Caller;

pub(super) struct Service(Arc<Calls>);

struct Calls {
    context: Context,
    router: Router,
}

impl Service {
    pub(super) fn new(context: Context, router: Router) -> Self {
        Self(Arc::new(Calls { context, router }))
    }
}

#[tonic::async_trait]
impl Peer for Service {
    async fn call(&self, request: Request<CallRequest>) -> Result<Response<CallResponse>, Status> {
        let (calls, caller) = (Arc::clone(&self.0), caller_of(&request));
        let answer = async move { calls.answer(&caller, request.into_inner()).await };
        let answer = self.0.context.tasks.spawn("rpc call", OnExit::Ignore, answer).await;
        Ok(Response::new(answer.unwrap_or_else(|_| stopped())))
    }

    type CallsStream = BoxStream<'static, Result<NumberedResponse, Status>>;

    async fn calls(&self, request: Request<Streaming<NumberedRequest>>) -> Result<Response<Self::CallsStream>, Status> {
        let caller = caller_of(&request);
        // The stream would keep the small size limit of a refused caller, even after the caller is trusted again.
        if caller.is_refused_since_connecting() {
            return Err(Status::permission_denied("a refused caller gets no shared stream"));
        }
        let (answers, mut unsent) = mpsc::channel(SHARED_CALLS_SERVED_MAX);
        let serve = Arc::clone(&self.0).serve_stream(caller, request.into_inner(), answers);
        self.0.context.tasks.spawn("rpc stream", OnExit::Ignore, serve);
        Ok(Response::new(poll_fn(move |context| unsent.poll_recv(context)).map(Ok).boxed()))
    }
}

impl Calls {
    async fn answer(&self, caller: &Caller, request: CallRequest) -> CallResponse {
        let CallRequest { method, remaining_ms, head, payload, traceparent } = request;
        if let Err(refusal) = caller.admit(&method) {
            return response(Err(refusal));
        }
        let deadline = self.context.clock.now() + Duration::from_millis(remaining_ms).min(CALL_WAIT_MAX);
        let payload = Some(payload).into_iter().filter(|payload| !payload.is_empty()).collect();
        let span = Span::incoming_call(&method, || Some(traceparent.as_str()));
        response(span.run(self.router.handle(caller, &method, Message { head, payload }, deadline)).await)
    }

    /// Starts the calls of a shared stream until the caller ends it. At shutdown, asks the caller to do so.
    async fn serve_stream(
        self: Arc<Self>,
        caller: Caller,
        requests: Streaming<NumberedRequest>,
        answers: mpsc::Sender<NumberedResponse>,
    ) {
        let mut start_all = pin!(self.start_all(&caller, requests, &answers));
        if let Either::Right(()) = select(start_all.as_mut(), self.context.tasks.shutdown_requested()).await {
            let notice = answers.send(NumberedResponse { is_stopping: true, ..NumberedResponse::default() });
            // The notice fails only if the caller is gone. Its stream then ends too.
            let _ = futures::future::join(notice, start_all).await;
        }
    }

    async fn start_all(
        self: &Arc<Self>,
        caller: &Caller,
        mut requests: Streaming<NumberedRequest>,
        answers: &mpsc::Sender<NumberedResponse>,
    ) {
        while let Ok(Some(NumberedRequest { number, request })) = requests.message().await
            && let Ok(room) = answers.clone().reserve_owned().await
        {
            let (calls, caller, mut owed) = (Arc::clone(self), caller.clone(), Owed { number, room: Some(room) });
            self.context.tasks.spawn("rpc call", OnExit::Ignore, async move {
                owed.send(calls.answer(&caller, request.unwrap_or_default()).await);
            });
        }
    }
}

/// The duty to answer one call of a shared stream. If the call's task panics, the caller still gets a failure.
struct Owed {
    number: u64,
    room: Option<mpsc::OwnedPermit<NumberedResponse>>,
}

impl Owed {
    fn send(&mut self, response: CallResponse) {
        if let Some(room) = self.room.take() {
            room.send(NumberedResponse { number: self.number, response: Some(response), is_stopping: false });
        }
    }
}

impl Drop for Owed {
    fn drop(&mut self) {
        if self.room.is_some() {
            self.send(stopped());
        }
    }
}

fn caller_of<T>(request: &Request<T>) -> Caller {
    request.extensions().get::<Caller>().expect("every connection has a caller").clone()
}

fn stopped() -> CallResponse {
    response(Err(Failure::plain(ErrorKind::Unknown, "the call was stopped before it finished")))
}

fn response(handled: Result<Message, Failure>) -> CallResponse {
    let outcome = match handled {
        Ok(answer) => Outcome::Success(proto::Success { head: answer.head.clone(), payload: answer.into_payload() }),
        Err(Failure { kind, detail, text }) => {
            Outcome::Failure(proto::Failure { kind: u32::from(kind.to_wire()), detail, text })
        }
    };
    CallResponse { outcome: Some(outcome) }
}
