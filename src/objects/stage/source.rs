//! The parameters of staging a body.

use cairn_encryption::{BodyCipher, ChecksumKey};
use cairn_s3::checksum::ChecksumAlgorithm;
use cairn_types::{BucketId, ObjectKey};

/// The parameters of staging a body.
#[derive(Clone, Debug)]
pub struct StageTarget {
    pub bucket: BucketId,
    /// The object key. It is stored in the label of every fragment.
    pub key: ObjectKey,
    /// Length of the body in bytes, if known in advance.
    pub length: Option<u64>,
    /// A checksum to compute in addition to the two CRC-64 values that every body gets. Needed if the client asked for
    /// an algorithm and the caller does not compute this checksum itself.
    pub checksum: Option<ChecksumAlgorithm>,
    /// Encryption of the body. `None` to store it in clear text.
    pub seal: Option<BodySeal>,
}

/// The encryption of a body.
#[derive(Clone, Debug)]
pub struct BodySeal {
    /// The cipher, used for this body only.
    pub cipher: BodyCipher,
    /// Whether the ETag is the body's MD5.
    pub etag: SealedETag,
    /// Encrypts the body's checksums. Its salt is the same as the cipher's; the row of a part keeps this salt.
    pub checksums: ChecksumKey,
}

/// The kind of ETag that an encrypted body gets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SealedETag {
    /// The ETag is the MD5 of the plain bytes.
    Md5,
    /// The ETag reveals nothing about the plaintext.
    Opaque,
}
