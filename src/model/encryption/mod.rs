//! Encryption at rest: chooses the encryption of a new object, and manages data keys. A *data key* is the random key
//! that encrypts one object.
//!
//! # Invariants
//! The gateway chooses the encryption and obtains the data key before it reads a byte of the body. So the plaintext
//! never reaches a disk (X4 in `docs/internals/invariants.md`). An SSE-C key (the client's own key) is never stored. If
//! the cluster encrypts everything, no request and no bucket can turn that off.
//!
//! # Not here
//! Ciphers and formats (`cairn-encryption`), the encryption of the bytes (`cairn-objects`), the key service
//! (`crate::kms`).

mod checks;
mod choice;
mod vault;

pub use checks::{check_customer_key, check_part_key, check_same_encryption, refuse_insecure};
pub use choice::{ChosenEncryption, KeyOwners, choose};
pub use vault::{NewEncryption, Vault, seal, shown_encryption};
