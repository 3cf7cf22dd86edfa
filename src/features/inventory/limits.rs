//! The limits of inventory reports.

/// Reports that one walk writes. Each needs a compressor of about 300 KiB. Further reports wait for the next walk.
pub const REPORTS_AT_ONCE_MAX: usize = 16;
/// Bytes in the unwritten data files of one walk, at which it needs a checkpoint. One page may be added on top.
pub const BUFFERED_BYTES_MAX: usize = 16 << 20;
/// Bytes of uncompressed rows that the Parquet reports of one walk collect for their next row groups.
pub const ROW_GROUPS_BYTES_MAX: usize = 4 << 20;
/// Versions until the first checkpoint of a report. The number doubles with each data file. So a crash repeats at most
/// about half of the work, and a large report gets large files.
pub const FIRST_CHECKPOINT_VERSIONS: u64 = 10_000;
/// Attempts in a day for a report that keeps failing. An attempt can cost a whole walk.
pub const ATTEMPTS_A_DAY: u32 = 24;
/// Data files of all reports of one walk. Each takes up to 43 bytes of the state, which must stay below 1 MiB.
pub const FILES_MAX: usize = 16_000;
/// Length of the reason for a failure. The state can hold one for each of 1,000 configurations.
pub const REASON_BYTES_MAX: usize = 200;
/// Failed reports of one bucket that `cairn admin job list` names. The log names all.
pub const FAILURES_SHOWN_MAX: usize = 3;
