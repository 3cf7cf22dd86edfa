//! Server-side encryption in the headers and documents of requests and responses.
//!
//! # Invariants
//!
//! X5: a customer's key is wiped from memory when dropped and never shown, not even by `Debug`. A request may ask for
//! only one encryption method. It is refused if it mixes the headers of two methods or omits a required header.
//!
//! # Not here
//!
//! Encryption itself is in `cairn-encryption`. The caller checks that the connection is secure enough to carry a
//! customer's key, and that a requested KMS key exists.

mod bucket_default;
mod customer_key;
mod request;
mod shown;

pub use bucket_default::{BlockedEncryption, BucketEncryption, DefaultEncryption};
pub use customer_key::CustomerKey;
pub use request::{EncryptionMethod, KeyContext, KmsLayers, RequestedEncryption};
pub use shown::ShownEncryption;

#[cfg(test)]
mod tests;
