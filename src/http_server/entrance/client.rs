//! A client's address and its use of TLS, as policies and logs see them.

use std::net::IpAddr;

use http::uri::Scheme;

/// The sender of a request. Behind a trusted proxy, this value describes the connection from the client to the proxy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Client {
    pub address: IpAddr,
    pub(super) transport: Transport,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Transport {
    Plain,
    /// The version is `None` if a proxy has reported TLS without a version.
    Tls(Option<TlsVersion>),
}

/// A version of TLS. Cairn refuses 1.0 and 1.1, but a proxy may accept and report them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TlsVersion {
    V1_0,
    V1_1,
    V1_2,
    V1_3,
}

impl Client {
    /// Returns a client without TLS. A listener on `[::]` sees 192.0.2.1 as `::ffff:192.0.2.1`; such an address is
    /// converted back to IPv4.
    pub fn plain(address: IpAddr) -> Self {
        Self { address: address.to_canonical(), transport: Transport::Plain }
    }

    #[inline]
    pub fn uses_tls(self) -> bool {
        self.transport != Transport::Plain
    }

    pub fn tls_version(self) -> Option<TlsVersion> {
        match self.transport {
            Transport::Plain => None,
            Transport::Tls(version) => version,
        }
    }

    #[inline]
    pub fn scheme(self) -> Scheme {
        if self.uses_tls() { Scheme::HTTPS } else { Scheme::HTTP }
    }
}

impl TlsVersion {
    /// Converts the version number from one of Cairn's own TLS handshakes (RFC 8446, section 4.2.1).
    pub(super) fn from_number(number: u16) -> Option<Self> {
        match number {
            0x0303 => Some(Self::V1_2),
            0x0304 => Some(Self::V1_3),
            _ => None,
        }
    }

    /// Converts the version name that a proxy reports.
    pub(super) fn from_name(name: &[u8]) -> Option<Self> {
        match name {
            b"TLSv1" | b"TLSv1.0" => Some(Self::V1_0),
            b"TLSv1.1" => Some(Self::V1_1),
            b"TLSv1.2" => Some(Self::V1_2),
            b"TLSv1.3" => Some(Self::V1_3),
            _ => None,
        }
    }

    /// Returns the value of the condition key `s3:TlsVersion`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::V1_0 => "1.0",
            Self::V1_1 => "1.1",
            Self::V1_2 => "1.2",
            Self::V1_3 => "1.3",
        }
    }
}
