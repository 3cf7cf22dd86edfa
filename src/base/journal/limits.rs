//! Limits of the journal. A *flush* is one synced write of one or more records. A record consists of a *frame* (the
//! journal's own header), the caller's *head* and a payload.

use std::time::Duration;

use cairn_runtime::disk::SECTOR_BYTES;
use cairn_types::{KIB, MIB};

/// A payload of at least this length starts at a sector boundary and is written without a copy. Smaller payloads are
/// copied directly behind their head, because aligning them could waste two sectors on padding.
pub const ALIGNED_PAYLOAD_BYTES_MIN: usize = 64 * KIB as usize;

/// Maximum payload of one record. This is the largest possible fragment: a blob of maximum size with only one data
/// fragment.
pub const PAYLOAD_BYTES_MAX: usize = 64 * MIB as usize;

/// Largest head of one record. Bounds the memory that recovery and reads need for one frame.
pub const HEAD_BYTES_MAX: usize = 16 * MIB as usize;

/// Once a flush has this many bytes, the writer adds no more appends to it. Otherwise the first append of the flush
/// would have to wait for a long write.
pub const FLUSH_BYTES_TARGET: u64 = 8 * MIB;

/// Maximum total size of the appends that are queued or being written. This is the last resort: the caller's own limits
/// should be lower.
pub const QUEUE_BYTES_MAX: u64 = 512 * MIB;

/// Maximum number of appends in the queue.
pub const QUEUE_APPENDS_MAX: usize = 65_536;

/// Maximum number of records in one append.
pub const APPEND_RECORDS_MAX: usize = 65_536;

/// Smallest file: a header, one flush and the end marker (the seal).
pub const FILE_BYTES_MIN: u64 = 4 * SECTOR_BYTES;

/// Default size of a new file. It is small, so that an almost empty server needs little space. From this size a file
/// grows to 1 GiB in about twenty steps.
pub const FIRST_BYTES_DEFAULT: u64 = MIB;

/// Maximum number of bytes by which a file grows in one step, unless a single append needs more. Several journals on
/// one device may grow at the same time. With this limit, they use only a small part of the space that is reserved for
/// deletes and compaction.
pub const GROWTH_BYTES_MAX: u64 = 64 * MIB;

/// Number of flushes between two checks of the device's free space.
pub const SPACE_CHECK_FLUSHES: u32 = 64;

/// Pause between two attempts to write an append that waits for space or file descriptors.
pub const SHORTAGE_PAUSE: Duration = Duration::from_millis(500);

/// Size of one read when a file is scanned for its headers only. It is large enough to cover several small flushes, and
/// small enough to skip most of a large payload.
pub const WALK_WINDOW_BYTES: usize = 64 * KIB as usize;

/// Size of one read when a file is read from start to end with its payloads.
pub const REPLAY_WINDOW_BYTES: usize = MIB as usize;

const _: () = assert!(ALIGNED_PAYLOAD_BYTES_MIN as u64 >= SECTOR_BYTES);
const _: () = assert!(FLUSH_BYTES_TARGET <= QUEUE_BYTES_MAX);
const _: () = assert!(PAYLOAD_BYTES_MAX as u64 + HEAD_BYTES_MAX as u64 <= QUEUE_BYTES_MAX);
