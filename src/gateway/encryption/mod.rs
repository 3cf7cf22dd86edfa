//! Encryption at rest: which encryption a new object gets, and the data keys.
//!
//! # Invariants
//! X4: the gateway chooses the encryption and obtains the data key before it reads a byte of the body. X5: an SSE-C key
//! is never stored. If the cluster encrypts everything, no request and no bucket can turn that off.
//!
//! # Not here
//! Ciphers and formats (`cairn-encryption`), the encryption of the bytes (`cairn-objects`), the key service
//! (`crate::kms`).

mod checks;
mod choice;
mod vault;

pub(crate) use checks::{check_customer_key, check_part_key, check_repeated, refuse_insecure};
pub(crate) use choice::{ChosenEncryption, KeyOwners, choose};
pub(crate) use vault::{NewEncryption, Vault, shown_encryption};
