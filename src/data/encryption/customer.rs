//! Encryption keys that customers send with every request (SSE-C).

use bytes::Bytes;
use subtle::ConstantTimeEq;
use zeroize::Zeroizing;

use crate::derive::{KEY_BYTES, derive};
use crate::sealing_key::EncryptionId;
use crate::wrapping_key::WrappingKey;

/// The customer's key differs from the key that the object was written with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the object was written with another customer key")]
pub struct WrongCustomerKey;

/// Two values that are derived from a customer's key for one object. The wrapping key encrypts the object's data key.
/// The verifier is used to check that later requests send the same customer key.
#[derive(Debug)]
pub struct DerivedCustomerKey {
    wrapping: WrappingKey,
    verifier: Zeroizing<[u8; KEY_BYTES]>,
}

impl DerivedCustomerKey {
    /// Derives both values from `customer_key` and `id`. Each object has its own random `id`. So two objects with the
    /// same customer key have different verifiers.
    pub fn new(customer_key: &[u8; KEY_BYTES], id: EncryptionId) -> Self {
        Self {
            wrapping: WrappingKey::new(derive(customer_key, &id.0, &[b"cairn customer key"])),
            verifier: derive(customer_key, &id.0, &[b"cairn customer verifier"]),
        }
    }

    /// Returns the verifier, which is stored beside the object. It reveals nothing about the key.
    pub fn verifier(&self) -> Bytes {
        Bytes::copy_from_slice(self.verifier.as_slice())
    }

    /// Checks the customer's key against the stored verifier. If they match, returns the wrapping key for the object's
    /// data key.
    pub fn verify(self, verifier: &[u8]) -> Result<WrappingKey, WrongCustomerKey> {
        if bool::from(self.verifier.as_slice().ct_eq(verifier)) { Ok(self.wrapping) } else { Err(WrongCustomerKey) }
    }

    /// Returns the key that wraps the data key of a new object.
    pub fn wrapping(&self) -> &WrappingKey {
        &self.wrapping
    }
}
