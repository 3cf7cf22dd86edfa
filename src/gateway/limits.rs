//! Every bound of the gateway, with its reason. The *catalog* is the cluster's metadata. Ids such as X6 name invariants
//! in `docs/architecture.md`.

use std::time::Duration;

use cairn_types::{KIB, MIB};

/// Longest request line: percent-encoding can triple the length of a 1,024-byte object key, and a presigned URL adds a
/// signature and a session token of a few KiB.
pub const REQUEST_LINE_BYTES_MAX: usize = 16 * KIB as usize;
/// Maximum number of headers in one request. hyper's default is 100, which 2 KiB of user metadata can exceed.
pub const HEADERS_MAX: usize = 256;
/// Longest request head: request line, headers, and their separators.
pub const HEAD_BYTES_MAX: usize = REQUEST_LINE_BYTES_MAX
    + cairn_s3::limits::HEADER_SECTION_BYTES_MAX
    + HEADERS_MAX * HEADER_SEPARATOR_BYTES
    + KIB as usize;
/// The `: ` and the line end of each header.
const HEADER_SEPARATOR_BYTES: usize = 4;
/// Read buffer of one connection in hyper: large enough to read a body in few calls.
pub const READ_BUFFER_BYTES_MAX: usize = 256 * KIB as usize;
/// Read buffer of one connection in a process with little memory.
pub const READ_BUFFER_BYTES_MIN: usize = 64 * KIB as usize;

/// Longest time from accepting a connection to the end of its PROXY header and TLS handshake. Enough for two round
/// trips, even if some packets are lost.
pub const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
/// Longest PROXY header of version 2, without its fixed part. Load balancers send a few hundred bytes at most.
pub const PROXY_HEADER_BYTES_MAX: usize = 4 * KIB as usize;
/// Maximum number of open connections of the admin port. Each may hold a request of 256 KiB, so together they hold at
/// most 64 MiB.
pub const ADMIN_CONNECTIONS_MAX: usize = 256;

/// Objects that one listing with `metadata=true` looks up at the same time. A page of 1,000 takes 63 round trips.
pub const LISTED_METADATA_LOOKUPS_MAX: usize = 16;
/// Size of the metadata after which such a listing ends its page. Metadata and tags of 1,000 objects can take 20 MiB.
pub const LISTED_METADATA_BYTES_MAX: usize = MIB as usize;

/// How long a connection may be idle between two requests.
pub const IDLE_MAX: Duration = Duration::from_secs(75);
/// Longest time from the first byte of a request head to its last.
pub const HEAD_MAX: Duration = Duration::from_secs(30);
/// Longest wait for the next [`BODY_PROGRESS_BYTES`] of a body. Time in which the gateway does not read is not counted.
/// (S3 gives up after about 20 s.)
pub const BODY_WAIT_MAX: Duration = Duration::from_secs(30);
/// Bytes of a body that a client must send within [`BODY_WAIT_MAX`]: a single byte now and then does not count as
/// progress.
pub const BODY_PROGRESS_BYTES: u64 = 4 * KIB;
/// Longest wait for a client that does not read its answer.
pub const WRITE_WAIT_MAX: Duration = Duration::from_secs(60);
/// How long the gateway reads and discards input after the last answer of a connection. Closing at once would reset the
/// connection, and the client could lose the answer.
pub const LINGER_MAX: Duration = Duration::from_secs(2);
/// Maximum number of bytes that are discarded during [`LINGER_MAX`].
pub const LINGER_BYTES_MAX: u64 = 64 * MIB;

/// Maximum number of open connections, unless the operator configures another number. When the limit is reached, a new
/// connection replaces an idle one, or waits in the listener's queue if none is idle.
pub const CONNECTIONS_DEFAULT: usize = 4_096;
/// Pause between two searches for an idle connection while all are busy.
pub const IDLE_SEARCH_PAUSE: Duration = Duration::from_millis(100);
/// Pause after `accept` fails. The usual cause is running out of file descriptors, so an immediate retry would fail
/// too.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// How long a stopping gateway still accepts connections whose TCP handshake has already begun. Meanwhile it ignores
/// new attempts to connect. The time is much longer than a round trip to a load balancer. An ignored client tries again
/// after 1 s, and by then the port is closed.
pub const LAST_ACCEPT_WAIT: Duration = Duration::from_millis(250);

/// How long a request may wait for the catalog.
pub const CATALOG_WAIT_MAX: Duration = Duration::from_secs(30);
/// How long to wait for a bucket's CORS rules. After that, the response is sent without CORS headers, and the browser
/// hides it from the web page.
pub const RULES_WAIT_MAX: Duration = Duration::from_secs(5);
/// Maximum number of attempts for a request while its bucket's configuration keeps changing.
pub const BUCKET_ATTEMPTS_MAX: u32 = 64;
/// Pause before the next attempt while a bucket is being deleted, or while a shard does not know the bucket yet.
pub const BUCKET_PAUSE: Duration = Duration::from_millis(50);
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

/// Maximum number of policies attached to one user, as in IAM. The catalog returns all of them with each access key of
/// the user.
pub const POLICIES_PER_USER_MAX: usize = 10;

/// Maximum number of account names in the cache; each takes about 200 bytes.
pub const ACCOUNT_NAMES_KEPT_MAX: usize = 16_384;
/// Longest wait for the name of an account. After that, the response is sent without the name.
pub const NAMES_WAIT_MAX: Duration = Duration::from_secs(1);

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
/// Maximum number of versions of a KMS key. Keeps the key's row far below the catalog's document size limit.
pub const KEY_VERSIONS_MAX: usize = 1_000;

/// How long a slow operation may run before the gateway starts a 200 response to keep the connection alive. Until then,
/// an error can still be sent with its proper HTTP status.
pub const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(5);
/// Interval at which a slow operation sends a space character to keep its connection alive.
pub const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(5);
/// Maximum number of attempts for a request that reads a version and then modifies it, such as `PutObjectAcl`. The
/// request is retried if the version is overwritten between the two steps.
pub const VERSION_TRIES_MAX: u32 = 4;
/// Maximum number of `RenameObject` client tokens to remember. Retries arrive within seconds, and each token takes at
/// most a few hundred bytes.
pub const RENAME_TOKENS_MAX: usize = 4_096;
/// Maximum number of distinct unknown header names to log and remember. A new SDK adds only a few, but an attacker
/// could send any number.
pub const IGNORED_HEADERS_LOGGED_MAX: usize = 256;
/// Default memory for unpacking uploaded archives. Each file needs some memory until its object is published. This is
/// enough for 30,000 files of one account.
pub const ARCHIVE_MEMORY_DEFAULT: u64 = 256 * MIB;
/// Memory that an archive needs for its reader: the state of gzip, one piece of output and one extension header.
pub const ARCHIVE_READER_BYTES: u64 = 256 * KIB;
/// Memory that a file of an archive needs while it waits to be published, besides its object key and metadata.
pub const ARCHIVE_FILE_BYTES: u64 = 1_536;
/// Further memory that such a file needs for each of its blobs except the first.
pub const ARCHIVE_BLOB_BYTES: u64 = 256;
/// Number of files of one archive that are published at the same time, so that one disk sync serves several of them.
pub const ARCHIVE_PUBLISHES_AT_ONCE: usize = 32;
/// Maximum number of input bytes for one step of gzip decompression. A step also ends after about 32 KiB of output.
pub const INFLATE_STEP_BYTES: usize = 32 * KIB as usize;

/// Default memory for documents (XML or JSON request bodies), for the fields of posted forms, and for large answers.
pub const DOCUMENT_MEMORY_DEFAULT: u64 = 144 * MIB;
/// Minimum memory for documents. Anonymous callers get a ninth of it, which must hold the largest body of
/// `DeleteObjects`.
pub const DOCUMENT_MEMORY_MIN: u64 = 9 * cairn_s3::limits::DELETE_OBJECTS_BODY_BYTES_MAX as u64;
/// Initial memory reservation for a document, enough for most documents. The reservation doubles whenever more is
/// needed.
pub const DOCUMENT_STEP_BYTES: u64 = 4 * KIB;
/// How long a document may take to arrive. Enough for the largest document (4 MiB) at 128 kbit/s.
pub const DOCUMENT_WAIT_MAX: Duration = Duration::from_secs(300);

/// An answer up to this size needs no room in the memory for answers. The memory of its connection covers it, in place
/// of a piece of a download. An error never exceeds this size.
pub const ANSWER_BYTES_UNCOUNTED: usize = 64 * KIB as usize;
/// Size of the pieces in which a larger answer is sent. hyper queues up to 16 pieces, which the memory of the connection
/// covers.
pub const ANSWER_PIECE_BYTES: usize = 8 * KIB as usize;
/// An answer can lose its memory to another request if its client has read nothing for this long.
pub const ANSWER_STALL_MAX: Duration = Duration::from_secs(2);
/// An answer can lose its memory to another request after this time, even if its client still reads. Enough for a usual
/// listing of 1,000 keys at 256 kbit/s.
pub const ANSWER_HOLD_MAX: Duration = Duration::from_secs(10);
/// Longest wait for memory for an answer. Above [`ANSWER_HOLD_MAX`], and well below [`CATALOG_WAIT_MAX`].
pub const ANSWER_WAIT_MAX: Duration = Duration::from_secs(15);
/// Pause between two searches for an answer that can lose its memory.
pub const ANSWER_SEARCH_PAUSE: Duration = Duration::from_millis(100);
/// Number of queues in which requests wait for memory for their answers. Few callers wait at the same time, so two of
/// them rarely share a queue.
pub const ANSWER_QUEUES: usize = 61;

/// Maximum number of accounts that two linked regions share (*carried accounts*). Both regions read all rows of these
/// accounts every 2 s.
pub const CARRIED_ACCOUNTS_MAX: usize = 256;
/// Longest answer of another region to a call about shared accounts or failover (the service `home`). Enough for a full
/// copy of an account with 20,000 users.
pub const HOME_ANSWER_BYTES_MAX: usize = 8 * MIB as usize;
/// Number of accounts, rows or buckets that one step of a failover works on at the same time.
pub const HOME_STEPS_AT_ONCE: usize = 16;
/// Maximum number of users, access keys or policies in one page from the catalog.
pub const IDENTITIES_PER_QUERY: u32 = 1_000;
/// How far the *term* of another region's failover may be ahead of this region's clock. Each failover (*move*) has a
/// term: a number that is based on the time. The move with the higher term wins. Without a bound, a region could send
/// the largest possible term, and no later move could win. Two working clocks differ by far less than a day.
pub const MOVE_TERM_AHEAD_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Longest wait when a gateway asks another region whether that region has taken over the writes in a failover. The
/// first write to a bucket that is set up for failover can be delayed this long.
pub const MOVE_ASK_WAIT_MAX: Duration = Duration::from_secs(3);
/// Pause before a gateway asks a region again whether it has taken over.
pub const MOVE_ASK_PAUSE: Duration = Duration::from_secs(2);
/// Maximum age of the last attempt to ask a region whether it has taken over. A gateway asks every few seconds, so an
/// older attempt means that this process was suspended. A write then waits for a new attempt.
pub const MOVE_HEARD_AGE_MAX: Duration = Duration::from_secs(10);
/// The value of `Retry-After` when a write is refused because another region takes the bucket's writes. A *handover* (a
/// planned failover) of small buckets is over by then.
pub const WRITER_RETRY_AFTER_SECONDS: u32 = 5;
/// Longest time that a region spends on updating its failover buckets during one call from the other region. The
/// region must answer before the caller gives up, which happens after 20 s of silence.
pub const SETTLE_CALL_MAX: Duration = Duration::from_secs(10);
/// Pause between two checks of the progress of a handover. The pause prolongs the time without writes.
pub const HANDOVER_LOOK_PAUSE: Duration = Duration::from_millis(100);
/// Longest wait for the other region to start or stop taking writes to its buckets after a move.
pub const HANDOVER_OPEN_WAIT_MAX: Duration = Duration::from_secs(120);
/// Number of versions in one step of the search for *stranded versions*: those that a region had not yet replicated
/// when the other region took over. An answer lists fewer than twice this number.
pub const STRANDED_PAGE_VERSIONS: u32 = 1_000;
/// Time after which the search for stranded versions returns, with the position at which the next call continues.
pub const STRANDED_SCAN_MAX: Duration = Duration::from_secs(2);

/// Maximum number of log lines about refused requests within [`REFUSALS_LOGGED_EVERY`]. Failed requests have a separate
/// limit of the same size. This is enough for manual testing.
pub const REFUSALS_LOGGED_MAX: u32 = 20;
/// The period that [`REFUSALS_LOGGED_MAX`] applies to.
pub const REFUSALS_LOGGED_EVERY: Duration = Duration::from_secs(10);

const _: () = assert!(HEAD_BYTES_MAX < READ_BUFFER_BYTES_MIN);
const _: () = assert!(IDENTITY_FRESH_MAX.as_millis() + IDENTITY_WAIT_MAX.as_millis() < 5_000, "X6");
const _: () = assert!(DOCUMENT_MEMORY_MIN as usize / 9 * 4 >= cairn_s3::limits::COMPLETE_BODY_BYTES_MAX);

/// Size of the first read on a port without TLS. This read shows whether the client begins with TLS. Enough for a usual
/// request head. Later reads are larger and bypass this buffer.
pub const FIRST_READ_BYTES: usize = 2 * KIB as usize;
/// Longest time to connect to one endpoint of a region, with the TLS handshake. Enough even if one or two packets are
/// lost.
pub const LINK_CONNECT_MAX: Duration = Duration::from_secs(4);
/// If connecting to one endpoint of a region takes longer than this, the next endpoint is tried in parallel.
pub const LINK_NEXT_ENDPOINT_WAIT: Duration = Duration::from_millis(500);
/// Maximum number of endpoints (URLs) of one region. A cluster with more gateways gives the URL of a load balancer.
pub const LINK_ENDPOINTS_MAX: usize = 8;
/// Maximum size of the endpoints and CA certificates of one region. The data of all regions must fit in one row.
pub const LINK_CONTACT_BYTES_MAX: usize = 16 * KIB as usize;
/// Maximum number of idle connections to one region. Enough for all calls that a replicator has in flight.
pub const LINK_IDLE_CONNECTIONS_MAX: usize = 128;
/// How long a connection to a region may be idle and still be reused. Below [`IDLE_MAX`], and below the 60 s after
/// which many load balancers close a connection.
pub const LINK_IDLE_MAX: Duration = Duration::from_secs(30);
/// Longest wait for an idle connection to finish its last call. After that, another connection is taken.
pub const LINK_REUSE_WAIT_MAX: Duration = Duration::from_millis(100);
/// Memory for the *heads* of the calls that arrive from one region. The head of a call is the part before its streamed
/// body. Enough for 16 heads of the largest size. Further calls wait.
pub const LINK_HEAD_MEMORY_BYTES: u64 = 64 * MIB;
/// An error can quote a message from another region. This is the maximum number of quoted characters.
pub const LINK_MESSAGE_CHARS_MAX: usize = 1_000;
/// During a long call from another region, the gateway checks at this interval that the region is still linked. A
/// removed region must be refused within 5 s.
pub const LINK_REMOVAL_CHECK_PAUSE: Duration = Duration::from_secs(1);
/// The inviting region calls the joining region back, to check that the joining region is reachable. This is the
/// longest wait for that call. The join itself times out after 20 s.
pub const LINK_CALL_BACK_MAX: Duration = Duration::from_secs(10);
/// Longest wait for a region's answer in `cairn admin region list`.
pub const LINK_PROBE_MAX: Duration = Duration::from_secs(5);
/// Longest name of a region: the same as for an S3 region name.
pub const REGION_NAME_BYTES_MAX: usize = 64;
/// Longest time for which the token of an invitation is valid.
pub const INVITATION_LIFETIME_MAX: Duration = Duration::from_secs(3_600);
/// Maximum number of unused tokens of `cairn admin region invite`. All of them are stored in one row.
pub const INVITATIONS_MAX: usize = 64;
const _: () = assert!(MOVE_ASK_PAUSE.as_millis() + MOVE_ASK_WAIT_MAX.as_millis() < MOVE_HEARD_AGE_MAX.as_millis());

/// Maximum number of buckets from which one bucket accepts replication.
pub const ACCEPTED_BUCKETS_MAX: usize = 256;

/// Maximum number of buckets that one linked region may create here for the account `root`, without the agreement of an
/// administrator.
pub const CREATED_BUCKETS_MAX: usize = 256;
/// Once the creation of a bucket has begun, the bucket counts towards [`CREATED_BUCKETS_MAX`] for at least this long,
/// even if it does not exist yet. This is the deadline of the creation, plus a margin for clocks that differ.
pub const CREATION_COUNTED_MIN: Duration = Duration::from_secs(CATALOG_WAIT_MAX.as_secs() + 10);

/// Maximum number of attempts of an administrative operation on a bucket whose configuration keeps changing.
pub const BUCKET_CHANGE_ATTEMPTS_MAX: usize = 8;

/// Longest answer of another region to an administrative request. Enough for the list of differences from a comparison
/// of two buckets.
pub const PEER_ANSWER_BYTES_MAX: usize = 16 << 20;

/// A region sends one byte at this interval while it works on another region's administrative request. So the call
/// does not time out.
pub const PEER_SIGN_OF_LIFE_PERIOD: Duration = Duration::from_secs(2);

/// A handover names at most this many of the versions that differ, so that its message stays readable.
pub(crate) const HANDOVER_VERSIONS_NAMED_MAX: usize = 20;
