//! Limits of a disk's fragment store.

use cairn_types::{GIB, KIB, MIB};

/// Default size of a segment on a device of 32 GiB or more.
pub const SEGMENT_BYTES_DEFAULT: u64 = GIB;

/// By default, a smaller device has room for this many segments. The reserve of two segments is then 6 % of the device.
pub const SEGMENTS_PER_DEVICE_MIN: u64 = 32;

/// Smallest default size of a segment. A segment must hold a fragment with its header, and a fragment can have 16 MiB.
pub const SEGMENT_BYTES_DEFAULT_MIN: u64 = 32 * MIB;

/// Smallest segment size: enough for a fragment of one cell and its record header, plus the segment's header and its
/// end marker (the seal).
pub const SEGMENT_BYTES_MIN: u64 = 128 * KIB;

/// Disk space reserved for the index. Space for two segments is reserved on top of this, for deletes and compaction.
pub const INDEX_RESERVE_BYTES: u64 = cairn_runtime::limits::KV_RESERVE_BYTES_MAX;

/// Default memory for cached leads (the headers of fragment records). A lead takes 16 bytes for each cell and about 150
/// bytes for its other fields.
pub const LEAD_CACHE_BYTES_DEFAULT: usize = 32 * MIB as usize;

/// Length of each read while a fragment is verified. A device needs long reads to reach its bandwidth.
pub const VERIFY_READ_BYTES: usize = 16 * cairn_erasure::limits::CELL_BYTES;

/// A read of at least this length bypasses the page cache, unless the same cells were read before. Many large objects
/// are read only once. Filling the cache with them would double the CPU time, and evict the popular objects.
pub const DIRECT_FIRST_READ_BYTES_MIN: usize = 256 * KIB as usize;

/// Maximum number of changes in one index batch.
pub const BATCH_CHANGES_MAX: usize = 1_024;

/// Maximum number of tombstones (records that delete a fragment) in one append.
pub const DELETES_PER_APPEND: usize = 4_096;

/// Maximum number of bytes that compaction has in the write queue, unless a single record is longer. This limits how
/// long a client's write waits behind compaction.
pub const COMPACTION_BYTES_IN_FLIGHT: u64 = MIB;

/// A compaction gives up on a segment after this many unreadable records. A failing device may need seconds for each
/// failed read.
pub const COMPACTION_FAILED_READS_MAX: usize = 16;

/// A segment is worth compacting if at most this percentage of its record bytes is live (still needed).
pub const COMPACTION_LIVE_PERCENT: u64 = 50;

/// Replaces `COMPACTION_LIVE_PERCENT` while the disk is short of space. Compaction then copies up to nine bytes to free
/// one byte.
pub const COMPACTION_LIVE_PERCENT_WHEN_SHORT: u64 = 90;

/// A scrub searches the index for the fragments in a damaged range. It reads this many rows at a time.
pub const SCRUB_ROWS_PER_READ: usize = 4_096;

/// Maximum number of attempts to read a fragment. A read is retried if compaction moves the fragment meanwhile.
pub const READ_TRIES_MAX: u32 = 4;

/// Maximum number of sessions for which a disk stores a lowest accepted blob number. The same limit applies to the
/// placement groups for which it stores a lowest accepted epoch.
pub const BOUNDS_ENTRIES_MAX: usize = 65_536;
