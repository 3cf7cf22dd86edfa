//! Settings of a journal.

use std::fmt;
use std::sync::Arc;

use cairn_runtime::disk::SECTOR_BYTES;
use cairn_types::{GIB, MIB};

use crate::limits::{FILE_BYTES_MIN, FIRST_BYTES_DEFAULT, GROWTH_BYTES_MAX};

/// Verifies a payload against the digests that the caller put into the record's head (`RecordPayload::Covered`). The
/// parameters are the record's kind, head and payload. The journal calls this function whenever it reads such a record
/// with its payload. Recovery also uses it, to find records that a crash left incomplete.
pub type PayloadCheck = Arc<dyn Fn(u16, &[u8], &[u8]) -> bool + Send + Sync>;

/// Whether an append may use the reserve: the last `JournalOptions::reserve_bytes` of free space on the device.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reserve {
    /// Refuse the append as full if it would reduce the free space below the reserve.
    Keep,
    /// Use the reserve. This is for appends that must work on a full disk, such as deletes, compaction and Raft votes.
    Use,
}

/// How to open a *fenced* journal, which is a journal that refuses all appends because a write or sync failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnFence {
    /// Keep the fence: the journal can be read but not written.
    Keep,
    /// Discard everything not known to be synced, remove the fence and allow writes. Use this only on the request of an
    /// administrator, such as `cairn admin disk admit`.
    Lift,
    /// Act as if the journal were fenced, even if it is not. No byte of its files changes then.
    Assume,
}

#[derive(Clone)]
pub struct JournalOptions {
    /// Folder of the journal on the disk.
    pub folder: String,
    /// Identifies the kind of journal (segments or Raft log). Stored in every file header. A file with another number
    /// is reported as damage.
    pub purpose: u16,
    /// Maximum size of a file.
    pub file_bytes: u64,
    /// Size of a new file. It is small, so that a small journal takes little space. When a file is full, its size is
    /// doubled, but it grows by at most [`GROWTH_BYTES_MAX`] in one step.
    pub first_bytes: u64,
    /// Maximum number of *spares*: files that are no longer needed but are kept for reuse. Overwriting their space is
    /// twice as fast as writing a new file.
    pub spares_max: usize,
    /// Number of bytes that must stay free on the device after an append with [`Reserve::Keep`]. Spare files are
    /// deleted when free space falls below this value.
    pub reserve_bytes: u64,
    /// Verifies payloads whose digests are in the head.
    pub payload_check: PayloadCheck,
    pub on_fence: OnFence,
}

impl JournalOptions {
    /// Returns the options for the segments of a disk: files of up to 1 GiB, with space for two of them in reserve.
    pub fn for_segments(payload_check: PayloadCheck) -> Self {
        Self {
            folder: "segments".into(),
            purpose: 1,
            file_bytes: GIB,
            first_bytes: FIRST_BYTES_DEFAULT,
            spares_max: 4,
            reserve_bytes: 2 * GIB,
            payload_check,
            on_fence: OnFence::Keep,
        }
    }

    /// Returns the options for the Raft log of a metadata node: files of up to 64 MiB.
    pub fn for_logs() -> Self {
        Self {
            folder: "log".into(),
            purpose: 2,
            file_bytes: 64 * MIB,
            first_bytes: FIRST_BYTES_DEFAULT,
            spares_max: 2,
            reserve_bytes: 0,
            // The Raft log never uses `RecordPayload::Covered`: the journal computes the digests of all its payloads.
            // So this check is never needed, and simply rejects everything.
            payload_check: Arc::new(|_, _, _| false),
            on_fence: OnFence::Keep,
        }
    }

    /// Returns whether `file_bytes` is a multiple of the sector size and large enough for a record.
    pub(crate) fn is_sound(&self) -> bool {
        self.file_bytes >= FILE_BYTES_MIN && self.file_bytes.is_multiple_of(SECTOR_BYTES)
    }

    /// Returns the new size for a file that has `allocated` bytes (0 for a new file) and must hold `end` bytes. Adds
    /// space for later records. Returns `None` if `end` is beyond the largest file size.
    pub(crate) fn grown(&self, allocated: u64, end: u64) -> Option<u64> {
        let growth = allocated.min(GROWTH_BYTES_MAX).max(self.first_bytes);
        let sectors = allocated.saturating_add(growth).max(end).checked_next_multiple_of(SECTOR_BYTES)?;
        (end <= self.file_bytes).then_some(sectors.min(self.file_bytes))
    }
}

impl fmt::Debug for JournalOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("folder", &self.folder)
            .field("purpose", &self.purpose)
            .field("file_bytes", &self.file_bytes)
            .finish_non_exhaustive()
    }
}
