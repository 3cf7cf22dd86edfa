//! The memory budget for uploads of tar archives. The files of an archive take up memory until they are published.
//!
//! An account may hold at most half of the memory, so that its stalled uploads leave memory for other accounts. If no
//! memory is free, an upload fails. It does not wait, because two uploads could each wait for the other's memory for
//! ever.

use std::collections::BTreeMap;

use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_s3::archive::invalid_archive;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, KIB};
use parking_lot::Mutex;

pub(crate) struct ArchiveMemory {
    budget: ByteBudget,
    account_bytes_max: u64,
    /// Bytes that each account holds now.
    held: Mutex<BTreeMap<AccountId, u64>>,
}

/// The memory that one archive has reserved. The memory is released when this value is dropped.
pub(crate) struct ArchiveRoom<'a> {
    memory: &'a ArchiveMemory,
    account: AccountId,
    bytes: u64,
    permits: Vec<BytePermit>,
}

impl ArchiveMemory {
    pub(crate) fn new(bytes: u64) -> Self {
        Self {
            budget: ByteBudget::new(bytes).shown_as("archive_bytes"),
            account_bytes_max: bytes / 2,
            held: Mutex::default(),
        }
    }

    pub(crate) fn room_for(&self, account: AccountId) -> ArchiveRoom<'_> {
        ArchiveRoom { memory: self, account, bytes: 0, permits: Vec::new() }
    }
}

impl ArchiveRoom<'_> {
    /// Reserves further bytes.
    ///
    /// # Errors
    /// `InvalidRequest` if the archive could never fit; `SlowDown` if other archives hold the memory.
    pub(crate) fn reserve(&mut self, bytes: u64) -> Result<(), S3Error> {
        // The budget counts in whole KiB.
        let (memory, bytes) = (self.memory, bytes.next_multiple_of(KIB));
        if self.bytes + bytes > memory.account_bytes_max {
            return Err(invalid_archive("it has too many files. Split it, or raise the server's archive-memory"));
        }
        let mut held = memory.held.lock();
        let of_account = held.entry(self.account).or_default();
        if *of_account + bytes > memory.account_bytes_max {
            return Err(S3ErrorCode::SlowDown.into());
        }
        self.permits.push(memory.budget.try_take(bytes).ok_or(S3ErrorCode::SlowDown)?);
        *of_account += bytes;
        self.bytes += bytes;
        Ok(())
    }

    /// Returns whether more than three quarters of the budget are free. If so, small files are stored with the
    /// metadata, which keeps their bytes in memory until they are published. If not, small files are written as
    /// fragments, like large files, to save memory.
    pub(crate) fn is_plentiful(&self) -> bool {
        self.memory.budget.free_bytes() > self.memory.account_bytes_max / 2 * 3
    }
}

impl Drop for ArchiveRoom<'_> {
    fn drop(&mut self) {
        let mut held = self.memory.held.lock();
        let left = held.remove(&self.account).unwrap_or(0) - self.bytes;
        if left > 0 {
            held.insert(self.account, left);
        }
    }
}
