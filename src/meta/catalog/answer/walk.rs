//! Walks over the rows of a bucket in one table, and groups keys with a common prefix, as an S3 listing does. For
//! example, with the delimiter `/`, the keys `a/1` and `a/2` are returned as the one prefix `a/`.
//!
//! # Invariants
//! C2: rows are returned in key order. A row is skipped only if its common prefix has already been returned. Skipped
//! rows are not read, so the cost depends on the size of the result, not on the size of the bucket.

use std::ops::Range;

use bytes::Bytes;
use cairn_types::BucketId;

use crate::keys::{ObjectRowKey, Table};
use crate::state::{CatalogRead, ReadError, Rows, contradiction};

/// Offset of the object key in a row's key: it follows the table (1 byte) and the bucket id (8 bytes).
pub(super) const KEY_AT: usize = 9;

/// A row or a common prefix.
pub(super) enum Step {
    /// Key and value of a row.
    Row(Bytes, Bytes),
    /// A common prefix of one or more keys.
    Prefix(Bytes),
    /// The end of the range.
    End,
}

/// A cursor that yields rows and common prefixes in key order.
pub(super) struct Walk<'a> {
    prefix_len: usize,
    delimiter: Bytes,
    rows: Rows<'a>,
    /// Number of rows read so far.
    pub(super) passed: usize,
}

impl<'a> Walk<'a> {
    /// Starts a walk over the row keys in `keys`. All object keys in this range begin with the same prefix of
    /// `prefix_len` bytes.
    pub(super) fn new(state: &'a dyn CatalogRead, keys: Range<Bytes>, prefix_len: usize, delimiter: Bytes) -> Self {
        Self { prefix_len, delimiter, rows: state.scan(&keys.start[..]..&keys.end[..]), passed: 0 }
    }

    /// Returns the next row or common prefix.
    pub(super) fn step(&mut self) -> Result<Step, ReadError> {
        let Some((raw, value)) = self.rows.next().transpose()? else { return Ok(Step::End) };
        self.passed += 1;
        match self.common_prefix(&raw)? {
            None => Ok(Step::Row(raw, value)),
            Some(common) => {
                self.rows.skip_prefix(&raw[..KEY_AT + common.len()]);
                Ok(Step::Prefix(common))
            }
        }
    }

    /// Cuts the object key after the first delimiter that follows the prefix. For the prefix `a/`, the key `a/b/c`
    /// gives `a/b/`. Returns `None` if there is no such delimiter.
    fn common_prefix(&self, raw: &Bytes) -> Result<Option<Bytes>, ReadError> {
        if self.delimiter.is_empty() {
            return Ok(None);
        }
        let parsed =
            ObjectRowKey::parse(raw).ok_or_else(|| contradiction(raw, "the key is not that of an object's row"))?;
        let rest = parsed.key.get(self.prefix_len..).unwrap_or_default();
        let found = rest.windows(self.delimiter.len()).position(|window| window == &self.delimiter[..]);
        Ok(found.map(|at| Bytes::copy_from_slice(&parsed.key[..self.prefix_len + at + self.delimiter.len()])))
    }
}

/// Returns the row key at which to start scanning `table` for object keys greater than or equal to `key`.
pub(super) fn raw_place(table: Table, bucket: BucketId, key: &[u8]) -> Bytes {
    let mut raw = Vec::with_capacity(KEY_AT + key.len());
    raw.push(table.byte());
    raw.extend_from_slice(&bucket.to_be_bytes());
    raw.extend_from_slice(key);
    raw.into()
}
