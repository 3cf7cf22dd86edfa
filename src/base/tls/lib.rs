//! TLS for connections from clients, and for connections between Cairn's processes (docs/reference/security.md).
//!
//! An [`Authority`] issues certificates. Each certificate states an [`Identity`]: a name and a role. A process makes
//! handshakes with its [`Credentials`]: its certificate, its private key and the trusted authorities.
//!
//! # Invariants
//! Both ends of a connection between processes have proved their name and role (X7 in `docs/internals/invariants.md`).
//! If a certificate file becomes invalid, a running process keeps using the last valid contents.
//!
//! # Limits
//! [`limits`].

mod authority;
mod certificate;
mod credentials;
mod files;
mod https;
pub mod limits;
mod link;
#[cfg(test)]
mod tests;
mod trust;
mod verify;

use std::sync::Arc;

use rustls::CipherSuite;
use rustls::crypto::CryptoProvider;
use tokio::io::{AsyncRead, BufReader};

pub use authority::{Authority, CertificateOrder, IssueError, Issued};
pub use certificate::{CertificateFacts, Identity, Serial, Untrusted, expiry_of};
pub use credentials::{
    AUTHORITIES_FILE, CERTIFICATE_FILE, CertifiedPeer, Credentials, ExpectedName, KEY_FILE, KnownPeers,
};
pub use files::{Followed, PemFile, TlsError};
pub use https::{
    ADMIN_HOST_NAME, CertificateFiles, ClientCertificate, HttpsAcceptor, HttpsConnection, https_client_config,
};
pub use link::{
    Greeted, HandshakeError, LINK_HOST_NAME, LinkAcceptor, LinkConnector, NotAuthorities, certificates_in_pem,
};
pub use trust::ServerTrust;
pub use verify::Refusals;

/// Returns the algorithms of all TLS connections. AES-128-GCM comes first, because it is the fastest.
pub fn provider() -> Arc<CryptoProvider> {
    #[allow(deprecated, reason = "ring has no post-quantum key exchange; see docs/internals/design/trust.md")]
    let mut provider = rustls::crypto::ring::default_provider();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
}

/// Adds a read buffer to a socket. Without it, rustls makes a system call for every 4 KiB. Writes are not buffered.
pub fn buffered<S: AsyncRead>(socket: S) -> BufReader<S> {
    BufReader::with_capacity(limits::RECEIVE_BUFFER_BYTES, socket)
}
