//! Every limit of the catalog, with its unit and its reason.

use cairn_types::MIB;

/// Number of blob entries in a run's own row, and in each overflow page of a long run. 64 entries take about 4 KiB,
/// which is one storage block.
pub const BLOBS_PER_PAGE: usize = 64;

/// Maximum number of blobs in a run. The largest body of one PUT or part is 5 GiB, which makes 1,280 blobs of 4 MiB.
pub const BLOBS_PER_RUN_MAX: usize = 2_048;

/// Maximum number of overflow pages of a run. The run's own row is not counted.
pub const PAGES_PER_RUN_MAX: usize = BLOBS_PER_RUN_MAX / BLOBS_PER_PAGE - 1;

/// Number of consecutive placement groups whose blob counts share one row. A row should be small, because publishing a
/// blob rewrites the row of the blob's group (16 counts take about 150 bytes). But there should also be few rows,
/// because publishing a long run touches almost every group.
pub const GROUPS_PER_COUNTS_ROW: u32 = 16;

/// Longest inline body in bytes. The configured inline limit is always lower.
pub const INLINE_BYTES_MAX: usize = MIB as usize;

/// Highest part number (S3).
pub const PART_NUMBER_MAX: u16 = 10_000;

/// Maximum number of appends to one object (S3: `TooManyParts`).
pub const APPENDS_MAX: u32 = 10_000;

/// Part number of the first append. Appends are numbered above all parts of an upload, so that collecting the unused
/// parts of the upload never removes an append.
pub const APPENDED_PART_FIRST: u16 = PART_NUMBER_MAX + 1;

/// Highest part number, including the parts that appends create.
pub const PART_ROW_NUMBER_MAX: u16 = PART_NUMBER_MAX + APPENDS_MAX as u16;

/// A repeated CompleteMultipartUpload searches this many versions of the key, newest first, for the version that the
/// first call made. We assume that fewer versions than this are written before the client retries.
pub const REPEATED_COMPLETE_VERSIONS_MAX: usize = 64;

/// Maximum number of changes to a version in one command. This is enough for one change of every kind.
pub const VERSION_CHANGES_MAX: usize = 8;

/// Maximum number of active access keys per user. The same limit applies to an account's own keys.
pub const ACTIVE_KEYS_PER_USER_MAX: usize = 2;

/// Maximum number of access keys, active or not, per user or account. It is small because one command reads them all.
pub const ACCESS_KEYS_PER_USER_MAX: usize = 16;

/// Smallest part in bytes, except for the last one (S3: `EntityTooSmall`).
pub const PART_BYTES_MIN: u64 = 5 * MIB;

/// Maximum number of registered sessions. Each costs a row in every shard, and a [`Fence`](crate::command::Fence) lists
/// all of them.
pub const SESSIONS_MAX: usize = 1_024;

/// Maximum number of replies kept for one session in one shard. A session with more outstanding requests gets
/// [`ErrorKind::Busy`](cairn_types::ErrorKind::Busy).
pub const REPLIES_PER_SESSION_MAX: usize = 4_096;

/// Maximum size of `SessionRow::blob_exceptions`. That set lists the blobs that a session may still publish although
/// their numbers are below `SessionRow::blob_floor`.
pub const FLOOR_EXCEPTIONS_MAX: usize = 4_096;

/// Maximum number of garbage rows that one `GarbageDone` command removes.
pub const GARBAGE_DONE_MAX: usize = 32;

/// Parts or uploads that one step of [`UnrollGarbage`](crate::command::UnrollGarbage) processes.
pub const UNROLL_STEP: usize = 64;

/// A step of [`UnrollGarbage`](crate::command::UnrollGarbage) takes no further part once it has processed this many
/// blobs. The limit is needed because the step reads every blob's entry to update the placement group counts.
pub const UNROLL_STEP_BLOBS: usize = BLOBS_PER_RUN_MAX;

/// Maximum number of feed rows that one `TrimFeed` command removes.
pub const FEED_TRIM_STEP: usize = 256;

/// Maximum number of feed rows for one bucket in one shard. A feed that reaches this limit is marked as broken, and its
/// readers must read the whole bucket again.
pub const FEED_ROWS_MAX: u64 = 1_000_000;

/// Maximum number of deleted buckets in one `ForgetBuckets` command. Each bucket takes up to three writes.
pub const BUCKETS_FORGOTTEN_MAX: usize = 512;

/// Maximum number of disks in one [`NoteDisks`](crate::command::NoteDisks).
pub const DISKS_NOTED_MAX: usize = 1_024;

/// Maximum number of revoked certificates in a cluster. Every process reads the whole list every few seconds, and this
/// limit keeps the list within 50 KB.
pub const REVOKED_CERTIFICATES_MAX: usize = 1_024;

/// Longest serial number of a certificate: 20 bytes in hexadecimal (RFC 5280).
pub const SERIAL_BYTES_MAX: usize = 40;

/// Maximum number of rows that one command writes. The worst cases are fencing every session, and overwriting a
/// maximum-length run with another. In the second case, each blob may change a different row of placement group counts.
pub const WRITES_PER_COMMAND_MAX: usize = 2 * BLOBS_PER_RUN_MAX + REPLIES_PER_SESSION_MAX + 512;

/// Rows that one query reads before it returns a partial answer. The caller continues from there.
pub const ROWS_PER_QUERY_MAX: usize = 10_000;

/// Maximum number of entries that one query returns, even if the caller asks for more.
pub const ENTRIES_PER_QUERY_MAX: usize = 1_000;

/// Limit on the number of counts in one answer to [`GroupCounts`](crate::query::GroupCounts), about 200 KiB. The counts
/// of most clusters fit in one answer.
pub const COUNTS_PER_ANSWER_MAX: usize = 16_384;

/// Limit on the number of blobs in one answer to [`ListRuns`](crate::query::ListRuns), about 500 KiB.
pub const LISTED_BLOBS_MAX: usize = 8_192;

/// Maximum number of stretches (contiguous byte ranges of a body) that one lookup returns. That is enough for the first
/// second of a download, and the answer still fits in one message.
pub const STRETCHES_PER_ANSWER_MAX: usize = 16;

/// Maximum number of blobs in one [`CheckBlobs`](crate::query::CheckBlobs).
pub const BLOBS_PER_CHECK_MAX: usize = 1_024;

/// Longest document in the root shard, in bytes. The placement maps are the largest.
pub const DOCUMENT_BYTES_MAX: usize = 4 * MIB as usize;

const _: () = assert!(GARBAGE_DONE_MAX * (PAGES_PER_RUN_MAX + 3) + REPLIES_PER_SESSION_MAX <= WRITES_PER_COMMAND_MAX);
const _: () = assert!(
    UNROLL_STEP * 6 + UNROLL_STEP_BLOBS + BLOBS_PER_RUN_MAX + REPLIES_PER_SESSION_MAX <= WRITES_PER_COMMAND_MAX
);
const _: () = assert!(3 * SESSIONS_MAX + REPLIES_PER_SESSION_MAX <= WRITES_PER_COMMAND_MAX);
const _: () = assert!(BLOBS_PER_RUN_MAX.is_multiple_of(BLOBS_PER_PAGE));
const _: () = assert!(APPENDS_MAX <= (u16::MAX - PART_NUMBER_MAX) as u32);
