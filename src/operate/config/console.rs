//! The settings of the console.

use std::net::SocketAddr;

use http::Uri;

use super::value;

const DEFAULT_PORT: u16 = 9001;

#[derive(Clone, Debug)]
pub struct ConsoleSettings {
    pub listen: ConsoleListen,
    /// Whether people on other machines may sign in without TLS.
    pub is_insecure: bool,
    /// Whether a read of any path gets 200, as health checks for MinIO's console expect. Only `minio server` sets it.
    pub answers_every_path: bool,
    pub public_url: Option<PublicUrl>,
}

#[derive(Clone, Copy, Debug)]
pub enum ConsoleListen {
    Off,
    /// The process starts without a console if this address is taken.
    Default(SocketAddr),
    Given(SocketAddr),
}

impl ConsoleListen {
    pub(crate) fn beside(s3: SocketAddr) -> Self {
        Self::Default(SocketAddr::new(s3.ip(), DEFAULT_PORT))
    }

    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text == "off" {
            return Ok(Self::Off);
        }
        value::address(text).map(Self::Given).map_err(|fault| format!("{fault}. `off` turns the console off"))
    }

    pub fn address(self) -> Option<SocketAddr> {
        match self {
            Self::Off => None,
            Self::Default(address) | Self::Given(address) => Some(address),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicUrl {
    pub scheme: &'static str,
    /// The header `Host` as a browser sends it, because a link's signature covers that header.
    pub host: String,
}

impl PublicUrl {
    pub fn parse(text: &str) -> Result<Self, String> {
        let fault = || "must be a URL such as https://s3.example.com, without password, path or query".to_owned();
        let url: Uri = text.to_lowercase().parse().map_err(|_| fault())?;
        let (scheme, default_port) = match url.scheme_str() {
            Some("http") => ("http", ":80"),
            Some("https") => ("https", ":443"),
            _ => return Err(fault()),
        };
        let host = url.authority().filter(|_| url.path() == "/" && !text.contains(['@', '?', '#']));
        Ok(Self { scheme, host: host.ok_or_else(fault)?.as_str().trim_end_matches(default_port).to_owned() })
    }
}
