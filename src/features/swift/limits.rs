//! The limits of Swift's requests. `/info` shows most of them. Those of metadata and manifests are in `cairn-s3`.

/// Entries in one page of a listing. Clients take a shorter page for the last one, so this is Swift's own number.
pub const LISTING_ENTRIES_MAX: usize = 10_000;

/// Entries that a listing with `reverse` may pass. The catalog lists only forward, so the gateway reads the whole range.
pub const REVERSED_ENTRIES_MAX: usize = 100_000;

/// Names in one bulk delete, as in Swift.
pub const BULK_DELETES_MAX: usize = 10_000;

/// Bytes of a bulk delete's body. This leaves over 800 bytes for each name.
pub const BULK_BODY_BYTES_MAX: usize = 8 << 20;

/// Failures after which a bulk delete stops, as in Swift. It bounds the answer.
pub const BULK_FAILURES_MAX: usize = 1_000;

/// Deletes of one request that run at the same time, so that they share the syncs of the metadata.
pub const DELETES_AT_ONCE: usize = 16;

/// Objects that the delete of one static large object may name, with those of nested manifests.
pub const DELETED_SEGMENTS_MAX: usize = 10_000;

/// Other versions of a key that the delete of a static large object reads, to keep the segments that they share.
pub const COMPARED_VERSIONS_MAX: usize = 100;

/// Entries of one manifest, with those that hold data. No read could use more.
pub const MANIFEST_ENTRIES_MAX: usize = 20_000;

/// Common prefixes without an object of their own that a listing with `path` may pass. Each costs a lookup.
pub const PASSED_FOLDERS_MAX: usize = 1_000;

/// Parameters in one query. Swift has fewer than 20.
pub const QUERY_PARAMETERS_MAX: usize = 64;
