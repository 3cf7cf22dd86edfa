//! Checksums that are computed while a body arrives.

use cairn_s3::checksum::{ChecksumAlgorithm, ChecksumHasher, Md5Digest};
use crc_fast::{CrcAlgorithm, Digest};

use super::measured::Measured;

/// Computes the size and all checksums of a body except its MD5. The MD5 costs more than all others together and is
/// computed elsewhere.
pub(super) struct Tally {
    size: u64,
    crc64_xz: Digest,
    crc64_nvme: ChecksumHasher,
    requested_checksum: Option<ChecksumHasher>,
}

impl Tally {
    pub(super) fn new(requested_checksum: Option<ChecksumAlgorithm>) -> Self {
        Self {
            size: 0,
            crc64_xz: Digest::new(CrcAlgorithm::Crc64Xz),
            crc64_nvme: ChecksumHasher::new(ChecksumAlgorithm::Crc64Nvme),
            // CRC-64/NVME is computed in any case.
            requested_checksum: requested_checksum
                .filter(|requested_checksum| *requested_checksum != ChecksumAlgorithm::Crc64Nvme)
                .map(ChecksumHasher::new),
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.size += bytes.len() as u64;
        self.crc64_xz.update(bytes);
        self.crc64_nvme.update(bytes);
        if let Some(requested_checksum) = &mut self.requested_checksum {
            requested_checksum.update(bytes);
        }
    }

    pub(super) fn finish(self, md5: Md5Digest) -> Measured {
        Measured {
            size: self.size,
            md5,
            opaque_etag: None,
            crc64_xz: self.crc64_xz.finalize(),
            crc64_nvme: self.crc64_nvme.finish(),
            requested_checksum: self.requested_checksum.map(ChecksumHasher::finish),
        }
    }
}

/// Measures a complete body.
pub(super) fn measure_whole(bytes: &[u8], requested_checksum: Option<ChecksumAlgorithm>) -> Measured {
    let mut tally = Tally::new(requested_checksum);
    tally.update(bytes);
    tally.finish(Md5Digest::of(bytes))
}

#[cfg(test)]
pub(crate) fn measure(bytes: &[u8]) -> Measured {
    measure_whole(bytes, None)
}
