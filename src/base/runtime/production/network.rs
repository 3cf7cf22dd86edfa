//! The network of a real process. Streams are tokio's own TCP streams, which forward vectored writes to the kernel.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use async_trait::async_trait;
use cairn_types::{Address, Host};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use socket2::{Domain, Protocol, SockFilter, SockRef, Socket, TcpKeepalive, Type};
use tokio::net::{TcpListener, TcpStream};

use super::resolver::Resolver;
use super::small_process::bound_buffers;
use crate::limits::{LISTEN_BACKLOG, NEXT_IP_AFTER, TCP_KEEPALIVE, TCP_KEEPALIVE_INTERVAL, TCP_KEEPALIVE_RETRIES};
use crate::net::{BoxStream, Listener, Network};

/// TCP connections of the operating system.
#[derive(Default)]
pub struct TcpNetwork {
    resolver: Resolver,
    /// Sockets that the parent process has bound for this one, until `listen` asks for their ports.
    inherited: Mutex<Vec<std::net::TcpListener>>,
}

impl TcpNetwork {
    pub(super) fn with_listeners(inherited: Vec<std::net::TcpListener>) -> Self {
        Self { resolver: Resolver::default(), inherited: Mutex::new(inherited) }
    }

    /// Takes the inherited socket with this address. A socket with the same port and another IP address is closed,
    /// because it could block the port.
    fn take_inherited(&self, address: SocketAddr) -> Option<Socket> {
        let mut inherited = self.inherited.lock();
        let place = inherited.iter().position(|one| one.local_addr().is_ok_and(|own| own.port() == address.port()))?;
        let listener = inherited.swap_remove(place);
        (listener.local_addr().ok()? == address).then(|| listener.into())
    }
}

#[async_trait]
impl Network for TcpNetwork {
    async fn connect(&self, address: &Address) -> io::Result<BoxStream> {
        let stream = match address.host() {
            Host::Ip(ip) => TcpStream::connect(SocketAddr::new(*ip, address.port())).await?,
            Host::Name(name) => connect_to_any(self.resolver.resolve(name).await?, address.port()).await?,
        };
        configure(&stream)?;
        Ok(Box::new(stream))
    }

    async fn resolve(&self, address: &Address) -> io::Result<Vec<Address>> {
        let Host::Name(name) = address.host() else { return Ok(vec![address.clone()]) };
        let ips = self.resolver.resolve(name).await?;
        Ok(ips.into_iter().map(|ip| SocketAddr::new(ip, address.port()).into()).collect())
    }

    async fn listen(&self, address: SocketAddr) -> io::Result<Arc<dyn Listener>> {
        let socket = self.take_inherited(address).map_or_else(|| bind(address), Ok)?;
        socket.set_nonblocking(true)?;
        socket.listen(LISTEN_BACKLOG)?;
        Ok(Arc::new(RealListener(TcpListener::from_std(socket.into())?)))
    }
}

fn bind(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // Allows a restarted process to use its port while old connections are still in TIME_WAIT.
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Tries the IP addresses in order, and returns the first connection that succeeds. The next attempt starts when an
/// earlier attempt fails, or after [`NEXT_IP_AFTER`].
async fn connect_to_any(ips: Vec<IpAddr>, port: u16) -> io::Result<TcpStream> {
    let mut untried = ips.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut last_error = io::Error::other("the host name has no IP address");
    loop {
        attempts.extend(untried.next().map(|ip| TcpStream::connect(SocketAddr::new(ip, port))));
        match tokio::time::timeout(NEXT_IP_AFTER, attempts.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(error))) => last_error = error,
            Ok(None) => return Err(last_error),
            Err(_elapsed) => {}
        }
    }
}

struct RealListener(TcpListener);

#[async_trait]
impl Listener for RealListener {
    async fn accept(&self) -> io::Result<(BoxStream, SocketAddr)> {
        let (stream, peer) = self.0.accept().await?;
        configure(&stream)?;
        Ok((Box::new(stream), peer))
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    fn ignore_new_clients(&self) -> io::Result<()> {
        SockRef::from(&self.0).attach_filter(&DROP_SYN)
    }
}

/// A packet filter in classic BPF that drops the first packet of each connection. See `SO_ATTACH_FILTER` in socket(7).
const DROP_SYN: [SockFilter; 4] = [
    // Load byte 13 of the TCP header, which holds the flags.
    SockFilter::new(0x30, 0, 0, 13),
    // Skip the next instruction unless the flag SYN is set.
    SockFilter::new(0x45, 0, 1, 0x02),
    // Drop the packet.
    SockFilter::new(0x06, 0, 0, 0),
    // Keep the whole packet.
    SockFilter::new(0x06, 0, 0, u32::MAX),
];

fn configure(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    bound_buffers(&SockRef::from(stream))?;
    let keepalive = TcpKeepalive::new()
        .with_time(TCP_KEEPALIVE)
        .with_interval(TCP_KEEPALIVE_INTERVAL)
        .with_retries(TCP_KEEPALIVE_RETRIES);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::{Resolver, TcpNetwork};
    use crate::net::Network;

    #[tokio::test]
    async fn bytes_go_both_ways_and_vectored_writes_reach_the_kernel() {
        let network = TcpNetwork::default();
        let listener = network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let address = listener.local_address().unwrap().into();
        let connect = network.connect(&address);
        let (client, accepted) = futures::future::join(connect, listener.accept()).await;
        let (mut client, (mut server, _)) = (client.unwrap(), accepted.unwrap());
        assert!(client.is_write_vectored());
        client.write_all(b"ping").await.unwrap();
        let mut buffer = [0; 4];
        server.read_exact(&mut buffer).await.unwrap();
        server.write_all(&buffer).await.unwrap();
        client.read_exact(&mut buffer).await.unwrap();
        assert_eq!(&buffer, b"ping");
    }

    #[tokio::test]
    async fn all_ip_addresses_of_a_name_are_tried() {
        let resolver = Resolver::new(|_| Ok(vec![[127, 0, 0, 2].into(), [127, 0, 0, 1].into()]));
        let network = TcpNetwork { resolver, ..TcpNetwork::default() };
        let listener = network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let address = format!("node:{}", listener.local_address().unwrap().port()).parse().unwrap();
        network.connect(&address).await.unwrap();
    }

    #[tokio::test]
    async fn an_ignored_client_is_refused_and_an_earlier_one_is_accepted() {
        let network = TcpNetwork::default();
        let listener = network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let address = listener.local_address().unwrap().into();
        let mut early = network.connect(&address).await.unwrap();
        listener.ignore_new_clients().unwrap();
        let mut late = network.connect(&address);
        assert!(futures::FutureExt::now_or_never(&mut late).is_none());
        early.write_u8(7).await.unwrap();
        assert_eq!(listener.accept().await.unwrap().0.read_u8().await.unwrap(), 7);
        drop(listener);
        assert_eq!(late.await.err().unwrap().kind(), std::io::ErrorKind::ConnectionRefused);
    }

    #[tokio::test]
    async fn a_connection_without_a_listener_is_refused() {
        let network = TcpNetwork::default();
        let listener = network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let address = listener.local_address().unwrap();
        drop(listener);
        assert_eq!(network.connect(&address.into()).await.err().unwrap().kind(), std::io::ErrorKind::ConnectionRefused);
    }
}
