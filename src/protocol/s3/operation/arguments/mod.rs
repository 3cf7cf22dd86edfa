//! Arguments that several operations take, and their parsers.

mod bucket_configuration;
mod document_checksums;
mod listing;
mod metadata;
mod parameters;

pub use bucket_configuration::BucketConfiguration;
pub(crate) use bucket_configuration::WhenUnset;
pub use document_checksums::DocumentChecksums;
pub use listing::{KeyEncoding, ListScope, PageStart};
pub use metadata::{KeyChange, Metadata, MetadataChange, TempUrlKey};
pub(crate) use parameters::RequestParameters;
pub use parameters::{ObjectSettings, ObjectTarget};
pub(super) use parameters::{invalid_version_id, parse_count, version_id};
