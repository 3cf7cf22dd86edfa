//! Finds the account or user that an access key belongs to.
//!
//! # Invariants
//! X6: a revoked access key is refused within 5 s while the root shard answers. While the root shard does not answer, a
//! cached identity is used for at most 60 s. A user's policies are fetched and compiled with every catalog lookup of
//! the key, so the same time limits apply to them.
//! X5: secrets are decrypted here, and leave this module only as [`SecretKey`](cairn_s3::auth::SecretKey).

mod cache;
mod found;

pub(crate) use cache::Identities;
pub(crate) use found::Identity;
