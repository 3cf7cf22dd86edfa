//! The limits of OCI's API. Those of S3's operations apply too.

use std::time::Duration;

use cairn_types::{KIB, MIB};

/// The largest difference between a signed date and the gateway's clock, as at OCI.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(5 * 60);

/// Headers that one signature may list. The SDKs list at most seven.
pub const SIGNED_HEADERS_MAX: usize = 32;

/// Parameters in one query. The longest request of the SDKs has eight.
pub const PARAMETERS_MAX: usize = 32;

/// The size of a JSON body that describes one thing, such as a bucket. `serde_json` stops at 128 levels of nesting.
pub const DOCUMENT_BYTES_MAX: usize = 64 * KIB as usize;

/// The size of a JSON body that lists parts, objects or rules. It holds 1,000 names of the greatest length.
pub const LIST_DOCUMENT_BYTES_MAX: usize = 2 * MIB as usize;

/// An ETag or the id of a version in a JSON body. Cairn's own have less than 100 bytes.
pub const ID_BYTES_MAX: usize = 256;

/// The names and values of an object's metadata together, as at OCI.
pub const OBJECT_METADATA_BYTES_MAX: usize = 4_000;

/// Entries of a page, as at OCI.
pub const PAGE_ENTRIES_MAX: u32 = 1_000;

/// Buckets of a page that shows their tags. Each one costs a call.
pub const TAGGED_BUCKETS_MAX: u32 = 100;

/// Pages of the account's buckets that one request searches for those of a compartment.
pub const BUCKET_PAGES_MAX: usize = 10;

/// The longest restore, as at OCI.
pub const RESTORE_HOURS_MAX: u32 = 240;

/// Characters of an error's message. A message can quote the request.
pub const MESSAGE_CHARS_MAX: usize = 1_000;

/// Links (pre-authenticated requests) of one account. They live in the root shard, and a full account is searched for
/// expired ones.
pub const LINKS_PER_ACCOUNT_MAX: u32 = 2_000;

/// The name that a creator gives to a link.
pub const LINK_NAME_BYTES_MAX: usize = 1_024;

/// Dead links that one creation removes. They must fit into one command.
pub const LINKS_SWEPT_MAX: usize = 500;

/// Attempts to store a link while other gateways change the same account.
pub const LINK_ATTEMPTS_MAX: u32 = 20;

/// The longest pause between two such attempts, in milliseconds.
pub const LINK_PAUSE_MILLISECONDS: u64 = 50;

const _: () = assert!(LINKS_SWEPT_MAX < cairn_catalog::limits::IDENTITY_CHANGES_MAX);
const _: () = assert!(LINKS_PER_ACCOUNT_MAX as usize <= cairn_catalog::limits::IDENTITIES_COUNTED_MAX);
