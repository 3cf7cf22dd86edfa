//! The keys with which clients sign Swift's temporary URLs. An account has two, and so has each bucket.
//!
//! # Invariants
//! A key is stored only sealed with the cluster key, together with a delegation of the caller who set it. A temporary
//! URL runs with the present rights of that caller, so a key gives nobody a new right. Each region has its own keys,
//! and those of an account work only in its home.

mod cache;
mod slots;

use cairn_s3::operation::TempUrlKey;

pub use self::cache::{forget_account_keys, forget_bucket_keys, signing_keys};
pub use self::slots::{KeySlots, count_keys, log_key_changes};
use crate::identity::Delegation;

/// The name of a bucket's document.
pub const DOCUMENT: &str = "temp-url-keys";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyScope {
    Account,
    Bucket,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SigningKey {
    pub key: TempUrlKey,
    pub scope: KeyScope,
    /// The caller who has set the key.
    pub delegation: Delegation,
}
