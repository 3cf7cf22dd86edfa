//! The encryption of bodies that hold secrets, as MinIO's admin library does it.
//!
//! A body has 32 bytes of salt, a cipher byte, 8 bytes of nonce, and then pieces of 16 KiB with a tag each. The key is
//! Argon2id of the caller's secret. Deriving it takes 64 MiB and about a tenth of a second.

use argon2::{Algorithm, Argon2, Block, Params, Version};
use cairn_runtime::Entropy;
use ring::aead::{AES_256_GCM, Aad, CHACHA20_POLY1305, LessSafeKey, MAX_TAG_LEN, Nonce, UnboundKey};
use zeroize::Zeroizing;

const PIECE_BYTES: usize = 16 << 10;
const SALT_BYTES: usize = 32;
const HEAD_BYTES: usize = SALT_BYTES + 1 + 8;
const MEMORY_KIB: u32 = 64 << 10;

pub fn encrypt(secret: &str, entropy: &Entropy, plain: &[u8]) -> Vec<u8> {
    let mut head = entropy.bytes::<HEAD_BYTES>();
    head[SALT_BYTES] = 0;
    let (cipher, mut body) = (Cipher::new(secret, &head).expect("0 is AES-256-GCM"), head.to_vec());
    let count = plain.len().div_ceil(PIECE_BYTES).max(1);
    for number in 1..=count {
        let mut piece = plain.chunks(PIECE_BYTES).nth(number - 1).unwrap_or_default().to_vec();
        let sealed =
            cipher.key.seal_in_place_append_tag(cipher.nonce(number), cipher.bound(number == count), &mut piece);
        sealed.expect("a piece is far below the cipher's limit");
        body.extend(piece);
    }
    body
}

/// Returns `None` if the body is damaged, cut short, or encrypted under another secret.
pub fn decrypt(secret: &str, body: &[u8]) -> Option<Vec<u8>> {
    let (head, rest) = body.split_first_chunk().filter(|(_, rest)| !rest.is_empty())?;
    let (cipher, pieces) = (Cipher::new(secret, head)?, rest.chunks(PIECE_BYTES + MAX_TAG_LEN));
    let (count, mut plain) = (pieces.len(), Vec::new());
    for (piece, number) in pieces.zip(1..) {
        plain.extend_from_slice(
            cipher.key.open_in_place(cipher.nonce(number), cipher.bound(number == count), &mut piece.to_vec()).ok()?,
        );
    }
    Some(plain)
}

struct Cipher {
    key: LessSafeKey,
    nonce_prefix: [u8; 8],
}

impl Cipher {
    fn new(secret: &str, head: &[u8; HEAD_BYTES]) -> Option<Self> {
        let algorithm = *[&AES_256_GCM, &CHACHA20_POLY1305].get(usize::from(head[SALT_BYTES]))?;
        let argon = Argon2::new(Algorithm::Argon2id, Version::V0x13, Params::new(MEMORY_KIB, 1, 4, None).ok()?);
        let (mut key, memory) = (Zeroizing::new([0; 32]), vec![Block::new(); MEMORY_KIB as usize]);
        argon.hash_password_into_with_memory(secret.as_bytes(), &head[..SALT_BYTES], &mut *key, memory).ok()?;
        Some(Self { key: LessSafeKey::new(UnboundKey::new(algorithm, &*key).ok()?), nonce_prefix: *head.last_chunk()? })
    }

    fn nonce(&self, piece: usize) -> Nonce {
        let bytes = [&self.nonce_prefix[..], &(piece as u32).to_le_bytes()].concat();
        Nonce::try_assume_unique_for_key(&bytes).expect("a nonce has 12 bytes")
    }

    /// Returns the data to which a piece is bound: a mark on the last piece, and the tag of an empty piece 0.
    fn bound(&self, is_last: bool) -> Aad<Vec<u8>> {
        let tag =
            self.key.seal_in_place_separate_tag(self.nonce(0), Aad::empty(), &mut []).expect("the piece is empty");
        Aad::from([&[u8::from(is_last) << 7], tag.as_ref()].concat())
    }
}
