//! Reads the incoming bytes of a body. If the body is to be encrypted, this module also computes the size and checksums
//! of the plaintext and encrypts it. So the pieces that come out are always exactly the bytes to store.

use std::collections::VecDeque;
use std::error::Error;
use std::pin::Pin;

use bytes::Bytes;
use cairn_encryption::{Sealer, SegmentLengths};
use cairn_runtime::joiner::Joiner;
use cairn_s3::checksum::{Md5, Md5Digest};
use cairn_types::s3::ChecksumAlgorithm;
use futures::{Stream, StreamExt};

use super::known::KnownDigests;
use super::measured::{Measured, Tally};
use super::{BodySeal, SealedETag};
use crate::error::StageError;
use crate::limits::BODY_BYTES_MAX;

/// Reads a body piece by piece and checks its length. Skips empty pieces.
pub(super) struct Intake<'a, S> {
    stream: Pin<&'a mut S>,
    length: Option<u64>,
    /// Bytes received from the client.
    taken: u64,
    /// Bytes of output produced so far (after encryption, if any). Includes those that still wait in `ahead`.
    given: u64,
    encryptor: Option<Encryptor>,
    /// Pieces that are ready to be stored. `next` returns these first.
    ahead: VecDeque<Bytes>,
}

impl<'a, S, E> Intake<'a, S>
where
    S: Stream<Item = Result<Bytes, E>>,
    E: Error + 'static,
{
    pub(super) fn new(
        length: Option<u64>,
        encryptor: Option<Encryptor>,
        stream: Pin<&'a mut S>,
    ) -> Result<Self, StageError<E>> {
        match length {
            Some(length) if length > BODY_BYTES_MAX => Err(StageError::TooLong(BODY_BYTES_MAX)),
            _ => Ok(Self { stream, length, taken: 0, given: 0, encryptor, ahead: VecDeque::new() }),
        }
    }

    /// Takes bytes that were stored before. Encryption can have made them longer than a client's largest body.
    pub(super) fn of_stored(length: Option<u64>, stream: Pin<&'a mut S>) -> Self {
        Self { stream, length, taken: 0, given: 0, encryptor: None, ahead: VecDeque::new() }
    }

    /// Returns the next piece to be stored, or `None` at the end of the body. A body that ends too early is an error.
    ///
    /// # Cancel safety
    /// Cancel-safe: the function waits only for the next piece of the body.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, StageError<E>> {
        loop {
            if let Some(piece) = self.ahead.pop_front() {
                return Ok(Some(piece));
            }
            let piece = self.next_plain().await?;
            let is_end = piece.is_none();
            let before: usize = self.ahead.iter().map(Bytes::len).sum();
            match (&mut self.encryptor, piece) {
                (None, piece) => self.ahead.extend(piece),
                (Some(encryptor), Some(piece)) => encryptor.push(&piece, &mut self.ahead),
                (Some(encryptor), None) => self.ahead.extend(encryptor.finish()),
            }
            let after: usize = self.ahead.iter().map(Bytes::len).sum();
            self.given += (after - before) as u64;
            if is_end && self.ahead.is_empty() {
                return Ok(None);
            }
        }
    }

    /// Returns the size and checksums of an encrypted body that has been read to its end. Otherwise returns `None`.
    pub(super) fn measured(&mut self) -> Option<Measured> {
        self.encryptor.as_mut()?.measured()
    }

    async fn next_plain(&mut self) -> Result<Option<Bytes>, StageError<E>> {
        loop {
            let Some(piece) = self.stream.next().await else { return self.end() };
            let piece = piece.map_err(StageError::Body)?;
            if piece.is_empty() {
                continue;
            }
            self.taken = self.taken.saturating_add(piece.len() as u64);
            let longest = self.length.unwrap_or(BODY_BYTES_MAX);
            if self.taken > longest {
                return Err(StageError::TooLong(longest));
            }
            return Ok(Some(piece));
        }
    }

    /// Returns whether the body has another byte.
    pub(super) async fn has_more(&mut self) -> Result<bool, StageError<E>> {
        match self.next().await? {
            Some(piece) => {
                self.give_back(piece);
                Ok(true)
            }
            None => Ok(false),
        }
    }

    /// Puts a piece back to the front of the body.
    pub(super) fn give_back(&mut self, piece: Bytes) {
        self.ahead.push_front(piece);
    }

    /// Returns the whole body if its stored length is at most `limit` bytes. Otherwise returns `None` and puts back the
    /// bytes that were read.
    pub(super) async fn read_if_short(&mut self, limit: u64) -> Result<Option<Bytes>, StageError<E>> {
        let expected = self.stored_length().unwrap_or(0);
        if expected > limit {
            return Ok(None);
        }
        let mut body = Joiner::new(expected as usize);
        while let Some(piece) = self.next().await? {
            if (body.len() + piece.len()) as u64 > limit {
                self.give_back(piece);
                if !body.is_empty() {
                    self.give_back(body.finish());
                }
                return Ok(None);
            }
            body.push(piece);
        }
        Ok(Some(body.finish()))
    }

    /// Returns how many more bytes `next` will return, or `None` if the length of the body is unknown.
    pub(super) fn rest(&self) -> Option<u64> {
        let ahead: u64 = self.ahead.iter().map(|piece| piece.len() as u64).sum();
        self.stored_length().map(|length| length - self.given + ahead)
    }

    fn stored_length(&self) -> Option<u64> {
        let length = self.length?;
        Some(self.encryptor.as_ref().map_or(length, |encryptor| encryptor.stored_length(length)))
    }

    fn end(&self) -> Result<Option<Bytes>, StageError<E>> {
        match self.length {
            Some(expected) if expected != self.taken => Err(StageError::TooShort { expected, found: self.taken }),
            _ => Ok(None),
        }
    }
}

/// Computes the size and checksums of the plaintext, and encrypts it. The MD5 is computed here and not by the shared
/// `Hashers`: they read the blob's buffers, which hold only encrypted bytes.
pub(super) struct Encryptor {
    sealer: Sealer,
    etag: SealedETag,
    /// The MD5 is `None` if the tally knows it.
    sums: Option<(Tally, Option<Md5>)>,
    measured: Option<Measured>,
}

impl Encryptor {
    pub(super) fn new(seal: BodySeal, requested_checksum: Option<ChecksumAlgorithm>, known: &KnownDigests) -> Self {
        let sums = Some((Tally::new(requested_checksum, known), known.md5.is_none().then(Md5::new)));
        Self { sealer: Sealer::new(seal.cipher), etag: seal.etag, sums, measured: None }
    }

    /// Returns the encrypted length of a body of `plain` bytes.
    fn stored_length(&self, plain: u64) -> u64 {
        self.lengths().sealed(plain)
    }

    /// Returns the number of bytes that encryption adds to a short body.
    pub(super) fn overhead(&self) -> u64 {
        self.lengths().overhead()
    }

    /// Encrypts the next bytes of the body into `stored`.
    fn push(&mut self, piece: &Bytes, stored: &mut impl Extend<Bytes>) {
        if let Some((tally, md5)) = &mut self.sums {
            tally.update(piece);
            if let Some(md5) = md5 {
                md5.update(piece);
            }
        }
        self.sealer.push(piece, stored);
    }

    /// Ends the body and returns the last encrypted bytes. Returns `None` if called again.
    fn finish(&mut self) -> Option<Bytes> {
        let (tally, md5) = self.sums.take()?;
        let mut measured = tally.finish(md5.map(Md5::finish));
        if self.etag == SealedETag::Opaque {
            measured.opaque_etag = Some(Md5Digest(self.sealer.cipher().entity_tag(&measured.md5().0)));
        }
        self.measured = Some(measured);
        self.sealer.finish()
    }

    /// Returns the size and checksums of the body, once `finish` has been called.
    fn measured(&self) -> Option<Measured> {
        self.measured
    }

    fn lengths(&self) -> SegmentLengths {
        self.sealer.cipher().lengths()
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::pin::pin;

    use futures::{FutureExt, stream};

    use super::{Bytes, Intake};

    #[test]
    fn a_body_that_arrives_byte_by_byte_keeps_no_read_buffer_alive() {
        let buffer = Bytes::from((0..100).collect::<Vec<u8>>());
        for (length, limit) in [(Some(100), 100), (None, 100), (None, 99), (None, 0)] {
            let pieces = pin!(stream::iter((0..100).map(|place| {
                assert!(place < 2 || buffer.is_unique(), "a piece before byte {place} is still kept");
                Ok::<_, Infallible>(buffer.slice(place..=place))
            })));
            let mut intake = Intake::new(length, None, pieces).unwrap();
            let short = intake.read_if_short(limit).now_or_never().unwrap().unwrap();
            assert_eq!(short.is_some(), limit == 100);
            let mut all = short.unwrap_or_default().to_vec();
            while let Some(piece) = intake.next().now_or_never().unwrap().unwrap() {
                all.extend_from_slice(&piece);
            }
            assert_eq!(buffer, all);
        }
    }
}
