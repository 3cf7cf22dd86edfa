//! Finds the account or user that an access key belongs to, and generates and checks key pairs.
//!
//! # Invariants
//! A revoked access key is refused within 5 s while the root shard answers (invariant X6 in
//! `docs/internals/invariants.md`). While the root shard does not answer, a cached identity is used for at most 60 s. A
//! user's policies are fetched and compiled with every catalog lookup of the key, so the same time limits apply to
//! them.
//!
//! Secrets are decrypted here, and leave this module only as [`SecretKey`](cairn_s3::auth::SecretKey), so that they are
//! never logged (X5).

mod cache;
mod chosen_pair;
mod found;
mod key_pair;

pub use cache::Identities;
pub use chosen_pair::ChosenPair;
pub use found::Identity;
pub use key_pair::{KeyPair, draw};
