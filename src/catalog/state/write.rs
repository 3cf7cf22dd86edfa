//! The changes that a command makes.

use std::ops::Range;

use bytes::Bytes;

use crate::reply::Reply;

/// A change of one row or of a range of rows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Write {
    /// Stores a value (second field) under a row key (first field).
    Put(Bytes, Bytes),
    Delete(Bytes),
    /// Deletes all rows from the start (included) to the end (excluded).
    DeleteRange(Range<Bytes>),
}

/// Result of a command. The caller must write all changes in order, in one batch together with the command's log index.
#[derive(Clone, PartialEq, Debug)]
pub struct Applied {
    /// The changes. If the reply is stored for retries, the write of the reply is one of them.
    pub writes: Vec<Write>,
    /// The answer for the sender of the command.
    pub reply: Reply,
}
