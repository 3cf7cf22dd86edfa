//! Limits of replication.

/// Longest idle time that a throttle gives credit for. After a pause, this much time's worth of traffic may be sent at
/// once.
pub const THROTTLE_BURST: std::time::Duration = std::time::Duration::from_millis(250);

/// Largest head of a call over the link, or of its answer. Enough for the states of a full batch of versions.
pub const LINK_HEAD_BYTES_MAX: usize = 4 << 20;
/// A call over the link fails if no byte moves for this time. The other region may need most of it to elect a leader.
pub const LINK_STALL_MAX: std::time::Duration = std::time::Duration::from_secs(20);
/// Longest use of a cached list of regions. A removed region must be refused within 5 s.
pub const REGIONS_FRESH_MAX: std::time::Duration = std::time::Duration::from_secs(1);
/// Longest wait for the root shard when the list of regions is read or changed.
pub const REGIONS_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(5);
/// Most linked regions of one cluster. All of them are stored in one document.
pub const REGIONS_MAX: usize = 16;
/// Most attempts to change the list of regions while other administrators change it too.
pub const REGIONS_CHANGE_ATTEMPTS_MAX: usize = 8;

/// Most prefixes of one rule (OSS's limit).
pub const RULE_PREFIXES_MAX: usize = 10;
/// Most filters that a rule inherits from the rules that it replaces. Each version is compared with all of them.
pub const INHERITED_FILTERS_MAX: usize = 8;
/// Most attempts to change the rules of a bucket while others change the bucket too.
pub const RULES_CHANGE_ATTEMPTS_MAX: usize = 8;
/// Longest wait for a region that is asked for the destination of a new rule. An S3 client is waiting meanwhile.
pub const DESTINATION_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(5);
/// How long a planted bug delays the readers of new rules. A simulated client writes many times within this time.
pub const PLANTED_READER_DELAY: std::time::Duration = std::time::Duration::from_millis(500);

/// Pause between two reports of a replicator to the roster. The root shard drops a member after three missed reports.
pub const ROSTER_REPORT_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);
/// Pause between two checks of an idle replicator for a first reader or region.
pub const IDLE_LOOK_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);
/// Pause between two checks of a working replicator for whether any reader or region is left.
pub const BUSY_LOOK_PAUSE: std::time::Duration = std::time::Duration::from_secs(30);
/// Longest wait of a replicator for one answer of the metadata.
pub const REPLICATOR_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(10);
/// Pause between two queries that ask a shard which buckets have changes to ship (the shard's "news"). On average, a
/// new version waits for half of this pause.
pub const NEWS_PAUSE: std::time::Duration = std::time::Duration::from_millis(150);
/// If a shard keeps listing a bucket with the same news, the bucket's jobs are woken again after this time anyway.
pub const NEWS_MEMORY_MAX: std::time::Duration = std::time::Duration::from_secs(30);
/// Pause before a job that has failed is tried again.
pub const JOB_RETRY_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);
/// Pause before a comparison that has failed goes on.
pub const MEND_RETRY_PAUSE: std::time::Duration = std::time::Duration::from_secs(5);
/// Pause between two searches for readers whose daily comparison is due.
pub const DUE_SEARCH_PAUSE: std::time::Duration = std::time::Duration::from_secs(600);
/// Time for which a reader without a rule is kept, in case its rule is about to be stored. The request that adds the
/// reader and the rule takes much less time.
pub const UNUSED_READER_WAIT: std::time::Duration = std::time::Duration::from_secs(60);
/// Jobs of one replicator that read their bucket and reader at once. Thousands of jobs may start together.
pub const JOB_LOADS_MAX: usize = 32;
/// Feeds that one replicator ships at once to one region. The limit is per region, so that a hung region does not delay
/// the others.
pub const FEEDS_PER_REGION_MAX: usize = 64;
/// Time after which the replicator stops shipping a feed, if other feeds are waiting to be shipped.
pub const FEED_TURN: std::time::Duration = std::time::Duration::from_secs(5);
/// Changes that one replicator reads from a feed with one query.
pub const FEED_PAGE_CHANGES: u32 = 512;
/// Memory for the changes of one feed that are read and not yet behind the cursor. One more page may be added to it.
/// With short keys it holds about 3,000 changes, which is enough to fill all batches.
pub const WINDOW_BYTES_MAX: usize = 1 << 20;
/// Memory for one such change, without the copies of its key.
pub const WINDOW_ENTRY_BYTES: usize = 256;
/// Memory that the state of one version usually takes in a batch, with its copies.
pub const VERSION_STATE_BYTES: u64 = 4 << 10;
/// Batches of one feed that are sent at once. Splitting failed batches may double this number.
pub const BATCHES_PER_FEED_MAX: usize = 8;
/// A batch takes no further version once its bodies have this size.
pub const BATCH_BYTES_WANTED: u64 = 2 << 20;
/// The first and the longest pause before a batch that got no answer is sent again.
pub const BATCH_RETRY_PAUSES: std::ops::Range<std::time::Duration> =
    std::time::Duration::from_millis(100)..std::time::Duration::from_secs(3);
/// Number of failures after which a batch is set aside, provided that a later batch has arrived. The pauses between
/// these failures add up to 1.5 s.
pub const BATCH_FAILURES_MAX: u32 = 5;
/// Time after which a batch is set aside if a later batch has arrived.
pub const BATCH_SLOW_AFTER: std::time::Duration = std::time::Duration::from_secs(5);
/// Shortest time between two commands that move the cursors of a busy feed. Each is a write to the Raft log.
pub const ADVANCE_PAUSE: std::time::Duration = std::time::Duration::from_millis(100);
/// The first and the longest pause before a refused version is offered again.
pub const REFUSED_RETRY_PAUSES: std::ops::Range<std::time::Duration> =
    std::time::Duration::from_secs(1)..std::time::Duration::from_secs(300);
/// The first and the longest pause before a set-aside version is sent again after its transfer broke off.
pub const BROKEN_RETRY_PAUSES: std::ops::Range<std::time::Duration> =
    std::time::Duration::from_secs(1)..std::time::Duration::from_secs(15);
/// Transfers of set-aside versions that one replicator runs at once to one region.
pub const ASIDE_TRANSFERS_PER_REGION_MAX: usize = 16;
/// Longest pause between two scans of a reader's set-aside rows.
pub const ASIDE_SCAN_PAUSE_MAX: std::time::Duration = std::time::Duration::from_secs(30);
/// Pause after such a scan, for each row. A scan of 100,000 rows is repeated after 5 s at the earliest.
pub const ASIDE_SCAN_PAUSE_PER_ROW: std::time::Duration = std::time::Duration::from_micros(50);
/// Comparisons that one replicator runs at once with one region.
pub const MENDS_PER_REGION_MAX: usize = 4;
/// Pause between two announcements of the backlog, and between two reports of a replicator's rates and errors.
pub const ANNOUNCE_PAUSE: std::time::Duration = std::time::Duration::from_secs(2);
/// Longest wait for a region's answer to an announcement. After it, the status shows the region as unreachable.
pub const ANNOUNCE_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(8);
/// Time for which the status shows an error of a route. A lasting error is repeated more often.
pub const PROBLEM_SHOWN_FOR: std::time::Duration = std::time::Duration::from_secs(30);
/// Routes in the report of one replicator. Routes with errors come first.
pub const REPORTED_ROUTES_MAX: usize = 1_024;
/// If more buckets than this have changes to ship in one shard, one listing of all readers is cheaper than a query for
/// each bucket.
pub const BACKLOG_QUERIES_MAX: usize = 16;
/// Set-aside rows of one reader that the status reads to find the oldest change and a failure reason.
pub const STATUS_ROWS_MAX: u32 = 256;
/// If no replicator has reported for this long, the status says that none is running.
pub const REPLICATOR_SILENCE_MAX: std::time::Duration = std::time::Duration::from_secs(10);

/// Most changes in one batch. Their commands share the syncs of the destination's log.
pub const BATCH_CHANGES_MAX: usize = 256;
/// Longest stored body that is sent in a batch. A longer body would delay the other changes of its batch.
pub const BATCHED_BODY_BYTES_MAX: u64 = 2 << 20;
/// Most bytes of bodies in one call with several items. Both sides hold them in memory.
pub const BATCH_BYTES_MAX: u64 = 8 << 20;
/// Memory of a process for the bodies of batches, for each direction and each other cluster. With a round trip of
/// 100 ms it allows up to 640 MiB/s.
pub const BATCH_MEMORY_BYTES: u64 = 64 << 20;
/// If reading a body takes longer than this, the body is taken out of its batch and sent on its own, like a large one.
pub const BATCH_READ_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(5);
/// A body without parts is sent in pieces of at most this many bytes, so that a broken connection loses little work.
/// The number is part of the protocol: a resumed transfer and the digest of a body depend on it.
pub const PIECE_BYTES: u64 = 16 << 20;
/// Parts or pieces of one version that are sent at the same time.
pub const PARTS_IN_FLIGHT: usize = 4;
/// Longest pause of the throttle within a body. It is well below [`LINK_STALL_MAX`].
pub const PACE_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(5);
/// Most entries of a list in a call to a site or in its answer: the entries of one query to the catalog.
pub const CALL_ENTRIES_MAX: usize = cairn_catalog::limits::ENTRIES_PER_QUERY_MAX;
/// Once the head of a call or an answer has this many bytes, no further version state is added to it.
pub const CALL_HEAD_BYTES: usize = 1 << 20;
/// Largest encoded state of a version, part or removal. The index of 20,000 parts of different lengths has 140 KB.
pub const ITEM_BYTES_MAX: usize = 256 << 10;
/// Longest canonical id of an account: 32 bytes in hexadecimal.
pub const CANONICAL_ID_BYTES_MAX: usize = 64;
/// Longest text of a failure, in bytes. Such texts may come from another region.
pub const FAILURE_TEXT_BYTES_MAX: usize = 512;
/// Longest wait of a site for the catalog. The answer must leave before [`LINK_STALL_MAX`] ends the call.
pub const SITE_CATALOG_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(10);
/// While a site works on a long listing, it sends one byte this often, so that the call does not time out.
pub const SITE_SIGN_OF_LIFE_PERIOD: std::time::Duration = std::time::Duration::from_secs(2);
/// Shortest time between two stored announcements of one region, in milliseconds. Each costs a Raft command.
pub const ANNOUNCEMENT_PAUSE_MS: u64 = 1_500;
/// Longest stored body whose digest is computed: twice the largest object, which leaves room for encryption.
pub const DIGESTED_BODY_BYTES_MAX: u64 = 100 << 40;

const _: () = assert!(CALL_HEAD_BYTES + 2 * ITEM_BYTES_MAX < LINK_HEAD_BYTES_MAX);
const _: () = assert!(BATCHED_BODY_BYTES_MAX <= BATCH_BYTES_MAX && BATCH_CHANGES_MAX <= CALL_ENTRIES_MAX);

/// Pause between two rounds that copy carried accounts. A revoked access key must be refused in both regions within 10
/// s, and a gateway's cache may add up to 5 s to the delay.
pub const HOMES_PAUSE: std::time::Duration = std::time::Duration::from_secs(2);

/// Pause before a comparison tries again to fetch lost versions back, after a refusal.
pub const FETCH_BACK_PAUSE: std::time::Duration = std::time::Duration::from_secs(30 * 60);
/// Longest time for which the status waits for the destination to confirm that it has lost nothing.
pub const STATUS_CALL_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(3);
/// Number of accounts or buckets that one query lists.
pub const NAMES_PER_QUERY: u32 = 1_000;
/// Time from the end of one comparison in the background to the next. So a comparison that takes up to four hours still
/// ends once a day.
pub const COMPARISON_PERIOD: std::time::Duration = std::time::Duration::from_secs(20 * 60 * 60);
/// Time for which one step of a comparison computes digests. The step may examine differences for as long again.
pub const COMPARISON_STEP: std::time::Duration = std::time::Duration::from_secs(2);
/// Versions per digest. A range that differs is listed in one call, and a million versions need only 2,000 digests.
pub const DIGEST_RANGE_VERSIONS: u32 = 512;
/// Calls for digests that are under way at once. One call covers about 30 ms of work, so four hide a 100 ms round trip.
pub const DIGEST_CALLS_AT_ONCE: usize = 4;
/// A step asks for no more digests once this many ranges differ. It could not examine more of them in its time.
pub const UNEQUAL_RANGES_PER_STEP: usize = 16;
/// Most versions that a comparison examines and repairs together. They must fit in one command that sets changes aside.
pub const COMPARED_VERSIONS_AT_ONCE: usize = 1_000;
/// A comparison reads or ships versions in groups. A group is full once its versions have this many bytes.
pub const COMPARED_BYTES_AT_ONCE: u64 = 256 << 20;
/// Bodies that a deep comparison reads at once on each side.
pub const BODIES_COMPARED_AT_ONCE: usize = 8;
/// The same for small bodies, whose time is mostly the round trip: 64 at once compare 640 a second over 100 ms.
pub const SMALL_BODIES_COMPARED_AT_ONCE: usize = 64;
/// Largest body that counts as small in a deep comparison, in bytes.
pub const SMALL_COMPARED_BODY_BYTES_MAX: u64 = 512 << 10;
/// Batches or large versions that a comparison has under way at once.
pub const REPAIRS_AT_ONCE: usize = 4;
/// Most differences that a comparison lists by name, of those that make the buckets unequal. The rest are only counted.
pub const UNEQUAL_VERSIONS_NAMED_MAX: u64 = 1_000;
/// Most differences that a comparison lists by name, of those that the rules intend. A bucket whose deletes are not
/// replicated can have millions of them.
pub const NOTED_VERSIONS_NAMED_MAX: u64 = 100;
/// A comparison in the background pauses while new writes have waited this long for their delivery.
pub const MEND_YIELD_LAG: std::time::Duration = std::time::Duration::from_secs(1);
/// Length of one such pause.
pub const MEND_YIELD_PAUSE: std::time::Duration = std::time::Duration::from_millis(500);
/// Most such pauses between two steps. So a comparison still gets about a quarter of the time under any load.
pub const MEND_YIELD_PAUSES_MAX: u32 = 12;
/// Longest time that a comparison waits for a rule whose reader has been added already.
pub const RULE_STORE_WAIT: std::time::Duration = std::time::Duration::from_secs(30);
/// Age at which an arriving upload is aborted. Its sender begins again if it still has the version.
pub const ARRIVING_UPLOAD_AGE_MAX: std::time::Duration = std::time::Duration::from_secs(7 * 24 * 60 * 60);
/// Commands that the janitor has under way at once, so that they share syncs.
pub const REMOVALS_FORGOTTEN_AT_ONCE: usize = 32;
/// Time between two passes of the janitor.
pub const JANITOR_PERIOD: std::time::Duration = std::time::Duration::from_secs(24 * 60 * 60);
