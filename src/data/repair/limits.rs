//! Limits and timeouts of the garbage collector, the filler and the healer.

use std::time::Duration;

use cairn_catalog::limits::{BLOBS_PER_CHECK_MAX, BLOBS_PER_PAGE, ENTRIES_PER_QUERY_MAX};
use cairn_metadata::limits::{LEASE, RENEW_INTERVAL};
use cairn_storage::limits::LIST_FRAGMENTS_MAX;

/// Default pause between checks of the garbage tables. A check costs one read in each shard, and frequent checks free
/// disk space sooner.
pub const GARBAGE_INTERVAL_DEFAULT: Duration = Duration::from_secs(15);

/// Default pause between sweeps of the disks. A sweep looks for orphans (fragments that nothing references). Orphans
/// are rare: only a crash or a failure leaves them behind.
pub const SWEEP_INTERVAL_DEFAULT: Duration = Duration::from_secs(3_600);

/// Longest pause between sweeps of a cluster's only disk while that disk is unchanged. Such a sweep could still find
/// garbage whose row was deleted while the disk did not answer.
pub const UNCHANGED_SWEEP_INTERVAL: Duration = Duration::from_hours(24);

/// Default number of fragments that the background task checks or deletes per second and disk. At this rate a disk with
/// a million fragments is swept in less than ten minutes.
pub const FRAGMENTS_PER_SECOND_DEFAULT: u32 = 2_000;

/// Default minimum time to keep new garbage, because a read in progress might still need it. After this
/// time, every live session has reported such reads.
pub const READER_GRACE_DEFAULT: Duration = Duration::from_secs(12);

/// Longest time for which garbage waits for open reads.
pub const READERS_AWAITED_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Interval at which the collector notes each shard's log index. The age of garbage is computed from these notes, so
/// this interval is the precision of [`READERS_AWAITED_MAX`].
pub const AWAITED_MARK_SPACING: Duration = Duration::from_secs(3_600);

/// Longest wait for the answer of a disk. A slower disk counts as down.
pub const DISK_CALL_MAX: Duration = Duration::from_secs(10);

/// Longest wait for the answer of a shard: longer than an election.
pub const SHARD_CALL_MAX: Duration = Duration::from_secs(15);

/// Longest wait for the root shard to say when the oldest open reads began. A new leader knows this only after `LEASE`:
/// by then every live session has renewed itself and reported its reads.
pub const OLDEST_READS_MAX: Duration = LEASE.saturating_add(SHARD_CALL_MAX);

/// Garbage rows per query. Each row comes with the first blobs of its run, so an answer is about half a MiB.
pub const GARBAGE_ROWS_PER_PAGE: u32 = 128;

/// The garbage row of an upload or bucket is split into one row per run, in steps. One round of garbage collection does
/// at most this many steps for one row. The next round continues the work. The largest possible upload takes 157 steps.
pub const UNROLL_STEPS_MAX: u32 = 4_096;

/// The collector gathers about this many fragments of garbage runs in one batch, then deletes them. A batch can be
/// larger, because a run is always added whole.
pub const FRAGMENTS_PER_BATCH: usize = 16_384;

/// Fragments in one call to a disk.
pub const FRAGMENTS_PER_CALL: usize = 1_000;

/// Fragments that a disk reads back in one call. Even with the largest fragments, the call takes less than
/// [`DISK_CALL_MAX`].
pub const FRAGMENTS_PER_VERIFY: usize = 8;

/// Disks that one process sweeps at the same time when it is told to sweep the whole cluster.
pub const SWEEPS_AT_ONCE: usize = 4;

/// Degraded runs (runs in which a blob lacks a fragment) per query.
pub const DEGRADED_PER_PAGE: u32 = 128;

/// Pages of degraded runs that the background task checks in a shard before it moves on to the next shard.
pub const DEGRADED_PAGES_PER_TURN: u32 = 16;

/// Time limit for one background check of the garbage tables.
pub const GARBAGE_TURN_MAX: Duration = Duration::from_secs(3_600);

/// Time limit for one background sweep of the disks.
pub const SWEEP_TURN_MAX: Duration = Duration::from_secs(24 * 3_600);

/// The collector's jobs are overdue after this many of their longest passes and pauses without a success.
pub const OVERDUE_TURNS: u32 = 2;

/// Places that a node fills at the same time. Each reads from other disks of its group.
pub const FILLS_AT_ONCE: usize = 4;

/// Maximum number of places that a node retries at the same time, as long as other places wait for their first attempt.
/// The number is below `FILLS_AT_ONCE`, so places whose blobs cannot be rebuilt never occupy all filling tasks.
pub const RETRIES_AT_ONCE: usize = FILLS_AT_ONCE / 2;

/// Minimum time for which a node works on a place before it switches to more endangered places. Switching is costly,
/// because each new attempt reads the disks' fragment lists from the beginning.
pub const FILL_TURN_MIN: Duration = Duration::from_secs(60);

/// The search for the owner of a lost blob looks at this many versions of an object, newest first. The check after a
/// restore also uses this number as its page size when it lists versions.
pub const VERSIONS_SEARCHED_MAX: u32 = 100;

/// Fragments that are rebuilt at the same time in one place. Their writes share a sync.
pub const RESTORES_AT_ONCE: usize = 8;

/// Memory for all rebuilds of a node. Each keeps the entire new fragment in memory, and up to `WINDOWS_AT_ONCE` windows
/// of the fragments that it reads. A full blob in 4 + 2 takes 12 MiB.
pub const RESTORE_MEMORY_BYTES: u64 = 96 << 20;

/// Bytes of free buffers that a node keeps for the cells of later rebuilds: two fragments of a full blob in 4 + 2.
pub const RESTORE_POOL_BYTES: usize = 8 << 20;

/// Windows of `RESTORE_STRIPES` stripes that one rebuild reads at the same time.
pub const WINDOWS_AT_ONCE: usize = 2;

/// Commands about missing fragments that one task sends at the same time. They share a sync of the shard's log.
pub const NOTES_AT_ONCE: usize = 16;

/// Shortest pause between two regular audits of a node's disks. If all digests agree, an audit reads no device.
pub const AUDIT_INTERVAL: Duration = Duration::from_secs(300);

/// The pause after a regular audit is at least this many times as long as the audit took.
pub const AUDIT_PAUSE_FACTOR: u32 = 20;

/// First pause before an incomplete audit goes on. It is short, because the nodes of a cluster often start together.
pub const AUDIT_RETRY_MIN: Duration = Duration::from_millis(250);

/// The pause doubles up to this length.
pub const AUDIT_RETRY_MAX: Duration = Duration::from_secs(8);

/// Number of times that differing digests are fetched before the lists are compared. Writes in flight make digests
/// differ for a moment.
pub const DIGEST_SAMPLES: u32 = 4;

/// Pause between two such samples: longer than most writes.
pub const DIGEST_SAMPLE_PAUSE: Duration = Duration::from_millis(100);

/// Time that an audit gives a write in flight to end. After that, the audit rebuilds the write's absent fragment.
pub const STAGED_WAIT: Duration = Duration::from_secs(2);

/// One step of `heal verify --read` takes no further runs once it has lasted this long.
pub const VERIFY_STEP_TIME: Duration = Duration::from_secs(30);

/// Attempts to have a busy disk read fragments back, before a verification fails.
pub const VERIFY_ATTEMPTS_MAX: u32 = 4;

/// Stripes that are read from the other disks at once: 1 MiB of each fragment.
pub const RESTORE_STRIPES: u32 = 16;

/// How long an idle filling task sleeps before it looks for work again.
pub const FILL_PAUSE: Duration = Duration::from_secs(1);

/// Pause before a place that could not be filled is tried again. By then a missing disk may be back.
pub const FILL_RETRY: Duration = Duration::from_secs(10);

/// Longest wait for the root shard's answer to a storage node's report. A timeout is harmless, because the next report
/// repeats the information.
pub const REPORT_WAIT_MAX: Duration = Duration::from_secs(5);

/// Time between two plans of the healer. It is short enough that operators see the number of endangered blobs within
/// ten seconds of a failure.
pub const HEAL_INTERVAL: Duration = Duration::from_secs(2);

/// Longest time for one plan of the healer: longer than a Raft election.
pub const HEAL_TURN_MAX: Duration = Duration::from_secs(15);

/// Longest wait for the counts of all shards. It is short enough to leave time for the rest of the healer's turn.
pub const COUNTS_WAIT_MAX: Duration = Duration::from_secs(5);

/// Default time to wait for a missing disk before its data is rebuilt elsewhere. Most missing disks are back after a
/// restart of their node.
pub const REBUILD_AFTER_DEFAULT: Duration = Duration::from_secs(15 * 60);

/// If a disk refuses writes for this long, other disks take over its places that lack fragments. The healer does not
/// act at once, because a move discards the work done so far, and most stalled or full disks recover within seconds.
pub const WRITES_REFUSED_MAX: Duration = Duration::from_secs(60);

/// Repairs that make no progress for this long stop holding back the moves that even out the disks. In this time a node
/// tries a place three times ([`FILL_RETRY`]).
pub const REPAIR_IDLE_MAX: Duration = Duration::from_secs(30);

/// Maximum number of places that one plan moves. The map that gateways fetch changes at most once for each plan.
pub const MOVES_PER_TURN_MAX: usize = 1_024;

/// Maximum number of places that are being filled at the same time in the whole cluster.
pub const PLACES_FILLING_MAX: usize = 65_536;

/// Time over which the rate of rebuilding is measured.
pub const RATE_WINDOW: Duration = Duration::from_secs(60);

/// Runs per query when all blobs are compared with the disks.
pub const RUNS_PER_PAGE: u32 = 256;

/// After a metadata restore, a check compares the metadata with the disks, step by step. A step ends when it has seen
/// this many unreadable blobs. The limit bounds the memory for these blobs. It is high because every step with
/// unreadable blobs lists all disks once.
pub const UNREADABLE_PER_STEP_MAX: usize = 20_000;

/// Like `UNREADABLE_PER_STEP_MAX`, but in bytes of the unreadable blobs. A step might need to copy all these bytes,
/// which takes a quarter of an hour at 20 MB/s.
pub const UNREADABLE_BYTES_PER_STEP_MAX: u64 = 16 << 30;

/// The check after a restore works in steps. A step takes no further runs once it has lasted this long.
pub const CHECK_STEP_TIME: Duration = Duration::from_secs(600);

/// The check after a restore searches whole buckets for renamed objects. This is the time limit of that search in one
/// step. The search also ends when only this much time is left until the step's deadline. The search is needed because
/// a lost blob knows only the key that its object had before the rename.
pub const RENAMED_SEARCH_TIME: Duration = Duration::from_secs(300);

/// Maximum number of failures that a report lists. Further failures are only counted.
pub const FAILURES_NAMED_MAX: usize = 64;

const _: () = assert!(FRAGMENTS_PER_CALL <= BLOBS_PER_CHECK_MAX && FRAGMENTS_PER_CALL <= LIST_FRAGMENTS_MAX);
const _: () = assert!(GARBAGE_ROWS_PER_PAGE as usize <= ENTRIES_PER_QUERY_MAX && BLOBS_PER_PAGE <= 64);
const _: () = assert!(READER_GRACE_DEFAULT.as_secs() >= 2 * RENEW_INTERVAL.as_secs());
