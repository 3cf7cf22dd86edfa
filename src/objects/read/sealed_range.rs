//! Finds the stored bytes of a range of an encrypted body. Encryption adds bytes to every segment, so stored offsets
//! are larger than the offsets that clients see.

use std::collections::VecDeque;
use std::ops::Range;

use cairn_catalog::rows::{BodyPlace, EncryptionMode, PartPlace};
use cairn_encryption::{Layers, SEGMENT_BYTES, SegmentLengths};

use crate::error::ReadError;

/// Returns the number of encryption layers for a key mode.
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
    pub(super) parts: VecDeque<SealedPart>,
    /// Bytes of the first plain segment that come before the range.
    pub(super) skip: u64,
    /// Length of the range in bytes.
    pub(super) length: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SealedPart {
    /// Stored length of the whole part.
    pub(super) length: u64,
    /// Offset in the part where reading begins.
    pub(super) from: u64,
}

impl SealedRange {
    /// Finds the segments that contain `range`, which must lie inside the body.
    pub(super) fn of(
        (body, stored_length): (&BodyPlace, u64),
        lengths: SegmentLengths,
        range: &Range<u64>,
    ) -> Result<Self, ReadError> {
        let mut found = Self { length: range.end.saturating_sub(range.start), ..Self::default() };
        for part in plain_parts((body, stored_length), lengths) {
            let PlainPart { plain, stored } = part?;
            let own = range.start.max(plain.start)..range.end.min(plain.end);
            if own.is_empty() {
                continue;
            }
            let within = own.start - plain.start..own.end - plain.start;
            let covering = lengths.covering(within.clone(), stored.end - stored.start);
            if found.parts.is_empty() {
                found.stored.start = stored.start + covering.start;
                found.skip = within.start % SEGMENT_BYTES;
            }
            found.stored.end = stored.start + covering.end;
            found.parts.push_back(SealedPart { length: stored.end - stored.start, from: covering.start });
        }
        Ok(found)
    }
}

/// Converts the offset and length of a part from stored bytes to the bytes that clients see.
pub(super) fn plain_part(
    body: (&BodyPlace, u64),
    lengths: SegmentLengths,
    place: PartPlace,
) -> Result<PartPlace, ReadError> {
    for part in plain_parts(body, lengths) {
        let PlainPart { plain, stored } = part?;
        if stored.start == place.offset && stored.end - stored.start == place.length {
            return Ok(PartPlace { offset: plain.start, length: plain.end - plain.start, ..place });
        }
    }
    Err(ReadError::Manifest)
}

/// The byte range of a part, both in the plaintext and in the stored body.
struct PlainPart {
    plain: Range<u64>,
    stored: Range<u64>,
}

fn plain_parts(
    (body, stored_length): (&BodyPlace, u64),
    lengths: SegmentLengths,
) -> impl Iterator<Item = Result<PlainPart, ReadError>> + '_ {
    let parts = body.parts().map(|parts| parts.iter().map(|part| (part.offset, part.length)));
    let whole = parts.is_none().then_some((0, stored_length));
    let mut before = 0;
    parts.into_iter().flatten().chain(whole).map(move |(offset, length)| {
        let plain = before..before + lengths.plain(length).ok_or(ReadError::Manifest)?;
        before = plain.end;
        Ok(PlainPart { plain, stored: offset..offset + length })
    })
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::{InlinePlace, PartIndex, UploadPlace};

    use super::{BodyPlace, Layers, PartPlace, SEGMENT_BYTES, SealedPart, SealedRange, SegmentLengths, plain_part};

    fn lengths() -> SegmentLengths {
        SegmentLengths::of(Layers::One)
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
        let range =
            SealedRange::of((&body, stored), lengths(), &(3 * SEGMENT_BYTES + 5..4 * SEGMENT_BYTES + 1)).unwrap();
        let segment = lengths().segment();
        assert_eq!(range.stored, 3 * segment..5 * segment);
        assert_eq!((range.skip, range.length), (5, SEGMENT_BYTES - 4));
        assert_eq!(range.parts, [SealedPart { length: stored, from: 3 * segment }]);
    }

    #[test]
    fn each_part_has_segments_of_its_own() {
        let (body, stored) = of_parts(&[100, SEGMENT_BYTES + 1, 7]);
        let all = SealedRange::of((&body, stored), lengths(), &(0..SEGMENT_BYTES + 108)).unwrap();
        assert_eq!((all.stored, all.parts.len(), all.skip), (0..stored, 3, 0));
        let across = SealedRange::of((&body, stored), lengths(), &(99..101)).unwrap();
        assert_eq!(across.stored, 0..116 + lengths().segment());
        assert_eq!((across.parts.len(), across.skip), (2, 99));
        let last = SealedRange::of((&body, stored), lengths(), &(SEGMENT_BYTES + 101..SEGMENT_BYTES + 108)).unwrap();
        assert_eq!((last.stored, last.parts.len(), last.skip), (stored - 23..stored, 1, 0));
    }

    #[test]
    fn places_of_parts_count_the_bytes_that_clients_see() {
        let (body, stored) = of_parts(&[100, SEGMENT_BYTES + 1, 7]);
        let BodyPlace::Upload(place) = &body else { panic!("parts") };
        let shown = |ordinal| plain_part((&body, stored), lengths(), place.parts.at(ordinal).unwrap()).unwrap();
        assert_eq!(shown(1), PartPlace { number: 2, offset: 100, length: SEGMENT_BYTES + 1, ordinal: 1 });
        assert_eq!(shown(2), PartPlace { number: 3, offset: SEGMENT_BYTES + 101, length: 7, ordinal: 2 });
    }
}
