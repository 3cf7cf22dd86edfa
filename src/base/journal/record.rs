//! The records that callers append.

use bytes::Bytes;

/// One record. The journal does not interpret its content.
#[derive(Clone, Debug, Default)]
pub struct JournalRecord {
    /// The record type, as defined by the user of the journal.
    pub kind: u16,
    /// The caller's data that describes the record. The journal copies it into the write buffer and protects it with a
    /// digest.
    pub head: Bytes,
    pub payload: RecordPayload,
}

/// The larger part of a record. A payload of at least [`crate::limits::ALIGNED_PAYLOAD_BYTES_MIN`] bytes starts at a
/// sector boundary, and its whole sectors are written without a copy.
#[derive(Clone, Debug, Default)]
pub enum RecordPayload {
    #[default]
    None,
    /// The journal computes and stores a digest of the payload.
    Plain(Vec<Bytes>),
    /// The caller has put digests of the payload into the head, so the journal computes none. Recovery verifies the
    /// payload with [`crate::PayloadCheck`].
    Covered(Vec<Bytes>),
}

impl JournalRecord {
    /// Builds a record without a payload.
    pub fn of_head(kind: u16, head: Bytes) -> Self {
        Self { kind, head, payload: RecordPayload::None }
    }
}

impl RecordPayload {
    /// Returns the pieces of the payload, in order.
    pub fn pieces(&self) -> &[Bytes] {
        match self {
            Self::None => &[],
            Self::Plain(pieces) | Self::Covered(pieces) => pieces,
        }
    }

    /// Returns the total length in bytes.
    pub fn len(&self) -> usize {
        self.pieces().iter().map(Bytes::len).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
