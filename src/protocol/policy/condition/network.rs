//! Compares IP addresses in conditions.

use std::net::IpAddr;

use ipnet::IpNet;

use crate::context::Value;

/// A range of addresses with the same first bits, such as `10.0.0.0/8` or `2001:db8::/32`, or a single address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Network(IpNet);

impl Network {
    /// Returns `None` if `text` is not a valid network. Bits of the address after the prefix are ignored, as on AWS.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        // The parser of `IpNet` would refuse a single address, and a prefix such as `/008`.
        let Some((base, prefix)) = text.split_once('/') else { return Some(Self(text.parse::<IpAddr>().ok()?.into())) };
        if !prefix.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        IpNet::new(base.parse().ok()?, prefix.parse().ok()?).ok().map(Self)
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }

    /// Returns whether S3 treats the network like the whole internet. It does so if the prefix is shorter than `/8` for
    /// IPv4, or `/32` for IPv6.
    pub(crate) fn is_very_broad(&self) -> bool {
        self.0.prefix_len() < if self.0.addr().is_ipv4() { 8 } else { 32 }
    }
}

/// Converts a request's value to an address. An IPv4-mapped IPv6 address is converted to IPv4.
pub(super) fn address_of(value: &Value<'_>) -> Option<IpAddr> {
    let address = match value {
        Value::Address(address) => *address,
        other => other.text().parse().ok()?,
    };
    Some(address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::{Network, Value, address_of};

    fn holds(network: &str, address: &str) -> bool {
        let address = address_of(&Value::from(address)).expect("an address");
        Network::parse(network).expect("a network").contains(address)
    }

    #[test]
    fn a_network_contains_the_addresses_that_share_its_prefix() {
        assert!(holds("54.240.143.0/24", "54.240.143.255") && !holds("54.240.143.0/24", "54.240.144.0"));
        assert!(holds("0.0.0.0/0", "255.255.255.255") && holds("::/0", "2001:db8::1"));
        assert!(holds("10.1.2.3", "10.1.2.3") && !holds("10.1.2.3", "10.1.2.4"));
        assert!(holds("2001:DB8:1234:5678::/64", "2001:db8:1234:5678::9") && !holds("2001:db8::/64", "2001:db8:0:1::"));
        assert!(holds("10.0.0.0/8", "::ffff:10.9.9.9") && !holds("::/0", "10.0.0.1") && !holds("0.0.0.0/0", "::1"));
    }

    #[test]
    fn an_invalid_network_is_refused() {
        for text in
            ["", "10.0.0", "10.0.0.0/33", "10.0.0.0/", "::/129", "10.0.0.0/+8", "10.0.0.0/8/8", "localhost", "*"]
        {
            assert_eq!(Network::parse(text), None, "{text}");
        }
    }

    #[test]
    fn only_the_prefix_may_have_leading_zeros() {
        assert!(holds("10.1.2.3/0008", "10.0.0.0"));
        assert_eq!(Network::parse("010.0.0.0/8"), None);
    }

    #[test]
    fn a_network_of_mapped_addresses_contains_no_client() {
        assert!(!holds("::ffff:10.0.0.0/104", "10.0.0.1") && !holds("::ffff:10.0.0.0/104", "::ffff:10.0.0.1"));
    }
}
