//! The limits of tiers. Numbers of calls count for one tier in one process.

use std::time::Duration;

use cairn_types::{KIB, MIB};

/// Age at which a process reads the list of tiers again.
pub const TIER_LIST_AGE_MAX: Duration = Duration::from_secs(1);
/// Longest wait for the list of tiers.
pub(crate) const TIER_LIST_WAIT_MAX: Duration = Duration::from_secs(10);

/// Longest wait of an S3 client for the first bytes from a tier, retries included. After 5 s the gateway sends the
/// status 200 for a slow copy, and could no longer answer 503.
pub(crate) const FIRST_BYTES_WAIT_MAX: Duration = Duration::from_secs(4);
/// Longest time for one step of a probe, for which an operator waits.
pub(crate) const PROBE_STEP_MAX: Duration = Duration::from_secs(15);
/// Age at which the object of an interrupted probe is deleted by the next probe.
pub(crate) const PROBE_AGE_MAX_MILLIS: u64 = 3_600_000;

/// Time for which one raise of the owner record covers the moves and deletes of a process. A raise costs six calls.
pub(crate) const OWNER_BATCH: Duration = Duration::from_secs(2);
/// Longest time between two raises while unused objects wait on a tier.
pub(crate) const GARBAGE_RAISE_PAUSE: Duration = Duration::from_secs(3_600);
/// Listings in one raise. It takes two, and more after a crash or if other replicators raise at the same time.
pub(crate) const OWNER_ROUNDS_MAX: usize = 10;
/// Replaced stamps on a tier. If the server refuses to delete them, no further stamp is written.
pub(crate) const REPLACED_STAMPS_MAX: usize = 16;

/// Reads of S3 clients in flight. Each holds a connection and about 0.5 MiB.
pub(crate) const CLIENT_READS_MAX: usize = 128;
/// Longest wait for one of those places.
pub(crate) const CLIENT_QUEUE_WAIT_MAX: Duration = Duration::from_secs(1);
/// Background calls of each kind in flight: uploads, downloads, and others. Many moves raise the first two.
pub(crate) const BACKGROUND_CALLS_MAX: usize = 16;
/// Uploads in flight for each move that the setting `lifecycle-moves` allows, and as many downloads. Two buckets move
/// to a class at a time.
pub(crate) const TRANSFERS_PER_MOVE: usize = 2;
/// Parts of one object that are sent at the same time, so that one connection does not bound a large move.
pub(crate) const PARTS_AT_ONCE: usize = 4;
/// Lowest bandwidth of a process in bytes per second. At this rate each upload sends a segment every 16 s, and AWS
/// closes a connection that is idle for 20 s.
pub const BANDWIDTH_MIN: u64 = 64 * KIB;
/// A transfer may be this far ahead of its bandwidth, so that fast transfers do not sleep for each segment.
pub(crate) const BANDWIDTH_BURST: Duration = Duration::from_millis(50);

/// Encrypted segments in the smallest part of a multipart upload: 16 MiB. A smaller object is sent in one request.
pub(crate) const PART_SEGMENTS_MIN: u64 = if cfg!(test) { 2 } else { 256 };
/// S3's limit for the parts of one upload.
pub(crate) const PARTS_MAX: u64 = 10_000;
/// Longest encrypted label of an object. The label of a version with 20,000 parts and appends is shorter.
pub const LABEL_BYTES_MAX: usize = 8 * MIB as usize;
/// Bytes that are read from the end of an object in the hope that they hold the whole label.
pub(crate) const LABEL_GUESS_BYTES: usize = 4 * KIB as usize;

/// Lost objects that one step of a verification reports.
pub(crate) const VERIFIED_LOSSES_MAX: usize = 100;

/// Longest wait for a shard. It covers an election.
pub(crate) const SHARD_CALL_MAX: Duration = Duration::from_secs(30);

/// Time between two signs of life of a move.
pub(crate) const INTENT_RENEWAL: Duration = Duration::from_secs(60);

/// After this time without a sign of life, the job gives a move up, or takes a recall over.
pub const MOVE_SILENCE_MAX: Duration = Duration::from_secs(300);

/// Objects on which one chore of the job works at once. Each copy holds a few blobs in memory.
pub(crate) const OBJECTS_AT_ONCE: usize = 8;

/// Rows that a chore takes from a shard at once. A tier that is down costs this many failed calls.
pub(crate) const ROWS_PER_PAGE: u32 = 64;

/// Failed restores that the job remembers, in order to go on with the others. Each takes about 50 bytes.
pub(crate) const RESTORES_SKIPPED_MAX: usize = 10_000;

/// Time between two looks for new restores and expired copies, which clients notice.
pub(crate) const JOB_TICK: Duration = Duration::from_secs(1);

/// Time between two looks at the other queues. A look costs one query for each shard.
pub(crate) const CHORE_PAUSE: Duration = Duration::from_secs(5);

/// Time after which failed work is tried again.
pub(crate) const CHORE_RETRY_PAUSE: Duration = Duration::from_secs(10);

/// The same for the download of an object that the tier has lost or changed.
pub(crate) const DAMAGED_RETRY_PAUSE: Duration = Duration::from_secs(3_600);

/// Such objects that the job remembers, with their errors. Further ones get the shorter pause.
pub(crate) const DAMAGED_OBJECTS_MAX: usize = 10_000;

/// Time between two listings of a whole tier. Providers charge for listings.
pub(crate) const AUDIT_PAUSE: Duration = Duration::from_secs(24 * 3_600);

/// The same after a listing that failed or showed a loss.
pub(crate) const AUDIT_RETRY_PAUSE: Duration = Duration::from_secs(3_600);

/// A step of `check-restore` or `tier check` takes no further objects once it has lasted this long.
pub(crate) const CHECK_STEP_TIME: Duration = Duration::from_secs(60);

/// Time between two calls that ask whether a tier answers. Providers charge for each call.
pub(crate) const REACH_PAUSE: Duration = Duration::from_secs(60);

/// Longest time for which a failed read waits until its loss is stored. The storing goes on afterwards.
pub(crate) const MARK_WAIT_MAX: Duration = Duration::from_secs(1);

/// Tasks of one process that store the losses which reads have found, for all tiers together.
pub(crate) const MARKS_AT_ONCE: usize = 2 * CLIENT_READS_MAX;

/// The same for the tasks that look for a mark after a successful read. A further read leaves its mark as it is.
pub(crate) const RECHECKS_AT_ONCE: usize = 32;

/// Versions of one object that a key without the right to list them deletes in one attempt.
pub(crate) const UNLISTED_VERSIONS_MAX: usize = 8;

/// Bytes that the scrub of a tier reads in a day, unless the operator says otherwise. Providers bill downloads, so the
/// default is the same for a tier of any size.
pub(crate) const SCRUB_BUDGET_DEFAULT: u64 = 1_024 * MIB;

/// The same for an archive, whose provider usually also bills the retrieval.
pub(crate) const ARCHIVE_SCRUB_BUDGET_DEFAULT: u64 = 128 * MIB;

/// Shortest time between two rounds of the scrub, so that a small tier is not downloaded every day.
pub(crate) const SCRUB_INTERVAL_DEFAULT_MILLIS: u64 = 30 * 86_400_000;

/// Least part of the budget that one read spends. So the budget also bounds the number of requests.
pub(crate) const SCRUB_CHARGE_MIN: u64 = 128 * KIB;

/// Bytes that the scrub reads before it stores its progress.
pub(crate) const SCRUB_BATCH_BYTES: u64 = 64 * MIB;

/// Longest version id that a row keeps. This is S3's limit.
pub(crate) const VERSION_ID_BYTES_MAX: usize = 1_024;
