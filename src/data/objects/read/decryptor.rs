//! Decrypts a range of a body while it is read. A body is encrypted ("sealed") in segments of 64 KiB. Encryption adds
//! bytes to every segment, so stored offsets are larger than the offsets that clients see.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::{Buf, Bytes};
use cairn_catalog::rows::{BodyPlace, EncryptionMode, PartPlace};
use cairn_encryption::{Layers, Opener, PartSalt, SEGMENT_BYTES, SealingKey, SegmentLengths};

use crate::error::StreamError;

/// Stored bytes of one part of a body, and the random salt from which the part's key is derived.
pub(super) struct Piece {
    pub(super) salt: Bytes,
    pub(super) bytes: Bytes,
}

/// Decrypts the stored bytes of a range, and cuts off the bytes outside of the range.
pub(super) struct Decryptor {
    key: SealingKey,
    range: SealedRange,
    part: Option<Opener>,
}

impl Decryptor {
    pub(super) fn new(key: SealingKey, range: SealedRange) -> Self {
        Self { key, range, part: None }
    }

    /// Takes the next stored bytes and returns the plain bytes that can be decrypted now.
    pub(super) fn push(&mut self, piece: &Piece) -> Result<Vec<Bytes>, StreamError> {
        let mut opener = match self.part.take().filter(|part| part.left() > 0) {
            Some(opener) => opener,
            None => self.next_part(&piece.salt)?,
        };
        let mut plain = Vec::new();
        opener.push(&piece.bytes, &mut plain).map_err(StreamError::Sealed)?;
        self.part = Some(opener);
        Ok(plain.into_iter().map(|segment| self.wanted(segment)).collect())
    }

    fn next_part(&mut self, salt: &[u8]) -> Result<Opener, StreamError> {
        let part = self.range.parts.pop_front().ok_or(StreamError::Manifest)?;
        let salt = PartSalt::from_bytes(salt).ok_or(StreamError::Manifest)?;
        Opener::new(self.key.body(salt), part.from, part.length).map_err(StreamError::Sealed)
    }

    /// Returns those bytes of a decrypted segment that lie in the requested range.
    fn wanted(&mut self, mut segment: Bytes) -> Bytes {
        let skip = self.range.skip.min(segment.len() as u64);
        self.range.skip -= skip;
        segment.advance(skip as usize);
        let keep = self.range.length.min(segment.len() as u64);
        self.range.length -= keep;
        segment.truncate(keep as usize);
        segment
    }
}

/// Returns the number of encryption layers for an encryption mode.
pub fn layers_of(mode: EncryptionMode) -> Layers {
    match mode {
        EncryptionMode::Managed | EncryptionMode::Kms | EncryptionMode::Customer => Layers::One,
        EncryptionMode::KmsDual => Layers::Two,
    }
}

/// The encrypted segments that contain a range of a body.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct SealedRange {
    /// Byte range of the segments in the stored body.
    pub(super) stored: Range<u64>,
    /// The parts that contain the segments. Each part is encrypted separately.
    parts: VecDeque<SealedPart>,
    /// Number of decrypted bytes to drop, because they come before the range in its first segment.
    skip: u64,
    /// Length of the range in bytes.
    length: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct SealedPart {
    /// Stored length of the whole part.
    length: u64,
    /// Offset in the part where reading begins.
    from: u64,
}

/// The byte range of a part, both in the plaintext and in the stored body.
struct PlainPart {
    plain: Range<u64>,
    stored: Range<u64>,
}

/// The layout of an encrypted body.
pub(super) struct SealedBody<'a> {
    pub(super) place: &'a BodyPlace,
    pub(super) stored_length: u64,
    pub(super) lengths: SegmentLengths,
}

impl SealedBody<'_> {
    /// Finds the segments that contain `range`, which must lie inside the body.
    pub(super) fn segments_of(&self, range: &Range<u64>) -> Result<SealedRange, StreamError> {
        let mut found = SealedRange { length: range.end.saturating_sub(range.start), ..SealedRange::default() };
        for part in self.parts() {
            let PlainPart { plain, stored } = part?;
            let own = range.start.max(plain.start)..range.end.min(plain.end);
            if own.is_empty() {
                continue;
            }
            let within = own.start - plain.start..own.end - plain.start;
            let covering = self.lengths.covering(within.clone(), stored.end - stored.start);
            if found.parts.is_empty() {
                found.stored.start = stored.start + covering.start;
                found.skip = within.start % SEGMENT_BYTES;
            }
            found.stored.end = stored.start + covering.end;
            found.parts.push_back(SealedPart { length: stored.end - stored.start, from: covering.start });
        }
        Ok(found)
    }

    /// Converts the offset and length of a part from stored bytes to the bytes that clients see.
    pub(super) fn plain_part(&self, place: PartPlace) -> Result<PartPlace, StreamError> {
        for part in self.parts() {
            let PlainPart { plain, stored } = part?;
            if stored.start == place.offset && stored.end - stored.start == place.length {
                return Ok(PartPlace { offset: plain.start, length: plain.end - plain.start, ..place });
            }
        }
        Err(StreamError::Manifest)
    }

    /// Returns the parts in order. A body without parts counts as one part.
    fn parts(&self) -> impl Iterator<Item = Result<PlainPart, StreamError>> + '_ {
        let parts = self.place.parts().map(|parts| parts.iter().map(|part| (part.offset, part.length)));
        let whole = parts.is_none().then_some((0, self.stored_length));
        let mut before = 0;
        parts.into_iter().flatten().chain(whole).map(move |(offset, length)| {
            let plain = before..before + self.lengths.plain(length).ok_or(StreamError::Manifest)?;
            before = plain.end;
            Ok(PlainPart { plain, stored: offset..offset + length })
        })
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::{InlinePlace, PartIndex, UploadPlace};

    use super::{BodyPlace, Layers, PartPlace, SEGMENT_BYTES, SealedBody, SealedPart, SegmentLengths};

    fn lengths() -> SegmentLengths {
        SegmentLengths::of(Layers::One)
    }

    fn sealed(place: &BodyPlace, stored_length: u64) -> SealedBody<'_> {
        SealedBody { place, stored_length, lengths: lengths() }
    }

    fn of_parts(plain: &[u64]) -> (BodyPlace, u64) {
        let mut parts = PartIndex::default();
        for (number, length) in (1..).zip(plain) {
            parts.push(number, lengths().sealed(*length));
        }
        let stored = parts.bytes();
        (BodyPlace::Upload(UploadPlace { parts, ..UploadPlace::default() }), stored)
    }

    #[test]
    fn a_range_reads_the_segments_that_hold_it_and_no_others() {
        let stored = lengths().sealed(10 * SEGMENT_BYTES);
        let body = BodyPlace::Inline(InlinePlace { length: stored });
        let range = sealed(&body, stored).segments_of(&(3 * SEGMENT_BYTES + 5..4 * SEGMENT_BYTES + 1)).unwrap();
        let segment = lengths().segment();
        assert_eq!(range.stored, 3 * segment..5 * segment);
        assert_eq!((range.skip, range.length), (5, SEGMENT_BYTES - 4));
        assert_eq!(range.parts, [SealedPart { length: stored, from: 3 * segment }]);
    }

    #[test]
    fn each_part_has_segments_of_its_own() {
        let (body, stored) = of_parts(&[100, SEGMENT_BYTES + 1, 7]);
        let all = sealed(&body, stored).segments_of(&(0..SEGMENT_BYTES + 108)).unwrap();
        assert_eq!((all.stored, all.parts.len(), all.skip), (0..stored, 3, 0));
        let across = sealed(&body, stored).segments_of(&(99..101)).unwrap();
        assert_eq!(across.stored, 0..116 + lengths().segment());
        assert_eq!((across.parts.len(), across.skip), (2, 99));
        let last = sealed(&body, stored).segments_of(&(SEGMENT_BYTES + 101..SEGMENT_BYTES + 108)).unwrap();
        assert_eq!((last.stored, last.parts.len(), last.skip), (stored - 23..stored, 1, 0));
    }

    #[test]
    fn places_of_parts_count_the_bytes_that_clients_see() {
        let (body, stored) = of_parts(&[100, SEGMENT_BYTES + 1, 7]);
        let BodyPlace::Upload(place) = &body else { panic!("parts") };
        let shown = |ordinal| sealed(&body, stored).plain_part(place.parts.at(ordinal).unwrap()).unwrap();
        assert_eq!(shown(1), PartPlace { number: 2, offset: 100, length: SEGMENT_BYTES + 1, ordinal: 1 });
        assert_eq!(shown(2), PartPlace { number: 3, offset: SEGMENT_BYTES + 101, length: 7, ordinal: 2 });
    }
}
