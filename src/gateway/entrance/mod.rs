//! The steps between accepting a connection and reading its first request: the PROXY header, then the TLS handshake.
//!
//! # Invariants
//! Only a trusted proxy can change what policies and logs see of a client's address and its use of TLS. X2: the steps
//! end within [`HANDSHAKE_MAX`]. Meanwhile the connection counts as idle, so a new connection may close it when the
//! limit on connections is reached.

mod client;
mod proxies;
mod proxy_protocol;

use std::io;
use std::net::IpAddr;

use cairn_runtime::Clock;
use cairn_runtime::net::BoxStream;
use cairn_tls::HttpsAcceptor;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

pub(crate) use client::Client;
use client::{TlsVersion, Transport};
pub use proxies::{ProxyReport, TrustedProxies};

use crate::limits::HANDSHAKE_MAX;

/// The first byte of every TLS connection (RFC 8446, section 5.1). No HTTP request begins with this byte.
const TLS_HANDSHAKE: u8 = 22;

/// The way in which clients reach the S3 port. The default is plain HTTP without proxies.
#[derive(Clone, Default, Debug)]
pub struct Entrance {
    /// Makes the TLS handshakes. If it is set, the port refuses plain HTTP.
    pub tls: Option<HttpsAcceptor>,
    pub proxies: TrustedProxies,
}

/// A connection that is ready for HTTP.
pub(crate) struct Entered {
    pub(crate) stream: BoxStream,
    pub(crate) client: Client,
}

impl Entrance {
    /// Reads the PROXY header and makes the TLS handshake, each only if it is configured.
    pub(crate) async fn enter(&self, clock: &Clock, stream: BoxStream, peer: IpAddr) -> io::Result<Entered> {
        let client = Client::plain(peer);
        if self.tls.is_none() && !self.proxies.sends_proxy_header(client.address) {
            return Ok(Entered { stream, client });
        }
        within_handshake_time(clock, self.handshake(stream, client)).await
    }

    async fn handshake(&self, stream: BoxStream, mut client: Client) -> io::Result<Entered> {
        let mut stream = cairn_tls::buffered(stream);
        if self.proxies.sends_proxy_header(client.address) {
            client = proxy_protocol::read_header(&mut stream).await?.unwrap_or(client);
        }
        let Some(acceptor) = &self.tls else { return Ok(Entered { stream: Box::new(stream), client }) };
        if !begins_with_tls(&mut stream).await? {
            return refuse_plain_http(stream).await;
        }
        let accepted = acceptor.accept(Box::new(stream)).await?;
        // If the PROXY header has reported the client's TLS, keep that report. The handshake above was then made with
        // the proxy, not with the client.
        if !client.uses_tls() {
            client.transport = Transport::Tls(TlsVersion::from_number(accepted.version));
        }
        Ok(Entered { stream: accepted.stream, client })
    }
}

/// Runs `steps`, and fails if they take longer than [`HANDSHAKE_MAX`].
pub(crate) async fn within_handshake_time<T>(
    clock: &Clock,
    steps: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let too_slow = |_| Err(io::Error::new(io::ErrorKind::TimedOut, "the handshake took too long"));
    clock.within(HANDSHAKE_MAX, steps).await.unwrap_or_else(too_slow)
}

/// Waits for the next byte, and returns whether it starts a TLS handshake. The byte stays in the stream.
pub(crate) async fn begins_with_tls(stream: &mut BufReader<BoxStream>) -> io::Result<bool> {
    let first = stream.fill_buf().await?.first().ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok(*first == TLS_HANDSHAKE)
}

/// Tells a client that it must use `https://`. Always returns an error.
pub(crate) async fn refuse_plain_http<T>(mut stream: BufReader<BoxStream>) -> io::Result<T> {
    let body = "<Error><Code>InvalidRequest</Code><Message>This port needs TLS: use https://</Message></Error>";
    let head = "HTTP/1.1 400 Bad Request\r\nconnection: close\r\ncontent-type: application/xml";
    stream.write_all(format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).as_bytes()).await?;
    stream.shutdown().await?;
    // Read and discard the rest of the input. Closing with unread input would reset the connection, and the client
    // could lose the answer.
    tokio::io::copy_buf(&mut stream, &mut tokio::io::sink()).await?;
    Err(io::Error::new(io::ErrorKind::InvalidData, "the port needs TLS, but the client sent something else"))
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use cairn_runtime::sim;
    use tokio::io::{AsyncWriteExt, duplex};

    use super::{Entrance, HANDSHAKE_MAX, ProxyReport, TrustedProxies};

    #[test]
    fn a_stalled_handshake_ends_after_its_time_limit() {
        sim::run(1, |context| async move {
            let networks = vec!["10.0.0.0/8".parse().unwrap()];
            let entrance =
                Entrance { tls: None, proxies: TrustedProxies { networks, report: ProxyReport::ProxyProtocol } };
            let (mut client, server) = duplex(100);
            client.write_all(b"PROXY TCP4 192.").await.unwrap();
            let began = context.clock.now();
            let entered = entrance.enter(&context.clock, Box::new(server), [10, 0, 0, 1].into()).await;
            assert_eq!(entered.err().map(|error| error.kind()), Some(ErrorKind::TimedOut));
            assert_eq!((context.clock.now() - began).as_secs(), HANDSHAKE_MAX.as_secs());
        });
    }
}
