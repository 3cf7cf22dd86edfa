//! The HTTP client of our replacements for `mc` (MinIO's client) and `curl`. It keeps connections open, and hands out
//! bodies piece by piece.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use cairn_runtime::{Context, OnExit};
use cairn_tls::{PemFile, provider};
use cairn_types::Address;
use http::{HeaderValue, Request, Response, Uri, header};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio_rustls::TlsConnector;

use crate::http_client::SYSTEM_AUTHORITIES;

const CONNECT_WAIT_DEFAULT: Duration = Duration::from_secs(10);

/// Longest wait for an answer, or for the next piece of its body. It is long because the wait includes sending the
/// request, which may be a part of a multipart upload on a slow network.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(900);

/// The certificates that a client accepts from servers.
#[derive(Clone)]
pub(crate) enum Verification {
    /// Certificates from the system's authorities, or from the authorities in these files.
    Authorities(Vec<PathBuf>),
    /// Any certificate (`--insecure`).
    Off,
}

/// A client of one server.
pub(crate) struct HttpClient {
    pub(crate) context: Context,
    /// The value of the `Host` header.
    pub(crate) host: HeaderValue,
    pub(crate) connect_wait: Duration,
    address: Address,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    /// The open connections, busy or idle. A connection can be reused once the body of its last answer has been read.
    connections: Mutex<Vec<SendRequest<Full<Bytes>>>>,
}

impl HttpClient {
    pub(crate) fn new(context: &Context, url: &Uri, verification: &Verification) -> Result<Self> {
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

    /// Sends a request whose URI consists of path and query. Returns when the head of the answer has arrived.
    pub(crate) async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Incoming>> {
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
    pub(crate) async fn next_piece(&self, body: &mut Incoming) -> Result<Option<Bytes>> {
        let frame = self.context.clock.within(ANSWER_WAIT_MAX, body.frame()).await?.transpose()?;
        Ok(frame.and_then(|frame| frame.into_data().ok()))
    }
}

impl Verification {
    fn connector(&self) -> Result<TlsConnector> {
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
        let builder = match self {
            Self::Off => {
                let verifier = AnyCertificate(provider().signature_verification_algorithms);
                builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier))
            }
            Self::Authorities(files) => {
                let of_system = SYSTEM_AUTHORITIES.into_iter().map(Path::new).find(|file| file.exists());
                let mut roots = RootCertStore::empty();
                for file in files.iter().map(PathBuf::as_path).chain(of_system) {
                    roots.add_parsable_certificates(PemFile::read(file)?.certificates()?);
                }
                builder.with_root_certificates(roots)
            }
        };
        Ok(Arc::new(builder.with_no_client_auth()).into())
    }
}

#[derive(Debug)]
struct AnyCertificate(WebPkiSupportedAlgorithms);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.0)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}
