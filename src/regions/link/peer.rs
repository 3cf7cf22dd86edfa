//! The connections to one other cluster, and the calls on them.
//!
//! Each call in flight has a connection of its own. Over a long distance this is faster than many calls on one
//! connection, because a lost packet then delays only one call.
//!
//! A call consists of a *head* (a message of limited size) and a *body* (a stream of any length). So does its answer.
//! Head and body are both sent in the HTTP body.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use cairn_http_server::http1::ResponseBody;
use cairn_http_server::limits::READ_BUFFER_BYTES_MAX;
use cairn_model::other_regions::{PATH_PREFIX, VERSIONS};
use cairn_replication::limits::{LINK_HEAD_BYTES_MAX, LINK_STALL_MAX};
use cairn_replication::link::{LinkBody, LinkError};
use cairn_replication::regions::Contact;
use cairn_runtime::select::select3;
use cairn_runtime::{Clock, Context, Instant, OnExit};
use cairn_tls::HandshakeError;
use cairn_types::{Address, ClusterId};
use futures::channel::oneshot;
use futures::stream::{self, FuturesUnordered};
use futures::{StreamExt, TryStreamExt};
use http::header::{AUTHORIZATION, HOST};
use http::{HeaderMap, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;

use super::contact::CheckedContact;
use super::secrets::LinkSecret;
use super::wire::{self, FROM, HEAD_BYTES, INVITATION, TO, Versions};
use crate::limits::{
    LINK_CONNECT_MAX, LINK_IDLE_CONNECTIONS_MAX, LINK_IDLE_MAX, LINK_MESSAGE_CHARS_MAX, LINK_NEXT_ENDPOINT_WAIT,
    LINK_REUSE_WAIT_MAX,
};

/// The cluster that makes the calls, and the secrets that authenticate it.
pub(super) struct CallingCluster<'a> {
    pub(super) cluster: ClusterId,
    pub(super) key: &'a LinkSecret,
    pub(super) invitation: Option<&'a LinkSecret>,
}

pub(super) struct LinkPeer {
    context: Context,
    contact: CheckedContact,
    /// The headers that are the same in all calls.
    headers: HeaderMap,
    /// Counts new connections, so that they are spread over the endpoints.
    turn: AtomicUsize,
    /// The connection that was used last is at the end.
    idle: Mutex<Vec<Connection>>,
}

struct Connection {
    address: Address,
    sender: SendRequest<ResponseBody>,
    idle_since: Instant,
    /// The task that drives the connection ends when this is dropped.
    _driver: oneshot::Sender<()>,
}

/// A connection on which an answer is being read. When this value is dropped, the connection returns to
/// `LinkPeer::idle`.
struct Answering {
    peer: Arc<LinkPeer>,
    /// `None` after a failure.
    connection: Option<Connection>,
    body: LinkBody,
}

impl LinkPeer {
    /// # Errors
    /// Says why `contact` cannot be used.
    pub(super) fn new(
        context: Context,
        caller: &CallingCluster<'_>,
        cluster: ClusterId,
        contact: &Contact,
    ) -> Result<Arc<Self>, String> {
        let mut headers = HeaderMap::new();
        headers.insert(VERSIONS, wire::value_of(Versions::OWN));
        headers.insert(FROM, wire::value_of(caller.cluster));
        headers.insert(TO, wire::value_of(cluster));
        headers.insert(AUTHORIZATION, caller.key.header_value("Bearer "));
        headers.extend(caller.invitation.map(|secret| (INVITATION, secret.header_value(""))));
        let contact = CheckedContact::of(contact, cluster)?;
        Ok(Arc::new(Self { context, contact, headers, turn: AtomicUsize::new(0), idle: Mutex::default() }))
    }

    /// As [`cairn_replication::link::Link::call`].
    pub(super) async fn call(
        self: Arc<Self>,
        service: &str,
        head: Bytes,
        body: LinkBody,
    ) -> Result<(Bytes, LinkBody), LinkError> {
        if head.len() > LINK_HEAD_BYTES_MAX {
            return Err(LinkError::Local(format!("the header of a call to the service {service} is too large")));
        }
        let mut connection = match self.take_idle().await {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        let response = self.send(&mut connection, service, head, body).await?;
        let (parts, incoming) = response.into_parts();
        let address = connection.address.clone();
        let mut answer = Answering { peer: self, connection: Some(connection), body: wire::received(incoming) };
        if parts.status != StatusCode::OK || wire::versions_of(&parts.headers).is_none() {
            // Close this connection instead of reusing it. A new connection might reach another endpoint, or another
            // gateway behind a load balancer.
            let connection = answer.connection.take();
            let message = answer.message().await;
            drop(connection);
            return Err(refusal(&parts, &address, service, message));
        }
        let no_head = || LinkError::Service("the region's answer has no valid header".to_owned());
        wire::split_head(answer.into_body(), wire::head_bytes_of(&parts.headers).ok_or_else(no_head)?).await
    }

    /// Sends a call, and waits for the status and the headers of the answer.
    async fn send(
        &self,
        connection: &mut Connection,
        service: &str,
        head: Bytes,
        body: LinkBody,
    ) -> Result<Response<Incoming>, LinkError> {
        let mut request = Request::post(format!("{PATH_PREFIX}{service}"))
            .body(ResponseBody::Empty)
            .expect("the name of a service is valid in a path");
        *request.headers_mut() = self.headers.clone();
        request.headers_mut().insert(HOST, wire::value_of(&connection.address));
        request.headers_mut().insert(HEAD_BYTES, wire::value_of(head.len()));
        let sending = Sending::new(self.context.clock.clone());
        *request.body_mut() = sending.http_body(head, body);
        let answered = sending.unless_stalled(connection.sender.send_request(request)).await;
        let failure = match answered {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) => wire::broken(&error),
            Err(stalled) => stalled,
        };
        Err(sending.failure_of_body().unwrap_or_else(|| self.after_failure(failure)))
    }

    /// Closes the idle connections, and returns `failure` unchanged. If one connection has failed, the idle ones are
    /// probably broken too. Each of them would make one more call fail.
    fn after_failure(&self, failure: LinkError) -> LinkError {
        self.idle.lock().clear();
        failure
    }

    async fn take_idle(&self) -> Option<Connection> {
        let clock = &self.context.clock;
        loop {
            let mut connection = self.idle.lock().pop()?;
            if clock.now() < connection.idle_since + LINK_IDLE_MAX
                && matches!(clock.within(LINK_REUSE_WAIT_MAX, connection.sender.ready()).await, Ok(Ok(())))
            {
                return Some(connection);
            }
        }
    }

    /// Connects to the first endpoint that works. If an endpoint is slow to answer, tries the next one in parallel.
    async fn connect(&self) -> Result<Connection, LinkError> {
        let addresses = &self.contact.addresses;
        let first = self.turn.fetch_add(1, Ordering::Relaxed) % addresses.len();
        let mut untried = addresses[first..].iter().chain(&addresses[..first]);
        let (mut attempts, mut failures) = (FuturesUnordered::new(), Vec::new());
        loop {
            attempts.extend(untried.next().map(|address| self.connect_to(address)));
            match self.context.clock.within(LINK_NEXT_ENDPOINT_WAIT, attempts.next()).await {
                Ok(Some(Ok(connection))) => return Ok(connection),
                Ok(Some(Err(failure))) => failures.push(failure),
                Ok(None) => break,
                Err(_) => {}
            }
        }
        // Report the most helpful error: a wrong certificate tells more than a refused connection. Ties are decided by
        // the text, so the result does not depend on which endpoint was tried first.
        let rank = |failure: &LinkError| (matches!(failure, LinkError::Unreachable(_)), failure.to_string());
        Err(failures.into_iter().min_by_key(rank).expect("a region has at least one endpoint"))
    }

    async fn connect_to(&self, address: &Address) -> Result<Connection, LinkError> {
        let Context { clock, tasks, net, .. } = &self.context;
        let unreachable = |cause: &dyn std::fmt::Display| LinkError::Unreachable(format!("{address}: {cause}"));
        let handshakes = async {
            let stream = net.connect(address).await.map_err(|error| unreachable(&error))?;
            let stream = self.contact.connector.connect(address.host(), stream).await.map_err(|error| match error {
                HandshakeError::OtherCluster => LinkError::OtherCluster(address.to_string()),
                HandshakeError::Untrusted(fault) => LinkError::WrongCa(format!("{address}: {fault}")),
                HandshakeError::Broken(_) => unreachable(&error),
            })?;
            let handshake = http1::Builder::new().max_buf_size(READ_BUFFER_BYTES_MAX).handshake(TokioIo::new(stream));
            handshake.await.map_err(|error| unreachable(&error))
        };
        let (sender, driven) = clock
            .within(LINK_CONNECT_MAX, Box::pin(handshakes))
            .await
            .map_err(|_| unreachable(&format!("no TLS connection within {} seconds", LINK_CONNECT_MAX.as_secs())))??;
        let (driver, dropped) = oneshot::channel();
        let own_tasks = tasks.clone();
        tasks.spawn("link connection", OnExit::Ignore, async move {
            select3(driven, dropped, own_tasks.shutdown_requested()).await;
        });
        Ok(Connection { address: address.clone(), sender, idle_since: clock.now(), _driver: driver })
    }
}

/// Returns the error for an answer whose status is not a success. `message` is the start of its body.
fn refusal(answer: &http::response::Parts, address: &Address, service: &str, message: String) -> LinkError {
    let Some(versions) = wire::versions_of(&answer.headers) else {
        return LinkError::Unreachable(format!("{address} answers {}, but not as a region would", answer.status));
    };
    match answer.status {
        StatusCode::UNAUTHORIZED => LinkError::KeyRefused,
        StatusCode::MISDIRECTED_REQUEST => LinkError::OtherCluster(address.to_string()),
        StatusCode::UPGRADE_REQUIRED => LinkError::IncompatibleRelease(format!(
            "it speaks the link versions {versions}, and this cluster speaks {}",
            Versions::OWN
        )),
        StatusCode::NOT_IMPLEMENTED => LinkError::IncompatibleRelease(format!("it has no service {service}")),
        _ => LinkError::Service(message),
    }
}

impl Answering {
    async fn next(&mut self) -> Result<Option<Bytes>, LinkError> {
        let piece = self.peer.context.clock.within(LINK_STALL_MAX, self.body.try_next()).await;
        piece.unwrap_or(Err(LinkError::TimedOut)).map_err(|failure| {
            self.connection = None;
            self.peer.after_failure(failure)
        })
    }

    fn into_body(self) -> LinkBody {
        let next = |mut answer: Self| async move { Ok(answer.next().await?.map(|piece| (piece, answer))) };
        stream::try_unfold(self, next).fuse().boxed()
    }

    /// Reads the text that explains a refusal.
    async fn message(&mut self) -> String {
        let mut text = Vec::new();
        while text.len() < LINK_MESSAGE_CHARS_MAX
            && let Ok(Some(piece)) = self.next().await
        {
            text.extend_from_slice(&piece);
        }
        wire::printable(&text)
    }
}

impl Drop for Answering {
    /// Keeps the connection even if the answer was not read to its end. In that case hyper closes the connection, and
    /// [`LinkPeer::take_idle`] skips it.
    fn drop(&mut self) {
        let Some(connection) = self.connection.take() else { return };
        let now = self.peer.context.clock.now();
        let mut idle = self.peer.idle.lock();
        idle.retain(|other| now < other.idle_since + LINK_IDLE_MAX);
        if idle.len() < LINK_IDLE_CONNECTIONS_MAX {
            idle.push(Connection { idle_since: now, ..connection });
        }
    }
}

/// Tracks the progress of sending a call, so that a stalled call can time out.
#[derive(Clone)]
struct Sending {
    clock: Clock,
    state: Arc<Mutex<SendingState>>,
}

struct SendingState {
    last_progress: Instant,
    failure_of_body: Option<LinkError>,
}

impl Sending {
    fn new(clock: Clock) -> Self {
        let state = SendingState { last_progress: clock.now(), failure_of_body: None };
        Self { clock, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns the HTTP body of a call. Large pieces are split into small ones, so that progress is noticed often even
    /// on a slow network.
    fn http_body(&self, head: Bytes, body: LinkBody) -> ResponseBody {
        if head.len() <= READ_BUFFER_BYTES_MAX && wire::is_empty(&body) {
            return wire::http_body(head, body);
        }
        let cut = |piece: Bytes| {
            let starts = (0..piece.len()).step_by(READ_BUFFER_BYTES_MAX);
            stream::iter(starts.map(move |at| Ok(piece.slice(at..piece.len().min(at + READ_BUFFER_BYTES_MAX)))))
        };
        let sending = self.clone();
        let pieces = stream::iter([Ok(head)]).chain(body).map_ok(cut).try_flatten().inspect(move |piece| {
            let mut state = sending.state.lock();
            state.last_progress = sending.clock.now();
            state.failure_of_body = piece.as_ref().err().cloned();
        });
        wire::http_body(Bytes::new(), pieces.boxed())
    }

    /// Waits for `answer`. Gives up if the call makes no progress for [`LINK_STALL_MAX`].
    async fn unless_stalled<T>(&self, answer: impl Future<Output = T>) -> Result<T, LinkError> {
        let mut answer = pin!(answer);
        loop {
            let deadline = self.state.lock().last_progress + LINK_STALL_MAX;
            if self.clock.now() >= deadline {
                return Err(LinkError::TimedOut);
            }
            if let Ok(answered) = self.clock.until(deadline, &mut answer).await {
                return Ok(answered);
            }
        }
    }

    /// If reading the call's own body has failed, returns that error.
    fn failure_of_body(&self) -> Option<LinkError> {
        self.state.lock().failure_of_body.take()
    }
}
