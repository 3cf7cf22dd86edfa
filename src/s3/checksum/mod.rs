//! Checksums that S3 clients send and ask for, and the MD5 of ETags.
//!
//! # Invariants
//!
//! A request whose only checksum has an unknown algorithm is refused, because its body would go unchecked (invariant X1
//! in `docs/architecture.md`). A full-object checksum that is combined from parts equals the checksum of the
//! concatenated parts (D6). A composite checksum is the hash of the parts' checksums. A hasher computes one algorithm
//! and reads each byte once. For two algorithms, use two hashers.
//!
//! # Limits
//!
//! One request carries at most one checksum. Values have the fixed length of their algorithm.

mod body_checksum;
mod choice;
mod hasher;
mod md5;
mod object_checksum;
mod value;

pub use self::md5::{Md5, Md5Digest, multipart_etag};
pub use body_checksum::BodyChecksum;
pub use choice::UploadChecksum;
pub(crate) use choice::{parse_checksum_algorithm, parse_checksum_type};
pub use hasher::ChecksumHasher;
pub use md5::ContentMd5;
pub use object_checksum::{ExpectedChecksum, ObjectChecksum, PartChecksum};
pub use value::ChecksumValue;
