//! Checks the order of the rows that are passed to `Replace::append`.

use std::io;
use std::ops::Range;

use bytes::Bytes;

/// Refuses rows that are out of order or outside of the replaced ranges. RocksDB takes the new rows as sorted files,
/// and could not use a file with such rows.
pub(crate) struct ReplaceOrder {
    ranges: Vec<Range<Bytes>>,
    last: Option<Bytes>,
}

impl ReplaceOrder {
    pub(crate) fn new(ranges: Vec<Range<Bytes>>) -> Self {
        Self { ranges, last: None }
    }

    /// Checks that `key` may come next.
    pub(crate) fn check(&mut self, key: &Bytes) -> io::Result<()> {
        if self.last.as_ref().is_some_and(|last| last >= key) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "rows of a replacement must ascend"));
        }
        if !self.ranges.iter().any(|range| range.contains(key)) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a row lies outside of the replaced ranges"));
        }
        self.last = Some(key.clone());
        Ok(())
    }
}
