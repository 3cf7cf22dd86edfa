//! Size, digests and checksums of a body, and their computation while the body arrives.

use cairn_catalog::rows::{BodyFacts, Checksum, ChecksumOrigin};
use cairn_s3::checksum::{ChecksumHasher, ChecksumValue, Md5Digest};
use cairn_types::s3::{ChecksumAlgorithm, ChecksumType, ETag, ETagKind};
use crc_fast::{CrcAlgorithm, Digest};

use super::known::KnownDigests;
use crate::checksum::stored_checksum;

/// Size, digests and checksums of a body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Measured {
    /// Length in bytes.
    pub size: u64,
    /// `None` if the body was staged with [`Md5Need::None`].
    pub(super) md5: Option<Md5Digest>,
    /// An ETag that does not reveal the MD5. Some encrypted bodies need one.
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

/// Whether the MD5 of a body is needed. It costs more than all other checksums together.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Md5Need {
    Needed,
    /// The body brings its ETag along, as a replica does.
    None,
}

impl Measured {
    /// Returns the MD5 of the plain bytes. This is the ETag unless `opaque_etag` is set.
    pub fn md5(&self) -> Md5Digest {
        self.md5.expect("only a body that brings its ETag along is staged without an MD5")
    }

    pub fn etag(&self) -> ETag {
        match self.opaque_etag {
            Some(opaque) => ETag { kind: ETagKind::Opaque, text: opaque.to_hex() },
            None => ETag { kind: ETagKind::Md5, text: self.md5().to_hex() },
        }
    }

    /// Returns the size, ETag and checksum to store in a version's row.
    pub(crate) fn body_facts(&self, verified: Option<&VerifiedChecksum>) -> BodyFacts {
        self.facts(vec![self.first_sum(verified)])
    }

    /// Returns the size, ETag and all computed checksums to store in a part's row. The checksums include CRC-64/NVME.
    /// If the upload specified no other algorithm, the object's checksum is computed from these CRCs.
    pub(crate) fn part_facts(&self, verified: Option<&VerifiedChecksum>) -> BodyFacts {
        let first = self.first_sum(verified);
        let others = self.requested_checksum.iter().chain([&self.crc64_nvme]).map(computed);
        let others: Vec<Checksum> = others.filter(|sum| sum.algorithm != first.algorithm).collect();
        self.facts(std::iter::once(first).chain(others).collect())
    }

    /// Returns the body's main checksum: the verified one if there is one, else the requested one, else CRC-64/NVME.
    fn first_sum(&self, verified: Option<&VerifiedChecksum>) -> Checksum {
        match verified {
            Some(verified) => stored_checksum(&verified.value, ChecksumType::FullObject, verified.origin),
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
    stored_checksum(value, ChecksumType::FullObject, ChecksumOrigin::Computed)
}

/// Computes the size of a body, and all checksums that are not known yet. The MD5 costs more than all others together
/// and is computed elsewhere.
pub(super) struct Tally {
    size: u64,
    known_md5: Option<Md5Digest>,
    crc64_xz: Sum<u64, Digest>,
    crc64_nvme: Sum<ChecksumValue, ChecksumHasher>,
    requested_checksum: Option<Sum<ChecksumValue, ChecksumHasher>>,
}

/// One checksum of a [`Tally`].
enum Sum<Value, Hasher> {
    Known(Value),
    Computing(Hasher),
}

impl<Value, Hasher> Sum<Value, Hasher> {
    fn new(known: Option<Value>, begin: impl FnOnce() -> Hasher) -> Self {
        known.map_or_else(|| Self::Computing(begin()), Self::Known)
    }

    fn finish(self, finish: impl FnOnce(Hasher) -> Value) -> Value {
        match self {
            Self::Known(value) => value,
            Self::Computing(hasher) => finish(hasher),
        }
    }
}

impl Tally {
    pub(super) fn new(requested_checksum: Option<ChecksumAlgorithm>, known: &KnownDigests) -> Self {
        let sum = |algorithm| Sum::new(known.checksum(algorithm), || ChecksumHasher::new(algorithm));
        Self {
            size: 0,
            known_md5: known.md5,
            crc64_xz: Sum::new(known.crc64_xz, || Digest::new(CrcAlgorithm::Crc64Xz)),
            crc64_nvme: sum(ChecksumAlgorithm::Crc64Nvme),
            // Every body gets a CRC-64/NVME in any case.
            requested_checksum: requested_checksum
                .filter(|requested_checksum| *requested_checksum != ChecksumAlgorithm::Crc64Nvme)
                .map(sum),
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.size += bytes.len() as u64;
        if let Sum::Computing(crc64_xz) = &mut self.crc64_xz {
            crc64_xz.update(bytes);
        }
        if let Sum::Computing(crc64_nvme) = &mut self.crc64_nvme {
            crc64_nvme.update(bytes);
        }
        if let Some(Sum::Computing(requested_checksum)) = &mut self.requested_checksum {
            requested_checksum.update(bytes);
        }
    }

    /// Ends the body. `computed_md5` is `None` if the MD5 is known or not needed.
    pub(super) fn finish(self, computed_md5: Option<Md5Digest>) -> Measured {
        Measured {
            size: self.size,
            md5: computed_md5.or(self.known_md5),
            opaque_etag: None,
            crc64_xz: self.crc64_xz.finish(|crc| crc.finalize()),
            crc64_nvme: self.crc64_nvme.finish(ChecksumHasher::finish),
            requested_checksum: self.requested_checksum.map(|sum| sum.finish(ChecksumHasher::finish)),
        }
    }
}

/// Measures a complete body.
pub(super) fn measure_whole(bytes: &[u8], requested_checksum: Option<ChecksumAlgorithm>) -> Measured {
    let mut tally = Tally::new(requested_checksum, &KnownDigests::NONE);
    tally.update(bytes);
    tally.finish(Some(Md5Digest::of(bytes)))
}

#[cfg(test)]
pub(crate) fn measure(bytes: &[u8]) -> Measured {
    measure_whole(bytes, None)
}
