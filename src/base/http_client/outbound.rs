//! The networks that a URL may reach if an account has chosen it: the setting `outbound-allow`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use cairn_types::Address;
use ipnet::IpNet;

#[derive(Clone, Debug)]
pub struct OutboundAllow {
    /// Whether all addresses of the public internet are allowed.
    pub public: bool,
    pub networks: Vec<IpNet>,
}

impl Default for OutboundAllow {
    fn default() -> Self {
        Self { public: true, networks: Vec::new() }
    }
}

impl OutboundAllow {
    /// Returns whether a resolved address is allowed. A host name is not.
    pub(crate) fn permits(&self, address: &Address) -> bool {
        let Ok(ip) = address.to_string().parse().map(|socket: SocketAddr| socket.ip().to_canonical()) else {
            return false;
        };
        self.public && is_public(ip) || self.networks.iter().any(|network| network.contains(&ip))
    }
}

/// Follows IANA's registries of special-purpose addresses.
fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            let is_special =
                matches!(ip.octets(), [0 | 224.., ..] | [100, 64..128, ..] | [192, 0, 0, _] | [198, 18 | 19, ..]);
            !(is_special || ip.is_private() || ip.is_loopback() || ip.is_link_local() || ip.is_documentation())
        }
        IpAddr::V6(ip) => match ip.segments() {
            // NAT64 leads to the IPv4 address in the last 32 bits.
            [0x64, 0xff9b, 0, 0, 0, 0, ..] => is_public(Ipv4Addr::from(ip.to_bits() as u32).into()),
            [0x2001, 0..0x200 | 0xdb8, ..] | [0x2002, ..] => false,
            [first, ..] => (0x2000..0x3fff).contains(&first),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::OutboundAllow;

    fn permits(allowed: &OutboundAllow, host: &str) -> bool {
        allowed.permits(&format!("{host}:443").parse().unwrap())
    }

    #[test]
    fn the_default_permits_only_the_public_internet() {
        let version_4 = "127.0.0.2 0.0.0.0 10.1.1.1 172.16.0.1 192.168.0.1 169.254.1.1 100.100.1.1 255.255.255.255";
        let version_6 = "[::1] [::] [fe80::1] [fd00::1] [::ffff:127.0.0.1] [64:ff9b::a00:1] [2002:a00:1::]";
        for host in version_4.split(' ').chain(version_6.split(' ')).chain(["example.org"]) {
            assert!(!permits(&OutboundAllow::default(), host), "{host}");
        }
        for host in ["11.0.0.1", "[2a00::1]", "[64:ff9b::b00:1]"] {
            assert!(permits(&OutboundAllow::default(), host), "{host}");
        }
    }

    #[test]
    fn a_list_of_networks_permits_nothing_else() {
        let allowed = OutboundAllow { public: false, networks: vec!["10.0.5.0/24".parse().unwrap()] };
        assert_eq!(["10.0.5.1", "10.0.6.1", "11.0.0.1"].map(|host| permits(&allowed, host)), [true, false, false]);
    }
}
