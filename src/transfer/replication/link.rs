//! Calls from this cluster to a linked region.
//!
//! A call names a *service* of the other region, and consists of a *head* and a *body*. The answer also has a head and
//! a body. A head is a record of at most [`LINK_HEAD_BYTES_MAX`](crate::limits::LINK_HEAD_BYTES_MAX) bytes. A body is a
//! stream of any length, such as the bytes of objects. The gateway crate carries calls over HTTPS
//! (`docs/internals/formats/link.md`).

use async_trait::async_trait;
use bytes::Bytes;
use cairn_types::{ClusterId, ErrorKind, HasKind};
use futures::StreamExt;
use futures::stream::{self, BoxStream};

use crate::regions::Region;

/// The bytes that follow the head of a call or of an answer. The receiver gets the same bytes as the sender has sent,
/// but possibly cut into different pieces. If the sender's stream fails, the receiver's stream fails too, although with
/// another error.
pub type LinkBody = BoxStream<'static, Result<Bytes, LinkError>>;

pub fn empty_body() -> LinkBody {
    stream::empty().boxed()
}

/// Returns a body that consists of `bytes`.
pub fn whole_body(bytes: Bytes) -> LinkBody {
    stream::iter([Ok(bytes)]).boxed()
}

/// The caller's side of the link.
#[async_trait]
pub trait Link: Send + Sync + 'static {
    /// Calls a service of a linked region, and returns the head and the body of the answer. A call is never repeated
    /// here. After an error, the other region may or may not have performed the call.
    ///
    /// # Cancel safety
    /// Cancel-safe. The other region may still perform the call.
    async fn call(
        &self,
        region: ClusterId,
        service: &'static str,
        head: Bytes,
        body: LinkBody,
    ) -> Result<(Bytes, LinkBody), LinkError>;
}

/// Answers the calls that linked regions make to one service.
#[async_trait]
pub trait LinkService: Send + Sync + 'static {
    /// Answers a call of the region `from`, whose link key (the secret of the two regions) has been checked. Head and
    /// body are untrusted input. The caller gets any error as [`LinkError::Service`].
    ///
    /// # Cancel safety
    /// The call is dropped if the region is removed or the process stops.
    async fn serve(&self, from: &Region, head: Bytes, body: LinkBody) -> Result<(Bytes, LinkBody), LinkError>;
}

/// Why a call failed. Each message says what an administrator can do.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LinkError {
    #[error("the region is not linked: see `cairn admin region list`")]
    NotLinked,
    /// No connection could be made, or the connection broke. The text names the cause.
    #[error("the region is unreachable: {0}")]
    Unreachable(String),
    /// No byte moved for [`LINK_STALL_MAX`](crate::limits::LINK_STALL_MAX).
    #[error("the region has stopped answering: it is frozen or overloaded, or the network drops packets")]
    TimedOut,
    /// The text names the endpoint and the fault of its certificate.
    #[error("the region's certificate cannot be verified with the pinned CA: {0}")]
    WrongCa(String),
    #[error("the region refuses the link key: its administrator has removed the link. Link the regions again")]
    KeyRefused,
    /// The text names the endpoint.
    #[error("another cluster answers at {0}: correct the address with `cairn admin region set`")]
    OtherCluster(String),
    /// The text says which of the two regions lacks which feature.
    #[error("the region runs an incompatible release: {0}. Upgrade the older region")]
    IncompatibleRelease(String),
    /// This cluster could not make the call, for example because its metadata or the body could not be read.
    #[error("{0}")]
    Local(String),
    /// The call has reached the other region, which could not perform it.
    #[error("{0}")]
    Service(String),
}

impl LinkError {
    /// Returns a stable name of the failure, for programs and metrics.
    pub fn word(&self) -> &'static str {
        match self {
            Self::NotLinked => "not-linked",
            Self::Unreachable(_) => "unreachable",
            Self::TimedOut => "timed-out",
            Self::WrongCa(_) => "wrong-ca",
            Self::KeyRefused => "key-refused",
            Self::OtherCluster(_) => "other-cluster",
            Self::IncompatibleRelease(_) => "incompatible-release",
            Self::Local(_) => "local-failure",
            Self::Service(_) => "remote-failure",
        }
    }
}

impl HasKind for LinkError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NotLinked => ErrorKind::NotFound,
            Self::WrongCa(_) | Self::KeyRefused | Self::OtherCluster(_) => ErrorKind::Denied,
            Self::IncompatibleRelease(_) => ErrorKind::Conflict,
            Self::Unreachable(_) | Self::TimedOut | Self::Local(_) | Self::Service(_) => ErrorKind::Unknown,
        }
    }
}
