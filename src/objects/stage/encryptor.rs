//! Encrypting a body while it arrives.

use bytes::Bytes;
use cairn_encryption::{Sealer, SegmentLengths};
use cairn_s3::checksum::{ChecksumAlgorithm, Md5, Md5Digest};

use super::measured::Measured;
use super::source::{BodySeal, SealedETag};
use super::tally::Tally;

/// Computes the size and checksums of the plaintext, and encrypts it. The MD5 is computed here and not by the shared
/// `Hashers`: they read the blob's buffers, which hold only encrypted bytes.
pub(super) struct Encryptor {
    sealer: Sealer,
    etag: SealedETag,
    sums: Option<(Tally, Md5)>,
    measured: Option<Measured>,
}

impl Encryptor {
    pub(super) fn new(seal: BodySeal, requested_checksum: Option<ChecksumAlgorithm>) -> Self {
        let sums = Some((Tally::new(requested_checksum), Md5::new()));
        Self { sealer: Sealer::new(seal.cipher), etag: seal.etag, sums, measured: None }
    }

    /// Returns the encrypted length of a body of `plain` bytes.
    pub(super) fn stored_length(&self, plain: u64) -> u64 {
        self.lengths().sealed(plain)
    }

    /// Returns the number of bytes that encryption adds to a short body.
    pub(super) fn overhead(&self) -> u64 {
        self.lengths().overhead()
    }

    /// Encrypts the next bytes of the body into `stored`.
    pub(super) fn push(&mut self, piece: &Bytes, stored: &mut impl Extend<Bytes>) {
        if let Some((tally, md5)) = &mut self.sums {
            tally.update(piece);
            md5.update(piece);
        }
        self.sealer.push(piece, stored);
    }

    /// Ends the body and returns the last encrypted bytes. Returns `None` if called again.
    pub(super) fn finish(&mut self) -> Option<Bytes> {
        let (tally, md5) = self.sums.take()?;
        let mut measured = tally.finish(md5.finish());
        if self.etag == SealedETag::Opaque {
            measured.opaque_etag = Some(Md5Digest(self.sealer.cipher().entity_tag(&measured.md5.0)));
        }
        self.measured = Some(measured);
        self.sealer.finish()
    }

    /// Returns the size and checksums of the body, once `finish` has been called.
    pub(super) fn measured(&mut self) -> Option<Measured> {
        self.measured
    }

    fn lengths(&self) -> SegmentLengths {
        self.sealer.cipher().lengths()
    }
}
