//! Encrypts and decrypts one body. The body is cut into *segments* of 64 KiB, and a [`BodyCipher`] works on one segment
//! at a time. A [`Sealer`] encrypts ("seals") a body that arrives in pieces of any size, and an [`Opener`] decrypts it.

use std::fmt;

use aes_gcm::aead::{AeadInOut, KeyInit};
use aes_gcm::{Aes256Gcm, Key, Nonce, Tag};
use bytes::Bytes;
use zeroize::Zeroizing;

use crate::derive::{KEY_BYTES, mac};
use crate::lengths::{SEGMENT_BYTES, SegmentLengths, TAG_BYTES};

type DerivedKey = Zeroizing<[u8; KEY_BYTES]>;

/// The encryption keys and the segment lengths of one body.
#[derive(Clone)]
pub struct BodyCipher {
    /// One cipher for each layer of encryption. The first encrypts the plain bytes. The second, if there is one,
    /// encrypts the result again.
    layers: Vec<Aes256Gcm>,
    /// The key from which `entity_tag` computes the ETag. It is not used for authentication tags.
    tag_key: DerivedKey,
    lengths: SegmentLengths,
    span: Span,
}

/// The consecutive segments of a body that a [`Sealer`] encrypts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Span {
    /// Number of the first segment, counted from 0.
    pub first_segment: u64,
    /// Whether the body ends with this span. Any other span must consist of full segments.
    pub ends_body: bool,
}

/// The position of a segment in its body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SegmentPlace {
    /// The segment's number within the body, counted from 0.
    pub(crate) number: u64,
    pub(crate) is_last: bool,
}

impl SegmentPlace {
    /// Returns the segment's nonce (the cipher's single-use input). No nonce is used twice with the same key: each body
    /// has its own keys, and each of its segments has a different number.
    fn nonce(self) -> [u8; 12] {
        let mut nonce = [0; 12];
        nonce[3] = u8::from(self.is_last);
        nonce[4..].copy_from_slice(&self.number.to_be_bytes());
        nonce
    }
}

impl BodyCipher {
    pub(crate) fn new(keys: impl Iterator<Item = DerivedKey>, tag_key: DerivedKey, lengths: SegmentLengths) -> Self {
        let layers = keys.map(|key| Aes256Gcm::new(<&Key<Aes256Gcm>>::from(&*key))).collect();
        Self { layers, tag_key, lengths, span: Span { first_segment: 0, ends_body: true } }
    }

    /// Returns the cipher for one piece of a body whose pieces are encrypted separately.
    pub fn for_span(self, span: Span) -> Self {
        Self { span, ..self }
    }

    pub fn lengths(&self) -> SegmentLengths {
        self.lengths
    }

    /// Computes an ETag from the body's MD5. Without the key, the ETag reveals nothing about the body.
    pub fn entity_tag(&self, md5: &[u8; 16]) -> [u8; 16] {
        let tag = mac(self.tag_key.as_slice(), &[md5]);
        let mut short = [0; 16];
        short.copy_from_slice(&tag[..16]);
        short
    }

    /// Encrypts a segment in place, and appends an authentication tag for each layer.
    pub(crate) fn seal(&self, place: SegmentPlace, segment: &mut Vec<u8>) {
        let nonce = Nonce::from(place.nonce());
        for layer in &self.layers {
            let tag = layer.encrypt_inout_detached(&nonce, &[], segment.as_mut_slice().into());
            segment.extend_from_slice(&tag.expect("a segment is far below AES-GCM's size limit"));
        }
    }

    /// Decrypts a segment in place, and removes its authentication tags. Returns whether the segment is authentic.
    /// If it is not, the caller must not use its bytes.
    pub(crate) fn open(&self, place: SegmentPlace, segment: &mut Vec<u8>) -> bool {
        let nonce = Nonce::from(place.nonce());
        self.layers.iter().rev().all(|layer| {
            let Some(at) = segment.len().checked_sub(TAG_BYTES) else { return false };
            let (body, tag) = segment.split_at_mut(at);
            let Ok(tag) = Tag::try_from(&*tag) else { return false };
            let is_good = layer.decrypt_inout_detached(&nonce, &[], body.into(), &tag).is_ok();
            segment.truncate(at);
            is_good
        })
    }
}

impl fmt::Debug for BodyCipher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BodyCipher")
    }
}

/// Encrypts a body that arrives in pieces.
///
/// The last segment has a flag in its nonce, so that a truncated body fails to decrypt. The sealer must know whether a
/// segment is the last one. So it holds back a full segment until more bytes arrive or the body ends.
pub struct Sealer {
    cipher: BodyCipher,
    number: u64,
    /// The plain bytes of the current segment, with spare capacity for its authentication tags.
    segment: Vec<u8>,
}

impl Sealer {
    pub fn new(cipher: BodyCipher) -> Self {
        Self { number: cipher.span.first_segment, cipher, segment: Vec::new() }
    }

    pub fn cipher(&self) -> &BodyCipher {
        &self.cipher
    }

    /// Takes the next bytes, and appends encrypted segments to `sealed`.
    pub fn push(&mut self, mut piece: &[u8], sealed: &mut impl Extend<Bytes>) {
        while !piece.is_empty() {
            if self.segment.len() as u64 == SEGMENT_BYTES {
                sealed.extend([self.take(false)]);
            }
            if self.segment.capacity() == 0 {
                self.segment.reserve_exact(self.cipher.lengths().segment() as usize);
            }
            let room = SEGMENT_BYTES as usize - self.segment.len();
            let (now, later) = piece.split_at(room.min(piece.len()));
            self.segment.extend_from_slice(now);
            piece = later;
        }
    }

    /// Ends the body and returns its last segment, or `None` if the body is empty.
    pub fn finish(&mut self) -> Option<Bytes> {
        (!self.segment.is_empty()).then(|| self.take(self.cipher.span.ends_body))
    }

    fn take(&mut self, is_last: bool) -> Bytes {
        let mut segment = std::mem::take(&mut self.segment);
        self.cipher.seal(SegmentPlace { number: self.number, is_last }, &mut segment);
        self.number += 1;
        segment.into()
    }
}

/// The stored bytes were changed, or belong to another body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an encrypted segment is damaged or belongs to another body")]
pub struct Damaged;

/// Decrypts consecutive segments of a body. The stored bytes may arrive in pieces of any size.
pub struct Opener {
    cipher: BodyCipher,
    /// Offset in the stored body where the current segment begins.
    position: u64,
    /// Stored length of the whole body.
    length: u64,
    /// The stored bytes of the current segment that have arrived so far.
    partial: Vec<u8>,
}

impl Opener {
    /// Creates an opener that begins at the offset `position` in the stored (encrypted) body. `length` is the length of
    /// the whole stored body.
    ///
    /// # Errors
    /// [`Damaged`] if no segment begins at `position`, or if `length` is impossible for an encrypted body.
    pub fn new(cipher: BodyCipher, position: u64, length: u64) -> Result<Self, Damaged> {
        let begins_segment = position.is_multiple_of(cipher.lengths().segment()) && position <= length;
        let is_valid_length = cipher.lengths().plain(length).is_some();
        let opener = Self { cipher, position, length, partial: Vec::new() };
        if begins_segment && is_valid_length { Ok(opener) } else { Err(Damaged) }
    }

    /// Returns how many more stored bytes must be pushed to reach the end of the body.
    pub fn left(&self) -> u64 {
        self.length - self.position - self.partial.len() as u64
    }

    /// Takes the next stored bytes, and appends the plain bytes of complete segments to `plain`. After an error, the
    /// opener must not be used again.
    pub fn push(&mut self, mut piece: &[u8], plain: &mut impl Extend<Bytes>) -> Result<(), Damaged> {
        while !piece.is_empty() {
            let segment = self.segment_bytes();
            if self.partial.capacity() == 0 {
                self.partial.reserve_exact(segment);
            }
            let (now, later) = piece.split_at(piece.len().min(segment - self.partial.len()));
            if now.is_empty() {
                return Err(Damaged);
            }
            self.partial.extend_from_slice(now);
            piece = later;
            if self.partial.len() == segment {
                plain.extend([self.open()?]);
            }
        }
        Ok(())
    }

    /// Returns the stored length of the current segment; 0 at the end of the body.
    fn segment_bytes(&self) -> usize {
        self.cipher.lengths().segment().min(self.length - self.position) as usize
    }

    fn open(&mut self) -> Result<Bytes, Damaged> {
        let mut segment = std::mem::take(&mut self.partial);
        let number = self.position / self.cipher.lengths().segment();
        self.position += segment.len() as u64;
        let place = SegmentPlace { number, is_last: self.position == self.length };
        if self.cipher.open(place, &mut segment) { Ok(segment.into()) } else { Err(Damaged) }
    }
}
