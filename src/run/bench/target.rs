//! The server to measure: its address, and the credentials for it.

use std::path::PathBuf;
use std::str::FromStr;

use anyhow::{Context, bail};
use cairn_runtime::net::BoxStream;
use cairn_s3::auth::SecretKey;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The authorities that an `https://` endpoint trusts by default.
const SYSTEM_CA_FILE: &str = "/etc/ssl/certs/ca-certificates.crt";

/// An endpoint, a bucket and the credentials for it.
#[derive(Clone)]
pub(crate) struct BenchTarget {
    pub(crate) endpoint: Endpoint,
    /// The bucket to write to. Created if it does not exist.
    pub(crate) bucket: String,
    /// The region to sign requests for.
    pub(crate) region: String,
    pub(crate) access_key: String,
    pub(crate) secret_key: SecretKey,
    pub(crate) session_token: Option<String>,
}

/// Host and port of an endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Endpoint {
    host: String,
    port: u16,
    /// PEM file of the authority that has issued the server's certificate. `None` for plain HTTP.
    ca_file: Option<PathBuf>,
}

impl Endpoint {
    pub(crate) fn with_tls(self, ca_file: PathBuf) -> Self {
        Self { ca_file: Some(ca_file), ..self }
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.ca_file.is_some()
    }

    pub(crate) async fn connect(&self) -> anyhow::Result<BoxStream> {
        let stream = TcpStream::connect(self.address()).await?;
        stream.set_nodelay(true)?;
        let Some(ca_file) = &self.ca_file else { return Ok(Box::new(stream)) };
        let connector = TlsConnector::from(cairn_tls::https_client_config(ca_file)?);
        Ok(Box::new(connector.connect(self.host.clone().try_into()?, cairn_tls::buffered(stream)).await?))
    }

    /// Returns `host:port`, to connect to.
    pub(crate) fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Returns the value of the `Host` header. Like other clients, leaves out the default port.
    pub(crate) fn host_header(&self) -> String {
        let default_port = if self.has_tls() { 443 } else { 80 };
        if self.port == default_port { self.host.clone() } else { self.address() }
    }
}

impl FromStr for Endpoint {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let (rest, default_port, ca_file) = match text.split_once("://") {
            Some(("http", rest)) => (rest, 80, None),
            Some(("https", rest)) => (rest, 443, Some(SYSTEM_CA_FILE.into())),
            _ => bail!("{text:?} does not begin with http:// or https://"),
        };
        let authority = rest.trim_end_matches('/');
        if authority.is_empty() || authority.contains('/') {
            bail!("{text:?} does not have the form http://host:port");
        }
        let (host, port) = match authority.rsplit_once(':') {
            Some((host, port)) => {
                (host, port.parse().with_context(|| format!("the port of {text:?} is not a number up to 65535"))?)
            }
            None => (authority, default_port),
        };
        Ok(Self { host: host.to_owned(), port, ca_file })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_a_host_and_a_port() {
        let endpoint: Endpoint = "http://127.0.0.1:9000/".parse().unwrap();
        assert_eq!(
            (endpoint.address().as_str(), endpoint.host_header().as_str()),
            ("127.0.0.1:9000", "127.0.0.1:9000")
        );
        let endpoint: Endpoint = "http://s3.example.org".parse().unwrap();
        assert_eq!(
            (endpoint.address().as_str(), endpoint.host_header().as_str()),
            ("s3.example.org:80", "s3.example.org")
        );
    }

    #[test]
    fn an_https_endpoint_has_tls_and_its_own_default_port() {
        let endpoint: Endpoint = "https://a".parse().unwrap();
        assert!(endpoint.has_tls());
        assert_eq!((endpoint.address().as_str(), endpoint.host_header().as_str()), ("a:443", "a"));
    }

    #[test]
    fn invalid_endpoints_are_refused() {
        for text in ["ftp://a", "a:9000", "http://", "http://a/b", "http://a:x"] {
            assert!(text.parse::<Endpoint>().is_err(), "{text}");
        }
    }
}
