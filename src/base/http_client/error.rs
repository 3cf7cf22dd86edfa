//! The ways in which a request fails. The messages name only the cause: the caller adds whom it tried to reach.

use std::io;

use cairn_runtime::Elapsed;
use cairn_tls::{HandshakeError, Identity, Untrusted};
use cairn_types::{Address, Role};

/// The caller's own error from the stream of a [`RequestBody`](crate::RequestBody).
pub type BodyError = Box<dyn std::error::Error + Send + Sync>;

/// A failed request. After every kind except `NotSent`, the server may have received and performed the request.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// No connection could be made. Any request is safe to send again.
    #[error("{cause}")]
    NotSent { address: Address, cause: ConnectError },
    /// There was no progress for [`Timeouts::stall`](crate::Timeouts::stall).
    #[error(transparent)]
    Stalled(Elapsed),
    /// The connection broke, or the server violated the protocol.
    #[error(transparent)]
    Broken(hyper::Error),
    /// The request's own body could not be read. The server sees a request that is cut short.
    #[error(transparent)]
    Body(BodyError),
    #[error("the server's answer has more than {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
}

impl HttpError {
    /// Returns whether the server answered in another protocol, or closed the connection without an answer.
    pub fn is_not_http(&self) -> bool {
        matches!(self, Self::Broken(error) if error.is_parse() || error.is_incomplete_message())
    }
}

/// The reason why no connection could be made.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The DNS lookup or the TCP handshake failed.
    #[error(transparent)]
    Network(io::Error),
    /// [`Timeouts::connect`](crate::Timeouts::connect) has passed.
    #[error(transparent)]
    TimedOut(Elapsed),
    /// The TLS handshake failed, for example because the certificate has an unknown issuer.
    #[error(transparent)]
    Tls(io::Error),
    /// The TLS handshake with another region failed.
    #[error(transparent)]
    Region(HandshakeError),
    /// An admin port has a certificate that its cluster has stopped trusting.
    #[error(transparent)]
    Untrusted(Untrusted),
    #[error("this command needs a {expected}, but the server is {found}")]
    OtherRole { expected: Role, found: Identity },
}
