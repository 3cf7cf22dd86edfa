//! A view of rows with changes that are not written yet.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::ops::Range;

use bytes::Bytes;

use super::read::{CatalogRead, ReadError, RowScan, Rows};
use super::write::Write;

/// A view of the rows with pending changes on top. It allows several commands to be written in one batch: apply a
/// command, [`Overlay::push`] its writes, apply the next command.
pub struct Overlay<'a> {
    below: &'a dyn CatalogRead,
    /// Changed rows; `None` is a deleted row.
    pending: BTreeMap<Bytes, Option<Bytes>>,
    /// Deleted ranges. A row written to such a range after the deletion is in `pending`, which takes precedence.
    removed: Vec<Range<Bytes>>,
}

impl<'a> Overlay<'a> {
    /// Creates a view without pending changes.
    pub fn new(below: &'a dyn CatalogRead) -> Self {
        Self { below, pending: BTreeMap::new(), removed: Vec::new() }
    }

    /// Adds changes, in order.
    pub fn push(&mut self, writes: &[Write]) {
        for write in writes {
            match write {
                Write::Put(key, value) => {
                    self.pending.insert(key.clone(), Some(value.clone()));
                }
                Write::Delete(key) => {
                    self.pending.insert(key.clone(), None);
                }
                Write::DeleteRange(range) => {
                    self.pending.retain(|key, _| !range.contains(key));
                    self.removed.push(range.clone());
                }
            }
        }
    }

    fn is_removed(&self, key: &[u8]) -> bool {
        self.removed.iter().any(|range| *range.start <= *key && *key < *range.end)
    }

    fn pending<'s>(
        &'s self,
        range: &Range<&[u8]>,
    ) -> impl DoubleEndedIterator<Item = (&'s Bytes, &'s Option<Bytes>)> + use<'s> {
        let (start, end) = (Bytes::copy_from_slice(range.start), Bytes::copy_from_slice(range.end));
        let end = end.max(start.clone());
        self.pending.range(start..end)
    }
}

impl CatalogRead for Overlay<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        match self.pending.get(key) {
            Some(value) => Ok(value.clone()),
            None if self.is_removed(key) => Ok(None),
            None => self.below.get(key),
        }
    }

    fn scan<'a>(&'a self, range: Range<&[u8]>) -> Rows<'a> {
        let pending = self.pending(&range).peekable();
        let below = self.below.scan(range).filter(|row| !matches!(row, Ok((key, _)) if self.is_removed(key)));
        merge(below, pending, |below, pending| below < pending)
    }

    fn scan_back<'a>(&'a self, range: Range<&[u8]>) -> Rows<'a> {
        let pending = self.pending(&range).rev().peekable();
        let below = self.below.scan_back(range).filter(|row| !matches!(row, Ok((key, _)) if self.is_removed(key)));
        merge(below, pending, |below, pending| below > pending)
    }
}

/// Merges a scan of the stored rows (`below`) with a scan of the pending changes. `precedes(a, b)` says whether the key
/// `a` comes before `b` in the direction of the scans. If both have a row for a key, the pending row wins.
fn merge<'a, P>(
    below: impl Iterator<Item = <dyn RowScan as Iterator>::Item> + 'a,
    mut pending: Peekable<P>,
    precedes: impl Fn(&Bytes, &Bytes) -> bool + 'a,
) -> Rows<'a>
where
    P: Iterator<Item = (&'a Bytes, &'a Option<Bytes>)> + 'a,
{
    let mut below = below.peekable();
    let rows = std::iter::from_fn(move || {
        loop {
            let take_below = match (below.peek(), pending.peek()) {
                (Some(Err(_)), _) | (Some(_), None) => true,
                (Some(Ok((key, _))), Some((pending, _))) => precedes(key, pending),
                (None, _) => false,
            };
            if take_below {
                return below.next();
            }
            let (key, value) = pending.next()?;
            // Skip the stored row with the same key: the pending change replaces or deletes it.
            below.next_if(|row| matches!(row, Ok((below, _)) if below == key));
            if let Some(value) = value {
                return Some(Ok((key.clone(), value.clone())));
            }
        }
    });
    Box::new(rows.peekable())
}
