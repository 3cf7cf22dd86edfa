//! Arguments that several operations take, and their parsers.

mod bucket_configuration;
mod document_checksums;
mod listing;
mod parameters;

pub use bucket_configuration::BucketConfiguration;
pub(super) use bucket_configuration::WhenUnset;
pub use document_checksums::DocumentChecksums;
pub use listing::{KeyEncoding, ListScope, PageStart};
pub use parameters::{ObjectSettings, ObjectTarget};
pub(super) use parameters::{RequestParameters, invalid_version_id, parse_count, version_id};
