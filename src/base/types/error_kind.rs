//! Tells the receiver of an error what to do next.

/// Classifies errors by what the receiver should do next. All transports and the S3 API share these kinds (see "Errors"
/// in `docs/internals/layers.md`).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ErrorKind {
    /// The request is wrong: fix it.
    Invalid,
    /// The caller lacks the permission: fix the request.
    Denied,
    /// The request names something that does not exist.
    NotFound,
    /// The request conflicts with the current state.
    Conflict,
    /// A limit is reached: back off, then retry.
    Busy,
    /// This process cannot serve the request now. Nothing happened: retry elsewhere.
    Unavailable,
    /// The request may or may not have taken effect. The same command may be sent again. Before sending a different
    /// one, read the state to learn what happened.
    Unknown,
    /// Stored bytes differ from the bytes that were written: an operator must investigate.
    Corrupt,
    /// A bug in Cairn: a person must investigate.
    Bug,
}

impl ErrorKind {
    /// Returns whether the same request may succeed if it is sent again, perhaps elsewhere.
    pub fn is_retriable(self) -> bool {
        matches!(self, Self::Busy | Self::Unavailable | Self::Unknown)
    }

    /// Returns the number that encodes this kind on the wire. Numbers are never reused.
    pub fn to_wire(self) -> u8 {
        match self {
            Self::Invalid => 1,
            Self::Denied => 2,
            Self::NotFound => 3,
            Self::Conflict => 4,
            Self::Busy => 5,
            Self::Unavailable => 6,
            Self::Unknown => 7,
            Self::Corrupt => 8,
            Self::Bug => 9,
        }
    }

    /// Inverse of [`ErrorKind::to_wire`]. A number that only a newer release knows becomes `Unknown`.
    pub fn from_wire(number: u8) -> Self {
        match number {
            1 => Self::Invalid,
            2 => Self::Denied,
            3 => Self::NotFound,
            4 => Self::Conflict,
            5 => Self::Busy,
            6 => Self::Unavailable,
            8 => Self::Corrupt,
            9 => Self::Bug,
            _ => Self::Unknown,
        }
    }
}

pub trait HasKind {
    fn kind(&self) -> ErrorKind;
}
