//! Sends requests to one endpoint.
//!
//! Each request in flight has a connection of its own. Over a long distance this is faster than many requests on one
//! connection, because a lost packet then delays only one request.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use cairn_runtime::net::Proxy;
use cairn_runtime::{Clock, Context, boxed};
use http::header::{CACHE_CONTROL, HOST, PROXY_AUTHORIZATION};
use http::{HeaderValue, Request, Response, StatusCode};

use crate::answer::AnswerBody;
use crate::connection::Connector;
use crate::endpoint::Endpoint;
use crate::error::{ConnectError, HttpError};
use crate::limits::Timeouts;
use crate::pool::Pool;
use crate::proxy::login_refused;
use crate::request::{RequestBody, Sending};

/// Decides whether a connection serves more than one request.
#[derive(Clone, Copy, Debug)]
pub enum Reuse {
    /// Each request opens a connection. Such requests still work while the process stops.
    Never,
    /// Idle connections wait in a pool. A shutdown closes all connections, busy or idle, so that none delays it.
    UntilShutdown,
}

/// A client of one server.
pub struct HttpClient {
    connector: Connector,
    pool: Arc<Pool>,
}

impl HttpClient {
    pub fn new(context: &Context, endpoint: Endpoint, timeouts: Timeouts, reuse: Reuse) -> Self {
        let connector = Connector { context: context.clone(), endpoint, timeouts, reuse, turn: AtomicUsize::new(0) };
        Self { connector, pool: Arc::new(Pool::new(context.clock.clone())) }
    }

    pub fn endpoint(&self) -> &Endpoint {
        &self.connector.endpoint
    }

    pub fn clock(&self) -> &Clock {
        &self.connector.context.clock
    }

    /// Sends a request whose URI consists of path and query, and adds a `Host` header if it has none. Returns when the
    /// head of the answer has arrived, whatever its status is.
    ///
    /// # Cancel safety
    /// Cancelling closes the connection. The server may still perform the request.
    #[boxed]
    pub async fn send(&self, mut request: Request<RequestBody>) -> Result<Response<AnswerBody>, HttpError> {
        let mut connection = match self.pool.take().await {
            Some(connection) => connection,
            None => self.connector.connect().await?,
        };
        request.headers_mut().entry(HOST).or_insert_with(|| self.endpoint().host_header_at(&connection.address));
        let proxy = self.connector.forwarding_proxy();
        if let Some(proxy) = proxy {
            self.address_to(proxy, &mut request).map_err(|error| self.not_sent(io::Error::other(error)))?;
        }
        let (sending, stall) = (Sending::new(self.clock().clone()), self.connector.timeouts.stall);
        let answer = connection.sender.send_request(request.map(|body| sending.watch(body)));
        let failure = match sending.unless_stalled(stall, answer).await {
            Ok(Ok(answer)) => {
                if let Some(proxy) = proxy.filter(|_| answer.status() == StatusCode::PROXY_AUTHENTICATION_REQUIRED) {
                    return Err(self.not_sent(login_refused(proxy)));
                }
                let (connection, pool, reuse) = (Some(connection), Arc::clone(&self.pool), self.connector.reuse);
                return Ok(answer.map(|incoming| AnswerBody { incoming, connection, pool, reuse, stall }));
            }
            Ok(Err(error)) => HttpError::Broken(error),
            Err(elapsed) => HttpError::Stalled(elapsed),
        };
        if let Some(own) = sending.failure_of_body() {
            return Err(HttpError::Body(own));
        }
        self.pool.clear();
        Err(failure)
    }

    /// Gives a request the whole URL, which a proxy needs (RFC 9112, 3.2.2).
    fn address_to(&self, proxy: &Proxy, request: &mut Request<RequestBody>) -> Result<(), http::Error> {
        let host = self.endpoint().host_header();
        *request.uri_mut() = format!("http://{}{}", String::from_utf8_lossy(host.as_bytes()), request.uri()).parse()?;
        // An answer from the proxy's cache could call an object present that the server has lost. Writes must not get
        // this header, because S3 would store it with the object.
        if request.method().is_safe() {
            request.headers_mut().entry(CACHE_CONTROL).or_insert_with(|| HeaderValue::from_static("no-cache"));
        }
        if let Some(login) = &proxy.authorization {
            request.headers_mut().insert(PROXY_AUTHORIZATION, login.parse()?);
        }
        Ok(())
    }

    fn not_sent(&self, cause: io::Error) -> HttpError {
        HttpError::NotSent { address: self.endpoint().address().clone(), cause: ConnectError::Network(cause) }
    }
}
