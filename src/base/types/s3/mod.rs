//! The basic concepts of S3, such as storage classes and ACL permissions. Each concept has one type. This type defines
//! both the names that requests use and the numbers that stored records use.
//!
//! # Invariants
//! The numbers are stored on disk, so they are never changed or reused.
//!
//! # Not here
//! `cairn-s3` reads these values from headers and XML, and chooses the error for a bad value. `cairn-policy` decides
//! which requests an ACL allows.

mod acl;
mod bucket;
mod checksum;
mod object;
pub mod select;
mod storage_class;

pub use acl::{CannedAcl, Grant, Grantee, Group, OssAcl, Permission};
pub use bucket::{ObjectOwnership, PublicAccessBlock};
pub use checksum::{ChecksumAlgorithm, ChecksumType};
pub use object::{ETag, ETagKind, Precondition, Retention, RetentionMode, StandardHeaders, VersionSelector};
pub use storage_class::StorageClass;
