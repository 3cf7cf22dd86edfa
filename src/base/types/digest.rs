//! Our integrity hash: XXH3-128. The hash is seeded with a value that identifies the data, for example one derived from
//! the id of its blob. So bytes that were read from a wrong location fail verification.

use std::fmt;

use bytes::Bytes;
// Unlike xxhash-rust, this crate chooses AVX2 at run time.
use twox_hash::XxHash3_128;

use crate::record::{Field, FieldError, Reader, Writer};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Default, PartialOrd, Ord)]
pub struct Digest128(pub u128);

impl Digest128 {
    pub fn of(seed: u64, bytes: &[u8]) -> Self {
        Self(XxHash3_128::oneshot_with_seed(seed, bytes))
    }

    /// Returns the digest as it is stored.
    pub fn to_be_bytes(self) -> [u8; 16] {
        self.0.to_be_bytes()
    }

    /// Inverse of [`Digest128::to_be_bytes`].
    pub fn from_be_bytes(bytes: [u8; 16]) -> Self {
        Self(u128::from_be_bytes(bytes))
    }
}

impl fmt::Debug for Digest128 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl Field for Digest128 {
    fn is_absent(&self) -> bool {
        false
    }

    fn write(&self, tag: u32, out: &mut Writer) {
        out.bytes_field(tag, &self.to_be_bytes());
    }

    fn merge(&mut self, reader: &mut Reader) -> Result<(), FieldError> {
        let raw: [u8; 16] = reader.bytes()?.as_ref().try_into().map_err(|_| FieldError::OutOfRange)?;
        *self = Self::from_be_bytes(raw);
        Ok(())
    }
}

/// Computes a digest over bytes that arrive in pieces.
pub struct DigestBuilder(Box<XxHash3_128>);

impl DigestBuilder {
    pub fn new(seed: u64) -> Self {
        Self(Box::new(XxHash3_128::with_seed(seed)))
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.0.write(bytes);
    }

    pub fn finish(self) -> Digest128 {
        Digest128(self.0.finish_128())
    }
}

/// Bytes together with their stored digest. Readers get the bytes by calling [`Digested::verify`].
#[derive(Clone, Debug)]
pub struct Digested {
    bytes: Bytes,
    digest: Digest128,
}

/// The bytes do not match their recorded digest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{len} bytes are damaged: their digest differs from the recorded one")]
pub struct DigestMismatch {
    /// Number of bytes that were checked.
    pub len: usize,
}

impl Digested {
    /// Pairs bytes with a digest that was recorded earlier. The bytes are still to be verified.
    pub fn claimed(bytes: Bytes, digest: Digest128) -> Self {
        Self { bytes, digest }
    }

    /// Computes the digest of bytes that have none yet, because they were just received or just encoded.
    pub fn of(seed: u64, bytes: Bytes) -> Self {
        let digest = Digest128::of(seed, &bytes);
        Self { bytes, digest }
    }

    pub fn digest(&self) -> Digest128 {
        self.digest
    }

    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the bytes if they have the recorded digest.
    pub fn verify(self, seed: u64) -> Result<Bytes, DigestMismatch> {
        if Digest128::of(seed, &self.bytes) == self.digest {
            Ok(self.bytes)
        } else {
            Err(DigestMismatch { len: self.bytes.len() })
        }
    }

    /// Returns the bytes unverified, for callers that pass them on together with the digest.
    pub fn into_parts(self) -> (Bytes, Digest128) {
        (self.bytes, self.digest)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::{Digest128, DigestBuilder, Digested};

    #[test]
    fn hashing_in_pieces_gives_the_same_digest_as_hashing_at_once() {
        let mut builder = DigestBuilder::new(7);
        builder.update(b"hello ");
        builder.update(b"world");
        assert_eq!(builder.finish(), Digest128::of(7, b"hello world"));
    }

    /// Older releases have stored digests from xxhash-rust. XXH3 changes its method at 16, 128, 240 and 1,024 bytes.
    #[test]
    fn digests_of_all_lengths_equal_those_of_another_implementation() {
        let bytes: Vec<u8> = (0..300_000_u32).map(|place| (place.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
        for len in (0..2_200).chain([4_096, 65_535, 65_536, 65_537, bytes.len()]) {
            for seed in [0, 1, 0x9e37_79b9_7f4a_7c15, u64::MAX] {
                let stored = Digest128(xxhash_rust::xxh3::xxh3_128_with_seed(&bytes[..len], seed));
                assert_eq!(Digest128::of(seed, &bytes[..len]), stored, "{len} bytes");
                for step in [1, 63, 64, 256, 257, 1_024, 65_536] {
                    let mut builder = DigestBuilder::new(seed);
                    bytes[..len].chunks(step).for_each(|piece| builder.update(piece));
                    assert_eq!(builder.finish(), stored, "{len} bytes in pieces of {step}");
                }
            }
        }
    }

    #[test]
    fn verification_fails_with_a_different_seed_or_different_bytes() {
        let good = Digested::of(1, Bytes::from_static(b"x"));
        assert!(good.clone().verify(1).is_ok());
        assert!(good.clone().verify(2).is_err());
        assert!(Digested::claimed(Bytes::from_static(b"y"), good.digest()).verify(1).is_err());
    }
}
