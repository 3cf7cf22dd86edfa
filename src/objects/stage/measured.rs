//! Size, digests and checksums of a body.

use cairn_catalog::rows::{BodyFacts, Checksum, ChecksumKind, ChecksumOrigin, ETag, ETagKind};
use cairn_s3::checksum::{ChecksumValue, Md5Digest};

use crate::checksum_rows::row;

/// Size, digests and checksums of a body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Measured {
    /// Length in bytes.
    pub size: u64,
    /// MD5 of the plain bytes. This is the ETag unless `opaque_etag` is set.
    pub md5: Md5Digest,
    /// The ETag of an encrypted body whose ETag must not reveal the MD5.
    pub opaque_etag: Option<Md5Digest>,
    pub crc64_xz: u64,
    pub crc64_nvme: ChecksumValue,
    /// The value of the extra checksum that `StageTarget::checksum` asked for, if any.
    pub requested_checksum: Option<ChecksumValue>,
}

/// A checksum that the client sent or asked for. It was verified or computed while the body arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VerifiedChecksum {
    pub value: ChecksumValue,
    /// Whether the client sent the value.
    pub origin: ChecksumOrigin,
}

impl Measured {
    pub fn etag(&self) -> ETag {
        match self.opaque_etag {
            Some(opaque) => ETag { kind: ETagKind::Opaque, text: opaque.to_hex() },
            None => ETag { kind: ETagKind::Md5, text: self.md5.to_hex() },
        }
    }

    /// Returns the size, ETag and checksum to store in a version's row.
    pub(crate) fn body_facts(&self, verified: Option<&VerifiedChecksum>) -> BodyFacts {
        self.facts(vec![self.first_sum(verified)])
    }

    /// Returns the size, ETag and all computed checksums to store in a part's row. The checksums include CRC-64/NVME,
    /// from which the object's checksum is computed if the upload specified no other algorithm.
    pub(crate) fn part_facts(&self, verified: Option<&VerifiedChecksum>) -> BodyFacts {
        let first = self.first_sum(verified);
        let others = self.requested_checksum.iter().chain([&self.crc64_nvme]).map(computed);
        let others: Vec<Checksum> = others.filter(|sum| sum.algorithm != first.algorithm).collect();
        self.facts(std::iter::once(first).chain(others).collect())
    }

    fn first_sum(&self, verified: Option<&VerifiedChecksum>) -> Checksum {
        match verified {
            Some(verified) => row(&verified.value, ChecksumKind::FullObject, verified.origin),
            None => computed(self.requested_checksum.as_ref().unwrap_or(&self.crc64_nvme)),
        }
    }

    fn facts(&self, checksums: Vec<Checksum>) -> BodyFacts {
        BodyFacts {
            size: self.size,
            etag: self.etag(),
            checksums,
            crc64_xz: Some(self.crc64_xz),
            ..BodyFacts::default()
        }
    }
}

fn computed(value: &ChecksumValue) -> Checksum {
    row(value, ChecksumKind::FullObject, ChecksumOrigin::Computed)
}
