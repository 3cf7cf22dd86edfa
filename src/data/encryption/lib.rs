//! Encryption at rest, without any I/O. Encrypts and decrypts bodies in segments of 64 KiB, and encrypts ("wraps") keys
//! with other keys.
//!
//! # Invariants
//! The ids refer to `docs/internals/invariants.md`.
//!
//! X4: a [`Sealer`] outputs only ciphertext. Each object has a random *data key* and a random *encryption id*, and each
//! part has a random *salt*. A segment decrypts only with the values that it was encrypted with. The segment's number
//! and its last-segment flag must match too (`docs/internals/formats/encryption.md`, golden vectors in the tests).
//! Bucket, object key and version are not inputs to the encryption. As long as every body has its own data key or salt,
//! no nonce is used twice with the same encryption key.
//!
//! X5: `Debug` never shows an encryption key, and encryption keys are wiped from memory when dropped.
//!
//! # Limits
//! A [`Sealer`] or [`Opener`] holds one segment of [`SEGMENT_BYTES`].
//!
//! # Not here
//! Callers supply all random bytes: keys, ids, salts and nonces. `cairn-model` decides which key wraps which.
//! `cairn-objects` decides which bytes are encrypted.

mod body_cipher;
mod customer;
mod derive;
mod key_ring;
mod lengths;
mod sealing_key;
mod wrapping_key;

pub use body_cipher::{BodyCipher, Damaged, Opener, Sealer, Span};
pub use customer::{DerivedCustomerKey, WrongCustomerKey};
pub use key_ring::{KeyRing, OtherKey, RingKeys};
pub use lengths::{Layers, SEGMENT_BYTES, SegmentLengths};
pub use sealing_key::{ChecksumKey, EncryptionId, PartSalt, SealingKey, SecretError};
pub use wrapping_key::{UnwrapError, WRAP_NONCE_BYTES, WrappingKey};

#[cfg(test)]
mod tests;
