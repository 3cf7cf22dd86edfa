//! The key that encrypts the stored checksums of a body.

use bytes::Bytes;
use zeroize::Zeroizing;

use crate::opener::Damaged;
use crate::sealing_key::PartSalt;
use crate::wrapping_key::{WRAP_NONCE_BYTES, WrappingKey};

/// Encrypts the checksums of one body, because the content of a very short body could be guessed from its checksum.
#[derive(Clone, Debug)]
pub struct ChecksumKey {
    wrapping: WrappingKey,
    salt: PartSalt,
}

impl ChecksumKey {
    pub(crate) fn new(wrapping: WrappingKey, salt: PartSalt) -> Self {
        Self { wrapping, salt }
    }

    pub fn salt(&self) -> PartSalt {
        self.salt
    }

    /// Encrypts checksums. `nonce` must be random.
    pub fn seal(&self, nonce: [u8; WRAP_NONCE_BYTES], checksums: &[u8]) -> Bytes {
        self.wrapping.wrap(&[&self.salt.to_bytes()], nonce, checksums)
    }

    /// Decrypts checksums from [`ChecksumKey::seal`].
    pub fn open(&self, sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, Damaged> {
        self.wrapping.unwrap(&[&self.salt.to_bytes()], sealed).map_err(|_| Damaged)
    }
}
