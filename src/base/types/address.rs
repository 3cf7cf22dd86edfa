//! The address at which a process is reached.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;

/// Longest host name, and longest part of it between two dots (RFC 1035).
const NAME_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;

/// A host and a port, such as `meta1.example.com:7000`, `10.0.0.1:7000` or `[fd00::1]:7000`. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Address {
    host: Host,
    port: u16,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Host {
    Ip(IpAddr),
    /// A DNS name in lower case.
    Name(Arc<str>),
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0:?} is not an address with a port, such as 10.0.0.1:7000 or node1.example.com:7000")]
pub struct AddressError(String);

impl Address {
    pub fn host(&self) -> &Host {
        &self.host
    }

    pub fn port(&self) -> u16 {
        self.port
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Self {
        Self { host: Host::Ip(address.ip()), port: address.port() }
    }
}

impl FromStr for Address {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let address = text.parse::<SocketAddr>().ok().map(Self::from).or_else(|| parse_with_name(text));
        address.ok_or_else(|| AddressError(text.to_owned()))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Ip(ip) => SocketAddr::new(*ip, self.port).fmt(f),
            Host::Name(name) => write!(f, "{name}:{}", self.port),
        }
    }
}

fn parse_with_name(text: &str) -> Option<Address> {
    let (name, port) = text.split_once(':')?;
    let port = port.parse().ok()?;
    is_host_name(name).then(|| Address { host: Host::Name(name.to_ascii_lowercase().into()), port })
}

fn is_host_name(name: &str) -> bool {
    let name = name.strip_suffix('.').unwrap_or(name);
    // Underscores are allowed, because they occur in the names of containers.
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    let is_label = |label: &str| (1..=LABEL_BYTES_MAX).contains(&label.len()) && label.bytes().all(is_allowed);
    // Refuse a name that has only digits and dots. The system's resolver would read the typing error `10.0.1` as
    // 10.0.0.1.
    let is_numeric = name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    name.len() <= NAME_BYTES_MAX && name.split('.').all(is_label) && !is_numeric
}

#[cfg(test)]
mod tests {
    use super::Address;

    #[test]
    fn names_and_ip_addresses_are_printed_as_they_were_parsed() {
        for text in ["10.0.0.1:7000", "[fd00::1]:7000", "localhost:1", "meta-0.cairn.svc.:7000", "cairn_meta_1:7000"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        assert_eq!("Meta:1".parse::<Address>(), "meta:1".parse());
    }

    #[test]
    fn malformed_addresses_are_refused() {
        let long = format!("{}:1", "a".repeat(64));
        for text in ["a", ":1", "a:", "a:65536", "a..b:1", "a b:1", "http://a:1", "fd00::1:7", "10.0.1:1", &long] {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}
