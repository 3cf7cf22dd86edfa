//! Serves the connections of the admin port. Every process has this port. Each connection is used for one request.
//!
//! # Invariants
//! An admin port refuses plain HTTP unless it listens on a loopback address.
//!
//! At most [`ADMIN_CONNECTIONS_MAX`] connections are open (invariant L2 in `docs/internals/invariants.md`). At the
//! limit, the port makes room by closing the connection that has been idle longest. So stalled clients cannot block
//! health checks.

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cairn_http_server::RefusalLog;
use cairn_http_server::connections::{Connection, Connections};
use cairn_http_server::entrance::{Client, begins_with_tls, refuse_plain_http, within_handshake_time};
use cairn_http_server::limits::{ACCEPT_PAUSE, ADMIN_CONNECTIONS_MAX, HEAD_BYTES_MAX, WRITE_WAIT_MAX};
use cairn_model::admin::{AdminError, REQUEST_BYTES_MAX, REQUEST_WAIT_MAX};
use cairn_runtime::joiner::Joiner;
use cairn_runtime::net::{BoxStream, Listener};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Clock, OnExit, Tasks};
use cairn_tls::{ClientCertificate, HttpsAcceptor};
use futures::future::BoxFuture;
use http::{Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::sync::Notify;

use super::api::failed;
use super::authentication::ShownCertificate;

/// The console, if it has the same address as the admin port.
pub trait PortGuest: Send + Sync + 'static {
    /// Returns whether a connection whose first request has this target belongs to the guest.
    fn wants(&self, target: &[u8]) -> bool;

    fn take(&self, stream: BoxStream, client: Client) -> BoxFuture<'_, ()>;
}

pub struct AdminPort {
    clock: Clock,
    listener: Arc<dyn Listener>,
    tls: Option<HttpsAcceptor>,
    guest: OnceLock<Box<dyn PortGuest>>,
    connections: Connections,
    refusal_log: RefusalLog,
}

impl AdminPort {
    pub fn new(clock: Clock, listener: Arc<dyn Listener>, tls: Option<HttpsAcceptor>) -> Self {
        let connections = Connections::new(clock.clone(), ADMIN_CONNECTIONS_MAX).shown_as("admin_connections");
        Self { clock, listener, tls, guest: OnceLock::new(), connections, refusal_log: RefusalLog::default() }
    }

    /// Hands the guest its connections from now on. Only the first call has an effect.
    pub fn share_with(&self, guest: impl PortGuest) {
        self.guest.get_or_init(|| Box::new(guest));
    }

    /// Answers requests with `handler`, for ever.
    ///
    /// # Cancel safety
    /// If the call is dropped, accepted connections go on in their own tasks. `serve` can then be called again.
    pub async fn serve<F>(
        self: &Arc<Self>,
        tasks: &Tasks,
        handler: impl Fn(Request<Bytes>) -> F + Clone + Send + Sync + 'static,
    ) -> Infallible
    where
        F: Future<Output = Response<Bytes>> + Send + 'static,
    {
        loop {
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    let connection = self.connections.open().await;
                    let (port, handler) = (Arc::clone(self), handler.clone());
                    tasks.spawn("admin connection", OnExit::Ignore, async move {
                        let served = port.serve_connection(stream, peer.ip(), &connection, handler);
                        if let Either::Left(Err(error)) = select(served, connection.told_to_end()).await {
                            port.refusal_log.log_connection(port.clock.now(), peer.ip(), &error);
                        }
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "a connection to the admin port could not be accepted; trying again");
                    self.clock.sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Answers one request. Returns an error only if the handshake fails.
    async fn serve_connection<F: Future<Output = Response<Bytes>>>(
        &self,
        stream: BoxStream,
        peer: IpAddr,
        connection: &Connection,
        handler: impl Fn(Request<Bytes>) -> F,
    ) -> io::Result<()> {
        let mut client = Client::plain(peer);
        let (mut stream, certificate) =
            within_handshake_time(&self.clock, Box::pin(self.handshake(stream, &mut client))).await?;
        if let Some(guest) = self.guest.get() {
            let mut buffered = BufReader::new(stream);
            let Ok(first_bytes) = self.clock.within(REQUEST_WAIT_MAX, buffered.fill_buf()).await else { return Ok(()) };
            if first_bytes?.split(|byte| *byte == b' ').nth(1).is_some_and(|target| guest.wants(target)) {
                guest.take(Box::new(buffered), client).await;
                return Ok(());
            }
            stream = Box::new(buffered);
        }
        let (arrived, answered) = (Notify::new(), Notify::new());
        let service = service_fn(|request| async {
            let Some(request) = self.read_request(request, client, certificate.as_ref()).await else {
                return Ok::<_, Infallible>(Response::from(failed(&AdminError::BadBody)).map(Full::new));
            };
            arrived.notify_one();
            let _busy = connection.begin_request();
            let response = handler(request).await;
            answered.notify_one();
            Ok(response.map(Full::new))
        });
        // The client has a time limit for sending the request, and another for reading the answer. The handler has no
        // time limit, because some requests, such as a check of all blobs, can take an hour.
        let client_is_too_slow = async {
            if self.clock.within(REQUEST_WAIT_MAX, arrived.notified()).await.is_ok() {
                answered.notified().await;
                self.clock.sleep(WRITE_WAIT_MAX).await;
            }
        };
        let served = http1::Builder::new()
            .auto_date_header(false)
            .keep_alive(false)
            .header_read_timeout(None)
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        select(served, client_is_too_slow).await;
        Ok(())
    }

    async fn handshake(
        &self,
        stream: BoxStream,
        client: &mut Client,
    ) -> io::Result<(BoxStream, Option<ClientCertificate>)> {
        let mut stream = BufReader::new(stream);
        if begins_with_tls(&mut stream).await? {
            let missing = || io::Error::other("the client asks for TLS, but admin-tls-certificate is not set");
            let accepted = self.tls.as_ref().ok_or_else(missing)?.accept(Box::new(stream)).await?;
            *client = client.after_handshake(&accepted);
            Ok((accepted.stream, accepted.client_certificate))
        } else if self.listener.local_address()?.ip().is_loopback() {
            Ok((Box::new(stream), None))
        } else {
            refuse_plain_http(stream).await
        }
    }

    /// Reads the body, then checks the client's certificate. Returns `None` if the body is incomplete or too long.
    async fn read_request(
        &self,
        request: Request<Incoming>,
        client: Client,
        certificate: Option<&ClientCertificate>,
    ) -> Option<Request<Bytes>> {
        let (mut parts, body) = request.into_parts();
        let body = read_body(body).await?;
        parts.extensions.insert(client);
        if let Some(certificate) = certificate {
            parts.extensions.insert(ShownCertificate::check(certificate, &parts.headers));
        }
        Some(Request::from_parts(parts, body))
    }
}

async fn read_body(mut body: impl Body<Data = Bytes> + Unpin) -> Option<Bytes> {
    let mut all = Joiner::new(0);
    while let Some(frame) = body.frame().await {
        let Ok(piece) = frame.ok()?.into_data() else { continue };
        if all.len() + piece.len() > REQUEST_BYTES_MAX {
            return None;
        }
        all.push(piece);
    }
    Some(all.finish())
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::net::SocketAddr;
    use std::sync::Arc;
    use std::time::Duration;

    use cairn_runtime::net::{BoxStream, Listener};
    use cairn_runtime::select::{Either, select};
    use cairn_runtime::{Context, sim};
    use futures::stream;
    use http::Response;
    use http_body_util::{Full, StreamBody};
    use hyper::body::Frame;
    use parking_lot::Mutex;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::{AdminPort, Bytes, REQUEST_BYTES_MAX, REQUEST_WAIT_MAX, read_body};

    struct OneConnection {
        address: SocketAddr,
        stream: Mutex<Option<BoxStream>>,
    }

    #[async_trait::async_trait]
    impl Listener for OneConnection {
        async fn accept(&self) -> io::Result<(BoxStream, SocketAddr)> {
            let Some(stream) = self.stream.lock().take() else { return std::future::pending().await };
            Ok((stream, self.address))
        }

        fn local_address(&self) -> io::Result<SocketAddr> {
            Ok(self.address)
        }
    }

    /// Sends plain bytes to a port whose handler takes five minutes. Returns everything that comes back.
    async fn ask(context: &Context, address: &str, request: &[u8]) -> String {
        let (mut client, server) = duplex(1_000);
        let listener = OneConnection { address: address.parse().unwrap(), stream: Mutex::new(Some(Box::new(server))) };
        let clock = context.clock.clone();
        let port = Arc::new(AdminPort::new(clock.clone(), Arc::new(listener), None));
        let served = port.serve(&context.tasks, move |_| {
            let clock = clock.clone();
            async move {
                clock.sleep(Duration::from_secs(300)).await;
                Response::new("served".into())
            }
        });
        client.write_all(request).await.unwrap();
        let mut answer = String::new();
        let Either::Left(read) = select(client.read_to_string(&mut answer), served).await;
        read.unwrap();
        answer
    }

    #[test]
    fn plain_http_is_served_only_on_loopback() {
        sim::run(1, |context| async move {
            let request = b"GET /metrics HTTP/1.1\r\n\r\n";
            assert!(ask(&context, "127.0.0.1:1", request).await.ends_with("served"));
            for address in ["0.0.0.0:1", "[::]:1", "10.0.0.1:1"] {
                assert!(ask(&context, address, request).await.contains("needs TLS"), "{address}");
            }
        });
    }

    #[test]
    fn an_unfinished_request_is_cut_off() {
        sim::run(2, |context| async move {
            for request in ["GET /met", "POST / HTTP/1.1\r\ncontent-length: 9\r\n\r\n{"] {
                let began = context.clock.now();
                assert_eq!(ask(&context, "127.0.0.1:1", request.as_bytes()).await, "");
                assert_eq!((context.clock.now() - began).as_secs(), REQUEST_WAIT_MAX.as_secs());
            }
        });
    }

    #[tokio::test]
    async fn a_body_that_arrives_byte_by_byte_keeps_no_read_buffer_alive() {
        let buffer = Bytes::from((0..100).collect::<Vec<u8>>());
        let frames = stream::iter((0..100).map(|place| {
            assert!(place < 2 || buffer.is_unique(), "a piece before byte {place} is still kept");
            io::Result::Ok(Frame::data(buffer.slice(place..=place)))
        }));
        assert_eq!(read_body(StreamBody::new(frames)).await.unwrap(), buffer);
    }

    #[tokio::test]
    async fn a_body_above_the_limit_is_refused() {
        let body = |len| Full::new(Bytes::from(vec![0; len]));
        assert!(read_body(body(REQUEST_BYTES_MAX)).await.is_some());
        assert!(read_body(body(REQUEST_BYTES_MAX + 1)).await.is_none());
    }
}
