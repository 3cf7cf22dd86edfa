//! Limits of the metadata layer.

use std::time::Duration;

use cairn_types::{KIB, MIB};

/// Bytes of log entries in one AppendEntries call, by which a Raft leader sends entries to another member. The size is
/// large enough to use the network's bandwidth, and small enough not to delay heartbeats.
pub const APPEND_BYTES_MAX: usize = MIB as usize;

/// Lowest transfer rate at which a member can still catch up. The timeout of an AppendEntries call grows by the time
/// that its commands take at this rate: four seconds per MiB. A lower rate would make the timeouts longer, and so delay
/// the retry of a lost call.
///
/// The rate applies to each shard. If three shards catch up at once over one link, the link must be three times as
/// fast.
pub const APPEND_BYTES_PER_SECOND_MIN: u64 = 256 * KIB;

/// Entries in one AppendEntries call.
pub const APPEND_ENTRIES_MAX: u64 = 1_024;

/// Bytes of rows in one message of a snapshot (a copy of all rows of a shard, sent to another member).
pub const SNAPSHOT_CHUNK_BYTES: usize = MIB as usize;

/// Maximum size of a command. It is enough for the root shard's largest document plus the command's other fields, and
/// small enough to fit into one message.
pub const COMMAND_BYTES_MAX: usize = 6 * MIB as usize;

/// Maximum total size of the commands that a node has accepted but not answered. Above this, a call waits for a while
/// and then fails as busy.
pub const PROPOSED_BYTES_MAX: u64 = 64 * MIB;

/// Maximum number of commands that wait in the input queue of one shard's Raft task.
pub const RAFT_QUEUE_MAX: u64 = 1_024;

/// Maximum number of entries that are applied in one batch of rows.
pub const APPLY_ENTRIES_MAX: usize = 256;

/// Maximum total size of the commands that are applied in one batch of rows. It keeps a batch well below the size of
/// the key-value engine's write buffer (memtable).
pub const APPLY_BYTES_MAX: usize = 4 * MIB as usize;

/// Number of entries that stay in the log although the rows that they changed are already on disk. With these entries,
/// a member can catch up without a snapshot after a short absence.
pub const ENTRIES_KEPT: u64 = 1_000;

/// When the log entries in memory exceed this many bytes, the node flushes its rows to disk before `FLUSH_INTERVAL` is
/// over, so that entries can be purged (deleted from the log).
pub const LOG_BYTES_BEFORE_FLUSH: u64 = 128 * MIB;

/// The copy of a shard is cancelled if the log entries that are kept for copies exceed this many times their budget.
///
/// While a shard's rows are copied to another member, the leader keeps the log entries that this member will need.
/// These entries stay on disk. Their sparse index has its own memory budget, by default [`LOG_BYTES_BEFORE_FLUSH`],
/// which is enough for hundreds of millions of entries. Above that budget, a shard that is being copied accepts only
/// commands that add no data.
pub const COPY_BUDGETS_MAX: u64 = 2;

/// Bytes of one shard's entries that stay in memory while the log is opened. Older entries are read from disk when they
/// are needed. The value is small, because a process with little memory must be able to start after a crash.
pub(crate) const REPLAYED_BYTES_MAX: u64 = 4 * MIB;

/// Memory for one shard's entries without their commands while the log is opened: about 40,000 entries. Older entries
/// are folded into a sparse index. Raft reads the entries that are not applied yet in small steps when it starts, which
/// is slow for folded entries. So the value is larger than [`REPLAYED_BYTES_MAX`].
pub(crate) const REPLAYED_UNFOLDED_BYTES_MAX: u64 = 8 * MIB;

/// When the log has more files than this, the node purges (deletes) every entry that it can, in all shards. An entry
/// can be purged once the rows that it changed are on disk. Without this limit, an idle shard could keep old files from
/// being deleted, because all shards use the same files.
pub const LOG_FILES_MAX: usize = 8;

/// Replaces [`LOG_FILES_MAX`] while disk space is short. It allows only the file being written and the one before.
pub const LOG_FILES_MIN: usize = 2;

/// When the log's device has fewer free bytes than this, commands that add data are refused. Commands that free space
/// or fence a session are still accepted, and so are votes. A device below 1 GiB has a smaller reserve.
pub const LOG_RESERVE_BYTES: u64 = cairn_runtime::limits::KV_RESERVE_BYTES_MAX;

/// Pause between attempts to write rows while the disk of the key-value engine is full.
pub const SPACE_PAUSE: Duration = Duration::from_secs(1);

/// Time between two flushes of a node's rows to disk, if the node writes little.
pub const FLUSH_INTERVAL: Duration = Duration::from_secs(30);

/// Interval at which a node checks whether its rows must be flushed to disk.
pub const FLUSH_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Number of log indexes to skip when one member continues alone after the others are lost. The lost members might have
/// had further entries, whose indexes must not be used again. The gap covers a year at 30,000 commands a second.
pub const RECOVERY_GAP: u64 = 1 << 40;

/// Like [`RECOVERY_GAP`], for versions of maps and of bucket configurations. It is enough for one change a minute for
/// two years.
pub const RECOVERY_VERSION_GAP: u64 = 1 << 20;

/// Like [`RECOVERY_GAP`], for ids of nodes and disks. Small, because people type these ids.
pub const RECOVERY_ID_GAP: u64 = 1_000;

/// A recovery looks for the time of the last command among this many entries at the end of a log. Elections and changes
/// of members add entries without a time.
pub(crate) const LAST_CHANGE_ENTRIES_MAX: u64 = 32;

/// A restore from a backup makes log indexes, epochs and versions jump ahead. Their new value is about this number
/// times the Unix time in milliseconds. No cluster counts up that fast, so no number is used twice. The indexes stay
/// below 2^63 until the year 2248.
pub const RESTORE_NUMBERS_PER_MILLI: u64 = 1 << 20;

/// A restore or recovery postpones scheduled deletions of KMS keys until at least this long after it. This is the
/// shortest wait that a user can choose for such a deletion.
pub const RESTORED_KEYS_KEPT: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Maximum number of views (frozen states of a shard's rows) that a node keeps for backups. Beyond this, the least
/// recently used view is dropped.
pub const EXPORTS_MAX: usize = 64;

/// Time without a read after which the view for a backup is dropped. Views must not stay forever, because they keep the
/// disk space of overwritten rows in use.
pub const EXPORT_IDLE: Duration = Duration::from_secs(600);

/// Maximum number of attempts to take views of all shards for a backup. An attempt fails if a bucket is emptied and
/// deleted meanwhile. One attempt takes milliseconds.
pub const BACKUP_ATTEMPTS_MAX: usize = 20;

/// Time between heartbeats of a leader.
pub const HEARTBEAT: Duration = Duration::from_millis(500);

/// Time between heartbeats if all members are in one process, where no message gets lost.
pub const LOCAL_HEARTBEAT: Duration = Duration::from_secs(1);

/// A follower starts its election timer when a heartbeat is this much overdue.
pub const HEARTBEAT_DELAY_MAX: Duration = Duration::from_millis(250);

/// Shortest wait before an election. After the last heartbeat, a follower first lets [`ELECTION_MAX`] pass (Raft's
/// leader lease). Only then does this wait begin.
pub const ELECTION_MIN: Duration = Duration::from_millis(900);

/// Longest wait before an election. Also the length of Raft's leader lease: the time after a heartbeat in which a
/// follower refuses to vote for another member.
pub const ELECTION_MAX: Duration = Duration::from_millis(1_500);

/// Longest wait for one answer while a candidate collects votes ahead of Raft (see `network/elections.rs`).
pub(crate) const VOTE_CALL_MAX: Duration = Duration::from_millis(400);

/// If saving a vote takes this long, the member pauses its election timer afterwards. The value is above
/// `VOTE_CALL_MAX`, so that a dead voter causes no pause. It is below [`ELECTION_MIN`], when the timer could expire.
pub(crate) const SLOW_VOTE: Duration = Duration::from_millis(500);

/// While a follower waits for a sync, it passes at most one heartbeat in this time on to Raft. Raft keeps each of them
/// in memory until the sync ends, and reads can cause thousands of heartbeats a second.
pub(crate) const WAITING_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(250);

/// Longest time for the transfer of a whole snapshot.
pub const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);

/// Time without a message after which a partly received snapshot is dropped.
pub const SNAPSHOT_IDLE: Duration = Duration::from_secs(60);

/// Longest wait for one member before the caller asks another one. A leader that waits for disks gets more time.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);

/// While an answer is late, the caller asks the leader at this interval whether the leader is waiting for disks.
pub(crate) const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A caller stops waiting for a slow leader this long after the last check that the leader has passed.
pub(crate) const SLOW_LEADER_SILENCE_MAX: Duration = Duration::from_secs(2);

/// Longest wait of a command for its part of [`PROPOSED_BYTES_MAX`]. It is below [`ATTEMPT_TIMEOUT`], so that the
/// caller gets the answer `Busy`.
pub(crate) const PROPOSAL_WAIT_MAX: Duration = Duration::from_secs(2);

/// Longest wait for one member while the caller searches for a new leader.
pub const SEARCH_TIMEOUT: Duration = Duration::from_secs(1);

/// Longest search for a new leader after the old one was lost: longer than an election, which takes up to three
/// seconds.
pub const LEADERLESS_MAX: Duration = Duration::from_millis(4_500);

/// Minimum time for which a call searches for a leader, even if earlier calls have already searched without success for
/// [`LEADERLESS_MAX`]. This is enough to ask every member that answers.
pub const LEADERLESS_SEARCH: Duration = Duration::from_millis(500);

/// First pause of a caller that found no leader; doubles up to [`RETRY_PAUSE_MAX`].
pub const RETRY_PAUSE_MIN: Duration = Duration::from_millis(10);

/// Longest pause of a caller that found no leader. It is less than half of `HEARTBEAT`, so that a new leader is found
/// soon.
pub const RETRY_PAUSE_MAX: Duration = Duration::from_millis(200);

/// Time without a renewal after which a session is fenced. Long enough for a session to survive an election in the root
/// shard, with the pauses between retries.
pub const LEASE: Duration = Duration::from_secs(30);

/// Interval at which a process renews its session.
pub const RENEW_INTERVAL: Duration = Duration::from_secs(5);

/// Time after which a silent gateway's share of the rate limits goes to the others. Gateways report every second.
pub const DEMAND_LIFETIME: Duration = Duration::from_secs(4);

/// Interval at which a session raises its blob floors in the shards.
pub const RESOLVE_INTERVAL: Duration = Duration::from_secs(10);

/// Longest time for one background call of a session.
pub const BACKGROUND_TIMEOUT: Duration = Duration::from_secs(10);

/// Interval at which the leader of the root shard looks for expired sessions. Each check costs a round of heartbeats.
pub const LEASE_CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// Interval at which the leader of the root shard looks for abandoned bucket deletions. A deletion counts as abandoned
/// if two checks in a row find it. The leader also looks for old marks (*seals*) that deleted buckets left in the
/// shards.
pub const DELETION_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Maximum number of blob counters that one query returns.
pub const COUNTS_PER_QUERY: u32 = 10_000;

/// Interval at which a storage node reports to the leader of the root shard.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// The healer's summary of the cluster's health is no longer shown once it is this old. The healer makes a new one
/// every few seconds, or every 15 s while a shard does not answer.
pub const SUMMARY_AGE_MAX: Duration = Duration::from_secs(30);

/// Time without a report after which the disks of a node count as missing. Longer than two report intervals, but short
/// enough that the cluster status shows a failure within ten seconds.
pub const SILENCE_MAX: Duration = Duration::from_secs(5);

/// Maximum size of a storage node's encoded report. Enough for 500 disks, with every list full and every object key at
/// its maximum length.
pub const REPORT_BYTES_MAX: usize = 256 * KIB as usize;

/// A storage node's report and the answer to it contain lists of places (positions in placement groups). This is the
/// maximum length of each list. A full list has enough work for dozens of disks. The next report continues with the
/// rest.
pub const REPORT_PLACES_MAX: usize = 1_024;

/// Maximum number of nodes whose reports the leader of the root shard keeps. A cluster of this size has thousands of
/// disks.
pub const REPORTING_NODES_MAX: usize = 4_096;

/// Maximum length of the list of blobs that cannot be rebuilt, in a storage node's report or in the healer's summary.
/// Nobody would read a longer list.
pub const STUCK_BLOBS_MAX: usize = 100;

/// Maximum length of the message that explains why a blob cannot be rebuilt: about two lines of text.
pub const STUCK_REASON_BYTES_MAX: usize = 256;

/// Interval at which the members of a shard compare their running digests. A running digest is a hash over all writes
/// that a member has applied.
pub const DIGEST_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Members compare their running digests at every log index that is a multiple of this number.
pub const DIGEST_EVERY: u64 = 256;

/// Number of recent running digests that a member remembers for the comparison.
pub const DIGESTS_KEPT: usize = 64;

/// After this many lookups in a row have missed the cache, further ones skip it. A miss wastes about as much time as a
/// hit saves, and a cache that answers every second lookup seldom misses so often in a row.
pub(crate) const MISSES_BEFORE_SKIPPING: u32 = 8;

/// While lookups skip the cache, one in this many still tries it, to notice that it answers again.
pub(crate) const LOOKUPS_PER_CACHE_TRY: u32 = 16;

/// A starting node must announce its start to a majority of each of its shards. This is the pause between attempts.
pub const HELLO_PAUSE: Duration = Duration::from_millis(200);

/// Pause between attempts to announce a start to the remaining peers, once a majority knows of it.
pub const LATE_HELLO_PAUSE: Duration = Duration::from_secs(10);

/// Longest wait of a sole voter for its learner, after the voter has stored an entry itself. It outlasts the syncs of a
/// busy disk, and is below [`ATTEMPT_TIMEOUT`], so that the caller gets its answer.
pub(crate) const LEARNER_WAIT_MAX: Duration = Duration::from_secs(2);

/// A learner that was left behind is not awaited for this long. So a learner that stays slow delays writes only now and
/// then.
pub(crate) const LEARNER_REST: Duration = Duration::from_secs(5);

/// A learner that is behind is awaited again once it lags by at most this time: half of [`LEARNER_WAIT_MAX`].
pub(crate) const LEARNER_LAP_MAX: Duration = Duration::from_secs(1);

/// A learner that has answered no heartbeat for this long is not reported as in step, even if nothing was written.
pub(crate) const LEARNER_SILENCE_MAX: Duration = Duration::from_secs(5);

/// Shortest pause between two writes in which a learner records how far its voter is ahead.
pub(crate) const LAG_NOTE_PAUSE: Duration = Duration::from_secs(1);

/// Pause between two renewals of a node whose log grows. Each renewal adds one small record to the log of each node.
pub(crate) const RENEWAL_PAUSE: Duration = Duration::from_millis(500);

/// Longest wait of a starting node for one peer's answer.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(2);

/// Longest wait of a stopping node for its tasks.
pub const STOP_GRACE: Duration = Duration::from_secs(10);

/// A stopping node hands the leadership of its shards to other members. It makes this many attempts. The second attempt
/// is needed if the chosen successor has stopped too.
pub const HAND_OVER_ATTEMPTS_MAX: usize = 2;

/// A member counts as stalled when one batch of entries takes this long to apply. A batch normally takes milliseconds.
/// Short enough that a stalled leader is replaced within ten seconds (invariant L1 in docs/internals/invariants.md).
pub const APPLY_STALL: Duration = Duration::from_secs(5);

/// Interval at which a node checks whether it should hand its shards to other leaders, because it is stalled or short
/// of space.
pub const FITNESS_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Number of data shards in a new cluster. Bucket ids are spread over them. The number is small because each shard runs
/// its own timers.
pub const DATA_SHARDS: u32 = 8;

/// Number of voters per shard in most clusters that have enough nodes.
pub const VOTERS_DEFAULT: usize = 3;

/// Number of voters per shard beside a default pool with three or four parity fragments.
pub const VOTERS_MAX: usize = 5;

/// Free bytes that a further member needs for each byte of rows. A compaction keeps the old files until it has written
/// the new ones.
pub(crate) const ROOM_PER_ROW_BYTE: u64 = 2;

/// A learner (a member that receives the log but does not vote) is allowed to become a voter when it is at most this
/// many entries behind. That many entries fit into one call.
pub const VOTER_LAG_MAX: u64 = 1_000;

/// Number of entries that writers may add at full speed while a member catches up after receiving a snapshot. After
/// that, writers are slowed down. The number is enough for a burst of a few seconds.
pub const CATCH_UP_BURST_ENTRIES: u64 = 10_000;

/// Writers stop waiting for a member to catch up if it makes no progress for this long. The member may have failed.
pub const CATCH_UP_IDLE: Duration = Duration::from_secs(2);

/// Time without a sign of life after which a voter is replaced. Longer than a restart, because the new voter needs a
/// copy of all rows.
pub const REPLACE_AFTER: Duration = Duration::from_secs(300);

/// Time without a sign of life after which a voter no longer counts as live, and a learner is replaced.
pub const MEMBER_SILENCE_MAX: Duration = Duration::from_secs(10);

/// Interval at which the leader of the root shard checks the members of all shards.
pub const MEMBERS_CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// Maximum number of shards that are moved at the same time for load balancing. Each move copies all rows of a shard.
pub const MOVES_MAX: usize = 2;

/// How long the leader of the root shard waits after its election before it rebalances the leaders of other shards.
/// This lets the elections that follow a failure finish first.
pub const LEADERS_SETTLE: Duration = Duration::from_secs(30);

/// Maximum encoded size of the command that registers a node or disk. The list of all nodes and disks must fit into one
/// message, because processes learn of revoked certificates from that message. This limit and the next two keep a
/// storage node from making the list too long.
pub(crate) const REGISTRATION_BYTES_MAX: usize = 2 << 10;

/// Maximum number of disks that a storage node can register under its name. Removed disks do not count.
pub const DISKS_PER_NAME_MAX: usize = 1_024;

/// Largest id that a new disk is allowed to ask for when it registers. Disks that are added later get higher ids, so
/// enough higher ids must remain.
pub(crate) const REQUESTED_DISK_ID_MAX: u64 = 1 << 48;

const _: () = assert!(MEMBER_SILENCE_MAX.as_secs() >= 3 * MEMBERS_CHECK_INTERVAL.as_secs());
const _: () = assert!(LEADERLESS_MAX.as_millis() >= 3 * ELECTION_MAX.as_millis());
const _: () = assert!(ELECTION_MAX.as_millis() >= 3 * HEARTBEAT.as_millis());
// A follower must have started its election timer by the time when the earliest election is due.
const _: () = assert!(
    2 * LOCAL_HEARTBEAT.as_millis() + HEARTBEAT_DELAY_MAX.as_millis()
        < ELECTION_MAX.as_millis() + ELECTION_MIN.as_millis()
);
const _: () = assert!(VOTE_CALL_MAX.as_millis() < SLOW_VOTE.as_millis());
const _: () = assert!(SLOW_VOTE.as_millis() < ELECTION_MIN.as_millis());
const _: () = assert!(LEASE.as_secs() >= 3 * RENEW_INTERVAL.as_secs());
const _: () = assert!(SILENCE_MAX.as_millis() > 2 * REPORT_INTERVAL.as_millis());

/// Default size limit for the feeds of a node, as a divisor of its disk's size: 10 means a tenth.
pub(crate) const FEED_SHARE_OF_DISK: u64 = 10;

/// Time between two checks of the size of the feeds. At 50,000 writes a second, feeds grow by about 15 MB a second.
pub(crate) const FEED_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Smallest size limit that an operator may set for the feeds of a node, in bytes. This is enough for about 200
/// changes.
pub const FEED_BYTES_MIN: u64 = 64 * 1_024;

/// Longest wait for one step of setting or reading a quota. It outlasts an election.
pub const QUOTA_STEP_WAIT_MAX: Duration = Duration::from_secs(30);
/// Number of an account's buckets that are counted at the same time, so that their commands share syncs.
pub const QUOTA_CALLS_AT_ONCE: usize = 32;
/// Number of an account's buckets in one page from the root shard.
pub const OWNED_BUCKETS_PER_QUERY: u32 = 1_000;
/// Number of overtaken divisions of a quota after which the caller is told to try again later.
pub const DIVISION_ATTEMPTS_MAX: u32 = 20;
/// Longest pause after the first overtaken division: about the three syncs of a division. It doubles with each attempt.
pub const DIVISION_PAUSE_FIRST: Duration = Duration::from_millis(20);
/// Longest pause between two divisions. It lets another division finish on slow disks.
pub const DIVISION_PAUSE_MAX: Duration = Duration::from_secs(1);
/// Smallest body, in bytes, whose quota is checked in advance. Reading a smaller body costs less than the query.
pub const FORECAST_BYTES_MIN: u64 = 64 * 1024;
/// Longest wait for that check. It only saves work, so it must not hold a write up.
pub const FORECAST_WAIT_MAX: Duration = Duration::from_secs(2);
/// Time for which a process remembers that a bucket is full, or has no quota.
pub const QUOTA_HINT_AGE_MAX: Duration = Duration::from_secs(5);
/// Number of buckets for which a process remembers that; each takes about 50 bytes.
pub const QUOTA_HINTS_MAX: usize = 16_384;

/// Time for which a read that found no doubt allows changes outside the cluster. It spares the root shard a read for
/// each batch of events. A restore stops the metadata for longer, so no such read outlives one.
pub const DOUBTS_AGE_MAX: Duration = Duration::from_secs(1);

/// A start trusts a clock that is at most this far after the stored time. Servers are often off for some days.
pub(crate) const DOWNTIME_TRUSTED_MAX: Duration = Duration::from_hours(7 * 24);

/// For how long a member runs with a doubted clock before it can trust that clock. An operator needs a day to react.
pub(crate) const CLOCK_DOUBT_WAIT: Duration = Duration::from_hours(24);

/// A doubt about a jump of this size or more ends by itself only if the kernel calls the clock synchronised.
pub(crate) const CLOCK_JUMP_LARGE: Duration = Duration::from_hours(30 * 24);

/// The expected time follows small steps of the clock by one part in this many, which is an hour a day. So steps that
/// follow each other quickly add up to a jump, and the corrections of a year do not.
pub(crate) const CLOCK_FOLLOWS_ONE_IN: u64 = 24;

/// Pause between two looks of a member at its clock. A look needs no disk and no network.
pub(crate) const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// A leader stores its time this often. This must be well below a jump, because new members take the time from the row.
pub(crate) const CLOCK_NOTE_INTERVAL: Duration = Duration::from_mins(20);

/// A shard's only member postpones that note for up to this long while its node writes nothing else, so that the disk
/// can sleep. The value is above an hour, because the job `usage` writes every hour anyway.
pub(crate) const CLOCK_NOTE_POSTPONED_MAX: Duration = Duration::from_hours(2);

/// A leader also stores its time after a step of this size.
pub(crate) const CLOCK_NOTE_STEP: Duration = Duration::from_mins(1);
