//! Checksums that S3 clients send or ask for.

use bytes::Bytes;
use cairn_types::record::{record, record_enum};
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType};

record_enum! {
    /// Whether a client sent the checksum or we computed it.
    pub enum ChecksumOrigin {
        /// The client sent the checksum, and it was verified.
        1 => Sent,
        2 => Computed,
    }
}

record! {
    /// A checksum of a body.
    #[derive(Eq)]
    pub struct Checksum {
        1 => pub algorithm: ChecksumAlgorithm,
        2 => pub kind: ChecksumType,
        /// The raw bytes, big-endian. For an encrypted body, this field is empty in the row, and the value is stored in
        /// [`SecretChecksums`] instead.
        3 => pub value: Bytes,
        4 => pub origin: ChecksumOrigin,
    }
}

record! {
    /// Checksums of an encrypted body. They would reveal something about the plaintext, so this record is always
    /// encrypted before it is stored.
    #[derive(Eq)]
    pub struct SecretChecksums {
        1 => pub checksums: Vec<Checksum>,
        /// CRC-64/XZ of the plaintext, where known.
        2 => pub crc64_xz: Option<u64>,
    }
}

record! {
    /// Algorithm and kind of a checksum, without its value. Listings show it.
    #[derive(Copy, Eq)]
    pub struct ChecksumForm without unknown {
        1 => pub algorithm: ChecksumAlgorithm,
        2 => pub kind: ChecksumType,
    }
}
