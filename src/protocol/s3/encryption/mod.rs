//! Server-side encryption in the headers and documents of requests and responses.
//!
//! # Invariants
//!
//! A customer's encryption key is wiped from memory when dropped. It is never shown, not even by `Debug` (invariant X5
//! in `docs/internals/invariants.md`). A request may ask for only one encryption method. A request is refused if it
//! mixes the headers of two methods or omits a required header.
//!
//! # Not here
//!
//! Encryption itself is in `cairn-encryption`. The caller checks that the connection is secure enough to carry a
//! customer's key, and that a requested KMS key exists.

mod bucket_default;
mod customer_key;
mod headers;
mod object_update;

pub use bucket_default::{BlockedEncryption, BucketEncryption, DefaultEncryption};
pub use customer_key::CustomerKey;
pub use headers::{EncryptionMethod, KeyContext, KmsLayers, RequestedEncryption, ShownEncryption};
pub use object_update::EncryptionUpdate;

#[cfg(test)]
mod tests;
