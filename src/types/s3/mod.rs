//! The nouns of S3. Each has one type, which carries both its names in requests and its numbers in stored records.
//!
//! # Invariants
//! The numbers are stored on disk, so they are never changed or reused.
//!
//! # Not here
//! `cairn-s3` reads these nouns from headers and XML, and chooses the error for a bad value. `cairn-policy` decides
//! which requests an ACL allows.

mod acl;
mod bucket;
mod checksum;
mod object;
mod storage_class;

pub use acl::{CannedAcl, Grant, Grantee, Group, Permission};
pub use bucket::{ObjectOwnership, PublicAccessBlock};
pub use checksum::{ChecksumAlgorithm, ChecksumType};
pub use object::{ETag, ETagKind, Precondition, Retention, RetentionMode, StandardHeaders, VersionSelector};
pub use storage_class::StorageClass;
