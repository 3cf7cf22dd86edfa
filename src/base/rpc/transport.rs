//! Client side of calls.

use async_trait::async_trait;
use cairn_runtime::Instant;
use cairn_tls::CertificateFacts;
use cairn_types::{Address, DiskId, ErrorKind, HasKind};

use crate::message::{Failure, Message, Method};
use crate::security::Peer;

/// Why a call failed. The variant tells whether the call may have taken effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The service answered with a failure of its own, or one side does not trust the other.
    #[error(transparent)]
    Failed(Failure),
    /// No connection could be made, so the call had no effect.
    #[error("{peer} cannot be reached: {reason}")]
    Unreachable { peer: Address, reason: String },
    /// The request was sent, but no answer came: the call may have taken effect.
    #[error("the answer of {peer} was lost: {reason}")]
    Lost { peer: Address, reason: String },
    /// The deadline passed: the call may have taken effect, or may still do so.
    #[error("{peer} did not answer in time")]
    Deadline { peer: Address },
}

impl HasKind for CallError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Failed(failure) => failure.kind,
            Self::Unreachable { .. } => ErrorKind::Unavailable,
            Self::Lost { .. } | Self::Deadline { .. } => ErrorKind::Unknown,
        }
    }
}

/// Classifies a call by the resource that it may have to wait for on the peer. Calls of different classes never wait
/// for each other's connections.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum CallClass {
    /// The call waits for no resource, so the peer answers at once.
    Control,
    /// The call may wait for a sync of this disk.
    Disk(DiskId),
    /// The call reads from this disk, and needs no sync.
    DiskRead(DiskId),
    /// The call may wait for buffer memory of this disk.
    DiskRoom(DiskId),
}

/// Carries calls to other processes.
#[async_trait]
pub trait Transport: Send + Sync + 'static {
    /// Calls `method` at `peer`.
    ///
    /// # Cancel safety
    /// If the future is dropped, the peer may still complete the call. Only the answer is lost.
    async fn call(
        &self,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError>;

    /// Makes a call of the given class. A transport with one call per connection must use separate connections for each
    /// class. Transports whose calls never wait for each other may ignore the class.
    async fn call_of_class(
        &self,
        _class: CallClass,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        self.call(peer, method, message, deadline).await
    }

    /// Like [`Transport::call`], for a method that is called for each request of a client. A transport may send such
    /// calls together, so one may have to wait for the bytes of another.
    async fn call_frequent(
        &self,
        peer: &Peer,
        method: Method,
        message: Message,
        deadline: Instant,
    ) -> Result<Message, CallError> {
        self.call(peer, method, message, deadline).await
    }

    /// Returns the certificate that `peer` showed on its latest connection, if the transport remembers it.
    fn certificate_of(&self, _peer: &Peer) -> Option<CertificateFacts> {
        None
    }
}
