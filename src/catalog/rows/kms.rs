//! Encryption keys of the built-in key service. They are stored as identity documents of the kind `kms-key`.

use bytes::Bytes;
use cairn_types::record::{record, record_enum};
use cairn_types::{AccountId, UnixMillis};

/// The `kind` of identity documents that hold a [`KmsKey`]. All these documents are stored under the root account. Each
/// is named `ACCOUNT/NAME`, where `ACCOUNT` is the 12-digit id of the key's owner and `NAME` is the key's name.
pub const KMS_KEY_KIND: &str = "kms-key";

record_enum! {
    pub enum KmsKeyState {
        1 => Enabled,
        /// Requests to encrypt or decrypt with the key are refused.
        2 => Disabled,
    }
}

record! {
    /// One version of a key.
    #[derive(Eq)]
    pub struct KmsKeyVersion {
        /// Version number, starting at 1. Each encrypted object records the number of the version that it uses.
        1 => pub number: u64,
        /// The secret key, encrypted with the cluster key.
        2 => pub wrapped: Bytes,
        3 => pub created: UnixMillis,
    }
}

record! {
    /// A named key. Rotation adds a version. Older versions stay, because encrypted bodies need them.
    #[derive(Eq)]
    pub struct KmsKey {
        1 => pub state: KmsKeyState,
        /// Versions in ascending order. New objects are encrypted with the last version.
        2 => pub versions: Vec<KmsKeyVersion>,
        /// Human-readable description.
        3 => pub description: String,
        /// Other accounts that may use the key.
        4 => pub shared_with: Vec<AccountId>,
        /// When the key will be deleted, if that is scheduled. Until then the key neither encrypts nor decrypts.
        5 => pub delete_at: Option<UnixMillis>,
    }
}
