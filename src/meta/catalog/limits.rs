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

/// Longest body that can be stored in the metadata itself ("inline"), in bytes. The limit in Cairn's configuration is
/// always lower.
pub const INLINE_BYTES_MAX: usize = MIB as usize;

/// Highest part number (S3).
pub const PART_NUMBER_MAX: u16 = 10_000;

/// Maximum number of appends to one object (S3: `TooManyParts`).
pub const APPENDS_MAX: u32 = 10_000;

/// Part number of the first append. Appends get higher numbers than all parts of an upload. So the garbage collector
/// cannot remove an append when it deletes the upload's unused parts.
pub const APPENDED_PART_FIRST: u16 = PART_NUMBER_MAX + 1;

/// Highest part number, including the parts that appends create.
pub const PART_ROW_NUMBER_MAX: u16 = PART_NUMBER_MAX + APPENDS_MAX as u16;

/// A repeated CompleteMultipartUpload looks for the version that the first call made. It searches this many versions
/// of the key, newest first. We assume that fewer versions than this are written before the client retries. GetPart
/// uses the same search to find a completed upload.
pub const REPEATED_COMPLETE_VERSIONS_MAX: usize = 64;

/// Maximum number of changes to a version in one command. This is enough for one change of every kind.
pub const VERSION_CHANGES_MAX: usize = 8;

/// Maximum number of lifecycle actions in one command. Clients' writes to the shard wait while the command is applied.
pub const ACTIONS_PER_COMMAND_MAX: usize = 128;

/// A command expires no further version once this many blobs have become garbage. Each blob can cost one write.
pub const EXPIRY_STEP_BLOBS: usize = 512;

/// The highest value of `NewerNoncurrentVersions` in a lifecycle rule before format 3 (S3).
pub const NEWER_NONCURRENT_MAX: u32 = 100;

/// An arriving version looks for an expired delete marker among this many of its key's newest removal rows. Such a
/// marker was the key's latest version, so it is normally the first row.
pub const EXPIRED_MARKER_SEARCH_MAX: usize = 16;

/// Maximum number of active access keys per user. The same limit applies to an account's own keys.
pub const ACTIVE_KEYS_PER_USER_MAX: usize = 2;

/// Maximum number of access keys, active or not, per user or account. It is small because one command reads them all.
pub const ACCESS_KEYS_PER_USER_MAX: usize = 16;

/// Maximum number of uses in one `NoteKeyUse`. Each takes one write.
pub const KEY_USES_PER_COMMAND_MAX: usize = 512;

/// Maximum number of service accounts per user or account. One command renames a user with all keys.
pub const SERVICE_ACCOUNTS_PER_USER_MAX: usize = 256;

/// Maximum number of RSA public keys, active or not, per user or account (OCI's limit).
pub const PUBLIC_KEYS_PER_USER_MAX: usize = 3;

/// Maximum number of users, keys and documents in one `ChangeIdentities`. Each takes up to three writes.
pub const IDENTITY_CHANGES_MAX: usize = 512;

/// Most bytes of documents that are read for one caller. 121 policies of 24 KiB fit: ten for a user, for each of ten
/// groups and for a session, and a boundary.
pub const GRANTED_BYTES_MAX: usize = 4 * MIB as usize;

/// A page of users or identity documents ends when its rows have this many bytes.
pub const IDENTITY_PAGE_BYTES_MAX: usize = 2 * MIB as usize;

/// Maximum number of users or identity documents that one query counts: IAM's limit on users.
pub const IDENTITIES_COUNTED_MAX: usize = 5_000;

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

/// Longest name of a tier in a row key, in bytes. The names that an administrator may choose are shorter.
pub const TIER_KEY_NAME_BYTES_MAX: usize = 255;

/// Parts or uploads that one step of [`UnrollGarbage`](crate::command::UnrollGarbage) processes.
pub const UNROLL_STEP: usize = 64;

/// A step of [`UnrollGarbage`](crate::command::UnrollGarbage) takes no further part once it has processed this many
/// blobs. The step must read every blob's entry to update the counts of the placement groups, and this limit bounds
/// that work.
pub const UNROLL_STEP_BLOBS: usize = BLOBS_PER_RUN_MAX;

/// Number of lanes of a feed. Up to this many replicators can share the work on one bucket in one shard. Each lane adds
/// about 10 bytes to every feed row.
pub const LANES: u8 = 8;

/// Maximum number of readers of one feed, which is the number of destinations of one bucket. AWS allows 28.
pub const READERS_PER_BUCKET_MAX: usize = 32;

/// Maximum number of a feed's subscribers of one kind: the targets of a bucket, or the gateways that watch it. Each adds
/// about 20 bytes to a row that every write rewrites.
pub const SUBSCRIBERS_PER_KIND_MAX: usize = 64;

/// A page of readers ends once its subscribers have this size. Their rows can hold rules and refused keys.
pub const SUBSCRIBER_PAGE_BYTES_MAX: usize = MIB as usize;

/// Maximum number of set-aside events of one reader in one shard, including those that wait behind a refused one. Each
/// has a copy of its feed row, and about 30 bytes in the reader's row.
pub const EVENTS_ASIDE_PER_READER_MAX: usize = 1_000;

/// Maximum number of set-aside events that one query reads. Each can have 18 KB.
pub const EVENTS_ASIDE_PER_QUERY_MAX: usize = 64;

/// A page of a feed ends once its rows with metadata have this size. One such row can have 18 KB.
pub const FEED_PAGE_BYTES_MAX: usize = MIB as usize;

/// Longest name of a subscriber, in bytes. The name can hold the URL of a webhook.
pub const SUBSCRIBER_NAME_BYTES_MAX: usize = 2_048;

/// A command deletes up to this many feed rows one by one. If there are more, it deletes them all as one range. Ranges
/// must stay rare, because each deleted range slows down the key-value engine's reads until its next flush to disk.
pub const FEED_ROW_DELETES_MAX: u64 = 3_072;

/// Maximum number of set-aside rows of one reader in one shard, about 20 MB. From format 2 on, the refused and the slow
/// changes can each have this many. If a reader needs more, the bucket must be compared with its destination instead
/// (the reader gets a "gap").
pub const SET_ASIDE_PER_READER_MAX: u64 = 100_000;

/// Maximum number of set-aside rows that one command writes or removes.
pub const SET_ASIDE_PER_COMMAND_MAX: usize = 1_024;

/// Longest failure reason in a set-aside row, in bytes. A longer reason is shortened.
pub const FAILURE_REASON_BYTES_MAX: usize = 256;

/// Maximum size of the saved position at which a comparison continues, in bytes. The position holds an object key and a
/// few numbers.
pub const COMPARISON_RESUME_BYTES_MAX: usize = 8_192;

/// Maximum number of feed readers in one answer. Computing how far one reader is behind can take [`LAG_ROWS_MAX`]
/// reads.
pub const READERS_PER_ANSWER_MAX: usize = 256;

/// To report how far a reader is behind, a query looks for the reader's oldest undelivered change. It reads up to this
/// many feed rows. If the change is not among them, the query reports the time of the last of these rows instead.
pub const LAG_ROWS_MAX: usize = 32;

/// Maximum number of running replicators. Each one rewrites the list of replicators (the "roster") once a second.
pub const REPLICATORS_MAX: usize = 256;

/// A replicator is dropped from the roster after this many milliseconds without a report. It reports once a second.
pub const REPLICATOR_SILENCE_MILLIS: u64 = 3_000;

/// Maximum number of background jobs with rows. Every process that runs jobs reads the orders of all of them at once.
pub const JOBS_MAX: usize = 64;

/// Longest name of a job, in bytes.
pub const JOB_NAME_BYTES_MAX: usize = 64;

/// Largest report of a job, in bytes. Most of the room is for the errors of single buckets.
pub const JOB_REPORT_BYTES_MAX: usize = 32 * 1_024;

/// Reports in one answer, which so stays near 4 MiB at worst.
pub const JOB_REPORTS_PER_QUERY_MAX: usize = 100;

/// Largest place of a job in a bucket, in bytes: an inventory's list of files, and some keys.
pub const JOB_PLACE_BYTES_MAX: usize = MIB as usize + 64 * 1_024;

/// Most further places of a job in one bucket. The deletion of the bucket removes them all in one command.
pub const JOB_PARTS_MAX: u8 = 64;

/// Longest further place. One answer holds all places of a job in a bucket.
pub const JOB_PART_BYTES_MAX: usize = 16 * 1_024;

/// Longest version id from another store. AWS documents this length.
pub const FOREIGN_ID_BYTES_MAX: usize = 1_024;

/// Accounts that can have a rate limit. All limits share one row, of about 25 bytes for each account.
pub const RATE_LIMITS_MAX: usize = 10_000;

/// Lines of usage in one command, one answer or one object. A line has about 200 bytes.
pub const USAGE_LINES_PER_PAGE: usize = 500;

/// Lines of usage in the root shard, above which the requests to further buckets are counted without their bucket.
pub const USAGE_LINES_MAX: u64 = 500_000;

/// Hours of usage that can wait in the root shard for the job `usage`: one month.
pub const USAGE_PERIODS_MAX: usize = 31 * 24;

/// Longest name of an account or a bucket in a line of usage, in bytes: a namespace, a colon and a bucket's name.
pub const USAGE_NAME_BYTES_MAX: usize = 320;

/// Hours for which the root shard remembers the last batch of a silent gateway. Gateways repeat a batch for a day.
pub const USAGE_SENDER_HOURS: u64 = 7 * 24;

/// Price lists that are kept. All share one row, of at most 400 bytes for each list.
pub const PRICE_LISTS_MAX: usize = 1_000;

/// Time for which a replaced price list is kept at least: longer than the 400 days of the usage that has its prices.
pub const PRICE_LIST_KEPT: std::time::Duration = std::time::Duration::from_secs(450 * 86_400);

/// Length of a currency's code, as in ISO 4217.
pub const CURRENCY_BYTES: usize = 3;

/// Versions whose padding one command counts. Each can belong to another bucket, and so cost a write.
pub const VERSIONS_PADDED_PER_COMMAND: usize = 500;

/// Longest region document (a row with facts about linked regions), in bytes.
pub const REGION_DOCUMENT_BYTES_MAX: usize = MIB as usize;

/// Most tiers of a cluster. There are fewer storage classes than this, and all tiers are in one row.
pub const TIERS_MAX: usize = 16;
/// Stamps in the list of tiers, including those of removed tiers. Each takes about 50 bytes.
pub const TIER_STAMPS_MAX: usize = 4 * TIERS_MAX;
/// Largest description of a tier. It leaves room for several certificates.
pub const TIER_ROW_BYTES_MAX: usize = 16 * 1024;

/// Longest name of a region document, in bytes. A name may contain several ids and bucket names.
pub const REGION_DOCUMENT_NAME_BYTES_MAX: usize = 1_024;

/// Maximum number of deleted buckets in one `ForgetBuckets` command. Each bucket takes up to eight writes.
pub const BUCKETS_FORGOTTEN_MAX: usize = 512;

/// Maximum number of disks in one [`NoteDisks`](crate::command::NoteDisks).
pub const DISKS_NOTED_MAX: usize = 1_024;

/// Maximum number of contested partners. It exceeds the number of tiers and linked regions that a cluster can have.
pub const CONTESTS_MAX: usize = 64;

/// Maximum length of the name and of the evidence in a contest. Every process reads the whole list every few seconds.
pub const EVIDENCE_BYTES_MAX: usize = 256;

/// Maximum number of revoked certificates in a cluster. Every process reads the whole list every few seconds, and this
/// limit keeps the list within 50 KB.
pub const REVOKED_CERTIFICATES_MAX: usize = 1_024;

/// Largest record of the cluster keys, in bytes. It has room for 200 earlier keys and the reports of 1,500 processes.
pub const CLUSTER_KEYS_BYTES_MAX: usize = 64 << 10;

/// Longest serial number of a certificate: 20 bytes in hexadecimal (RFC 5280).
pub const SERIAL_BYTES_MAX: usize = 40;

/// Maximum number of rows that one command writes. The worst cases are fencing every session, and overwriting a
/// maximum-length run with another. In the second case, each blob might be counted in a different row.
pub const WRITES_PER_COMMAND_MAX: usize = 2 * BLOBS_PER_RUN_MAX + REPLIES_PER_SESSION_MAX + 512;

/// Rows that one query reads before it returns a partial answer. The caller continues from there.
pub const ROWS_PER_QUERY_MAX: usize = 10_000;

/// Maximum number of entries that one query returns, even if the caller asks for more.
pub const ENTRIES_PER_QUERY_MAX: usize = 1_000;

/// A page of the walk ends when its rows have this many bytes. A replicator holds one page for each running walk.
pub const WALK_PAGE_BYTES_MAX: usize = MIB as usize / 2;

/// The walk counts at most this many newer noncurrent versions: the highest `NewerNoncurrentVersions` of a rule.
pub const NEWER_NONCURRENT_COUNTED_MAX: u32 = 1_000;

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

/// A version or change from another bucket is refused if its time is more than this many milliseconds ahead of the
/// shard's clock. The sender then tries again later.
pub const ARRIVAL_AHEAD_MAX_MS: u64 = 60_000;

/// Milliseconds by which an imported version may be ahead of the shard's clock. An S3 server accepts the requests of a
/// client whose clock differs by up to 15 minutes.
pub const IMPORT_AHEAD_MAX_MS: u64 = 15 * 60_000 + ARRIVAL_AHEAD_MAX_MS;

/// A version or change from another bucket (an "arrival") is refused if its sender read the version more than this many
/// milliseconds ago. So a removal row is needed only for a limited time after the sender has removed its copy.
pub const ARRIVAL_AGE_MAX_MS: u64 = 10 * 60_000;

/// Milliseconds for which a removal row is kept after it was marked as unneeded. By then, delayed arrivals of the
/// version must be too old to be accepted. That takes [`ARRIVAL_AGE_MAX_MS`], or twice as long if the sender's clock is
/// ahead. An hour is well above both.
pub const REMOVAL_KEPT_MS: u64 = 60 * 60_000;

/// Limit on the length of a source bucket's namespace plus its name, in bytes. Every replica stores both. Real names
/// are far shorter.
pub const SOURCE_NAME_BYTES_MAX: usize = 512;

/// Limit on the encoded metadata of an arriving version, in bytes. The headers, tags and ACL that S3 accepts are far
/// smaller.
pub const ARRIVING_METADATA_BYTES_MAX: usize = 128 * 1_024;

/// Limit on the encoded ETag, checksums and salt of an arriving part, in bytes. They take about 300 bytes.
pub const ARRIVING_PART_METADATA_BYTES_MAX: usize = 2_048;

/// An answer to `ExportVersions` or `ListRemovals` ends once it has this many bytes. The last entry may exceed the
/// limit, but the answer still fits in one message.
pub const EXPORT_BYTES_MAX: usize = 2 * MIB as usize;

/// Longest document in the root shard, in bytes. The cluster maps are the largest.
pub const DOCUMENT_BYTES_MAX: usize = 4 * MIB as usize;

const _: () = assert!(GARBAGE_DONE_MAX * (PAGES_PER_RUN_MAX + 3) + REPLIES_PER_SESSION_MAX <= WRITES_PER_COMMAND_MAX);
const _: () = assert!(
    UNROLL_STEP * 6 + UNROLL_STEP_BLOBS + BLOBS_PER_RUN_MAX + REPLIES_PER_SESSION_MAX <= WRITES_PER_COMMAND_MAX
);
const _: () = assert!(
    ACTIONS_PER_COMMAND_MAX * 14 + EXPIRY_STEP_BLOBS + BLOBS_PER_RUN_MAX + REPLIES_PER_SESSION_MAX
        <= WRITES_PER_COMMAND_MAX
);
const _: () = assert!(3 * SESSIONS_MAX + REPLIES_PER_SESSION_MAX <= WRITES_PER_COMMAND_MAX);
const _: () = assert!(BLOBS_PER_RUN_MAX.is_multiple_of(BLOBS_PER_PAGE));
const _: () = assert!(APPENDS_MAX <= (u16::MAX - PART_NUMBER_MAX) as u32);
const _: () = assert!(
    FEED_ROW_DELETES_MAX as usize + SET_ASIDE_PER_COMMAND_MAX + REPLIES_PER_SESSION_MAX + 64 <= WRITES_PER_COMMAND_MAX
);
const _: () = assert!(8 * BUCKETS_FORGOTTEN_MAX + REPLIES_PER_SESSION_MAX + 64 <= WRITES_PER_COMMAND_MAX);
const _: () = assert!(EVENTS_ASIDE_PER_READER_MAX <= SET_ASIDE_PER_COMMAND_MAX);
const _: () = assert!(READERS_PER_BUCKET_MAX <= READERS_PER_ANSWER_MAX);
const _: () = assert!(3 * IDENTITY_CHANGES_MAX + REPLIES_PER_SESSION_MAX + 64 <= WRITES_PER_COMMAND_MAX);

/// Highest quota of buckets for an account. Each CreateBucket of such an account counts the account's buckets.
pub const BUCKET_QUOTA_MAX: u64 = 100_000;

/// A clock that is further ahead than this has jumped. Time servers make far smaller corrections, and lifecycle rules
/// count in days.
pub const CLOCK_JUMP_MS: u64 = 3_600_000;

/// A clock that is further behind than this dates no versions, because they would be due as soon as it is set right. A
/// start trusts a gap of a week, so undoing such a gap must raise no doubt.
pub const CLOCK_BEHIND_MS: u64 = 7 * 86_400_000;

/// Versions that one `SettleKey` keeps or declines. Each costs one write.
pub const SETTLED_VERSIONS_MAX: usize = 256;

/// Longest content type that a listing shows, in bytes. Longer ones could make a page too large for one message.
pub const LISTED_TYPE_BYTES_MAX: usize = 1_024;
