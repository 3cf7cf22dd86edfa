//! The limits of calls to other S3 servers.

use std::time::Duration;

use cairn_http_client::Timeouts;
use cairn_types::MIB;

/// Remotes in a cluster. A process keeps connections for each one that it uses.
pub const REMOTES_MAX: usize = 100;
/// Age at which a process reads the list of remotes again.
pub const REMOTE_LIST_AGE_MAX: Duration = Duration::from_secs(1);
/// Longest URL, key or bucket in the settings of a remote. A SAS URL has up to about 700 bytes.
pub const REMOTE_TEXT_BYTES_MAX: usize = 4_096;
/// Age at which a process reads a credentials file again, if it makes a call.
pub(crate) const CREDENTIALS_AGE_MAX: Duration = Duration::from_secs(1);
/// Longest wait for that file, which can lie on a network disk.
pub(crate) const CREDENTIALS_READ_WAIT_MAX: Duration = Duration::from_secs(5);
/// Longest key or token in that file. AWS's tokens have about 1 KiB, and MinIO's contain a whole policy.
pub(crate) const CREDENTIAL_BYTES_MAX: usize = 16_384;
/// Longest check of a remote, for which an operator waits.
pub const PROBE_WAIT_MAX: Duration = Duration::from_secs(25);
/// Buckets that a check tries. A key may see buckets that it cannot list, or that lie in other regions.
pub(crate) const PROBED_BUCKETS_MAX: usize = 8;
/// Longest wait for the root shard. It covers an election.
pub(crate) const CATALOG_WAIT_MAX: Duration = Duration::from_secs(10);
/// Buckets of one server whose regions and connections a process remembers.
pub(crate) const BUCKETS_KEPT_MAX: usize = 256;

/// For reads, listings and deletions.
pub const READ_TIMEOUTS: Timeouts =
    Timeouts { connect: Duration::from_secs(10), tcp_handshake: None, stall: Duration::from_secs(20) };
/// For uploads. Some servers copy all parts before they confirm a multipart upload.
pub(crate) const WRITE_TIMEOUTS: Timeouts = Timeouts { stall: Duration::from_secs(120), ..READ_TIMEOUTS };
/// Longest time for a whole XML answer. A server may send blanks for minutes while it completes a large upload.
pub(crate) const DOCUMENT_WAIT_MAX: Duration = Duration::from_secs(3_600);
/// Pauses between the attempts of a call. The jobs try again later, so these only bridge single failures.
pub const RETRY_PAUSES: [Duration; 3] =
    [Duration::from_millis(20), Duration::from_millis(200), Duration::from_millis(800)];

/// Longest XML answer. A page of 1,000 keys has about 0.5 MB, and 3.6 MB if all keys are long and percent-encoded.
pub(crate) const DOCUMENT_BYTES_MAX: usize = 4 * MIB as usize;
/// Deepest nesting in an XML answer. S3's documents have at most 7 levels.
pub(crate) const XML_DEPTH_MAX: usize = 16;
/// Elements in an XML answer, at about 100 bytes of memory each. A page of 1,000 versions has about 13,000.
pub(crate) const XML_ELEMENTS_MAX: usize = 200_000;
/// Characters of a server's text that an error repeats.
pub(crate) const QUOTED_CHARACTERS_MAX: usize = 300;

/// S3's limit for the entries of one page of a listing.
pub const PAGE_ENTRIES_MAX: usize = 1_000;
/// Most pages without a useful entry in one listing, so that a server that repeats itself cannot hold a job for good.
pub const EMPTY_PAGES_MAX: usize = 1_000;
/// Versions of one key, which a listing holds in memory together. Each takes about 300 bytes.
pub const KEY_VERSIONS_MAX: usize = 200_000;
/// Size of the first page when the versions of one key are listed. Most keys have fewer versions.
pub(crate) const KEY_VERSIONS_GUESS: usize = 16;
/// Nested listings for one page of a server that walks folders. Each level needs two branches of over 1,000 keys.
pub(crate) const FORK_DEPTH_MAX: usize = 16;
/// HEAD requests at once that correct the ETags in one page of such a server.
pub(crate) const ETAG_HEADS_AT_ONCE: usize = 16;
/// Pages of ListObjectsV2 for the same purpose. Their order differs, so one page is often too few.
pub(crate) const ETAG_LISTINGS_MAX: usize = 4;
/// Age at which the versioning of a bucket at Google is read again.
pub(crate) const VERSIONING_AGE_MILLIS_MAX: u64 = 10_000;
/// Pages of ListBuckets. AWS puts up to 10,000 buckets on each, and OSS 100.
pub(crate) const BUCKET_PAGES_MAX: usize = 100;

/// A throttle collects unused bandwidth for later use, up to the amount for this duration. At a limit of 4 MB/s, it
/// lets 1 MB pass at once after a pause.
pub(crate) const THROTTLE_BURST: Duration = Duration::from_millis(250);

/// Share of a bucket's keys or bytes that can go without the operator.
pub(crate) const LOSS_PERCENT_MAX: u64 = 10;

/// Versions or bytes from which the loss of a single key is no ordinary delete, such as a month of dumps under one name.
pub(crate) const LOSS_LARGE_VERSIONS: u64 = 10;
pub(crate) const LOSS_LARGE_BYTES: u64 = 1 << 30;

/// Bytes of MinIO's export of identities, and of each file in it. A user takes about 100 bytes, and a policy 1,000.
pub const IDENTITY_EXPORT_BYTES_MAX: usize = 32 << 20;

/// Longest answer of MinIO about its servers. It has about 1 KB for each drive.
pub(crate) const MINIO_INFO_BYTES_MAX: usize = 16 << 20;

/// Longest wait for that answer. MinIO asks all its nodes first, and waits 10 s for one that is down.
pub(crate) const MINIO_INFO_WAIT_MAX: Duration = Duration::from_secs(15);
