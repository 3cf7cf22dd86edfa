//! Limits of replication.
//!
//! Words used below: the *roster* is the list of running replicators. A *route* is the set of rules from one bucket to
//! one destination. A *site* is a cluster that receives calls. The *head* of a call is everything before its body. To
//! *mend* is to compare two buckets in the background and repair the destination.

/// Largest head of a call over the link, or of its answer. Enough for the states of a full batch of versions.
pub const LINK_HEAD_BYTES_MAX: usize = 4 << 20;
/// A call over the link fails if no byte moves for this time. The other region may need most of this time to elect a
/// leader.
pub const LINK_STALL_MAX: std::time::Duration = std::time::Duration::from_secs(20);
/// Longest use of a cached list of regions. A removed region must be refused within 5 s.
pub const REGIONS_FRESH_MAX: std::time::Duration = std::time::Duration::from_secs(1);
/// Longest wait for the root shard when the list of regions is read or changed.
pub const REGIONS_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(5);
/// Maximum number of linked regions of one cluster. All of them are stored in one document.
pub const REGIONS_MAX: usize = 16;
/// Maximum number of attempts to change the list of regions while other administrators change it too.
pub const REGIONS_CHANGE_ATTEMPTS_MAX: usize = 8;

/// Maximum number of prefixes in one rule (the same limit as in Alibaba Cloud's object store OSS).
pub const RULE_PREFIXES_MAX: usize = 10;
/// A rule inherits at most this many filters from the rules that it replaces. Each version is compared with all these
/// filters.
pub const INHERITED_FILTERS_MAX: usize = 8;
/// Maximum number of attempts to change the rules of a bucket while others change the bucket too.
pub const RULES_CHANGE_ATTEMPTS_MAX: usize = 8;
/// Longest wait for a region to say whether it has the destination bucket of a new rule. An S3 client is waiting
/// meanwhile.
pub const DESTINATION_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(5);
/// Tests can switch on a bug that adds the readers of new rules too late. This is the delay. A simulated client writes
/// many times within this time.
pub const PLANTED_READER_DELAY: std::time::Duration = std::time::Duration::from_millis(500);

/// Pause between two reports of a replicator to the roster. The root shard drops a member after three missed reports.
pub const ROSTER_REPORT_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);
/// An idle replicator checks this often whether the cluster has got a reader or a linked region.
pub const IDLE_LOOK_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);
/// A working replicator checks this often whether the cluster still has a reader or a linked region.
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
/// Pause between two looks at whether the account of a paused rule is enabled. Each look reads the bucket.
pub const DISABLED_LOOK_PAUSE: std::time::Duration = std::time::Duration::from_secs(3);
/// Running work checks this often whether its account is still enabled. The check reads only a cache.
pub const ENABLED_CHECK_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);
/// Buckets whose owner a process remembers, with about 150 bytes each.
pub const OWNERS_KEPT_MAX: usize = 100_000;
/// Pause before a comparison that has failed goes on.
pub const MEND_RETRY_PAUSE: std::time::Duration = std::time::Duration::from_secs(5);
/// Pause between two searches for readers whose daily comparison is due.
pub const DUE_SEARCH_PAUSE: std::time::Duration = std::time::Duration::from_secs(600);
/// Time for which a reader without a rule is kept, in case its rule is about to be stored. The request that adds the
/// reader and the rule takes much less time.
pub const UNUSED_READER_WAIT: std::time::Duration = std::time::Duration::from_secs(60);
/// In one replicator, at most this many jobs load the rows of their bucket and reader at the same time. Thousands of
/// jobs may start together.
pub const JOB_LOADS_MAX: usize = 32;
/// Feeds that one replicator ships at once to one region. The limit is per region, so that a hung region does not delay
/// the others.
pub const FEEDS_PER_REGION_MAX: usize = 64;
/// Time after which the replicator stops shipping a feed, if other feeds are waiting to be shipped.
pub const FEED_TURN: std::time::Duration = std::time::Duration::from_secs(5);
/// Changes that one replicator reads from a feed with one query.
pub const FEED_PAGE_CHANGES: u32 = 512;
/// Memory for one feed's changes. A change is kept from the time it is read until the cursor can pass it. The limit can
/// be exceeded by one page. With short keys it allows about 3,000 changes, which is enough to fill all batches.
pub const WINDOW_BYTES_MAX: usize = 1 << 20;
/// Memory for one such change, without the copies of its key.
pub const WINDOW_ENTRY_BYTES: usize = 256;
/// Typical memory for the state of one version in a batch, including the copies of that state.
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
/// After such a scan, the pause is at least this time multiplied by the number of rows read. A scan of 100,000 rows is
/// repeated after 5 s at the earliest.
pub const ASIDE_SCAN_PAUSE_PER_ROW: std::time::Duration = std::time::Duration::from_micros(50);
/// Comparisons that one replicator runs at once with one region.
pub const MENDS_PER_REGION_MAX: usize = 4;
/// Pause between two *announcements*, which tell a linked region how much is still to be sent to it. A replicator
/// reports its rates and errors at the same interval.
pub const ANNOUNCE_PAUSE: std::time::Duration = std::time::Duration::from_secs(2);
/// Longest wait for a region's answer to an announcement. After it, the status shows the region as unreachable.
pub const ANNOUNCE_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(8);
/// Time for which the status shows an error of a route. A lasting error occurs again within this time, so it stays
/// visible.
pub const PROBLEM_SHOWN_FOR: std::time::Duration = std::time::Duration::from_secs(30);
/// Routes in the report of one replicator. Routes with errors come first.
pub const REPORTED_ROUTES_MAX: usize = 1_024;
/// If more buckets than this have changes to ship in one shard, one listing of all readers is cheaper than a query for
/// each bucket.
pub const BACKLOG_QUERIES_MAX: usize = 16;
/// The status looks at this many set-aside rows of each reader, to find the oldest change and a failure reason.
pub const STATUS_ROWS_MAX: u32 = 256;
/// If no replicator has reported for this long, the status says that none is running.
pub const REPLICATOR_SILENCE_MAX: std::time::Duration = std::time::Duration::from_secs(10);

/// Maximum number of changes in one batch. Their commands share the syncs of the destination's log.
pub const BATCH_CHANGES_MAX: usize = 256;
/// Longest stored body that is sent in a batch. A longer body would delay the other changes of its batch.
pub const BATCHED_BODY_BYTES_MAX: u64 = 2 << 20;
/// Maximum total size of the bodies in one call with several items. Both sides hold these bodies in memory.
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
/// Maximum length of a list in a call to a site, or in the site's answer. It equals the limit of one catalog query.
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
/// An announcement names at most this many incomplete buckets, and counts the others.
pub const ANNOUNCED_BUCKETS_MAX: usize = 32;
/// Largest body of an announcement. Enough for [`ANNOUNCED_BUCKETS_MAX`] names with their causes.
pub const ANNOUNCEMENT_BODY_BYTES_MAX: usize = 16 << 10;
/// An announcement includes the idle buckets that are known to differ. Finding them takes a listing of all readers,
/// which is repeated after this time for each reader: at every announcement for 200 readers, after 100 s for 10,000.
pub const IDLE_READERS_PAUSE_PER_READER: std::time::Duration = std::time::Duration::from_millis(10);
/// Time for which the commands `replication enable` and `region homes` count skipped replicas, and for which
/// `replication verify` counts replicas without an original.
pub const SKIPPED_REPLICAS_COUNT_WAIT: std::time::Duration = std::time::Duration::from_secs(3);
/// A digest is computed only for stored bodies up to this size. The limit is twice the size of the largest object,
/// which leaves room for encryption.
pub const DIGESTED_BODY_BYTES_MAX: u64 = 100 << 40;

const _: () = assert!(CALL_HEAD_BYTES + 2 * ITEM_BYTES_MAX < LINK_HEAD_BYTES_MAX);
const _: () = assert!(BATCHED_BODY_BYTES_MAX <= BATCH_BYTES_MAX && BATCH_CHANGES_MAX <= CALL_ENTRIES_MAX);

/// Pause between two rounds of copying the shared accounts from one region to the other. Both regions must refuse a
/// revoked access key within 10 s, and a gateway's cache may add up to 5 s to the delay.
pub const HOMES_PAUSE: std::time::Duration = std::time::Duration::from_secs(2);

/// Pause before a comparison tries again to fetch lost versions back, after a refusal.
pub const FETCH_BACK_PAUSE: std::time::Duration = std::time::Duration::from_secs(30 * 60);
/// Pause between two comparisons while the destination refuses more versions than can be set aside. So the unlisted
/// versions are offered as often as the listed ones.
pub const OVERFLOW_PAUSE: std::time::Duration = REFUSED_RETRY_PAUSES.end;
/// Longest time for which the status waits for the destination to confirm that it has lost nothing.
pub const STATUS_CALL_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(3);
/// Number of accounts or buckets that one query lists.
pub const NAMES_PER_QUERY: u32 = 1_000;
/// Time from the end of one comparison in the background to the next. It is 20 hours, so that there is one comparison a
/// day even if each takes four hours.
pub const COMPARISON_PERIOD: std::time::Duration = std::time::Duration::from_secs(20 * 60 * 60);
/// Time for which one step of a comparison computes digests. The step then gets the same time to examine differences.
pub const COMPARISON_STEP: std::time::Duration = std::time::Duration::from_secs(2);
/// Versions per digest. A range that differs is listed in one call, and a million versions need only 2,000 digests.
pub const DIGEST_RANGE_VERSIONS: u32 = 512;
/// Calls for digests that are under way at once. One call covers about 30 ms of work, so four calls keep the
/// destination busy during a round trip of 100 ms.
pub const DIGEST_CALLS_AT_ONCE: usize = 4;
/// A step asks for no more digests once this many ranges differ. It could not examine more of them in its time.
pub const UNEQUAL_RANGES_PER_STEP: usize = 16;
/// A comparison examines and repairs at most this many versions together. One command must be able to set all of them
/// aside.
pub const COMPARED_VERSIONS_AT_ONCE: usize = 1_000;
/// A comparison reads or ships versions in groups. A group is full once its versions have this many bytes.
pub const COMPARED_BYTES_AT_ONCE: u64 = 256 << 20;
/// Bodies that a deep comparison reads at once on each side.
pub const BODIES_COMPARED_AT_ONCE: usize = 8;
/// The same for small bodies, for which the round trip takes most of the time. With a round trip of 100 ms, 640 bodies
/// are compared each second.
pub const SMALL_BODIES_COMPARED_AT_ONCE: usize = 64;
/// Largest body that counts as small in a deep comparison, in bytes.
pub const SMALL_COMPARED_BODY_BYTES_MAX: u64 = 512 << 10;
/// Batches or large versions that a comparison has under way at once.
pub const REPAIRS_AT_ONCE: usize = 4;
/// A comparison lists at most this many unintended differences by name. The rest are only counted.
pub const UNEQUAL_VERSIONS_NAMED_MAX: u64 = 1_000;
/// A comparison lists at most this many intended differences by name. A bucket whose deletes are not replicated can
/// have millions of them.
pub const NOTED_VERSIONS_NAMED_MAX: u64 = 100;

/// A comparison names at most this many buckets with segments of large objects, so that its message stays readable.
pub(crate) const SEGMENT_BUCKETS_NAMED_MAX: usize = 20;
/// A background comparison pauses as long as the delivery of new writes lags by this time or more.
pub const MEND_YIELD_LAG: std::time::Duration = std::time::Duration::from_secs(1);
/// Length of one such pause.
pub const MEND_YIELD_PAUSE: std::time::Duration = std::time::Duration::from_millis(500);
/// Maximum number of such pauses between two steps. So a comparison still gets about a quarter of the time under any
/// load.
pub const MEND_YIELD_PAUSES_MAX: u32 = 12;
/// A reader is added before its rule is stored. A comparison waits at most this long for the rule.
pub const RULE_STORE_WAIT: std::time::Duration = std::time::Duration::from_secs(30);
/// Age at which the destination aborts the unfinished transfer of a large version. The source begins again if it still
/// has the version.
pub const ARRIVING_UPLOAD_AGE_MAX: std::time::Duration = std::time::Duration::from_secs(7 * 24 * 60 * 60);
/// Removal rows that the janitor (the daily clean-up) deletes at once, so that the commands share syncs.
pub const REMOVALS_FORGOTTEN_AT_ONCE: usize = 32;
/// Time for which a removal row waits for a region that is not linked. After that, the region counts as gone for good.
pub const UNLINKED_REMOVAL_KEPT: std::time::Duration = std::time::Duration::from_secs(30 * 24 * 60 * 60);
/// Keys whose latest version a comparison looks up at once.
pub const LATEST_LOOKUPS_AT_ONCE: usize = 32;
/// Time between two passes of the janitor.
pub const JANITOR_PERIOD: std::time::Duration = std::time::Duration::from_secs(24 * 60 * 60);

/// Keys on which a process works at once for one remote: this many from the feeds, and as many that were set aside.
/// With two round trips of 100 ms for each key, that is 320 keys a second.
pub const REMOTE_KEYS_AT_ONCE: usize = 64;
/// Keys of one batch, or of one comparison, that are worked on at once.
pub const REMOTE_KEYS_PER_BATCH: usize = 32;
/// Versions of one key at a remote whose metadata is read at once.
pub const REMOTE_HEADS_AT_ONCE: usize = 4;
/// Versions of one key that are compared with a remote in memory. Each takes about 1 KB on each side.
pub const REMOTE_HISTORY_MAX: usize = 20_000;
/// The lengths at which a client's parts are kept: from S3's minimum to the memory for one remote.
pub const REMOTE_PART_BYTES: std::ops::RangeInclusive<u64> = 5 << 20..=BATCH_MEMORY_BYTES;
/// S3's limit on the parts of an upload.
pub const REMOTE_PARTS_MAX: u64 = 10_000;
/// Time for which a process remembers a fact about a remote, such as its lack of conditional writes.
pub const REMOTE_FACT_AGE_MAX: std::time::Duration = std::time::Duration::from_secs(600);
/// Error of a remote's time on our clock. Its times and its `Date` headers may each lose a second.
pub const REMOTE_CLOCK_ERROR_MS: u64 = 2_000;
/// Time after which a delete that was on its way has reached the remote or has timed out.
pub const REMOTE_REQUEST_DELAY_MS: u64 = 30_000;
/// Pages of a remote's listing for one page of our own versions. Keys beyond them are asked for one by one.
pub const REMOTE_LISTED_PAGES_MAX: usize = 8;
/// Set-aside versions at which a comparison with a remote waits for the replicators.
pub const REMOTE_REPAIRS_WAITING_MAX: u64 = 10_000;
/// Longest wait of `verify --repair` for the replicators, in one step.
pub const REMOTE_REPAIR_WAIT_MAX: std::time::Duration = std::time::Duration::from_secs(15);

/// A write-back sends a delete when no other has come for this time, so that it sees a burst before it sends any.
pub(crate) const DELETES_QUIET_FOR: std::time::Duration = std::time::Duration::from_secs(2);
/// Age at which a delete is sent although others keep coming.
pub(crate) const DELETE_DELAY_MAX: std::time::Duration = std::time::Duration::from_secs(10);
/// Quiet time after which the announced deletes count only as far as they were sent. It exceeds their longest delay.
pub(crate) const BURST_FORGOTTEN_AFTER: std::time::Duration = std::time::Duration::from_secs(60);
/// Age from which the delete of an object that was written back counts. Temporary files would soon reach any limit.
pub(crate) const OWN_COPY_COUNTS_AFTER: std::time::Duration = std::time::Duration::from_secs(24 * 60 * 60);
/// Pages of the source's listing that one delivery reads to learn the source's size. A later one goes on.
pub(crate) const CENSUS_PAGES_MAX: usize = 32;
/// Recent objects of which such a delivery asks whether the write-back has sent them.
pub(crate) const CENSUS_HEADS_MAX: usize = 512;
/// Attempts to store a write-back's count while other replicators store it too.
pub(crate) const DELETE_COUNT_ATTEMPTS_MAX: usize = 16;

/// Routes with signs of trouble that one status page examines, the worst first. Each costs about ten queries.
pub(crate) const TROUBLED_ROUTES_MAX: usize = 24;
/// Further routes whose destinations one status page asks. Each costs a call to another server.
pub(crate) const QUIET_ROUTES_MAX: usize = 8;
/// Time for which a gateway believes a destination that had no trouble. Providers charge for each call.
pub(crate) const QUIET_ROUTE_PAUSE: std::time::Duration = std::time::Duration::from_secs(10);
/// Longest wait of the status page for a destination. The page allows 2.5 s for all problems of replication.
pub(crate) const PROBLEM_CALL_WAIT_MAX: std::time::Duration = std::time::Duration::from_millis(1_500);

/// Number of its last stamps that a region keeps for a link. Lower counters count as its own past, so any number is
/// safe for the region itself. A copy is recognised if it has parted from the region within the kept stamps, or is
/// behind.
pub const STAMPS_KEPT: usize = 32;
/// A reclaim raises the counter by this much: far more than the other cluster can count while the command runs.
pub const RECLAIM_LEAP: u64 = 1_000;
/// Time for which a region's word holds that it has seen no newer state. A replicator asks every [`ANNOUNCE_PAUSE`].
pub const STAMP_CHECK_AGE_MAX: std::time::Duration = std::time::Duration::from_secs(10);
/// Pause between two new stamps on an idle link. Each stamp costs one command in each region.
pub const STAMP_IDLE_PAUSE: std::time::Duration = std::time::Duration::from_secs(60);
/// Shortest pause between two stored notes that an older cluster calls.
pub const OLDER_NOTE_PAUSE: std::time::Duration = std::time::Duration::from_secs(60);
/// Time for which the status reports an older cluster after its last noted call.
pub const OLDER_SHOWN_FOR: std::time::Duration = std::time::Duration::from_secs(300);
/// Pause between two looks at whether the doubt has ended for which a delivery waits.
pub const DOUBT_LOOK_PAUSE: std::time::Duration = std::time::Duration::from_secs(2);
