//! Sizes of cells and blobs.

use cairn_types::{FRAGMENTS_MAX, KIB, MIB};

/// Size of a cell, except in a blob's last stripe. A read within one cell fetches at most this many bytes, and uses
/// only one disk. The cell's 16-byte digest adds 0.02 % of overhead.
pub const CELL_BYTES: usize = 64 * KIB as usize;

/// Usual size of a blob. Blobs are smaller when memory is scarce.
pub const BLOB_BYTES_DEFAULT: u64 = 16 * MIB;

/// Maximum size of a blob. This limits the number of digests per fragment, the memory per blob and the time that a disk
/// needs to write one fragment.
pub const BLOB_BYTES_MAX: u64 = 64 * MIB;

/// Maximum number of stripes in a blob. The largest blob has this many stripes if it has only one data fragment.
pub const STRIPES_MAX: u32 = (BLOB_BYTES_MAX / CELL_BYTES as u64) as u32;

// A fragment's payload starts on a 4 KiB boundary on disk. Each full cell in the payload must start on a 4 KiB boundary
// too.
const _: () = assert!(CELL_BYTES.is_multiple_of(4096));
const _: () = assert!(BLOB_BYTES_DEFAULT <= BLOB_BYTES_MAX);
const _: () = assert!(BLOB_BYTES_MAX.is_multiple_of(CELL_BYTES as u64));
// `cell_seed` packs stripe and index of a cell into 24 bits.
const _: () = assert!(STRIPES_MAX <= 1 << 16 && FRAGMENTS_MAX as u32 <= 1 << 8);
