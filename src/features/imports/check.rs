//! Compares a body with the checksums that its source has promised.

use bytes::Bytes;
use cairn_catalog::rows::{Checksum, ChecksumOrigin, Evidence};
use cairn_s3::checksum::{ChecksumHasher, ChecksumValue, Md5, Md5Digest, ObjectChecksum};
use cairn_sources::{Body, Entry, Extent, ObjectHead, Opened, Source, SourceError};
use cairn_types::s3::ChecksumType;
use crc_fast::{CrcAlgorithm, Digest};
use futures::{StreamExt, TryStreamExt, stream};

use crate::error::ImportError;

/// The values that a whole body must have.
#[derive(Clone, Copy, Default)]
pub(crate) struct Promise {
    pub(crate) checksum: Option<ObjectChecksum>,
    pub(crate) md5: Option<Md5Digest>,
    /// The checksum of OSS and COS.
    crc64_xz: Option<u64>,
}

impl Promise {
    pub(crate) fn of(entry: &Entry, head: &ObjectHead) -> Self {
        Self { checksum: head.checksums.first().copied(), md5: entry.md5.or(head.md5), crc64_xz: head.crc64_xz }
    }

    /// Returns the promised checksum if it is computed over the bytes, and not over the parts.
    pub(crate) fn full_checksum(&self) -> Option<ChecksumValue> {
        self.checksum.filter(|checksum| checksum.kind() == ChecksumType::FullObject).map(|checksum| checksum.value())
    }

    /// Compares the values that both sides have. `checksum` must have the promised algorithm and type.
    pub(crate) fn judge(
        &self,
        checksum: Option<ChecksumValue>,
        md5: Option<Md5Digest>,
        crc64_xz: Option<u64>,
    ) -> Result<Evidence, ImportError> {
        match self.crc64_xz.zip(crc64_xz) {
            Some((promised, found)) if promised != found => return Err(ImportError::damaged("checksum (CRC-64)")),
            // These vendors do not promise that an ETag is an MD5.
            Some(_) if self.checksum.is_none() => return Ok(Evidence::Checksum),
            Some(_) | None => {}
        }
        match (self.checksum.zip(checksum), self.md5.zip(md5)) {
            (Some((promised, found)), _) if promised.value() != found => {
                Err(ImportError::damaged(format_args!("checksum ({})", found.algorithm())))
            }
            (_, Some((promised, found))) if promised != found => Err(ImportError::wrong_md5()),
            (None, None) => Ok(Evidence::Size),
            _ => Ok(Evidence::Checksum),
        }
    }
}

pub(crate) fn stored_checksum(checksum: ObjectChecksum, origin: ChecksumOrigin) -> Checksum {
    let (algorithm, value) = (checksum.value().algorithm(), Bytes::copy_from_slice(checksum.value().as_bytes()));
    Checksum { algorithm, kind: checksum.kind(), value, origin, ..Checksum::default() }
}

/// Returns whether the source has no bytes for a part. MinIO answers 416 for an empty one.
pub(crate) async fn is_empty_part(source: &dyn Source, entry: &Entry, number: u32) -> Result<bool, SourceError> {
    match source.open(entry, Extent::Part(number)).await {
        Err(error) if error.is_outage() => Err(error),
        Err(error) => Ok(error == SourceError::Changed),
        Ok(opened) => Ok(opened.range.is_some_and(|range| range.is_empty())),
    }
}

/// Checks a whole body while it streams. The last piece is held back until the check has passed, so a reader never
/// gets all bytes of a damaged body. A range has no checksum, and passes unchecked.
pub fn checked(entry: &Entry, opened: Opened) -> Body {
    let promise = Promise::of(entry, &opened.head);
    let checksum = promise.full_checksum().map(|value| ChecksumHasher::new(value.algorithm()));
    let md5 = promise.md5.map(|_| Md5::new());
    let crc64_xz = promise.crc64_xz.map(|_| Digest::new(CrcAlgorithm::Crc64Xz));
    let is_whole = opened.range.is_none_or(|range| range.start == 0 && Some(range.end) == opened.head.size);
    if !is_whole || (checksum.is_none() && md5.is_none() && crc64_xz.is_none()) {
        return opened.body;
    }
    let checker =
        Checker { body: opened.body, promise, checksum, md5, crc64_xz, left: opened.head.size, held: Bytes::new() };
    let pieces = stream::try_unfold(Some(Box::new(checker)), |checker| async {
        match checker {
            Some(checker) => checker.next().await.map(Some),
            None => Ok(None),
        }
    });
    pieces.boxed()
}

struct Checker {
    body: Body,
    promise: Promise,
    checksum: Option<ChecksumHasher>,
    md5: Option<Md5>,
    crc64_xz: Option<Digest>,
    /// Bytes still to come. If that is unknown, each piece could be the last.
    left: Option<u64>,
    held: Bytes,
}

impl Checker {
    /// Returns the next piece, and the checker unless the body has ended.
    async fn next(mut self: Box<Self>) -> Result<(Bytes, Option<Box<Self>>), SourceError> {
        while let Some(mut piece) = self.body.try_next().await? {
            self.checksum.iter_mut().for_each(|checksum| checksum.update(&piece));
            self.md5.iter_mut().for_each(|md5| md5.update(&piece));
            self.crc64_xz.iter_mut().for_each(|crc| crc.update(&piece));
            self.left = self.left.map(|left| left.saturating_sub(piece.len() as u64));
            if !piece.is_empty() && self.left.is_none_or(|left| left == 0) {
                std::mem::swap(&mut piece, &mut self.held);
            }
            if !piece.is_empty() {
                return Ok((piece, Some(self)));
            }
        }
        let Self { promise, checksum, md5, crc64_xz, held, .. } = *self;
        match promise.judge(
            checksum.map(ChecksumHasher::finish),
            md5.map(Md5::finish),
            crc64_xz.map(|crc| crc.finalize()),
        ) {
            Ok(_) => Ok((held, None)),
            Err(_) => Err(SourceError::Cut("it does not match its checksum".to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::{Bytes, Entry, Md5Digest, ObjectHead, Opened, StreamExt, checked, stream};

    #[test]
    fn a_reader_never_gets_the_end_of_a_damaged_body() {
        for size in [Some(4), None] {
            for (first, expected) in [("ab", "abcd"), ("xb", "xb!")] {
                let head = ObjectHead { size, md5: Some(Md5Digest::of(b"abcd")), ..ObjectHead::default() };
                let body = stream::iter([first, "cd", ""].map(|piece| Ok(Bytes::from(piece)))).boxed();
                let opened = Opened { head, range: size.map(|size| 0..size), part_checksum: None, body };
                let pieces = checked(&Entry::default(), opened).map(|piece| piece.unwrap_or_else(|_| "!".into()));
                assert_eq!(pieces.collect::<Vec<_>>().now_or_never().unwrap().concat(), expected.as_bytes());
            }
        }
    }
}
