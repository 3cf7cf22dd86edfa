//! Decides which peers are trusted proxies, and reads their `X-Forwarded-*` headers.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use http::HeaderMap;
use ipnet::IpNet;

use super::client::{Client, Transport};

/// Used as the client's address if the proxy's report cannot be parsed. The proxy's own address would be a dangerous
/// substitute, because policies often allow the proxy's network.
const UNKNOWN_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// The proxies whose reports about clients are believed.
#[derive(Clone, Default, Debug)]
pub struct TrustedProxies {
    pub networks: Vec<IpNet>,
    pub report: ProxyReport,
}

/// The way in which proxies describe their clients. The gateway believes only the configured way, because the other one
/// can be forged. For example, a proxy that sends PROXY headers might pass on an `X-Forwarded-For` header that the
/// client has forged (`docs/internals/design/ports.md#proxies`).
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum ProxyReport {
    /// `X-Forwarded-For` and `X-Forwarded-Proto` in each request.
    #[default]
    ForwardedHeaders,
    /// A PROXY header at the start of each connection.
    ProxyProtocol,
}

impl TrustedProxies {
    pub fn sends_proxy_header(&self, peer: IpAddr) -> bool {
        self.report == ProxyReport::ProxyProtocol && self.contains(peer)
    }

    /// Returns the client of a request that has arrived from `peer`.
    pub fn client_of(&self, peer: Client, headers: &HeaderMap) -> Client {
        if self.report != ProxyReport::ForwardedHeaders || !self.contains(peer.address) {
            return peer;
        }
        let address = self.forwarded_address(headers);
        let transport = match items_from_last(headers, "x-forwarded-proto").next() {
            Some(scheme) if scheme.eq_ignore_ascii_case(b"https") => Transport::Tls(None),
            // Both headers are absent, so the proxy itself is the client.
            None if address.is_none() => peer.transport,
            // TLS between the proxy and the gateway says nothing about the client's connection.
            Some(_) | None => Transport::Plain,
        };
        Client { address: address.unwrap_or(peer.address), transport, cipher_suite: None }
    }

    /// Returns the last address in `X-Forwarded-For` that is not a trusted proxy. If all are trusted proxies, returns
    /// the first. Each proxy appends the address of its peer, so a client can forge only the addresses before the
    /// returned one. For example, if 10.0.0.2 is trusted, `6.6.6.6, 192.0.2.1, 10.0.0.2` gives 192.0.2.1.
    fn forwarded_address(&self, headers: &HeaderMap) -> Option<IpAddr> {
        let mut earliest = None;
        for item in items_from_last(headers, "x-forwarded-for") {
            match parse_address(item) {
                Some(proxy) if self.contains(proxy) => earliest = Some(proxy),
                client => return Some(client.unwrap_or(UNKNOWN_ADDRESS)),
            }
        }
        earliest
    }

    fn contains(&self, address: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(&address))
    }
}

/// Returns the comma-separated items of all headers with this name, in reverse order.
fn items_from_last<'a>(headers: &'a HeaderMap, name: &'static str) -> impl Iterator<Item = &'a [u8]> {
    let lines = headers.get_all(name).into_iter().rev();
    lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

/// Parses an address with or without a port.
fn parse_address(item: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(item).ok()?;
    let address = text.parse().or_else(|_| text.parse().map(|with_port: SocketAddr| with_port.ip())).ok()?;
    Some(IpAddr::to_canonical(&address))
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue};

    use super::{Client, Transport, TrustedProxies};

    /// Returns the client of a request that a trusted proxy has sent over TLS.
    fn client(name: &'static str, lines: &[&str]) -> Client {
        let proxies = TrustedProxies { networks: vec!["10.0.0.0/8".parse().unwrap()], ..TrustedProxies::default() };
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(name, HeaderValue::from_bytes(line.as_bytes()).unwrap());
        }
        let proxy = Client { transport: Transport::Tls(None), ..Client::plain("::ffff:10.0.0.1".parse().unwrap()) };
        proxies.client_of(proxy, &headers)
    }

    #[test]
    fn the_client_is_the_last_address_outside_the_trusted_networks() {
        for (lines, expected) in [
            (&[][..], "10.0.0.1"),
            (&["6.6.6.6, 192.0.2.1, 10.0.0.2"], "192.0.2.1"),
            (&["6.6.6.6", "192.0.2.1:443", "::ffff:10.0.0.2"], "192.0.2.1"),
            (&["fälschung,[2001:db8::1]:443"], "2001:db8::1"),
            (&["10.0.0.3, 10.0.0.2"], "10.0.0.3"),
            (&["6.6.6.6, unknown"], "0.0.0.0"),
        ] {
            assert_eq!(client("x-forwarded-for", lines).address.to_string(), expected, "{lines:?}");
        }
    }

    #[test]
    fn tls_between_proxy_and_gateway_does_not_count_for_the_client() {
        assert!(client("x-forwarded-for", &[]).uses_tls());
        assert!(!client("x-forwarded-for", &["192.0.2.1"]).uses_tls());
        assert!(!client("x-forwarded-proto", &["https", "http"]).uses_tls());
        assert!(client("x-forwarded-proto", &["http, HTTPS"]).uses_tls());
    }
}
