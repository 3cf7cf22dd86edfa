//! The interface of a key management service. The only implementation is `BuiltInKeys`; an external service could be
//! added later.

use async_trait::async_trait;
use bytes::Bytes;
use cairn_types::AccountId;
use zeroize::Zeroizing;

use super::{KeyError, KeyId};

/// A data key, encrypted with a key of the service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct WrappedKey {
    pub(crate) key: KeyId,
    /// The version of the KMS key that encrypted the data key.
    pub(crate) version: u64,
    pub(crate) bytes: Bytes,
}

/// Encrypts and decrypts data keys with KMS keys. `by` is the calling account: it must own the KMS key, or the key must
/// be shared with it. `about` identifies the object that the data key belongs to, and must be the same for encryption
/// and decryption.
#[async_trait]
pub(crate) trait KeyService: Send + Sync {
    /// Encrypts the data key `secret` with the newest version of a KMS key.
    async fn wrap(&self, key: &KeyId, by: AccountId, about: &[&[u8]], secret: &[u8]) -> Result<WrappedKey, KeyError>;

    async fn unwrap(
        &self,
        wrapped: &WrappedKey,
        by: AccountId,
        about: &[&[u8]],
    ) -> Result<Zeroizing<Vec<u8>>, KeyError>;
}
