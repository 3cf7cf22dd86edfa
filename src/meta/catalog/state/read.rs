//! Reading rows.

use std::iter::Peekable;
use std::ops::Range;

use bytes::Bytes;
use cairn_types::{ErrorKind, FormatNumber, HasKind};

use crate::rows::{Row, RowError};

/// Why a row could not be read. The command or query then has no result, and the shard must not go on to the next
/// command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The rows or a command belong to a later release.
    #[error("this release does not know format {0}: install the release that the other metadata nodes run")]
    UnknownFormat(FormatNumber),
    /// The row is not in memory, and this call must not block. Repeat the call on a thread that may block on disk
    /// reads.
    #[error("the row is not in memory, and this read must not wait for the disk")]
    NotCached,
    #[error("the key-value engine failed: {0}")]
    Engine(String),
    /// The value of a row cannot be decoded.
    #[error("the catalog row with key {key:02x?} is broken")]
    Corrupt {
        key: Bytes,
        #[source]
        reason: RowError,
    },
    /// Two rows contradict each other: a bug, or rows that were lost.
    #[error("the catalog row with key {key:02x?} contradicts another row: {what}")]
    Contradiction {
        /// Key of one of the two rows.
        key: Bytes,
        what: &'static str,
    },
}

impl HasKind for ReadError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::NotCached | Self::Engine(_) | Self::UnknownFormat(_) => ErrorKind::Unavailable,
            Self::Corrupt { .. } | Self::Contradiction { .. } => ErrorKind::Corrupt,
        }
    }
}

type ScannedRow = Result<(Bytes, Bytes), ReadError>;

pub trait RowScan: Iterator<Item = ScannedRow> {
    /// Advances the scan while the next row's key begins with `prefix`. On the key-value engine, this costs at most a
    /// few row reads and one seek, even if it skips many rows.
    fn skip_prefix(&mut self, prefix: &[u8]);
}

impl<I: Iterator<Item = ScannedRow>> RowScan for Peekable<I> {
    fn skip_prefix(&mut self, prefix: &[u8]) {
        while self.next_if(|row| matches!(row, Ok((key, _)) if key.starts_with(prefix))).is_some() {}
    }
}

pub type Rows<'a> = Box<dyn RowScan + 'a>;

/// A consistent view of the rows of a shard.
///
/// An implementation that must not block returns [`ReadError::NotCached`] for a row that is only on disk. Commands and
/// queries then fail with this error at once, and the caller repeats them on a thread that may block.
///
/// Take it as `&dyn CatalogRead`. A generic reader would compile all commands and queries again in each calling crate.
pub trait CatalogRead {
    /// Reads the value of `key`.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ReadError>;
    /// Reads the rows with keys in `range`, ascending.
    fn scan<'a>(&'a self, range: Range<&[u8]>) -> Rows<'a>;
    /// Reads the rows with keys in `range`, descending.
    fn scan_back<'a>(&'a self, range: Range<&[u8]>) -> Rows<'a>;
}

/// Reads and decodes the row under `key`.
pub fn read_row<R: Row>(state: &dyn CatalogRead, key: &Bytes) -> Result<Option<R>, ReadError> {
    state.get(key)?.map(|value| decode_row(key, value)).transpose()
}

/// Decodes the value of the row under `key`.
pub(crate) fn decode_row<R: Row>(key: &Bytes, value: Bytes) -> Result<R, ReadError> {
    R::from_value(value).map_err(|reason| ReadError::Corrupt { key: key.clone(), reason })
}

/// Reads a row that must exist, because another row refers to it.
pub(crate) fn required_row<R: Row>(state: &dyn CatalogRead, key: &Bytes) -> Result<R, ReadError> {
    read_row(state, key)?.ok_or_else(|| ReadError::Contradiction {
        key: key.clone(),
        what: "another row refers to this row, but it does not exist",
    })
}

/// Reports that the row under `key` contradicts another one.
pub(crate) fn contradiction(key: &Bytes, what: &'static str) -> ReadError {
    ReadError::Contradiction { key: key.clone(), what }
}
