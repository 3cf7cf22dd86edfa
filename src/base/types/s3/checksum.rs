//! The algorithms and types of checksums that S3 clients send or ask for.

use std::fmt;

use crate::record::record_enum;

record_enum! {
    pub enum ChecksumAlgorithm {
        /// CRC-64 with the NVMe polynomial (different from CRC-64/XZ). We compute it for every body that is sent
        /// without a checksum.
        1 => Crc64Nvme,
        /// CRC-32 as in zlib and Ethernet.
        2 => Crc32,
        /// CRC-32C (Castagnoli), as in iSCSI.
        3 => Crc32c,
        4 => Sha1,
        5 => Sha256,
        6 => Sha512,
        /// MD5 as a checksum of its own, independent of the ETag and `Content-MD5`.
        7 => Md5,
        /// XXH64 with seed 0.
        8 => XxHash64,
        /// XXH3 of 64 bits with seed 0.
        9 => XxHash3,
        /// XXH3 of 128 bits with seed 0.
        10 => XxHash128,
    }
}

const HEADER_PREFIX: &str = "x-amz-checksum-";

impl ChecksumAlgorithm {
    pub const ALL: [Self; 10] = [
        Self::Crc32,
        Self::Crc32c,
        Self::Crc64Nvme,
        Self::Sha1,
        Self::Sha256,
        Self::Sha512,
        Self::Md5,
        Self::XxHash64,
        Self::XxHash3,
        Self::XxHash128,
    ];

    /// Returns the name used in XML and in `x-amz-checksum-algorithm`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Crc32 => "CRC32",
            Self::Crc32c => "CRC32C",
            Self::Crc64Nvme => "CRC64NVME",
            Self::Sha1 => "SHA1",
            Self::Sha256 => "SHA256",
            Self::Sha512 => "SHA512",
            Self::Md5 => "MD5",
            Self::XxHash64 => "XXHASH64",
            Self::XxHash3 => "XXHASH3",
            Self::XxHash128 => "XXHASH128",
        }
    }

    /// Returns the name of the header or trailer that carries a value.
    pub fn header_name(self) -> &'static str {
        match self {
            Self::Crc32 => "x-amz-checksum-crc32",
            Self::Crc32c => "x-amz-checksum-crc32c",
            Self::Crc64Nvme => "x-amz-checksum-crc64nvme",
            Self::Sha1 => "x-amz-checksum-sha1",
            Self::Sha256 => "x-amz-checksum-sha256",
            Self::Sha512 => "x-amz-checksum-sha512",
            Self::Md5 => "x-amz-checksum-md5",
            Self::XxHash64 => "x-amz-checksum-xxhash64",
            Self::XxHash3 => "x-amz-checksum-xxhash3",
            Self::XxHash128 => "x-amz-checksum-xxhash128",
        }
    }

    /// Returns the name of the XML element that carries a value, such as `ChecksumCRC32`.
    pub fn element_name(self) -> &'static str {
        match self {
            Self::Crc32 => "ChecksumCRC32",
            Self::Crc32c => "ChecksumCRC32C",
            Self::Crc64Nvme => "ChecksumCRC64NVME",
            Self::Sha1 => "ChecksumSHA1",
            Self::Sha256 => "ChecksumSHA256",
            Self::Sha512 => "ChecksumSHA512",
            Self::Md5 => "ChecksumMD5",
            Self::XxHash64 => "ChecksumXXHASH64",
            Self::XxHash3 => "ChecksumXXHASH3",
            Self::XxHash128 => "ChecksumXXHASH128",
        }
    }

    /// Returns the length of a value in bytes, before base64.
    pub fn value_bytes(self) -> usize {
        match self {
            Self::Crc32 | Self::Crc32c => 4,
            Self::Crc64Nvme | Self::XxHash64 | Self::XxHash3 => 8,
            Self::Md5 | Self::XxHash128 => 16,
            Self::Sha1 => 20,
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }

    /// Returns whether this is a CRC. Only a CRC of a whole body can be computed from the checksums of its parts.
    pub fn is_crc(self) -> bool {
        match self {
            Self::Crc32 | Self::Crc32c | Self::Crc64Nvme => true,
            Self::Sha1 | Self::Sha256 | Self::Sha512 | Self::Md5 | Self::XxHash64 | Self::XxHash3 | Self::XxHash128 => {
                false
            }
        }
    }

    /// Inverse of [`Self::as_str`]. Ignores case, as AWS does.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str().eq_ignore_ascii_case(name))
    }

    /// Finds the algorithm for the name of a checksum header or trailer. `name` must be in lower case.
    pub fn from_header_name(name: &str) -> Option<Self> {
        if !name.starts_with(HEADER_PREFIX) {
            return None;
        }
        Self::ALL.into_iter().find(|known| known.header_name() == name)
    }
}

impl fmt::Display for ChecksumAlgorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

record_enum! {
    /// The data over which an object's checksum is computed.
    pub enum ChecksumType {
        /// The bytes of the object. The value does not depend on the division into parts.
        1 => FullObject,
        /// The checksums of the parts, joined in order.
        2 => Composite,
    }
}

impl ChecksumType {
    const ALL: [Self; 2] = [Self::FullObject, Self::Composite];

    /// Returns the name used in XML and in `x-amz-checksum-type`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::FullObject => "FULL_OBJECT",
            Self::Composite => "COMPOSITE",
        }
    }

    /// Inverse of [`Self::as_str`].
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.as_str() == name)
    }

    /// Returns the checksum type to use when a multipart upload specifies `algorithm` but no type.
    pub fn default_for(algorithm: ChecksumAlgorithm) -> Self {
        match algorithm {
            ChecksumAlgorithm::Crc64Nvme => Self::FullObject,
            ChecksumAlgorithm::Crc32
            | ChecksumAlgorithm::Crc32c
            | ChecksumAlgorithm::Sha1
            | ChecksumAlgorithm::Sha256
            | ChecksumAlgorithm::Sha512
            | ChecksumAlgorithm::Md5
            | ChecksumAlgorithm::XxHash64
            | ChecksumAlgorithm::XxHash3
            | ChecksumAlgorithm::XxHash128 => Self::Composite,
        }
    }

    /// Returns whether a multipart object may have this type with `algorithm`.
    pub fn allows(self, algorithm: ChecksumAlgorithm) -> bool {
        match self {
            // Only a CRC of a whole body can be computed from the checksums of its parts.
            Self::FullObject => algorithm.is_crc(),
            Self::Composite => algorithm != ChecksumAlgorithm::Crc64Nvme,
        }
    }
}
