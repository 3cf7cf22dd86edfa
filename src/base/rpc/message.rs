//! The requests and answers of calls.

use bytes::Bytes;
use cairn_types::ErrorKind;

use crate::limits::{HEAD_BYTES_MAX, PAYLOAD_BYTES_MAX};

/// Service and method, for instance `metadata/submit`.
pub type Method = &'static str;

/// A request or an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// The arguments or the result of the call, in the service's own encoding.
    pub head: Bytes,
    /// Raw bytes that are sent without encoding. They are kept as separate pieces to avoid copying.
    pub payload: Vec<Bytes>,
}

impl Message {
    /// Creates a message without payload.
    pub fn of(head: Bytes) -> Self {
        Self { head, payload: Vec::new() }
    }

    pub fn payload_bytes(&self) -> usize {
        self.payload.iter().map(Bytes::len).sum()
    }

    /// Refuses a message that is too large for the other side.
    pub(crate) fn check_size(&self) -> Result<(), Failure> {
        let (head, payload) = (self.head.len(), self.payload_bytes());
        if head <= HEAD_BYTES_MAX && payload <= PAYLOAD_BYTES_MAX {
            return Ok(());
        }
        Err(Failure::plain(
            ErrorKind::Invalid,
            format!("the message is too large: its head has {head} bytes, its payload {payload} bytes"),
        ))
    }

    /// Returns the payload in one piece; copies only if it has several pieces.
    pub fn into_payload(mut self) -> Bytes {
        match self.payload.len() {
            0 => Bytes::new(),
            1 => self.payload.remove(0),
            _ => self.payload.concat().into(),
        }
    }
}

/// A service's refusal or failure.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Failure {
    /// Tells the caller how to react.
    pub kind: ErrorKind,
    /// The error, encoded by its service.
    pub detail: Bytes,
    /// A human-readable message.
    pub text: String,
}

impl Failure {
    /// Creates a failure without service-specific detail.
    pub fn plain(kind: ErrorKind, text: impl Into<String>) -> Self {
        Self { kind, detail: Bytes::new(), text: text.into() }
    }
}
