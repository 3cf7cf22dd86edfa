//! The limits of migrations, each with its unit and its reason.

use std::time::Duration;

/// Longest wait for a shard. It covers an election.
pub(crate) const CATALOG_WAIT_MAX: Duration = Duration::from_secs(10);

/// Attempts to change a document or a place that others change at the same time.
pub(crate) const CHANGE_ATTEMPTS_MAX: usize = 20;

/// Buckets on which `start` and `status` work at once.
pub(crate) const BUCKETS_AT_ONCE: usize = 8;

/// Time after which the job completes a `start` whose gateway has crashed.
pub(crate) const START_GRACE: Duration = Duration::from_secs(20);

/// Pause between two looks of a replicator at the list of migrations, and at an idle migration.
pub(crate) const LOOK_PAUSE: Duration = Duration::from_millis(500);

/// The same for a migration whose pass is under way. A free range waits this long for a replicator.
pub(crate) const BUSY_LOOK_PAUSE: Duration = Duration::from_millis(200);

/// Shortest pause between looks for each migration that exists. So a replicator makes at most 50 idle looks a second.
pub(crate) const LOOK_PAUSE_PER_BUCKET: Duration = Duration::from_millis(20);

/// Pause between two checks of who answers at the source's address, while a pass runs.
pub(crate) const SOURCE_CHECK_PAUSE: Duration = Duration::from_secs(60);

/// The same while the pass fails, or is stopped because the address leads to a wrong store.
pub(crate) const TROUBLED_SOURCE_CHECK_PAUSE: Duration = Duration::from_secs(3);

/// Time for which a replicator without the folder waits for another one to take the lead, before it reports the folder.
pub(crate) const LEADER_WAIT: Duration = Duration::from_secs(3);

/// The pause after a failure doubles from the first value to the second.
pub(crate) const RETRY_PAUSE_FIRST: Duration = Duration::from_millis(100);
pub(crate) const RETRY_PAUSE_MAX: Duration = Duration::from_secs(5);

/// Attempts in one pass for a key whose body is cut, corrupt or changing, or which fails while the source serves other
/// objects. The pass then sets the key aside.
pub(crate) const KEY_ATTEMPTS_MAX: u32 = 5;

/// The pause after a pass is this multiple of its length, so that repeated passes use the source a fifth of the time.
pub(crate) const PASS_PAUSE_FACTOR: u32 = 4;
pub(crate) const PASS_PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// Shortest pause after a pass. It doubles after each pass that has changed nothing, up to 16 minutes.
pub(crate) const PASS_PAUSE_MIN: Duration = Duration::from_secs(30);
pub(crate) const PASS_PAUSE_DOUBLINGS_MAX: u32 = 5;

/// Time without a successful look after which the job is overdue.
pub(crate) const OVERDUE_AFTER: Duration = Duration::from_secs(3_600);

/// Migrations from one remote on which a replicator works at once. Each remote has its own turns, so a remote that
/// hangs delays no other.
pub(crate) const TURNS_PER_REMOTE: usize = 4;

/// While another migration waits for the remote, a turn begins no key after this time.
pub(crate) const TURN: Duration = Duration::from_secs(15);

/// Ranges that one turn lists at once. Each holds two pages of the source, and one of each local table.
pub(crate) const WALKS_PER_TURN: usize = 3;

/// Keys in flight in one turn. At a round trip of 100 ms, they allow 640 small objects a second.
pub(crate) const KEYS_PER_TURN: u64 = 64;

/// Bytes of the keys in flight in one turn.
pub(crate) const BYTES_PER_TURN: u64 = 256 << 20;

/// A key counts with at most this fraction of those bytes, because a large body is streamed. With 16 or 32, a
/// migration on one machine is no faster: large objects wait for the disk.
pub(crate) const LARGE_KEYS_PER_TURN: u64 = 8;

/// The same under a limit of bandwidth. More large bodies would only lose more bytes at a restart.
pub(crate) const LIMITED_LARGE_KEYS_PER_TURN: u64 = 2;

/// Memory of one listed version or local row, as the budget of a turn counts it.
pub(crate) const LISTED_VERSION_BYTES: u64 = 1_024;

/// Time between two stored cursors of a range or survey. A crash repeats the comparisons of this time.
pub(crate) const CHECKPOINT_PAUSE: Duration = Duration::from_secs(1);

/// The same while verifying, where each cursor costs a file of the report.
pub(crate) const REPORT_CHECKPOINT_PAUSE: Duration = Duration::from_secs(3);

/// Lines of a report that a range holds in memory. Its walk then waits for the cursor.
pub(crate) const WAITING_LINES_BYTES_MAX: usize = 8 << 20;

/// Time between two samples for the rate.
pub(crate) const SAMPLE_PAUSE: Duration = Duration::from_secs(30);

/// Bytes that count as much work as one version.
pub(crate) const BYTES_PER_WORK: u64 = 1 << 20;

/// Least work in a range. Each range costs one listing and two writes in every pass.
pub(crate) const RANGE_WORK_MIN: u64 = 250;

/// Keys that a survey keeps as possible ends of ranges. With the ends, they fit into a place even at 4 KiB each.
pub(crate) const CANDIDATES_MAX: usize = 128;

/// Ranges that a survey may hand out before it knows the total. The others divide the rest evenly.
pub(crate) const EARLY_RANGES_MAX: usize = 36;

/// Longest listed key, which must fit into a cursor. Linux has the same limit for a path.
pub(crate) const LISTED_KEY_BYTES_MAX: usize = 4_096;

/// Failures that are kept with their reasons, their encoded bytes, and the bytes of each key or reason. With the next
/// limits, a cursor and the counts of a comparison, they fit into the place of a range.
pub(crate) const FAILURES_MAX: usize = 20;
pub(crate) const FAILURES_BYTES_MAX: usize = 3_000;
pub(crate) const FAILURE_TEXT_BYTES_MAX: usize = 400;

/// Bytes of a key within a message.
pub(crate) const SHOWN_KEY_BYTES_MAX: usize = 400;

/// Prefixes that cover the unsettled keys of a range, and the bytes of each.
pub(crate) const UNSETTLED_MAX: usize = 16;
pub(crate) const UNSETTLED_BYTES_MAX: usize = 128;

/// A pass holds the migration if it would hide more keys than both this number and this share of the copied keys.
pub(crate) const REMOVALS_UNASKED_MAX: u64 = 100;
pub(crate) const REMOVALS_UNASKED_PERCENT_MAX: u64 = 1;

/// Lowest limit of bandwidth, in bytes per second.
pub const BANDWIDTH_MIN: u64 = 1_024;

/// Writes with which one copy of the settings may get by: one for each setting, and as many again for lost races.
pub(crate) const SETTING_WRITES_MAX: usize = 24;

/// Characters of the reason for a setting's result. The summary with all reasons is stored with the migration.
pub(crate) const SETTING_DETAIL_CHARACTERS_MAX: usize = 1_000;

/// Bytes of the lifecycle rules that wait for `finish` in a bucket document, together with some hashes.
pub(crate) const WAITING_LIFECYCLE_BYTES_MAX: usize = cairn_catalog::limits::DOCUMENT_BYTES_MAX / 2;

/// Time after which one call of `plan` lists no further page. The command shows its progress between calls.
pub(crate) const PLAN_STEP_TIME: Duration = Duration::from_secs(3);

/// Keys that `plan` names for each concern. They fit on one line.
pub(crate) const PLAN_EXAMPLES_MAX: usize = 3;

/// Keys that `plan` looks up in the target at once, to hide the round trips.
pub(crate) const PLAN_LOOKUPS_AT_ONCE: usize = 64;

/// Findings in a summary. The CSV files have all.
pub(crate) const FINDINGS_SHOWN_MAX: usize = 10;

/// Bytes of each of a finding's three texts. So the findings take under 4 KiB of a range's place.
pub(crate) const FINDING_TEXT_BYTES_MAX: usize = 120;

/// Bytes of a report's prefix. The names of its files must still fit into a key.
pub(crate) const REPORT_PREFIX_BYTES_MAX: usize = 900;

/// Further comparisons of a key that differs and keeps changing. The last result counts.
pub(crate) const KEY_REREADS_MAX: usize = 3;

/// Versions of one key that are compared at once, to hide the round trips.
pub(crate) const VERSIONS_COMPARED_AT_ONCE: usize = 4;

/// Bytes from which the comparison of a body waits for its turn, and can be resumed.
pub(crate) const LARGE_BODY_BYTES: u64 = cairn_types::MIB;

/// Large bodies of one bucket that a replicator compares at once. Each one holds read buffers.
pub(crate) const LARGE_BODIES_AT_ONCE: usize = 8;

/// Migrations whose progress a status page reads, with two queries each. Of the others, the page reads those that the
/// job has reported as failed.
pub(crate) const EXAMINED_MIGRATIONS_MAX: usize = 32;

/// Keys that the operator can name, and their bytes. The list fits into one request, and into a bucket document that
/// every gateway caches.
pub(crate) const NAMED_KEYS_MAX: usize = 5_000;
pub(crate) const NAMED_KEYS_BYTES_MAX: usize = 128 << 10;

/// Lifecycle rules that a finding names. With their numbers, they fit into the detail of a setting.
pub(crate) const EXPIRING_RULES_MAX: usize = 4;

/// Further listings of a source whose exact count differs from the comparison's.
pub(crate) const RECOUNTS_MAX: usize = 2;

/// Pages of such a listing between two looks at the count. A source that still changes ends the listing early.
pub(crate) const PAGES_BETWEEN_COUNTS: usize = 16;

/// Findings that `finish --accept` takes from one report. Each replicator holds 16 bytes for each.
pub const ACCEPTED_FINDINGS_MAX: u64 = 1_000_000;

/// Files of a report that are read at once.
pub(crate) const REPORT_FILES_AT_ONCE: usize = 8;

/// Bytes of a line that is read from a report. A line with the longest listed key has far fewer.
pub(crate) const REPORT_LINE_BYTES_MAX: usize = 1 << 20;

/// Bytes of a report's `summary.json` that are read. Its lists are bounded, and take a few KiB.
pub(crate) const REPORT_SUMMARY_BYTES_MAX: usize = 1 << 20;

/// Keys that one request for conflicts may name. They must fit into an admin request.
pub const NAMED_CONFLICTS_MAX: usize = 100;

/// Time after which a search for conflicts answers, so that the command can show its progress.
pub(crate) const CONFLICT_SEARCH_STEP: Duration = Duration::from_secs(10);

/// Versions that must leave the source before they are copied to make a finding. Fewer are ordinary deletes.
pub(crate) const LOST_UNCOPIED_VERSIONS_MIN: u64 = 10;
