//! A server that misbehaves on request, for the tests of the client.

mod certificates;
mod contract;
mod simulated;

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cairn_runtime::net::BoxStream;
use cairn_runtime::{Context, OnExit};
use cairn_tls::HttpsAcceptor;
use http::Request;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::Semaphore;

use crate::limits::BUFFER_BYTES_MAX;
use crate::{Endpoint, HttpClient, HttpError, RequestBody, Reuse, Timeouts};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const TIMEOUTS: Timeouts =
    Timeouts { connect: Duration::from_secs(10), tcp_handshake: None, stall: Duration::from_secs(20) };
const HELLO: &str = "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello";
const CHUNKED: &str = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";

/// Answers `hello`, unless the path of the request names a fault.
struct Server {
    address: SocketAddr,
    accepted: AtomicUsize,
    /// Gets a permit for each connection that the client has closed.
    closed: Semaphore,
    /// The bytes of each complete request.
    requests: Mutex<Vec<String>>,
}

impl Server {
    async fn start(context: &Context, ip: IpAddr, tls: Option<HttpsAcceptor>) -> Arc<Self> {
        let listener = context.net.listen(SocketAddr::new(ip, 0)).await.unwrap();
        let (address, closed) = (listener.local_address().unwrap(), Semaphore::new(0));
        let server = Arc::new(Self { address, accepted: AtomicUsize::new(0), closed, requests: Mutex::default() });
        let shared = Arc::clone(&server);
        context.tasks.spawn("accept", OnExit::Ignore, async move {
            while let Ok((stream, _)) = listener.accept().await {
                shared.accepted.fetch_add(1, Ordering::Relaxed);
                let (server, tls) = (Arc::clone(&shared), tls.clone());
                Context::current().tasks.spawn("serve", OnExit::Ignore, async move {
                    drop(server.serve(stream, tls).await);
                    server.closed.add_permits(1);
                });
            }
        });
        server
    }

    async fn serve(&self, mut stream: BoxStream, tls: Option<HttpsAcceptor>) -> io::Result<()> {
        if let Some(tls) = tls {
            stream = Box::pin(tls.accept(stream)).await?.stream;
        }
        let mut stream = BufReader::new(stream);
        loop {
            let mut request = read_through(&mut stream, "\r\n\r\n").await?;
            if request.contains("chunked") {
                request += &read_through(&mut stream, "0\r\n\r\n").await?;
            }
            self.requests.lock().push(request.clone());
            let path = request.split(' ').nth(1).unwrap();
            let answer = match path.trim_end_matches("/close") {
                "/nothing" => String::new(),
                "/half" => HELLO.replace("hello", "he"),
                "/other-protocol" => "220 ready\r\n".to_owned(),
                "/long-head" => format!("HTTP/1.1 200 OK\r\nlong: {}", "a".repeat(4 * BUFFER_BYTES_MAX)),
                "/long-body" => format!("{CHUNKED}{}", "1\r\na\r\n".repeat(100)),
                _ => HELLO.to_owned(),
            };
            stream.write_all(answer.as_bytes()).await?;
            stream.flush().await?;
            if path.ends_with("/close") {
                stream.shutdown().await?;
            }
        }
    }

    fn client(&self, timeouts: Timeouts) -> HttpClient {
        HttpClient::new(&Context::current(), Endpoint::plain(self.address.into()), timeouts, Reuse::UntilShutdown)
    }

    fn accepted(&self) -> usize {
        self.accepted.load(Ordering::Relaxed)
    }

    /// Waits until the client has closed one more connection.
    async fn sees_a_close(&self) {
        Context::current().clock.within(TIMEOUTS.stall, self.closed.acquire()).await.unwrap().unwrap().forget();
    }
}

async fn read_through(stream: &mut BufReader<BoxStream>, end: &str) -> io::Result<String> {
    let mut text = String::new();
    while !text.ends_with(end) {
        text.push(stream.read_u8().await?.into());
    }
    Ok(text)
}

fn request(path: &str) -> Request<RequestBody> {
    Request::post(path).body(RequestBody::empty()).unwrap()
}

/// Returns the body of the answer. Its limit is exactly the length of `hello`.
async fn post(client: &HttpClient, path: &str) -> Result<Vec<u8>, HttpError> {
    client.send(request(path)).await?.body_mut().read_to_end(5).await
}
