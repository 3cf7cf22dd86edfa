//! The error type of the functions that handle commands and queries.

use crate::reply::Refusal;
use crate::rows::Nothing;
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

/// Returns `Err` with a refusal that has no data, as in `refuse(Refusal::NoSuchKey)`.
pub(crate) fn refuse<T>(refusal: fn(Nothing) -> Refusal) -> Result<T, Halt> {
    Err(Halt::Refused(refusal(Nothing::default())))
}
