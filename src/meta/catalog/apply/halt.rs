//! The error type of the functions that handle commands and queries.

use crate::reply::Refusal;
use crate::state::ReadError;

/// The reason why a handler stopped early. The handler's changes are dropped.
#[derive(Debug)]
pub(crate) enum Halt {
    /// The command or query is refused. The refusal becomes the reply.
    Refused(Refusal),
    /// Rows could not be read. There is no reply.
    ReadFailed(ReadError),
}

impl From<ReadError> for Halt {
    fn from(error: ReadError) -> Self {
        Self::ReadFailed(error)
    }
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

/// Stops a handler with a refusal.
pub(crate) fn refuse<T>(refusal: Refusal) -> Result<T, Halt> {
    Err(Halt::Refused(refusal))
}
