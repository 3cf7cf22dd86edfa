//! The HTTP client of our replacements for `mc` (MinIO's client) and `curl`. It keeps connections open, and hands out
//! bodies piece by piece.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use cairn_runtime::{Context, OnExit};
use cairn_tls::{PemFile, ServerTrust};
use cairn_types::Address;
use http::{HeaderValue, Request, Response, Uri, header};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;

use crate::http_client::SYSTEM_AUTHORITIES;

const CONNECT_WAIT_DEFAULT: Duration = Duration::from_secs(10);

/// Longest wait for an answer, or for the next piece of its body. It is long because the wait includes sending the
/// request, which may be a part of a multipart upload on a slow network.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(900);

/// The certificates that a client accepts from servers.
#[derive(Clone)]
pub enum Verification {
    /// Certificates from the system's authorities, or from those in these files or in `SSL_CERT_FILE`.
    Authorities(Vec<PathBuf>),
    /// Any certificate (`--insecure`).
    Off,
}

/// A client of one server.
pub struct HttpClient {
    pub context: Context,
    /// The value of the `Host` header.
    pub host: HeaderValue,
    pub connect_wait: Duration,
    address: Address,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    /// The open connections, busy or idle. A connection can be reused once the body of its last answer has been read.
    connections: Mutex<Vec<SendRequest<Full<Bytes>>>>,
}

impl HttpClient {
    pub fn new(context: &Context, url: &Uri, verification: &Verification) -> Result<Self> {
        let (host, tls, default_port) = match (url.scheme_str(), url.host()) {
            (Some("http"), Some(host)) => (host, None, 80),
            (Some("https"), Some(host)) => {
                let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
                (host, Some((verification.connector()?, name)), 443)
            }
            _ => bail!("the URL must begin with http:// or https://"),
        };
        let port = url.port_u16().unwrap_or(default_port);
        let address = format!("{host}:{port}");
        Ok(Self {
            context: context.clone(),
            host: if port == default_port { host.parse()? } else { address.parse()? },
            connect_wait: CONNECT_WAIT_DEFAULT,
            address: address.parse()?,
            tls,
            connections: Mutex::default(),
        })
    }

    /// Connects to `ip` from now on, instead of looking the host up.
    pub fn connect_to(&mut self, ip: IpAddr) {
        self.address = SocketAddr::new(ip, self.address.port()).into();
    }

    /// Sends a request whose URI consists of path and query. Returns when the head of the answer has arrived.
    pub async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Incoming>> {
        request.headers_mut().entry(header::HOST).or_insert_with(|| self.host.clone());
        let clock = &self.context.clock;
        let answer = async {
            let mut connection = match self.idle_connection() {
                Some(connection) => connection,
                None => clock.within(self.connect_wait, self.connect()).await??,
            };
            let answer = clock.within(ANSWER_WAIT_MAX, connection.send_request(request.map(Full::new))).await??;
            self.connections.lock().push(connection);
            anyhow::Ok(answer)
        };
        answer.await.with_context(|| format!("cannot reach {}", self.address))
    }

    fn idle_connection(&self) -> Option<SendRequest<Full<Bytes>>> {
        let mut connections = self.connections.lock();
        connections.retain(|connection| !connection.is_closed());
        let idle = connections.iter().position(SendRequest::is_ready)?;
        Some(connections.swap_remove(idle))
    }

    async fn connect(&self) -> Result<SendRequest<Full<Bytes>>> {
        let mut stream = self.context.net.connect(&self.address).await?;
        if let Some((connector, name)) = &self.tls {
            stream = Box::new(connector.connect(name.clone(), cairn_tls::buffered(stream)).await?);
        }
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // Ignore the task's result: if the connection fails, the request that uses it gets an error too.
        self.context.tasks.spawn("client connection", OnExit::Ignore, async move { drop(connection.await) });
        Ok(sender)
    }

    /// Returns the next piece of a body, or `None` at its end. Fails if the body is cut short.
    pub async fn next_piece(&self, body: &mut Incoming) -> Result<Option<Bytes>> {
        let frame = self.context.clock.within(ANSWER_WAIT_MAX, body.frame()).await?.transpose()?;
        Ok(frame.and_then(|frame| frame.into_data().ok()))
    }
}

impl Verification {
    fn connector(&self) -> Result<TlsConnector> {
        let Self::Authorities(files) = self else { return Ok(ServerTrust::Any.into_client_config().into()) };
        let named = std::env::var_os("SSL_CERT_FILE").map(PathBuf::from);
        let of_system = SYSTEM_AUTHORITIES.into_iter().map(Path::new).find(|file| file.exists());
        let mut trusted = Vec::new();
        for file in
            files.iter().chain(named.iter().filter(|file| file.is_file())).map(PathBuf::as_path).chain(of_system)
        {
            trusted.extend(PemFile::read(file)?.certificates()?);
        }
        Ok(ServerTrust::Listed(trusted).into_client_config().into())
    }
}
