//! A client's address and its use of TLS, as policies and logs see them.

use std::net::IpAddr;

use cairn_tls::HttpsConnection;
use http::uri::Scheme;

/// The sender of a request. Behind a trusted proxy, this value describes the connection from the client to the proxy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Client {
    pub address: IpAddr,
    pub(super) transport: Transport,
    /// Set if the client has made its TLS handshake with this process.
    pub(super) cipher_suite: Option<u16>,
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
        Self { address: address.to_canonical(), transport: Transport::Plain, cipher_suite: None }
    }

    /// Returns the client after its TLS handshake with this process.
    #[must_use]
    pub fn after_handshake(self, connection: &HttpsConnection) -> Self {
        let transport = Transport::Tls(TlsVersion::from_number(connection.version));
        Self { transport, cipher_suite: connection.cipher_suite, ..self }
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

    /// Returns the name that OpenSSL gives the cipher suite.
    pub fn cipher_suite(self) -> Option<&'static str> {
        Some(match self.cipher_suite? {
            0x1301 => "TLS_AES_128_GCM_SHA256",
            0x1302 => "TLS_AES_256_GCM_SHA384",
            0x1303 => "TLS_CHACHA20_POLY1305_SHA256",
            0xc02b => "ECDHE-ECDSA-AES128-GCM-SHA256",
            0xc02c => "ECDHE-ECDSA-AES256-GCM-SHA384",
            0xc02f => "ECDHE-RSA-AES128-GCM-SHA256",
            0xc030 => "ECDHE-RSA-AES256-GCM-SHA384",
            0xcca8 => "ECDHE-RSA-CHACHA20-POLY1305",
            0xcca9 => "ECDHE-ECDSA-CHACHA20-POLY1305",
            _ => return None,
        })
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
