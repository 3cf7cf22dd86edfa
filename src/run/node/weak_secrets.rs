//! Decides whether `cairn server` may run with a root secret that is easy to guess
//! (`docs/internals/design/access.md#well-known-secrets`).

use std::net::{IpAddr, SocketAddr};

use anyhow::{Context as _, Result, bail};
use cairn_config::ServerConfig;
use cairn_directories::credentials::RootPair;

use super::s3_edge::Listeners;

/// Fails if the secret is easy to guess and the server listens on a public address. If all addresses are private, logs
/// a warning instead. If only the console is public, closes its port: release 0.1.0 started with such a command line of
/// MinIO, so the server must still start.
pub(super) fn check(pair: &RootPair, config: &ServerConfig, listeners: &mut Listeners) -> Result<()> {
    let Some(weakness) = pair.weakness() else { return Ok(()) };
    for listen in [config.s3.listen, config.common.admin_listen] {
        let addresses = addresses_behind(listen.ip().to_canonical())
            .with_context(|| format!("root-secret-key: {weakness}, and the addresses of this machine are unknown"))?;
        if let Some(public) = addresses.into_iter().find(|address| !is_private(*address)) {
            bail!(
                "root-secret-key: {weakness}, and the server would listen on the public address {public}. Choose \
                 another secret, or listen only on private addresses \
                 (\"Well-known secrets\" in docs/operate/accounts.md)"
            );
        }
    }
    if config.s3.console.listen.address().is_some_and(may_be_public) && listeners.console.take().is_some() {
        tracing::warn!("there is no console, because its address is public and the root secret is easy to guess");
    }
    // The message leaves out the access key, which might be the same text as the secret. Secrets must never be logged
    // (invariant X5 in docs/internals/invariants.md).
    tracing::warn!(
        "INSECURE: THE ROOT SECRET IS EASY TO GUESS: it {weakness}. Anybody who reaches this server, also through a \
         published port or a proxy, can read and delete all data. Use this secret only for tests"
    );
    Ok(())
}

fn may_be_public(listen: SocketAddr) -> bool {
    !addresses_behind(listen.ip().to_canonical()).is_ok_and(|all| all.into_iter().all(is_private))
}

/// Returns the addresses at which a listener is reached. `0.0.0.0` stands for all IPv4 addresses, and `::` for all IPv4
/// and IPv6 addresses.
pub(super) fn addresses_behind(listen: IpAddr) -> Result<Vec<IpAddr>> {
    if !listen.is_unspecified() {
        return Ok(vec![listen]);
    }
    let addresses = nix::ifaddrs::getifaddrs()?.filter_map(|interface| {
        let address = interface.address?;
        let v6 = address.as_sockaddr_in6().filter(|_| listen.is_ipv6()).map(|v6| v6.ip().into());
        address.as_sockaddr_in().map(|v4| v4.ip().into()).or(v6)
    });
    Ok(addresses.collect())
}

fn is_private(address: IpAddr) -> bool {
    match address {
        // Some Kubernetes networks use 100.64.0.0/10, which is not routed on the internet either (RFC 6598).
        IpAddr::V4(v4) => {
            v4.is_loopback() || v4.is_private() || v4.is_link_local() || matches!(v4.octets(), [100, 64..=127, ..])
        }
        IpAddr::V6(v6) => v6.is_loopback() || v6.is_unique_local() || v6.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::is_private;

    #[test]
    fn only_addresses_outside_the_internet_are_private() {
        for address in ["127.0.0.1", "10.88.0.2", "172.31.0.2", "100.127.0.1", "::1", "fd00::2", "fe80::1"] {
            assert!(is_private(address.parse().unwrap()), "{address}");
        }
        for address in ["172.32.0.1", "100.128.0.1", "203.0.113.1", "2001:db8::1"] {
            assert!(!is_private(address.parse().unwrap()), "{address}");
        }
    }
}
