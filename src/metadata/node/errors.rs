//! Errors of opening and starting a node.

use std::io;

use cairn_types::{ErrorKind, HasKind};

use crate::log::OpenLogError;

#[derive(Debug, thiserror::Error)]
pub enum OpenNodeError {
    /// The identity file cannot be read, or is damaged.
    #[error("the identity file of the metadata directory could not be read")]
    Identity(#[source] io::Error),
    #[error("the log of the metadata directory could not be opened")]
    Log(#[source] OpenLogError),
    /// The directory has a log but no identity file.
    #[error("the metadata directory has a log but no identity file")]
    LogWithoutIdentity,
}

impl HasKind for OpenNodeError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Identity(_) | Self::LogWithoutIdentity => ErrorKind::Corrupt,
            Self::Log(_) => ErrorKind::Unavailable,
        }
    }
}

/// Reason why a node has not started.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    #[error("the node waits to be invited to a cluster")]
    NotInvited,
    #[error("the node did not reach a majority of each of its shards in time")]
    NoMajority,
    #[error("the node is quarantined: {0}")]
    Quarantined(String),
}

impl HasKind for StartError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NotInvited | Self::NoMajority => ErrorKind::Unavailable,
            Self::Quarantined(_) => ErrorKind::Corrupt,
        }
    }
}
