//! Every bound of the gateway, with its reason. The *catalog* is the cluster's metadata. Ids such as X6 name invariants
//! in `docs/internals/invariants.md`.

use std::time::Duration;

use cairn_types::{KIB, MIB};

/// Objects that one listing with `metadata=true` looks up at the same time. A page of 1,000 takes 63 round trips.
pub const LISTED_METADATA_LOOKUPS_MAX: usize = 16;
/// Size of the metadata after which such a listing ends its page. Metadata and tags of 1,000 objects can take 20 MiB.
pub const LISTED_METADATA_BYTES_MAX: usize = MIB as usize;

/// Maximum number of open connections, unless the operator configures another number. When the limit is reached, a new
/// connection replaces an idle one, or waits in the listener's queue if none is idle.
pub const CONNECTIONS_DEFAULT: usize = 4_096;

/// How long a stopping gateway still accepts connections whose TCP handshake has already begun. Meanwhile it ignores
/// new attempts to connect. The time is much longer than a round trip to a load balancer. An ignored client tries again
/// after 1 s, and by then the port is closed.
pub const LAST_ACCEPT_WAIT: Duration = Duration::from_millis(250);

/// How long to wait for a bucket's CORS rules. After that, the response is sent without CORS headers, and the browser
/// hides it from the web page.
pub const RULES_WAIT_MAX: Duration = Duration::from_secs(5);
/// Maximum number of attempts for a request while its bucket's configuration keeps changing.
pub const BUCKET_ATTEMPTS_MAX: u32 = 64;

/// Entries of one DeleteObjects that ask the source of a migration at once. Each takes several round trips.
pub const MIGRATING_DELETES_AT_ONCE: usize = 16;
/// Pause before the next attempt while a bucket is being deleted, or while a shard does not know the bucket yet.
pub const BUCKET_PAUSE: Duration = Duration::from_millis(50);

/// Longest wait for the name of an account. After that, the response is sent without the name.
pub const NAMES_WAIT_MAX: Duration = Duration::from_secs(1);

/// How long a slow operation may run before the gateway starts a 200 response to keep the connection alive. Until then,
/// an error can still be sent with its proper HTTP status.
pub const KEEP_ALIVE_AFTER: Duration = Duration::from_secs(5);
/// Interval at which a slow operation sends a space character to keep its connection alive.
pub const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(5);

/// Pause between two checks of a watcher's right. Each check also sends a line that keeps the connection open.
pub(crate) const WATCH_CHECK_PAUSE: Duration = Duration::from_secs(5);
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

/// Largest default memory for pictures. Enough to resize the largest PNG that OSS takes.
pub const IMAGE_MEMORY_DEFAULT: u64 = 2_048 * MIB;
/// Least memory for pictures. Enough for one of half a megapixel.
pub const IMAGE_MEMORY_MIN: u64 = 8 * MIB;
/// Most requests for pictures that wait or run. One caller may have half of them, which is enough for a gallery.
pub const IMAGE_REQUESTS_MAX: usize = 256;
/// Longest work on one picture. The usual recipes take a few seconds on the largest result.
pub const IMAGE_WORK_MAX: Duration = Duration::from_secs(20);
/// The bytes that `image/info` reads first. It reads more if the metadata of a JPEG is longer.
pub const IMAGE_HEADER_BYTES: u64 = 64 * KIB;

/// Largest default memory for the queries of SelectObjectContent. Enough for 100 Parquet columns with usual pages.
pub const SELECT_MEMORY_DEFAULT: u64 = 512 * MIB;
/// Minimum memory for queries. Enough for one query over bzip2, or over records of the largest size.
pub const SELECT_MEMORY_MIN: u64 = 8 * MIB;
/// Maximum number of running queries. Each takes one of the 512 threads that tokio allows for blocking work.
pub const SELECT_QUERIES_MAX: usize = 64;
/// Interval at which a query sends `Cont` or `Progress`. Only a write that fails shows that the client has left.
pub const SELECT_KEEP_ALIVE_EVERY: Duration = Duration::from_secs(1);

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

/// Longest wait for one receiver of an upload callback, from the lookup of its name to its last byte (OSS's limit).
pub const CALLBACK_WAIT_MAX: Duration = Duration::from_secs(5);
/// Longest answer of such a receiver (OSS's limit).
pub const CALLBACK_ANSWER_BYTES_MAX: usize = 3 * MIB as usize;

/// An answer up to this size needs no room in the memory for answers. The memory of its connection covers it, in place
/// of a piece of a download. An error never exceeds this size.
pub const ANSWER_BYTES_UNCOUNTED: usize = 64 * KIB as usize;
/// Size of the pieces in which a larger answer is sent. hyper queues up to 16 pieces, which the memory of the connection
/// covers.
pub const ANSWER_PIECE_BYTES: usize = 8 * KIB as usize;
/// Pairs of ranges in one GET that may share bytes, as in Swift. More would multiply the size of the answer.
pub const RANGE_OVERLAPS_MAX: usize = 2;
/// An answer can lose its memory to another request if its client has read nothing for this long.
pub const ANSWER_STALL_MAX: Duration = Duration::from_secs(2);
/// An answer can lose its memory to another request after this time, even if its client still reads. Enough for a usual
/// listing of 1,000 keys at 256 kbit/s.
pub const ANSWER_HOLD_MAX: Duration = Duration::from_secs(10);
/// Longest wait for memory for an answer. Above [`ANSWER_HOLD_MAX`], and well below `CATALOG_WAIT_MAX`.
pub const ANSWER_WAIT_MAX: Duration = Duration::from_secs(15);
/// Pause between two searches for an answer that can lose its memory.
pub const ANSWER_SEARCH_PAUSE: Duration = Duration::from_millis(100);
/// Number of queues in which requests wait for memory for their answers. Few callers wait at the same time, so two of
/// them rarely share a queue.
pub const ANSWER_QUEUES: usize = 61;
/// Most downloads that are compressed at once. Each encoder holds about half a MiB.
pub const COMPRESSED_DOWNLOADS_MAX: usize = 64;
/// Bytes that a download compresses before it lets other requests run: about a millisecond of work.
pub const COMPRESSION_STEP_BYTES: usize = 64 * 1024;
/// Most buckets whose requests are counted for MinIO's metrics. Each adds some series for every operation in use.
pub const COUNTED_BUCKETS_MAX: usize = 1_000;

/// The time for which the restore of a frozen version counts as ongoing, although nothing is copied. Long enough for an
/// application's test to see that state, and short enough to wait for.
pub const RESTORE_IN_PLACE_TIME: Duration = Duration::from_secs(5);

/// Most buckets of an account that the console's list searches. Bounds the wait for the first row.
pub const SEARCHED_BUCKETS_MAX: usize = 10_000;
/// Lookups of bucket policies that such a search has in flight.
pub const BUCKET_LOOKUPS_AT_ONCE: usize = 16;
/// Most buckets that are looked up because a policy names them. Each costs one query.
pub const NAMED_BUCKETS_MAX: usize = 100;
/// Most folders of one bucket that are tried because a policy names them. Each costs one decision.
pub const FOLDERS_TRIED_MAX: usize = 100;

const _: () = assert!(DOCUMENT_MEMORY_MIN as usize / 9 * 4 >= cairn_s3::limits::COMPLETE_BODY_BYTES_MAX);

/// Objects under the prefix of a dynamic large object. Each read lists them all first, 1,000 in a query.
pub(crate) const DYNAMIC_SEGMENTS_MAX: u32 = 10_000;
/// Segments of one large object, with those of its nested manifests. Each costs a lookup.
pub(crate) const JOINED_SEGMENTS_MAX: u32 = 20_000;
/// Levels of manifests in one large object, as in Swift. This also ends every cycle.
pub(crate) const MANIFEST_DEPTH_MAX: u32 = 10;
/// Size of a large object in bytes. Clients keep sizes in signed numbers of 64 bits.
pub(crate) const JOINED_BYTES_MAX: u64 = i64::MAX as u64;
/// Lookups of segments, or listings of their prefixes, that one request has in flight.
pub(crate) const SEGMENT_LOOKUPS_AT_ONCE: usize = 8;
/// Segments that one page of a listing looks at to learn the sizes of dynamic large objects. The page then ends early.
pub(crate) const LISTED_SEGMENTS_MAX: usize = 50_000;
/// Memory for the lists of segments of all running reads, in bytes. Anonymous callers have as much again.
pub(crate) const SEGMENT_LISTS_BYTES_MAX: u64 = 64 << 20;
/// Memory of a list of segments that is not counted, in bytes: less than the buffers of its download.
pub(crate) const SEGMENT_LIST_BYTES_UNCOUNTED: u64 = 64 << 10;
