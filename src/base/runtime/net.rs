//! Network connections.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_types::Address;
use tokio::io::{AsyncRead, AsyncWrite};

/// A connected byte stream. Implementations must forward vectored writes; otherwise hyper copies each body once more.
pub trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin + 'static> Stream for T {}

/// A stream over any kind of network.
pub type BoxStream = Box<dyn Stream>;

/// Accepts connections.
#[async_trait]
pub trait Listener: Send + Sync + 'static {
    /// Returns the next connection and the address of its peer.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    async fn accept(&self) -> io::Result<(BoxStream, SocketAddr)>;

    /// Returns the bound address with the actual port.
    fn local_address(&self) -> io::Result<SocketAddr>;

    /// Ignores attempts to connect from now on. Connections that already wait in the kernel's queue can still be
    /// accepted.
    ///
    /// Call this some time before the listener is closed. Closing resets the connections that wait to be accepted, and
    /// their clients may have sent a request already. An ignored client has sent no request yet. After the listener is
    /// closed, that client's next attempt to connect is refused. The client can then safely go to another server.
    fn ignore_new_clients(&self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// The network as seen by one node.
#[async_trait]
pub trait Network: Send + Sync + 'static {
    /// Connects to `address`, with Nagle's algorithm disabled. A host name is resolved anew for each call. Has no time
    /// limit of its own.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    async fn connect(&self, address: &Address) -> io::Result<BoxStream>;

    /// Returns one address for each IP address of the host. A network without DNS returns `address` itself. Has no time
    /// limit of its own.
    async fn resolve(&self, address: &Address) -> io::Result<Vec<Address>> {
        Ok(vec![address.clone()])
    }

    /// Listens on `address`. Port 0 selects a free port.
    async fn listen(&self, address: SocketAddr) -> io::Result<Arc<dyn Listener>>;

    /// Returns the proxy through which an HTTP client must reach a server outside the cluster.
    fn proxy_for(&self, _server: &Address) -> Option<&Proxy> {
        None
    }
}

/// An HTTP proxy.
#[derive(Clone)]
pub struct Proxy {
    pub address: Address,
    /// The value of `Proxy-Authorization`.
    pub authorization: Option<String>,
}

/// The network of a node. Cheap to clone.
pub type Net = Arc<dyn Network>;
