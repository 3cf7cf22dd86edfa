//! Checksums that S3 clients send and ask for, and the MD5 of ETags.
//!
//! # Invariants
//!
//! A request is refused if its only checksum has an unknown algorithm. Otherwise its body would not be checked
//! (invariant X1 in `docs/internals/invariants.md`).
//!
//! A multipart object has one of two types of checksum. A *composite* checksum is the hash of the parts' checksums. A
//! *full-object* checksum is the checksum of the object's bytes (invariant D6). Cairn does not read the bytes again to
//! compute it, but combines the checksums and lengths of the parts. That works only for CRCs.
//!
//! # Limits
//!
//! One request carries at most one checksum. Values have the fixed length of their algorithm.

mod body_checksum;
mod choice;
mod hasher;
#[cfg(test)]
mod long_inputs;
mod md5;
mod object_checksum;
mod sha256;
mod value;

pub use self::md5::{Md5, Md5Digest, multipart_etag};
pub use body_checksum::BodyChecksum;
pub use choice::UploadChecksum;
pub(crate) use choice::{parse_checksum_algorithm, parse_checksum_type};
pub use hasher::ChecksumHasher;
pub use md5::ContentMd5;
pub use object_checksum::{ExpectedChecksum, ObjectChecksum, PartChecksum};
pub(crate) use sha256::BodySha256;
pub use value::ChecksumValue;
