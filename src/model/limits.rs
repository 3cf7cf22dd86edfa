//! Every bound of the model, with its reason. The *catalog* is the cluster's metadata. Ids such as X6 name invariants
//! in `docs/internals/invariants.md`.

use std::time::Duration;

/// How long a request may wait for the catalog.
pub const CATALOG_WAIT_MAX: Duration = Duration::from_secs(30);
/// Maximum number of buckets in the cache; each takes about 500 bytes.
pub const BUCKETS_KEPT_MAX: usize = 16_384;
/// Maximum number of buckets in one page from the catalog.
pub const BUCKETS_PER_QUERY: u32 = 1_000;

/// Maximum number of access keys in the cache; each takes about 300 bytes.
pub const IDENTITIES_KEPT_MAX: usize = 16_384;
/// Longest access key id. A generated id has 20 characters; an administrator can choose a longer one.
pub const ACCESS_KEY_BYTES_MAX: usize = 128;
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
/// Longest wait for an identity that is not in the cache.
pub const IDENTITY_FIRST_WAIT_MAX: Duration = Duration::from_secs(10);

/// The last use of an access key is recorded at most this often, because each record is a write to the root shard.
pub const KEY_USE_NOTED_EVERY: Duration = Duration::from_secs(3_600);

/// Longest session token. The head of a request has 8 KiB, and needs room for the rest.
pub const TOKEN_BYTES_MAX: usize = 4_000;
/// Maximum number of opened tokens in the cache; each takes about 2 KiB. Opening one again asks nobody.
pub const SESSIONS_KEPT_MAX: usize = 1_024;

/// Longest call to the LDAP directory, with the wait for a place.
pub const LDAP_WAIT_MAX: Duration = Duration::from_secs(10);
/// Maximum number of sign-ins that one gateway has in flight at the directory. As many other calls can run.
pub const LDAP_CALLS_MAX: usize = 16;
/// Maximum number of groups of an LDAP user. One query to the catalog takes the user and all groups.
pub const LDAP_GROUPS_MAX: i32 = 999;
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
/// Maximum number of versions of a KMS key. Keeps the key's row far below the catalog's document size limit.
pub const KEY_VERSIONS_MAX: usize = 1_000;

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
