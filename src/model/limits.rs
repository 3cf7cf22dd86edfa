//! Every bound of the model, with its reason. The *catalog* is the cluster's metadata. Ids such as X6 name invariants
//! in `docs/internals/invariants.md`.

use std::time::Duration;

/// How long a request may wait for the catalog.
pub const CATALOG_WAIT_MAX: Duration = Duration::from_secs(30);
/// Maximum number of buckets in the cache; each takes about 500 bytes.
pub const BUCKETS_KEPT_MAX: usize = 16_384;
/// Accounts and bucket names in the cache of keys for temporary URLs. An entry takes at most about 1.5 KiB.
pub const TEMP_URL_HOLDERS_KEPT_MAX: usize = 16_384;
/// Attempts to change an account's metadata or keys while other processes change them too.
pub const ACCOUNT_DOCUMENT_ATTEMPTS_MAX: u32 = 20;

/// Domains that administrators may add. All are in one row, which each gateway reads again and again.
pub const DOMAINS_MAX: usize = 1_000;
/// Pause between two reads of the domains. A change must reach every gateway within 5 s.
pub const DOMAINS_INTERVAL: Duration = Duration::from_secs(3);
/// Attempts to change the domains while others change them too. Tools make about ten calls at once.
pub const DOMAIN_CHANGE_ATTEMPTS_MAX: usize = 16;

/// Interval at which a gateway reads the rate limits. A change then applies within 5 s, like a change of a key.
pub const RATE_LIMITS_INTERVAL: Duration = Duration::from_secs(3);
/// Interval at which a gateway reports its demand while any account has a limit.
pub const DEMAND_INTERVAL: Duration = Duration::from_secs(1);
/// Longest wait for the root shard in one exchange of limits, shares or counts. The next interval tries again.
pub const METERING_CALL_MAX: Duration = Duration::from_secs(2);
/// Time after its last request for which an account stays in a gateway's demand. Afterwards the account begins with an
/// even share again, so a client that moves between gateways gains at most two seconds of its limit in this time.
pub const DEMAND_KEPT_FOR: Duration = Duration::from_secs(60);
/// Longest time for which an account saves up an unused rate.
pub const RATE_BURST: Duration = Duration::from_secs(1);
/// Bodies of one account that wait for its byte limit in one gateway, above which its new requests get `SlowDown`. Each
/// holds a connection and some memory that other accounts need too.
pub const SLOWED_BODIES_MAX: usize = 128;
/// Slowed bodies take turns in pieces of this much of their rate, so each of them moves about once a second or more.
pub const SLOWED_PIECE_TIME: Duration = Duration::from_millis(10);
/// Smallest piece of a slowed body, in bytes. Smaller ones would cost more in packet headers and wake-ups.
pub const SLOWED_PIECE_BYTES_MIN: usize = 1_024;
/// The *tail* of an upload: the last bytes, which lie in socket buffers while the client already waits for its answer.
/// Linux lets a send buffer grow to this size.
pub const UPLOAD_TAIL_BYTES_MAX: u64 = 4 << 20;
/// An upload begins once the byte limit lets its tail pass within this time.
pub const UPLOAD_TAIL_TIME: Duration = Duration::from_secs(20);
/// Longest wait of an upload for that moment. With [`UPLOAD_TAIL_TIME`], it stays below the 60 s that boto3 waits.
pub const UPLOAD_TURN_WAIT_MAX: Duration = Duration::from_secs(25);
/// Interval at which a waiting upload asks for its turn. The account saves up its rate meanwhile.
pub const UPLOAD_TURN_PAUSE: Duration = Duration::from_millis(100);
/// Lowest byte limit, per second. The tail of a single upload then passes within [`UPLOAD_TAIL_TIME`].
pub const BYTES_PER_SECOND_MIN: u64 = 256 * 1_024;

/// Interval at which a gateway sends its counts. With the time of the command, a crash loses less than 10 s.
pub const USAGE_INTERVAL: Duration = Duration::from_secs(5);
/// Time for which a gateway repeats a batch of counts. Far below the time for which the shard recognises a repeat.
pub const USAGE_REPEAT_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Pairs of account and bucket with unsent counts in a gateway, of about 400 bytes each. Requests to further buckets
/// are counted without their bucket.
pub const TALLIES_MAX: usize = 20_000;
/// Hours for which usage is kept: 400 days.
pub const USAGE_KEPT_HOURS: u64 = 400 * 24;
/// Old hours that are deleted for each closed hour. So a clock that jumps ahead by years destroys little.
pub const USAGE_HOURS_EXPIRED_MAX: usize = 3;
/// Objects of the reserved bucket that one step lists.
pub const USAGE_OBJECTS_PER_STEP: u32 = 100;
/// Time that one pass of the job `usage` spends on counting small versions. It must not delay the closing of an hour.
pub const PADDING_COUNT_PER_PASS: Duration = Duration::from_secs(30);
/// Lines of bills in one answer, of about 250 bytes each. A single account with more lines gets a page of its own.
pub const BILL_LINES_PER_PAGE: usize = 20_000;
/// Bills that a gateway adds up for tenants at a time. Each reads at least one object for each hour.
pub const OWN_BILLS_AT_ONCE: usize = 2;
/// Largest value of a smallest billed size. OSS has 64 KiB, and S3 128 KiB.
pub const SMALLEST_BILLED_BYTES_MAX: u64 = 1 << 30;
/// Largest value of a shortest stay: ten years.
pub const SHORTEST_STAY_DAYS_MAX: u64 = 3_650;
/// Buckets whose counters are asked for at the same time.
pub const STORAGE_QUERIES_IN_FLIGHT: usize = 16;
/// Accounts in one page of storage. Each costs at least one query.
pub const STORAGE_ACCOUNTS_PER_PAGE: u32 = 100;
/// Maximum number of buckets in one page from the catalog.
pub const BUCKETS_PER_QUERY: u32 = 1_000;

/// Time between two passes of the job `quotas`. A pass lists all buckets, and finds work only after a failure.
pub const QUOTA_CHECK_PAUSE: Duration = Duration::from_secs(5 * 60);
/// Time without a successful pass after which that job is overdue.
pub const QUOTA_CHECK_OVERDUE_AFTER: Duration = Duration::from_secs(6 * 60 * 60);
/// Number of accounts that the job reads with one query.
pub const QUOTA_ACCOUNTS_PER_QUERY: u32 = 1_000;

/// Maximum number of access keys in the cache; each takes about 300 bytes.
pub const IDENTITIES_KEPT_MAX: usize = 16_384;
/// Longest access key id. A generated id has 20 characters; an administrator can choose a longer one.
pub const ACCESS_KEY_BYTES_MAX: usize = 128;
/// Longest secret key of a pair from MinIO, which has no such limit. Every cached identity holds its secret.
pub const MINIO_SECRET_BYTES_MAX: usize = 1_024;
/// Maximum number of unknown access key ids that are remembered; each takes at most about 200 bytes.
pub const UNKNOWN_KEYS_MAX: usize = 4_096;
/// How long an access key id is remembered as unknown.
pub const UNKNOWN_KEY_KEPT_MAX: Duration = Duration::from_secs(5);
/// Age after which a cached *identity* (an access key with its owner and policies) is refreshed in the background when
/// a request uses it.
pub const IDENTITY_REFRESH: Duration = Duration::from_secs(2);
/// Age after which a cached identity is used only if the catalog does not answer. The reason is invariant X6: a revoked
/// access key is refused within 5 s.
pub const IDENTITY_FRESH_MAX: Duration = Duration::from_secs(4);
/// Age after which a cached identity is never used (X6).
pub const IDENTITY_STALE_MAX: Duration = Duration::from_secs(60);
/// Longest wait for the refresh of an identity older than [`IDENTITY_FRESH_MAX`]. That age plus this wait must stay
/// below 5 s, because a revoked access key must be refused within 5 s (X6).
pub const IDENTITY_WAIT_MAX: Duration = Duration::from_millis(500);
/// Shortest time between two checks of an account's revision. Below [`IDENTITY_REFRESH`], so that a confirmed key needs
/// no lookup of its own.
pub const REVISION_CHECK_PAUSE: Duration = Duration::from_secs(1);
/// Keys of one account that must be due for a refresh within that pause before a check is worth its two queries.
pub const DUE_KEYS_FOR_CHECK: u32 = 8;
/// Time after its lookup for which checks can confirm a key. The revision leaves out the key's last use, so the key is
/// then read again.
pub const IDENTITY_CONFIRMED_MAX: Duration = Duration::from_secs(60);
/// Accounts whose last change by this process is remembered, of about 100 bytes each. Beyond that number, every cached
/// identity is looked up once more.
pub const CHANGED_ACCOUNTS_KEPT_MAX: usize = 4_096;
/// Longest wait for an identity that is not in the cache.
pub const IDENTITY_FIRST_WAIT_MAX: Duration = Duration::from_secs(10);

/// The last use of an access key is recorded at most this often, because each record is a write to the root shard.
pub const KEY_USE_NOTED_EVERY: Duration = Duration::from_secs(900);

/// Most uses of access keys that wait to be recorded. A further key is recorded at one of its later uses.
pub(crate) const KEY_USES_WAITING_MAX: usize = 16_384;

/// The pause after a failure to record uses, and the most failures in a row. So a use is kept through an outage of
/// ten minutes.
pub(crate) const KEY_USE_PAUSE: Duration = Duration::from_secs(5);
pub(crate) const KEY_USE_ATTEMPTS_MAX: u32 = 120;

/// Longest session token. The head of a request has 8 KiB, and needs room for the rest.
pub const TOKEN_BYTES_MAX: usize = 4_000;
/// How long a Swift token lasts, as at Swift and Ceph.
pub const SWIFT_TOKEN_LIFE: Duration = Duration::from_hours(24);
/// How far the clock of the gateway that has issued a Swift token may be ahead.
pub(crate) const SWIFT_TOKEN_CLOCK_ERROR_MAX: Duration = Duration::from_hours(1);
/// How long after a rotation a Swift token under the earlier cluster key may expire. The extra hour allows for clocks
/// and for gateways that switch late.
pub(crate) const OLD_SWIFT_TOKEN_LIFE_MAX: Duration = Duration::from_hours(25);
/// Longest text that is opened as a Swift token. The longest access key gives a token of about 360 characters.
pub(crate) const SWIFT_TOKEN_BYTES_MAX: usize = 512;
/// Sizes of an RSA public key. OCI demands the smaller one, and the larger one bounds the CPU time of a request.
pub const PUBLIC_KEY_BITS: std::ops::RangeInclusive<u32> = 2_048..=4_096;
/// Longest PEM file of a public key. The block of a key of 4,096 bits has 800 bytes.
pub(crate) const PUBLIC_KEY_TEXT_BYTES_MAX: usize = 16 * 1_024;
/// The claims in a session token that only MinIO's policies test. The rest of the token is for a session policy.
pub const MINIO_CLAIMS_BYTES_MAX: usize = 800;
/// Maximum number of opened tokens in the cache; each takes about 2 KiB. Opening one again asks nobody.
pub const SESSIONS_KEPT_MAX: usize = 1_024;

/// Size of the RSA key that signs upload callbacks.
pub const CALLBACK_KEY_BITS: usize = 2_048;
/// Threads of one gateway that sign callbacks at once. A signature takes a few milliseconds.
pub const CALLBACK_KEY_THREADS_MAX: usize = 2;

/// Maximum number of LDAP users whose groups are in the cache; each takes about 100 bytes for each group.
pub const LDAP_USERS_KEPT_MAX: usize = 4_096;
/// Longest and default time after which the groups of an active LDAP user are checked again.
pub const LDAP_RECHECK_MAX: Duration = Duration::from_secs(300);
/// Pause after a failed check of a user's groups.
pub const LDAP_RETRY_PAUSE: Duration = Duration::from_secs(20);
/// Age after which a user's groups are never used. With [`IDENTITY_STALE_MAX`] on top, a user who has left loses all
/// rights within 10 minutes.
pub const LDAP_STALE_MAX: Duration = Duration::from_secs(480);

/// Maximum number of policies attached to one user, as in IAM. The catalog returns all of them with each access key of
/// the user.
pub const POLICIES_PER_USER_MAX: usize = 10;
/// Maximum number of groups of one user, as in IAM.
pub const GROUPS_PER_USER_MAX: usize = 10;

/// Maximum number of accounts whose standing is cached; each takes about 200 bytes.
pub const ACCOUNTS_KEPT_MAX: usize = 16_384;
/// Maximum number of account names in the cache; each takes about 200 bytes.
pub const ACCOUNT_NAMES_KEPT_MAX: usize = 16_384;

/// Maximum number of KMS keys in the cache; each takes about 200 bytes, and 60 more for each version.
pub const KEYS_KEPT_MAX: usize = 1_024;
/// Age after which a cached KMS key is looked up again before it is used, so that a disabled or deleted key stops
/// working.
pub const KEY_FRESH_MAX: Duration = Duration::from_secs(4);
/// Age after which a cached KMS key is never used, even if the catalog is unreachable.
pub const KEY_STALE_MAX: Duration = Duration::from_secs(60);
/// Maximum number of accounts that a KMS key can be shared with. Keeps the key's row far below the catalog's document
/// size limit.
pub const KEY_SHARES_MAX: usize = 1_000;
/// Allowed numbers of days between the request to delete a KMS key and its deletion; the same bounds as in AWS.
pub const KEY_DELETION_DAYS: std::ops::RangeInclusive<u32> = 7..=30;
/// Shortest wait before a KMS key is deleted at the request of another region. It is one hour less than the shortest
/// wait that an administrator can choose. So if a deletion is copied to the other region within an hour, it has the
/// same date in both regions.
pub const COPIED_KEY_DELETION_WAIT_MIN: Duration =
    Duration::from_secs((*KEY_DELETION_DAYS.start() as u64 * 24 - 1) * 3_600);
/// Page size when the gateway searches for KMS keys that are due for deletion.
pub const KEYS_LISTED: u32 = 1_000;
/// Interval between scans for KMS keys that are due for deletion. The delay is harmless, because these keys are already
/// unusable.
pub const KEY_DELETION_PAUSE: Duration = Duration::from_secs(10 * 60);
/// The deletion of KMS keys is overdue after this time without a successful scan.
pub const KEY_DELETION_OVERDUE_AFTER: Duration = Duration::from_secs(6 * 3_600);
/// Allowed numbers of days after which a KMS key rotates by itself. The lower bound is Alibaba Cloud's, and the upper
/// one AWS's. With a week, a key has room for the versions of 19 years.
pub const KEY_ROTATION_DAYS: std::ops::RangeInclusive<u32> = 7..=2_560;
/// Interval between scans for KMS keys that are due for rotation.
pub const KEY_ROTATION_PAUSE: Duration = Duration::from_secs(10 * 60);
/// The rotation of KMS keys is overdue after this time without a successful scan.
pub const KEY_ROTATION_OVERDUE_AFTER: Duration = Duration::from_secs(6 * 3_600);
/// Maximum number of versions of a KMS key. Keeps the key's row far below the catalog's document size limit.
pub const KEY_VERSIONS_MAX: usize = 1_000;

/// Maximum number of outside key services. One query reads them all.
pub const TRANSIT_SERVICES_MAX: usize = 16;
/// Longest name of a key service, or of a key in it.
pub const TRANSIT_NAME_BYTES_MAX: usize = 128;
/// Longest token or secret id. A service-account token has about 1 KiB.
pub const TRANSIT_SECRET_BYTES_MAX: usize = 16 << 10;
/// Allowed times for which the unwrapped material of a transit key is used. The longest is the default, and also the
/// time after which an unused version leaves the memory.
pub const TRANSIT_CACHE_TIMES: std::ops::RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(300);
/// Refreshes within one cache time. So a key in use outlasts an outage of at least four fifths of that time.
pub const TRANSIT_REFRESHES: u32 = 5;
/// Pauses after failed calls to a key service, which double. The longest bounds the recovery after an outage.
pub const TRANSIT_RETRY_PAUSES: std::ops::RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(10);
/// Maximum number of unwrapped versions in memory. Each takes about 2 KiB with its task, and one call a minute.
pub const TRANSIT_VERSIONS_KEPT_MAX: usize = 4_096;
/// Longest time for one call to a key service, with its login. Far below the timeouts of S3 clients.
pub const TRANSIT_WAIT_MAX: Duration = Duration::from_secs(5);
/// Maximum number of concurrent calls to one key service. Each has its own connection.
pub const TRANSIT_CALLS_MAX: usize = 16;
/// Longest answer of a key service. Usual answers have less than 2 KiB.
pub const TRANSIT_ANSWER_BYTES_MAX: usize = 64 << 10;
/// Longest wrapped version of a transit key. RSA-4096 gives 700 bytes, and all versions must fit into one document.
pub const TRANSIT_CIPHERTEXT_BYTES_MAX: usize = 2 << 10;
/// Longest error text of a key service that is passed on to logs and administrators.
pub const TRANSIT_CAUSE_CHARS_MAX: usize = 200;
/// Longest use of the token from one login, so that a revoked secret id is noticed before the next restart.
pub const TRANSIT_LOGIN_KEPT_MAX: Duration = Duration::from_secs(3_600);
/// Pause after a service has rejected the secret id of an AppRole. By default, Vault locks the role after five
/// failures, and then refuses a new secret id too. New settings end the pause.
pub const TRANSIT_REJECTED_LOGIN_PAUSE: Duration = Duration::from_secs(5 * 60);
/// Interval between tests of the key services. Each test renews a fixed token.
pub const TRANSIT_CHECK_PAUSE: Duration = Duration::from_secs(30);
/// The test of the key services is overdue after this time without success: before cached keys expire.
pub const TRANSIT_CHECK_OVERDUE_AFTER: Duration = Duration::from_secs(3 * 60);

const _: () = assert!(IDENTITY_FRESH_MAX.as_millis() + IDENTITY_WAIT_MAX.as_millis() < 5_000, "X6");

/// The value of `Retry-After` when a write is refused because another region takes the bucket's writes. A *handover* (a
/// planned failover) of small buckets is over by then.
pub const WRITER_RETRY_AFTER_SECONDS: u32 = 5;

/// Longest time for one delivery (an object that a service writes), with all attempts. It outlasts an election.
pub const DELIVERY_WAIT_MAX: Duration = Duration::from_secs(60);
/// Attempts of one delivery while its destination is unavailable or keeps changing.
pub const DELIVERY_ATTEMPTS_MAX: u32 = 8;
/// Pause after the first failed attempt of a delivery. It doubles each time, so all pauses take 13 s.
pub const DELIVERY_PAUSE: Duration = Duration::from_millis(100);

/// A cluster with this many earlier cluster keys refuses a further rotation. Every process keeps them all, and a read
/// from a tier tries them in turn, with about 20 µs for each. A lost key can still be replaced.
pub const KEY_ROTATIONS_MAX: usize = 100;
/// A session token under an earlier cluster key must expire within this time after the rotation: a week, and an hour
/// for slow processes and wrong clocks. Otherwise a thief of the old key could make tokens for ever. Only an identity
/// from MinIO can get a longer session, and the rotation ends that one.
pub const OLD_TOKEN_LIFE_MAX: Duration = Duration::from_secs((7 * 24 + 1) * 3_600);
