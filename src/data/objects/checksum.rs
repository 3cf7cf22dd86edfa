//! Converts checksums to and from the form in which metadata rows store them: in clear text, or encrypted (*sealed*).
//!
//! # Invariants
//! The row of an encrypted body contains no checksum value in clear text, because checksums can reveal the plaintext
//! (X4 in docs/internals/invariants.md). For example, two CRC-64 values of a 16-byte body are enough to compute its
//! bytes.

use bytes::Bytes;
use cairn_catalog::command::PartState;
use cairn_catalog::rows::{BodyFacts, Checksum, ChecksumOrigin, PartRow, SecretChecksums};
use cairn_encryption::{ChecksumKey, Damaged, PartSalt, SealingKey};
use cairn_runtime::Entropy;
use cairn_s3::checksum::{ChecksumValue, Md5Digest};
use cairn_types::record::Record;
use cairn_types::s3::ChecksumType;

/// Returns the value of a stored checksum, or `None` if the value has the wrong length for its algorithm.
pub fn checksum_value(checksum: &Checksum) -> Option<ChecksumValue> {
    ChecksumValue::from_bytes(checksum.algorithm, &checksum.value)
}

/// Returns the digest that an ETag spells, or `None` unless the text is 32 hex digits.
pub(crate) fn parse_md5(text: &str) -> Option<Md5Digest> {
    if text.len() != 32 || !text.is_ascii() {
        return None;
    }
    let mut digest = [0; 16];
    for (place, byte) in digest.iter_mut().enumerate() {
        *byte = u8::from_str_radix(text.get(2 * place..2 * place + 2)?, 16).ok()?;
    }
    Some(Md5Digest(digest))
}

pub(crate) fn stored_checksum(value: &ChecksumValue, kind: ChecksumType, origin: ChecksumOrigin) -> Checksum {
    Checksum {
        algorithm: value.algorithm(),
        kind,
        value: Bytes::copy_from_slice(value.as_bytes()),
        origin,
        ..Checksum::default()
    }
}

/// Encrypts the checksum values in `facts`. The names of their algorithms stay readable, because listings show them.
pub(crate) fn sealed(facts: BodyFacts, key: &ChecksumKey, entropy: &Entropy) -> BodyFacts {
    let without_value = |sum: &Checksum| Checksum { value: Bytes::new(), ..sum.clone() };
    let checksums = facts.checksums.iter().map(without_value).collect();
    let secret = SecretChecksums { checksums: facts.checksums, crc64_xz: facts.crc64_xz, ..SecretChecksums::default() };
    let sealed_checksums = key.seal(entropy.bytes(), &secret.encode());
    BodyFacts { checksums, crc64_xz: None, sealed_checksums, ..facts }
}

/// Decrypts the checksum values in `facts`, which must describe a whole object rather than a part. Values that are not
/// encrypted stay as they are.
pub(crate) fn opened(facts: BodyFacts, key: &SealingKey) -> Result<BodyFacts, Damaged> {
    let Some(secret) = open(&facts.sealed_checksums, key, PartSalt::Whole)? else { return Ok(facts) };
    let SecretChecksums { checksums, crc64_xz, .. } = secret;
    Ok(BodyFacts { checksums, crc64_xz, sealed_checksums: Bytes::new(), ..facts })
}

/// Decrypts the checksum values of a part. Without the encryption key, the values of an encrypted part stay empty.
pub fn decrypt_part_checksums(part: PartRow, key: Option<&SealingKey>) -> Result<PartRow, Damaged> {
    let Some(key) = key else { return Ok(part) };
    let salt = PartSalt::from_bytes(&part.encryption_salt).ok_or(Damaged)?;
    let Some(secret) = open(&part.sealed_checksums, key, salt)? else { return Ok(part) };
    let SecretChecksums { checksums, crc64_xz, .. } = secret;
    Ok(PartRow { checksums, crc64_xz, sealed_checksums: Bytes::new(), ..part })
}

/// Returns the description that an encrypted part would have in clear text.
pub fn decrypt_part_state(part: PartState, key: &SealingKey) -> Result<PartState, Damaged> {
    let salt = PartSalt::from_bytes(&part.encryption_salt).ok_or(Damaged)?;
    let SecretChecksums { checksums, crc64_xz, .. } = open(&part.facts.sealed_checksums, key, salt)?.ok_or(Damaged)?;
    let facts = BodyFacts { checksums, crc64_xz, sealed_checksums: Bytes::new(), ..part.facts };
    Ok(PartState { length: facts.size, facts, encryption_salt: Bytes::new(), ..part })
}

fn open(sealed: &[u8], key: &SealingKey, salt: PartSalt) -> Result<Option<SecretChecksums>, Damaged> {
    if sealed.is_empty() {
        return Ok(None);
    }
    let opened = key.checksums(salt).open(sealed)?;
    SecretChecksums::decode(opened.to_vec()).map(Some).map_err(|_| Damaged)
}
