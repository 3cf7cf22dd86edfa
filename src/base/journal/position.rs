//! Positions of files and records in a journal.

use std::fmt;

/// Id of a journal file. Ids grow and are never used twice, even if the disk space is reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct FileId(pub u64);

impl FileId {
    /// Returns the id after this one.
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "f{}", self.0)
    }
}

/// A byte position in a journal. A later append has a greater position.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct Position {
    pub file: FileId,
    /// Bytes from the beginning of the file.
    pub offset: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.file, self.offset)
    }
}

/// The location of one record. It contains everything needed to read any part of the record with a single read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct RecordPlace {
    /// Start of the record's frame, the header that the journal puts before each record.
    pub position: Position,
    /// Start of the flush (the synced write) that contains the record. A sequential read of the file can begin there.
    /// Not needed to read the record itself.
    pub flush_offset: u64,
    pub head_len: u32,
    /// Start of the payload in the same file.
    pub payload_offset: u64,
    pub payload_len: u32,
}

impl RecordPlace {
    /// Returns the offset just past the end of the record.
    pub const fn end(&self) -> u64 {
        self.payload_offset + self.payload_len as u64
    }

    /// Returns the length from the beginning of the frame to the end of the payload.
    pub const fn len(&self) -> u64 {
        self.end() - self.position.offset
    }

    /// Returns `false`: every record has at least a frame.
    pub const fn is_empty(&self) -> bool {
        false
    }
}
