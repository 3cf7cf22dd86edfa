//! Opens connections to an endpoint.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use cairn_runtime::net::{BoxStream, Proxy};
use cairn_runtime::select::{select, select3};
use cairn_runtime::{Context, OnExit};
use cairn_tls::HandshakeError;
use cairn_types::Address;
use futures::StreamExt;
use futures::channel::oneshot;
use futures::stream::FuturesUnordered;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;

use crate::client::Reuse;
use crate::endpoint::Endpoint;
use crate::error::{ConnectError, HttpError};
use crate::limits::{BUFFER_BYTES_MAX, NEXT_ADDRESS_WAIT, Timeouts};
use crate::proxy;
use crate::request::WireBody;
use crate::tls::Tls;

/// An open connection. Dropping it closes the socket.
pub(crate) struct Connection {
    pub(crate) address: Address,
    pub(crate) sender: SendRequest<WireBody>,
    /// The task that drives the connection ends when this is dropped.
    _driver: oneshot::Sender<()>,
}

pub(crate) struct Connector {
    pub(crate) context: Context,
    pub(crate) endpoint: Endpoint,
    pub(crate) timeouts: Timeouts,
    pub(crate) reuse: Reuse,
    /// Counts new connections, so that they are spread over the addresses.
    pub(crate) turn: AtomicUsize,
}

impl Connector {
    /// Connects to the first address that works. If an address is slow to answer, tries the next one in parallel.
    pub(crate) async fn connect(&self) -> Result<Connection, HttpError> {
        let (addresses, clock) = (&self.endpoint.addresses, &self.context.clock);
        let first = self.turn.fetch_add(1, Ordering::Relaxed) % addresses.len();
        let mut untried = addresses[first..].iter().chain(&addresses[..first]);
        let (mut attempts, mut failures) = (FuturesUnordered::new(), Vec::new());
        loop {
            attempts.extend(untried.next().map(|address| async move {
                let connected = clock.within(self.timeouts.connect, Box::pin(self.connect_to(address))).await;
                connected.map_err(ConnectError::TimedOut).flatten().map_err(|cause| (address, cause))
            }));
            match clock.within(NEXT_ADDRESS_WAIT, attempts.next()).await {
                Ok(Some(Ok(connection))) => return Ok(connection),
                Ok(Some(Err(failure))) => failures.push(failure),
                Ok(None) => break,
                Err(_) => {}
            }
        }
        // Ties are decided by the address, so the result does not depend on which address was tried first.
        let best = failures.into_iter().min_by_key(|(address, cause)| (rank(cause), address.to_string()));
        let (address, cause) = best.expect("an endpoint has at least one address");
        Err(HttpError::NotSent { address: address.clone(), cause })
    }

    async fn connect_to(&self, address: &Address) -> Result<Connection, ConnectError> {
        let stream = self.open_socket(address).await.map_err(ConnectError::Network)?;
        let stream = self.endpoint.tls.handshake(address, stream).await?;
        let handshake = http1::Builder::new().max_buf_size(BUFFER_BYTES_MAX).handshake(TokioIo::new(stream));
        let (sender, driven) = handshake.await.map_err(|error| ConnectError::Network(io::Error::other(error)))?;
        let (driver, dropped) = oneshot::channel();
        let (tasks, reuse) = (self.context.tasks.clone(), self.reuse);
        // Ignore the result of `driven`: if the connection fails, the request that uses it gets an error too.
        self.context.tasks.spawn("client connection", OnExit::Ignore, async move {
            match reuse {
                Reuse::Never => drop(select(driven, dropped).await),
                Reuse::UntilShutdown => drop(select3(driven, dropped, tasks.shutdown_requested()).await),
            }
        });
        Ok(Connection { address: address.clone(), sender, _driver: driver })
    }

    /// Returns the proxy that gets the requests themselves, instead of a tunnel. Most proxies open tunnels only to the
    /// port 443. A server that must lie within `outbound-allow` still needs one, to the address that was checked.
    pub(crate) fn forwarding_proxy(&self) -> Option<&Proxy> {
        self.proxy().filter(|_| matches!(self.endpoint.tls, Tls::Off) && self.endpoint.allowed.is_none())
    }

    fn proxy(&self) -> Option<&Proxy> {
        self.context.net.proxy_for(self.endpoint.address()).filter(|_| self.endpoint.is_of_url())
    }

    async fn open_socket(&self, address: &Address) -> io::Result<BoxStream> {
        let Context { clock, net, .. } = &self.context;
        let allowed = self.endpoint.allowed.as_ref();
        if let Some(proxy) = self.forwarding_proxy() {
            return proxy::connect(net, proxy).await;
        }
        if let Some(proxy) = self.proxy().filter(|_| allowed.is_none()) {
            return proxy::tunnel(net, proxy, address).await;
        }
        if allowed.is_none() && self.timeouts.tcp_handshake.is_none() {
            return net.connect(address).await;
        }
        let limit = self.timeouts.tcp_handshake.unwrap_or(self.timeouts.connect);
        let mut failure = io::Error::other("the host has no address");
        for resolved in net.resolve(address).await? {
            if allowed.is_some_and(|allowed| !allowed.permits(&resolved)) {
                failure = io::Error::other("the setting outbound-allow does not permit the address");
                continue;
            }
            let connected = match self.proxy() {
                Some(proxy) => clock.within(limit, proxy::tunnel(net, proxy, &resolved)).await,
                None => clock.within(limit, net.connect(&resolved)).await,
            };
            failure = match connected {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => error,
                Err(_) => io::Error::new(io::ErrorKind::TimedOut, "connection timed out"),
            };
        }
        Err(failure)
    }
}

/// Orders failures with the most helpful first: a wrong certificate tells more than a refused connection.
fn rank(cause: &ConnectError) -> u8 {
    match cause {
        ConnectError::Region(HandshakeError::OtherCluster) => 0,
        ConnectError::Region(HandshakeError::Untrusted(_)) => 1,
        _ => 2,
    }
}
