//! The changes that a command makes, and the running digest of all changes of a shard.

use std::ops::Range;

use bytes::Bytes;
use cairn_types::{DigestBuilder, LogIndex};

use crate::reply::Reply;
use crate::rows::DigestRow;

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
    /// The changes. If the reply must be kept for retries, one of these writes stores it.
    pub writes: Vec<Write>,
    /// The answer for the sender of the command.
    pub reply: Reply,
}

/// Returns the digest after one more command. Members compare their digests to detect that their states have diverged
/// (invariant E7 in `docs/internals/invariants.md`).
///
/// The digest covers the previous digest, the log index, and every change (including the lengths of keys and values).
/// It is computed once per command, so it does not depend on how commands were batched. The caller writes the digest of
/// a batch's last command together with that batch. Two members' digests can be compared only at equal log indexes.
pub fn running_digest(before: DigestRow, index: LogIndex, writes: &[Write]) -> DigestRow {
    let mut builder = DigestBuilder::new(index.0);
    builder.update(&before.digest.to_be_bytes());
    let mut piece = |kind: u8, bytes: &[u8]| {
        let mut head = [kind; 9];
        head[1..].copy_from_slice(&(bytes.len() as u64).to_be_bytes());
        builder.update(&head);
        builder.update(bytes);
    };
    for write in writes {
        match write {
            Write::Put(key, value) => {
                piece(1, key);
                piece(2, value);
            }
            Write::Delete(key) => piece(3, key),
            Write::DeleteRange(range) => {
                piece(4, &range.start);
                piece(5, &range.end);
            }
        }
    }
    DigestRow { index, digest: builder.finish() }
}
