//! The limits of the walk.

use std::time::Duration;

use cairn_types::MIB;

/// Versions or uploads in one page. A page takes a processor for about a millisecond, which a client may have to wait.
pub(crate) const ENTRIES_PER_PAGE: u32 = 250;

/// Longest wait for one query.
pub(crate) const QUERY_WAIT_MAX: Duration = Duration::from_secs(10);

/// Buckets that a replicator walks at the same time. Each holds one page, and the unwritten rows of its inventories.
pub(crate) const WALKS_AT_ONCE: usize = 4;

/// Buckets whose versions move to one class at the same time. Each class has its own places, because a tier may hang.
pub(crate) const MOVING_BUCKETS_PER_CLASS: usize = 2;

/// A turn begins no further page or move after this time. A crash loses as much work of a walk.
pub(crate) const TURN: Duration = Duration::from_secs(2);

/// The longest turn of a walk that writes an inventory. The end of each turn also ends a file of the report.
pub(crate) const REPORTING_TURN_MAX: Duration = Duration::from_secs(60);

/// The share of the time in which all walks of a replicator together work. They rest in between, for clients' sake.
pub(crate) const BUSY_PERCENT: u32 = 20;

/// The longest work that earns a rest. A slower step has waited for something, and a longer rest would help nobody.
pub(crate) const RESTED_WORK_MAX: Duration = Duration::from_millis(250);

/// Bounds of the pause between two looks for buckets with new rules.
pub(crate) const LOOK_PAUSE_MIN: Duration = Duration::from_millis(100);
pub(crate) const LOOK_PAUSE_MAX: Duration = Duration::from_secs(10);

/// Walks begin this long after midnight, so that a shard whose clock is a little behind accepts their actions.
pub(crate) const CLOCK_MARGIN: Duration = Duration::from_secs(60);

/// The job is overdue after this time without success or progress. Half of the promised day is then left.
pub(crate) const OVERDUE_AFTER: Duration = Duration::from_secs(12 * 60 * 60);

/// Pages that one call of a preview reads, unless a [`TURN`] is over first.
pub(crate) const PAGES_PER_PREVIEW_CALL: usize = 100;

/// Keys that a preview shows for each action of a rule.
pub(crate) const PREVIEWED_KEYS_MAX: usize = 3;

/// Keys that a preview collects for each action of a rule. The console has room for more than a terminal's line.
pub(crate) const COLLECTED_KEYS_MAX: usize = 10;

/// Size of the rules of a preview after decompression: that of the largest document of a bucket.
pub(crate) const PREVIEWED_RULES_BYTES_MAX: u64 = 4 * MIB;

/// The longest pause between two searches for idle uploads.
pub(crate) const IDLE_SEARCH_PAUSE_MAX: Duration = Duration::from_secs(60 * 60);
