//! The header of a journal file, which fills the file's first sector. The header holds a random number, the *salt*,
//! from which the seeds of the file's digests are computed.

use bytes::Bytes;
use cairn_runtime::disk::SECTOR_BYTES;
use cairn_types::Digest128;

use crate::bytes_at::{digest_at, put, u16_at, u64_at};
use crate::position::FileId;

const MAGIC: [u8; 8] = *b"CAIRNJNL";
const VERSION: u16 = 1;
const DIGEST_AT: usize = SECTOR_BYTES as usize - 16;

/// Identifies a file and contains the salt for all its digests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FileHeader {
    pub(crate) id: FileId,
    pub(crate) purpose: u16,
    pub(crate) salt: u64,
}

impl FileHeader {
    /// Encodes the header as one sector.
    pub(crate) fn encode(&self) -> Bytes {
        let mut sector = vec![0; SECTOR_BYTES as usize];
        put(&mut sector, 0, &MAGIC);
        put(&mut sector, 8, &VERSION.to_le_bytes());
        put(&mut sector, 10, &self.purpose.to_le_bytes());
        put(&mut sector, 16, &self.id.0.to_le_bytes());
        put(&mut sector, 24, &self.salt.to_le_bytes());
        let digest = Digest128::of(seed_at(self.salt, 0), &sector[..DIGEST_AT]);
        put(&mut sector, DIGEST_AT, &digest.to_be_bytes());
        sector.into()
    }

    /// Decodes a header. Returns `None` if the sector is incomplete or damaged, or is not a file header.
    pub(crate) fn decode(sector: &[u8]) -> Option<Self> {
        if sector.len() != SECTOR_BYTES as usize || sector[..8] != MAGIC || u16_at(sector, 8) != VERSION {
            return None;
        }
        let salt = u64_at(sector, 24);
        let digest = Digest128::of(seed_at(salt, 0), &sector[..DIGEST_AT]);
        (digest.to_be_bytes() == digest_at(sector, DIGEST_AT)).then(|| Self {
            id: FileId(u64_at(sector, 16)),
            purpose: u16_at(sector, 10),
            salt,
        })
    }
}

/// Returns the digest seed for bytes at `offset`, in a file whose header contains `salt`. The seed depends on both
/// values. So verification fails for bytes that landed at the wrong offset, and for bytes that an older file left in
/// the same disk space.
pub(crate) const fn seed_at(salt: u64, offset: u64) -> u64 {
    mix(salt ^ mix(offset))
}

/// The finalizer of SplitMix64: a bijection in which every input bit changes half of the output bits on average.
const fn mix(mut bits: u64) -> u64 {
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
