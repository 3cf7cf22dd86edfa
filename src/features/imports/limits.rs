//! The limits of imports, each with its unit and its reason.

use std::time::Duration;

use cairn_types::MIB;

/// Most versions and tombstones of one key in this bucket. A plan holds all of them in memory.
pub const KEY_ROWS_MAX: usize = 2 * cairn_remotes::limits::KEY_VERSIONS_MAX;

/// Plans that one copy makes for a key that keeps changing. The caller then tries again later.
pub(crate) const PLANS_MAX: usize = 4;

/// Longest body without parts that is stored in one step, and so begins anew after a failure. A longer body is hashed
/// twice: as a whole and in pieces.
pub(crate) const WHOLE_BYTES_MAX: u64 = 64 * MIB;

/// Bytes of each piece of a longer body. A body that would need over 10,000 pieces gets a multiple of this length.
pub(crate) const PIECE_BYTES: u64 = 16 * MIB;

/// Parts of one version that are read at once. They hide the round trips, and share the vector lanes of MD5.
pub(crate) const PARTS_AT_ONCE: usize = 4;

/// Versions of one key whose attributes are read at once.
pub(crate) const HEADS_AT_ONCE: usize = 8;

/// Milliseconds by which a time of the source can be off after its clock is corrected: some stores list whole seconds,
/// and the header `Date` has whole seconds too.
pub(crate) const CLOCK_DOUBT_MILLIS: u64 = 2_000;

/// Age at which a gateway asks again which keys the last pass has covered. Cursors are stored as often.
pub(crate) const COVERAGE_AGE_MAX: std::time::Duration = std::time::Duration::from_secs(1);

/// Buckets whose source a gateway keeps open. Beyond this, it forgets the health of some sources.
pub(crate) const OPEN_SOURCES_MAX: usize = 10_000;

/// Longest object that a gateway copies before it answers a GET. At 50 MB/s, the first byte is 80 ms late.
pub(crate) const COPY_FIRST_BYTES_MAX: u64 = 4 * MIB;

/// Longest wait of a GET for that copy. The reader is then served from the source.
pub(crate) const READER_WAIT_MAX: Duration = Duration::from_secs(10);

/// Longest wait of a request that cannot do without a copy. Some SDKs give up after 30 s of silence.
pub(crate) const CHANGE_WAIT_MAX: Duration = Duration::from_secs(20);

/// Longest wait of CopyObject and UploadPartCopy for their source. They send spaces meanwhile, so clients stay.
pub(crate) const COPY_SOURCE_WAIT_MAX: Duration = Duration::from_secs(3_600);

/// Age at which a gateway asks again whether a migration is held. So it asks about ten times a second at most, and only
/// for listings and for keys with a copy that the source lacks.
pub(crate) const HOLD_AGE_MAX: Duration = Duration::from_millis(100);

/// Longest wait for the root shard in a request that can do without its answer.
pub(crate) const HOLD_READ_WAIT_MAX: Duration = Duration::from_secs(1);

/// Time between two requests of one gateway for an early pass in one bucket.
pub(crate) const LOSS_REPORT_PAUSE: Duration = Duration::from_secs(2);

/// The pause before an early pass is this multiple of the last pass's length, and at least this long. So passes use the
/// source at most a third of the time.
pub(crate) const EARLY_PASS_PAUSE_FACTOR: u32 = 2;
pub(crate) const EARLY_PASS_PAUSE_MIN: Duration = Duration::from_secs(5);

/// Rows that a gateway reads at once while it passes over the hidden copies of a key. Most keys have one.
pub(crate) const NEWEST_ROWS_PAGE: u32 = 64;

/// Keys whose outdated copies one gateway hides between two passes: this number, or else this share of the copied keys.
pub(crate) const GATEWAY_REMOVALS_MAX: u64 = 100;
pub(crate) const GATEWAY_REMOVALS_PERCENT_MAX: u64 = 1;

/// Copies that one gateway runs for waiting requests. Their bytes count against the memory for uploads.
pub(crate) const AWAITED_FLIGHTS_MAX: usize = 256;

/// Running copies above which a mirror rule starts no more. Any account can name a slow origin, so the other half is
/// kept for migrations.
pub(crate) const MIRROR_FLIGHTS_MAX: usize = AWAITED_FLIGHTS_MAX / 2;

/// Copies that one gateway runs after it has answered from the source. Each can be terabytes long.
pub(crate) const BACKGROUND_FLIGHTS_MAX: usize = 8;

/// Time after a failed copy in which reads do not start it again in the background.
pub(crate) const FAILED_FLIGHT_PAUSE: Duration = Duration::from_secs(60);

/// Failed copies that a gateway remembers, with up to 2 KB each.
pub(crate) const FAILED_FLIGHTS_MAX: usize = 1_024;

/// Time for which a source is doubted after a failure, unless it answers. One read then waits the whole timeout again.
pub(crate) const SOURCE_DOUBTED_FOR: Duration = Duration::from_secs(30);

/// Time between two lines in a gateway's log that say why requests for one bucket fail.
pub(crate) const FAILURE_LOG_PAUSE: Duration = Duration::from_secs(30);

/// Longest wait for a doubted source before a copy is served as last seen. It covers a round trip between continents.
pub(crate) const DOUBTED_SOURCE_WAIT_MAX: Duration = Duration::from_millis(500);

/// Pages that one merged listing reads from both sides together. They pass over about 200,000 deleted keys.
pub(crate) const LISTING_PAGES_MAX: usize = 400;

/// Time after which a merged listing reads no further page, so that it answers before its client gives up.
pub(crate) const LISTING_TIME_MAX: Duration = Duration::from_secs(15);

/// Fewest entries on the first page of a merged listing, so that a few deleted keys cost no request.
pub(crate) const FIRST_PAGE_ENTRIES_MIN: u32 = 16;

/// Rows that one merged listing looks up at once.
pub(crate) const LISTING_LOOKUPS_AT_ONCE: usize = 16;

/// Times that one request looks at a key that keeps changing. A delete by id can need three without any change.
pub(crate) const LOOKS_MAX: usize = 6;

/// Attempts to read a key by both listings while it stays the same. A key that keeps changing shows no contradiction.
pub(crate) const CROSS_CHECKS_MAX: usize = 3;
