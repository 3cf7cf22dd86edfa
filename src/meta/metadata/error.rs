//! Errors of commands and queries.

use cairn_catalog::reply::Refusal;
use cairn_types::{ErrorKind, HasKind, SessionId, ShardId};

/// Reason why a command or a query to a shard failed.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum MetadataError {
    /// The shard refused; nothing was changed.
    #[error("the shard refused the request")]
    Refused(#[source] Refusal),
    /// No member could serve the call before the deadline; nothing happened.
    #[error("no member of shard {shard} could serve the call in time")]
    Unavailable { shard: ShardId },
    /// The members have too much work; nothing happened.
    #[error("the members of shard {shard} are busy: try again later")]
    Busy { shard: ShardId },
    /// The deadline passed, or the session was fenced, before an answer came. The command took effect either once or
    /// not at all.
    #[error("shard {shard} did not answer in time: the command may have taken effect")]
    Unknown { shard: ShardId },
    /// The session was fenced; nothing happened. The caller must start its work again with a new session.
    #[error("session {session} is fenced: the shards no longer accept its commands")]
    SessionLost { session: SessionId },
    /// Rows contradict each other or cannot be decoded.
    #[error("rows of shard {shard} are damaged")]
    Corrupt { shard: ShardId },
    /// The answer does not fit the request: a bug.
    #[error("shard {shard} gave an answer that does not fit the request")]
    UnexpectedAnswer { shard: ShardId },
}

impl MetadataError {
    /// Returns the refusal, if the shard refused.
    pub fn refusal(&self) -> Option<&Refusal> {
        match self {
            Self::Refused(refusal) => Some(refusal),
            _ => None,
        }
    }
}

impl HasKind for MetadataError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Refused(refusal) => refusal.kind(),
            Self::Unavailable { .. } | Self::SessionLost { .. } => ErrorKind::Unavailable,
            Self::Busy { .. } => ErrorKind::Busy,
            Self::Unknown { .. } => ErrorKind::Unknown,
            Self::Corrupt { .. } => ErrorKind::Corrupt,
            Self::UnexpectedAnswer { .. } => ErrorKind::Bug,
        }
    }
}
