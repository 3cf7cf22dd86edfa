//! The addresses of a server, and the TLS settings for connecting to it.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use cairn_tls::{Credentials, LinkConnector, TlsError};
use cairn_types::{Address, AddressError, Role};
use http::{HeaderValue, Uri};
use rustls::pki_types::{InvalidDnsNameError, ServerName};

use crate::outbound::OutboundAllow;
use crate::tls::{Tls, Trust};

/// The scheme, host and port of a URL. Parsing reads no file, so a configuration can hold an origin.
#[derive(Clone, Debug)]
pub struct Origin {
    address: Address,
    /// The host as the URL spells it, with the port unless that is the scheme's default.
    host_header: HeaderValue,
    /// The name that the server's certificate must have. `None` for plain HTTP.
    tls_name: Option<ServerName<'static>>,
}

#[derive(Debug, thiserror::Error)]
pub enum UrlError {
    #[error("the URL must begin with http:// or https://")]
    Scheme,
    #[error(transparent)]
    TlsName(#[from] InvalidDnsNameError),
    #[error(transparent)]
    Address(#[from] AddressError),
}

impl Origin {
    pub fn of(url: &Uri) -> Result<Self, UrlError> {
        let (host, tls_name, default_port) = match (url.scheme_str(), url.host()) {
            (Some("http"), Some(host)) => (host, None, 80),
            (Some("https"), Some(host)) => (host, Some(host.trim_matches(['[', ']']).to_owned().try_into()?), 443),
            _ => return Err(UrlError::Scheme),
        };
        let port = url.port_u16().unwrap_or(default_port);
        let with_port = format!("{host}:{port}");
        let address = with_port.parse()?;
        Ok(Self { address, host_header: header_value(if port == default_port { host } else { &with_port }), tls_name })
    }

    pub fn address(&self) -> &Address {
        &self.address
    }

    pub fn is_https(&self) -> bool {
        self.tls_name.is_some()
    }
}

/// A server that is ready to be connected to.
#[derive(Clone)]
pub struct Endpoint {
    /// Never empty.
    pub(crate) addresses: Vec<Address>,
    pub(crate) tls: Tls,
    /// `None` if every address may be reached.
    pub(crate) allowed: Option<OutboundAllow>,
    /// `None` if each request names the address of its connection.
    host_header: Option<HeaderValue>,
}

impl Endpoint {
    /// Returns the endpoint of a URL. Reads the files of `trust` only if the URL begins with `https://`.
    pub fn new(origin: Origin, trust: &Trust) -> Result<Self, TlsError> {
        let tls = match origin.tls_name {
            Some(name) => Tls::Https { config: trust.client_config()?, name },
            None => Tls::Off,
        };
        Ok(Self { addresses: vec![origin.address], tls, host_header: Some(origin.host_header), allowed: None })
    }

    /// Returns an endpoint without TLS.
    pub fn plain(address: Address) -> Self {
        Self { addresses: vec![address], tls: Tls::Off, host_header: None, allowed: None }
    }

    /// Returns an admin port to which the client shows an operator's certificate. The server must be a process that the
    /// cluster still trusts, and must have `role` if one is given.
    pub fn for_operator(address: Address, credentials: &Credentials, role: Option<Role>) -> Self {
        let tls = Tls::Operator { config: credentials.client_config(), refusals: credentials.refusals(), role };
        Self { tls, ..Self::plain(address) }
    }

    /// Returns another region. New connections are spread over its addresses.
    ///
    /// # Panics
    /// Panics if `addresses` is empty.
    pub fn of_region(addresses: Vec<Address>, connector: LinkConnector) -> Self {
        assert!(!addresses.is_empty(), "a region has at least one address");
        Self { addresses, tls: Tls::Region(Arc::new(connector)), host_header: None, allowed: None }
    }

    /// Connects only to addresses in `allowed`. The check applies to the resolved address of each connection.
    pub fn only_within(self, allowed: OutboundAllow) -> Self {
        Self { allowed: Some(allowed), ..self }
    }

    /// Connects to `ip` instead of looking the URL's host up. The certificate must still be valid for that host.
    pub fn connect_to(&mut self, ip: IpAddr) {
        self.addresses = vec![SocketAddr::new(ip, self.address().port()).into()];
    }

    /// Returns the first address. Only a region has more than one.
    pub fn address(&self) -> &Address {
        &self.addresses[0]
    }

    /// Returns the `Host` header of requests to [`Endpoint::address`].
    pub fn host_header(&self) -> HeaderValue {
        self.host_header_at(self.address())
    }

    /// Returns whether a URL has named the server. Admin ports and other regions are never reached through a proxy.
    pub(crate) fn is_of_url(&self) -> bool {
        self.host_header.is_some()
    }

    pub(crate) fn host_header_at(&self, address: &Address) -> HeaderValue {
        self.host_header.clone().unwrap_or_else(|| header_value(&address.to_string()))
    }
}

fn header_value(host: &str) -> HeaderValue {
    HeaderValue::from_str(host).expect("the characters of an address are valid in a header")
}

#[cfg(test)]
mod tests {
    use super::Origin;

    #[test]
    fn the_host_header_leaves_out_only_the_default_port_of_the_scheme() {
        for (url, address, header) in [
            ("http://S3.test/path", "s3.test:80", "S3.test"),
            ("https://s3.test:443", "s3.test:443", "s3.test"),
            ("https://s3.test:80", "s3.test:80", "s3.test:80"),
            ("https://[::1]:9000", "[::1]:9000", "[::1]:9000"),
        ] {
            let origin = Origin::of(&url.parse().unwrap()).unwrap();
            assert_eq!(origin.address.to_string(), address);
            assert_eq!(origin.host_header, header);
        }
    }

    #[test]
    fn a_url_needs_a_known_scheme_and_a_valid_host() {
        for url in ["ftp://s3.test", "s3.test:80", "/path", "http://a..b", "https://a..b"] {
            assert!(Origin::of(&url.parse().unwrap()).is_err(), "{url}");
        }
    }
}
