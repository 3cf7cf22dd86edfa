//! Encrypts and decrypts the segments of one body.

use std::fmt;

use aes_gcm::aead::{AeadInOut, KeyInit};
use aes_gcm::{Aes256Gcm, Key, Nonce, Tag};
use zeroize::Zeroizing;

use crate::derive::{KEY_BYTES, mac};
use crate::lengths::{SegmentLengths, TAG_BYTES};

type DerivedKey = Zeroizing<[u8; KEY_BYTES]>;

/// The encryption keys and the segment lengths of one body.
#[derive(Clone)]
pub struct BodyCipher {
    /// One cipher for each layer. The first one encrypts the plain bytes.
    layers: Vec<Aes256Gcm>,
    /// The key from which `entity_tag` computes the ETag. It is not used for authentication tags.
    tag_key: DerivedKey,
    lengths: SegmentLengths,
}

/// The position of a segment in its body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SegmentPlace {
    /// The segment's number within the body, counted from 0.
    pub(crate) number: u64,
    pub(crate) is_last: bool,
}

impl SegmentPlace {
    /// Returns the segment's nonce. A nonce never repeats under one key: each body has its own keys, and each of its
    /// segments has a different number.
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
        Self { layers, tag_key, lengths }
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
            segment.extend_from_slice(&tag.expect("a segment is far below AES-GCM's bound"));
        }
    }

    /// Decrypts a segment in place, and removes its authentication tags. Returns whether the segment is authentic;
    /// otherwise its bytes must not be used.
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
