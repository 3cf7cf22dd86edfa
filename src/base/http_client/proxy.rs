//! The HTTP proxy through which a process reaches servers outside the cluster: the setting `outbound-proxy`.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::sync::Arc;
use std::{fmt, io};

use async_trait::async_trait;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_runtime::net::{BoxStream, Listener, Net, Network, Proxy};
use cairn_types::{Address, Host};
use http::Uri;
use ipnet::IpNet;
use percent_encoding::percent_decode_str;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::endpoint::Origin;
use crate::limits::TUNNEL_HEAD_BYTES_MAX;

#[derive(Clone)]
pub struct OutboundProxy {
    proxy: Proxy,
    bypass: Vec<Bypass>,
}

/// Servers that are reached without the proxy.
#[derive(Clone, Debug)]
pub enum Bypass {
    /// A host name, and all names below it.
    Domain(String),
    /// Covers only URLs that spell an IP address. Behind a proxy, names often cannot be looked up.
    Network(IpNet),
}

impl OutboundProxy {
    /// Parses `http://[USER:PASSWORD@]HOST:PORT`. The error leaves the URL out, because it may contain a password.
    pub fn new(url: &str, bypass: Vec<Bypass>) -> Result<Self, String> {
        let form = || "give the proxy as http://HOST:PORT or http://USER:PASSWORD@HOST:PORT".to_owned();
        let url: Uri = url.parse().map_err(|_| form())?;
        let origin = Origin::of(&url).map_err(|_| form())?;
        if origin.is_https() || url.path() != "/" || url.query().is_some() || url.port().is_none() {
            return Err(form());
        }
        let login = url.authority().and_then(|authority| authority.as_str().rsplit_once('@'));
        let authorization = login.map(|(login, _)| {
            let plain: Vec<u8> = percent_decode_str(login).collect();
            format!("Basic {}", STANDARD.encode(plain))
        });
        Ok(Self { proxy: Proxy { address: origin.address().clone(), authorization }, bypass })
    }

    /// Returns a network that names this proxy to the HTTP clients. Other connections ignore it.
    pub fn in_front_of(self, direct: Net) -> Net {
        Arc::new(ProxiedNetwork { direct, setting: self })
    }

    fn is_used_for(&self, host: &Host) -> bool {
        // For the proxy, a loopback address would mean its own machine.
        let is_loopback = match host {
            Host::Ip(ip) => ip.to_canonical().is_loopback(),
            Host::Name(name) => is_within(name, "localhost"),
        };
        !is_loopback && !self.bypass.iter().any(|bypass| bypass.covers(host))
    }
}

impl fmt::Debug for OutboundProxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "the proxy {} except for {:?}", self.proxy.address, self.bypass)
    }
}

impl FromStr for Bypass {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(network) = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            return Ok(Self::Network(network));
        }
        let domain = text.trim_start_matches("*.").trim_start_matches('.');
        match format!("{domain}:1").parse::<Address>().as_ref().map(Address::host) {
            Ok(Host::Name(name)) => Ok(Self::Domain(name.to_string())),
            _ => Err(format!("{text:?} is not a domain, an address or a network, such as corp.example or 10.0.0.0/8")),
        }
    }
}

impl Bypass {
    fn covers(&self, host: &Host) -> bool {
        match (self, host) {
            (Self::Domain(domain), Host::Name(name)) => is_within(name, domain),
            (Self::Network(network), Host::Ip(ip)) => network.contains(ip),
            _ => false,
        }
    }
}

fn is_within(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

struct ProxiedNetwork {
    direct: Net,
    setting: OutboundProxy,
}

#[async_trait]
impl Network for ProxiedNetwork {
    async fn connect(&self, address: &Address) -> io::Result<BoxStream> {
        self.direct.connect(address).await
    }

    async fn resolve(&self, address: &Address) -> io::Result<Vec<Address>> {
        self.direct.resolve(address).await
    }

    async fn listen(&self, address: SocketAddr) -> io::Result<Arc<dyn Listener>> {
        self.direct.listen(address).await
    }

    fn proxy_for(&self, server: &Address) -> Option<&Proxy> {
        self.setting.is_used_for(server.host()).then_some(&self.setting.proxy)
    }
}

/// Opens a connection to the proxy itself.
pub(crate) async fn connect(net: &Net, proxy: &Proxy) -> io::Result<BoxStream> {
    net.connect(&proxy.address).await.map_err(|error| failure(proxy, &error))
}

/// Opens a connection to `server` through the proxy, with CONNECT (RFC 9110, 9.3.6).
pub(crate) async fn tunnel(net: &Net, proxy: &Proxy, server: &Address) -> io::Result<BoxStream> {
    let mut stream = connect(net, proxy).await?;
    let login = proxy.authorization.as_ref().map(|login| format!("Proxy-Authorization: {login}\r\n"));
    let request = format!("CONNECT {server} HTTP/1.1\r\nHost: {server}\r\n{}\r\n", login.unwrap_or_default());
    match ask(&mut stream, &request).await.map_err(|error| failure(proxy, &error))? {
        200..300 => Ok(stream),
        407 => Err(login_refused(proxy)),
        status => Err(failure(proxy, &format!("it answers {status} when asked for {server}"))),
    }
}

pub(crate) fn login_refused(proxy: &Proxy) -> io::Error {
    failure(proxy, &"it answers 407: give the right user and password in the setting outbound-proxy")
}

/// Returns the status of the answer. Reads single bytes, because everything after the head belongs to the server.
async fn ask(stream: &mut BoxStream, request: &str) -> io::Result<u16> {
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() >= TUNNEL_HEAD_BYTES_MAX {
            return Err(io::Error::other("the head of its answer does not end"));
        }
        head.push(stream.read_u8().await?);
    }
    let head = String::from_utf8_lossy(&head);
    let status = head.strip_prefix("HTTP/1.").and_then(|rest| rest.split_whitespace().nth(1)?.parse().ok());
    status.ok_or_else(|| io::Error::other("its answer is not HTTP"))
}

fn failure(proxy: &Proxy, cause: &dyn fmt::Display) -> io::Error {
    io::Error::other(format!("the proxy {}: {cause}", proxy.address))
}

#[cfg(test)]
mod tests {
    use super::{Address, Bypass, OutboundProxy};

    #[test]
    fn loopback_and_the_listed_domains_and_networks_are_reached_directly() {
        let bypass = [".Corp.test", "minio", "10.0.0.0/8"].map(|text| text.parse().unwrap());
        let proxy = OutboundProxy::new("http://proxy.test:3128", bypass.into()).unwrap();
        let is_used = |host: &str| proxy.is_used_for(format!("{host}:443").parse::<Address>().unwrap().host());
        for host in ["corp.test", "s3.corp.test", "minio", "10.1.2.3", "127.0.0.5", "[::1]", "localhost"] {
            assert!(!is_used(host), "{host}");
        }
        for host in ["mycorp.test", "corp.test.example", "minio.test", "11.0.0.1"] {
            assert!(is_used(host), "{host}");
        }
        assert!("http://corp.test".parse::<Bypass>().is_err());
    }

    #[test]
    fn the_login_is_decoded_and_never_printed() {
        // The example of RFC 7617, section 2.
        let proxy = OutboundProxy::new("http://Aladdin:open%20sesame@proxy.test:3128/", Vec::new()).unwrap();
        assert_eq!(proxy.proxy.authorization.as_deref(), Some("Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="));
        assert_eq!(format!("{proxy:?}"), "the proxy proxy.test:3128 except for []");
        for url in ["ann:sesame@p.test:1", "https://ann:sesame@p.test:1", "http://p.test", "http://p.test:1/sesame"] {
            assert!(!OutboundProxy::new(url, Vec::new()).unwrap_err().contains("sesame"), "{url}");
        }
    }
}
