//! Ids of blobs, fragments and runs.

use std::fmt;

use crate::record::record;
use crate::{FragmentIndex, SessionId};

/// Number of a blob within the session that wrote it. Starts at 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct BlobSequence(pub u64);

impl crate::record::Field for BlobSequence {
    fn is_absent(&self) -> bool {
        self.0 == 0
    }

    fn write(&self, tag: u32, out: &mut crate::record::Writer) {
        out.varint_field(tag, self.0);
    }

    fn merge(&mut self, reader: &mut crate::record::Reader) -> Result<(), crate::record::FieldError> {
        self.0 = reader.varint()?;
        Ok(())
    }
}

record! {
    /// Identifies a blob: an immutable piece of the body of one version or part. An id is never reused, because
    /// sequence numbers only grow within a session, and session ids are never reused.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct BlobId without unknown {
        /// Session that wrote the blob and added it to the metadata.
        1 => pub session: SessionId,
        2 => pub sequence: BlobSequence,
    }
}

impl BlobId {
    pub fn new(session: SessionId, sequence: BlobSequence) -> Self {
        Self { session, sequence }
    }

    /// Returns 16 bytes that sort in the same order as the ids.
    pub fn to_be_bytes(self) -> [u8; 16] {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(&self.session.0.to_be_bytes());
        bytes[8..].copy_from_slice(&self.sequence.0.to_be_bytes());
        bytes
    }

    /// Inverse of [`BlobId::to_be_bytes`].
    pub fn from_be_bytes(bytes: [u8; 16]) -> Self {
        let (session, sequence) = bytes.split_at(8);
        let number = |half: &[u8]| u64::from_be_bytes(half.try_into().expect("half of 16 bytes"));
        Self::new(SessionId(number(session)), BlobSequence(number(sequence)))
    }

    /// Returns the seed (the hash function's start value) for the digests of this blob's bytes. Seeds differ between
    /// blobs, so verification fails if a read returns the bytes of another blob.
    pub fn digest_seed(self) -> u64 {
        // Session ids are small numbers that differ only in their low bits. The rotation moves these bits into the
        // upper half of the seed.
        self.session.0.rotate_left(40) ^ self.sequence.0.wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }
}

impl fmt::Display for BlobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.session, self.sequence.0)
    }
}

record! {
    /// Identifies a fragment: the piece of an encoded blob that one disk stores. Ids sort by blob first.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct FragmentId without unknown {
        1 => pub blob: BlobId,
        2 => pub index: FragmentIndex,
    }
}

impl FragmentId {
    pub fn new(blob: BlobId, index: FragmentIndex) -> Self {
        Self { blob, index }
    }
}

/// Identifies a run (the blobs of one body) by the id of its first blob.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct RunId(pub BlobId);

impl crate::record::Field for RunId {
    fn is_absent(&self) -> bool {
        self.0.is_absent()
    }

    fn write(&self, tag: u32, out: &mut crate::record::Writer) {
        self.0.write(tag, out);
    }

    fn merge(&mut self, reader: &mut crate::record::Reader) -> Result<(), crate::record::FieldError> {
        self.0.merge(reader)
    }
}

#[cfg(test)]
mod tests {
    use super::{BlobId, BlobSequence, FragmentId, FragmentIndex, SessionId};
    use crate::record::{FieldError, Record};

    #[test]
    fn a_fragment_id_is_encoded_as_its_blob_and_its_index() {
        let id = FragmentId::new(BlobId::new(SessionId(7), BlobSequence(9)), FragmentIndex::new(31).unwrap());
        assert_eq!(id.encode(), [0x0a, 4, 0x08, 7, 0x10, 9, 0x10, 31][..]);
        assert_eq!(FragmentId::decode(id.encode()), Ok(id));
    }

    #[test]
    fn a_fragment_id_with_an_index_beyond_every_geometry_is_refused() {
        assert_eq!(FragmentId::decode(vec![0x10, 32]), Err(FieldError::OutOfRange));
    }
}
