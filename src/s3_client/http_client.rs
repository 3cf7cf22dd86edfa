//! A minimal HTTP client for requests to the admin port of a Cairn process or to the API of Kubernetes.

use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use cairn_tls::{ADMIN_HOST_NAME, CertificateFacts, Credentials, Refusals, https_client_config};
use cairn_types::Role;
use http::Uri;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};

const CONNECT_WAIT_MAX: Duration = Duration::from_secs(5);
/// This timeout is long because some commands answer only after a slow job has finished.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(3_600);
/// The files in which Debian, Red Hat and SUSE keep the certificate authorities that the system trusts.
pub(crate) const SYSTEM_AUTHORITIES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];

/// The address of a server, and the TLS settings for connecting to it.
pub struct Endpoint {
    /// The URL as the user wrote it.
    pub url: String,
    /// Host and port.
    pub address: String,
    tls: Option<Tls>,
}

struct Tls {
    config: Arc<ClientConfig>,
    host: ServerName<'static>,
    /// The revoked certificates and removed nodes. Set only when the client uses an operator's certificate. The TLS
    /// handshake then accepts any certificate of the cluster, so `check_server` compares the server's certificate with
    /// these lists afterwards.
    refusals: Option<Refusals>,
}

pub struct Request<'a> {
    pub method: &'a str,
    pub path: &'a str,
    /// All headers except `host` and `content-length`, which are added when the request is sent.
    pub headers: Vec<(String, String)>,
    pub body: &'a [u8],
}

pub struct Answer {
    pub status: u16,
    /// The first line of the response, for error messages.
    pub line: String,
    pub body: String,
}

impl Endpoint {
    /// Parses an `http://` or `https://` URL. TLS trusts the authorities in `ca_file`, or else those of the system.
    pub fn new(url: &str, ca_file: Option<&PathBuf>) -> Result<Self> {
        let (mut endpoint, host) = Self::parse(url)?;
        if url.starts_with("https://") {
            let of_system = || SYSTEM_AUTHORITIES.into_iter().map(Path::new).find(|file| file.exists());
            let ca_file = ca_file.map(PathBuf::as_path).or_else(of_system);
            let config =
                https_client_config(ca_file.context("this system lists no certificate authorities: pass --ca-file")?)?;
            endpoint.tls = Some(Tls { config, host, refusals: None });
        }
        Ok(endpoint)
    }

    /// Returns an endpoint that uses TLS with an operator's certificate, even if the URL begins with `http://`.
    pub fn for_operator(url: &str, credentials: &Credentials) -> Result<Self> {
        let (endpoint, _) = Self::parse(url)?;
        let tls = Tls {
            config: credentials.client_config(),
            host: ServerName::try_from(ADMIN_HOST_NAME)?,
            refusals: Some(credentials.refusals()),
        };
        Ok(Self { tls: Some(tls), ..endpoint })
    }

    fn parse(url: &str) -> Result<(Self, ServerName<'static>)> {
        let invalid = || format!("the endpoint {url:?} is not a URL such as https://cairn.example.org:9002");
        let parsed: Uri = url.parse().with_context(invalid)?;
        let host = parsed.host().with_context(invalid)?;
        let default_port = match url.split_once("://") {
            Some(("https", _)) => 443,
            Some(("http", _)) | None => 80,
            Some(_) => anyhow::bail!(invalid()),
        };
        let address = format!("{host}:{}", parsed.port_u16().unwrap_or(default_port));
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).with_context(invalid)?;
        Ok((Self { url: url.to_owned(), address, tls: None }, name))
    }

    /// Connects to the first address of the host that answers.
    fn connect(&self) -> Result<TcpStream> {
        let mut failure = anyhow::anyhow!("the host has no address");
        for address in self.address.to_socket_addrs()? {
            match TcpStream::connect_timeout(&address, CONNECT_WAIT_MAX) {
                Ok(stream) => return Ok(stream),
                Err(error) => failure = error.into(),
            }
        }
        Err(failure)
    }

    fn send(&self, request: &Request<'_>) -> Result<String> {
        let mut stream = self.connect()?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(ANSWER_WAIT_MAX))?;
        let Some(tls) = &self.tls else { return send(stream, &self.address, request) };
        let mut session = ClientConnection::new(Arc::clone(&tls.config), tls.host.clone())?;
        session.complete_io(&mut stream).context(
            "the TLS handshake failed (to trust a private authority, pass --ca-file; --certificates does not work \
             with `cairn server`)",
        )?;
        if let Some(refusals) = &tls.refusals {
            check_server(&session, refusals, request)?;
        }
        send(StreamOwned::new(session, stream), &self.address, request)
    }
}

/// Fails if the server's certificate is revoked or its node was removed. If the method is not GET, the server must also
/// be a gateway. Otherwise a compromised node of another role could read the secrets in the request, and pretend to
/// perform the request.
fn check_server(session: &ClientConnection, refusals: &Refusals, request: &Request<'_>) -> Result<()> {
    let certificate =
        session.peer_certificates().unwrap_or_default().first().context("the server has no certificate")?;
    let facts = CertificateFacts::parse(certificate)?;
    refusals.check(&facts)?;
    let holder = facts.identity;
    anyhow::ensure!(
        request.method == "GET" || holder.role() == Role::Gateway,
        "this command needs a gateway, but the server is {holder}"
    );
    Ok(())
}

/// Sends a request and returns the answer.
pub fn exchange(endpoint: &Endpoint, request: &Request<'_>) -> Result<Answer> {
    let answer = endpoint
        .send(request)
        .with_context(|| format!("cannot reach {} (set by --endpoint or CAIRN_ADMIN_ENDPOINT)", endpoint.url))?;
    let (head, body) =
        answer.split_once("\r\n\r\n").context("the answer is not HTTP: does the endpoint name an admin listener?")?;
    let line = head.lines().next().unwrap_or_default().to_owned();
    let status = line
        .split(' ')
        .nth(1)
        .and_then(|status| status.parse().ok())
        .context("the answer is not HTTP: does the endpoint name an admin listener?")?;
    Ok(Answer { status, line, body: body.to_owned() })
}

/// Sends a request with HTTP/1.0: the server closes the connection after the answer, so no length has to be parsed.
fn send(mut stream: impl Read + Write, host: &str, request: &Request<'_>) -> Result<String> {
    let Request { method, path, body, .. } = request;
    let mut head = format!("{method} {path} HTTP/1.0\r\nhost: {host}\r\ncontent-length: {}\r\n", body.len());
    for (name, value) in &request.headers {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    stream.write_all(format!("{head}\r\n").as_bytes())?;
    stream.write_all(body)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}
