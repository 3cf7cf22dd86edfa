//! The ways in which a call to a source fails. All texts are printable and free of secrets.

use cairn_remotes::{CallError, Fault, RemoteError};

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SourceError {
    /// Nothing is known: the source is down or hangs, its key is revoked, or its bucket is gone. Try again later.
    #[error("the source is unavailable: {0}")]
    Unavailable(String),
    /// The source still answers 429 or 503 after some retries. Try again later.
    #[error("the source is overloaded: {0}")]
    Throttled(String),
    /// The source says that the key or version does not exist, or is a delete marker.
    #[error("the source does not have the object")]
    Missing,
    /// The object is not the one that was listed. List its key again.
    #[error("the object has changed at the source")]
    Changed,
    /// The body has ended early. Read it again.
    #[error("the body from the source is cut short: {0}")]
    Cut(String),
    /// The source works, but does not give this object out. Set it aside.
    #[error("{0}")]
    Refused(String),
    /// The source denies the request for this attribute. A HEAD then leaves it out without an error.
    #[error("the remote's key may not read the {0}")]
    Hidden(&'static str),
    /// The listing is malformed, unsorted or endless. Stop.
    #[error("{0}")]
    BadListing(String),
}

impl SourceError {
    /// Returns whether the error concerns the whole source, and may pass by itself.
    pub fn is_outage(&self) -> bool {
        matches!(self, Self::Unavailable(_) | Self::Throttled(_))
    }
}

impl From<CallError> for SourceError {
    fn from(error: CallError) -> Self {
        match error.fault() {
            Fault::Unavailable => Self::Unavailable(error.to_string()),
            Fault::Throttled => Self::Throttled(error.to_string()),
            Fault::Missing => Self::Missing,
            Fault::Changed => Self::Changed,
            Fault::Refused => Self::Refused(error.to_string()),
            Fault::BadListing => Self::BadListing(error.to_string()),
        }
    }
}

impl From<RemoteError> for SourceError {
    fn from(error: RemoteError) -> Self {
        Self::Unavailable(error.to_string())
    }
}
