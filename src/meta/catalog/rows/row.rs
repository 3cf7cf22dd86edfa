//! Encoding of rows as values of the key-value engine.

use bytes::{Buf, Bytes};
use cairn_types::record::{FieldError, Record, Writer};

/// First byte of every row value that this build writes.
pub const ROW_FORMAT: u8 = 1;

/// Why a value could not be decoded as a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    #[error("the value is empty: even its format byte is missing")]
    Empty,
    /// The row was written by a newer build, or it is damaged.
    #[error("the value has row format {0}, which this build does not know")]
    Format(u8),
    #[error("the record in the value cannot be decoded")]
    Record(#[source] FieldError),
}

/// A record that is stored under a row key in the key-value engine.
pub trait Row: Record {
    /// Encodes the row.
    fn to_value(&self) -> Bytes {
        let mut out = Writer::with_capacity(128);
        out.raw(&[ROW_FORMAT]);
        self.write_fields(&mut out);
        out.into_bytes()
    }

    /// Decodes a row.
    fn from_value(mut value: Bytes) -> Result<Self, RowError> {
        if value.is_empty() {
            return Err(RowError::Empty);
        }
        match value.get_u8() {
            ROW_FORMAT => Self::decode(value).map_err(RowError::Record),
            other => Err(RowError::Format(other)),
        }
    }
}

impl<R: Record> Row for R {}
