//! Streams a whole multipart version part by part, because its checksum or ETag is made of the parts' digests.

use std::sync::Arc;

use bytes::Bytes;
use cairn_remotes::md5_from_hex;
use cairn_s3::checksum::{ChecksumHasher, ChecksumValue, ObjectChecksum};
use cairn_sources::{Body, Entry, Extent, ObjectHead, RemoteEncryption, Source, SourceError};
use cairn_types::s3::ChecksumAlgorithm;
use futures::{StreamExt, TryStreamExt, stream};

use crate::check::is_empty_part;

/// A version that can be checked only in parts.
#[derive(Clone)]
pub(super) struct Multipart {
    source: Arc<dyn Source>,
    entry: Entry,
    size: u64,
    parts: u32,
    algorithm: ChecksumAlgorithm,
    expected: Vec<u8>,
    /// Whether `expected` comes from the ETag, which a vendor may compute in another way.
    is_guess: bool,
}

impl Multipart {
    pub(super) fn of(source: &Arc<dyn Source>, entry: &Entry, head: &ObjectHead) -> Option<Self> {
        let (algorithm, expected) = match head.checksums.first() {
            Some(ObjectChecksum::Composite { value, .. }) => (value.algorithm(), value.as_bytes().to_vec()),
            // This checksum covers the bytes, whatever their parts are.
            _ if head.crc64_xz.is_some() => return None,
            // OSS has a scheme of its own, and writes its ETags in upper case.
            None if head.encryption == RemoteEncryption::None && !head.etag.contains(char::is_uppercase) => {
                (ChecksumAlgorithm::Md5, md5_from_hex(head.etag.split_once('-')?.0)?.0.to_vec())
            }
            _ => return None,
        };
        let (size, parts, is_guess) = (head.size?, head.parts?, head.checksums.is_empty());
        Some(Self { source: Arc::clone(source), entry: entry.clone(), size, parts, algorithm, expected, is_guess })
    }

    /// Holds the last piece back until the check has passed.
    pub(super) fn stream(self) -> Body {
        let pieces = stream::try_unfold(Some(Reading::new(self)), |reading| async {
            let Some(mut reading) = reading else { return Ok(None) };
            let piece = reading.next().await?;
            if !reading.is_complete() {
                return Ok(Some((piece, Some(reading))));
            }
            reading.version.clone().check(reading.digest()).await.map(|()| Some((piece, None)))
        });
        pieces.boxed()
    }

    async fn check(self, digest: Option<ChecksumValue>) -> Result<(), SourceError> {
        if digest.is_none_or(|digest| digest.as_bytes() == self.expected) {
            return Ok(());
        }
        if self.is_guess {
            // With a vendor's own scheme, a second reading agrees with the first.
            let mut second = Reading::new(self);
            while !second.is_complete() {
                second.next().await?;
            }
            if second.digest() == digest {
                return Ok(());
            }
        }
        Err(SourceError::Cut("it does not match its checksum".to_owned()))
    }
}

struct Reading {
    version: Multipart,
    body: Body,
    number: u32,
    position: u64,
    part_end: u64,
    of_part: ChecksumHasher,
    /// `None` once the source has failed to serve a part, so that nothing can be checked.
    of_digests: Option<ChecksumHasher>,
}

impl Reading {
    fn new(version: Multipart) -> Box<Self> {
        let (of_part, of_digests) =
            (ChecksumHasher::new(version.algorithm), Some(ChecksumHasher::new(version.algorithm)));
        Box::new(Self {
            version,
            body: stream::empty().boxed(),
            number: 0,
            position: 0,
            part_end: 0,
            of_part,
            of_digests,
        })
    }

    fn is_complete(&self) -> bool {
        self.position >= self.version.size
    }

    fn digest(&mut self) -> Option<ChecksumValue> {
        let mut of_digests = self.of_digests.take()?;
        // The bytes end one part early if the last part is empty.
        if self.number + 1 == self.version.parts {
            of_digests.update(ChecksumHasher::new(self.version.algorithm).finish().as_bytes());
        }
        Some(of_digests.finish())
    }

    async fn next(&mut self) -> Result<Bytes, SourceError> {
        if self.position == self.part_end {
            // The connection serves the next request only after the end of its answer was read.
            self.body.try_next().await?;
            self.open_part().await?;
        }
        let piece = self.body.try_next().await?.ok_or(SourceError::Changed)?;
        self.position += piece.len() as u64;
        self.of_part.update(&piece);
        if self.position == self.part_end {
            let digest = std::mem::replace(&mut self.of_part, ChecksumHasher::new(self.version.algorithm)).finish();
            self.of_digests.iter_mut().for_each(|hasher| hasher.update(digest.as_bytes()));
        }
        Ok(piece)
    }

    async fn open_part(&mut self) -> Result<(), SourceError> {
        let Multipart { source, entry, size, parts, .. } = &self.version;
        self.number += 1;
        match source.open(entry, Extent::Part(self.number)).await {
            Err(error) if error.is_outage() => return Err(error),
            Err(_) => {}
            Ok(opened) => {
                let range = opened.range.unwrap_or_default();
                let is_part = range != (0..*size)
                    || *parts == 1
                    || *parts == 2 && is_empty_part(source.as_ref(), entry, 2).await?;
                if is_part && range.start == self.position && !range.is_empty() {
                    (self.body, self.part_end) = (opened.body, range.end);
                    return Ok(());
                }
            }
        }
        // The store ignores `partNumber`, or the numbers of the parts have gaps.
        let rest = source.open(entry, Extent::Range(self.position..*size)).await?;
        (self.body, self.part_end, self.of_digests) = (rest.body, *size, None);
        if rest.range == Some(self.position..*size) { Ok(()) } else { Err(SourceError::Changed) }
    }
}
