//! The secrets of the link between regions, and their encryption with the cluster key
//! (`docs/internals/formats/secrets.md`).
//!
//! There are three secrets. The secret of an *invitation* lets one cluster join another. The *link key* authenticates
//! the calls between two linked regions. The *link CA* issues this cluster's TLS certificates for links.

use bytes::Bytes;
use cairn_encryption::KeyRing;
use cairn_model::{ClusterKey, Model};
use cairn_replication::regions::Region;
use cairn_runtime::Entropy;
use cairn_tls::Authority;
use cairn_types::ClusterId;
use http::HeaderValue;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

const SECRET_BYTES: usize = 32;
const KEY_CONTEXT: &[u8] = b"link key";
const CA_CONTEXT: &[u8] = b"link ca";

/// A link key, or the secret of an invitation. Has no `Debug`, and is wiped when dropped.
pub(super) struct LinkSecret(Zeroizing<[u8; SECRET_BYTES]>);

impl LinkSecret {
    pub(super) fn draw(entropy: &Entropy) -> Self {
        Self(Zeroizing::new(entropy.bytes()))
    }

    pub(super) fn of_bytes(bytes: &[u8]) -> Option<Self> {
        Some(Self(Zeroizing::new(bytes.try_into().ok()?)))
    }

    pub(super) fn of_hex(digits: &str) -> Option<Self> {
        let mut bytes = Zeroizing::new([0; SECRET_BYTES]);
        hex::decode_to_slice(digits, bytes.as_mut_slice()).ok()?;
        Some(Self(bytes))
    }

    pub(super) fn expose(&self) -> &[u8] {
        self.0.as_slice()
    }

    /// Returns the digest by which the secret is recognised. Comparing digests instead of secrets prevents timing
    /// attacks.
    pub(super) fn digest(&self) -> Bytes {
        Bytes::copy_from_slice(&Sha256::digest(self.expose()))
    }

    /// Returns `prefix` and the secret in hexadecimal digits.
    pub(super) fn header_value(&self, prefix: &str) -> HeaderValue {
        let text = format!("{prefix}{}", hex::encode(self.expose()));
        let mut value = HeaderValue::try_from(text).expect("the prefix and hexadecimal digits are valid in a header");
        value.set_sensitive(true);
        value
    }
}

/// A stored secret of the link cannot be decrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a stored secret of the link is damaged, or was encrypted with another cluster key")]
pub(crate) struct DamagedSecret;

/// Encrypts and decrypts the stored secrets of the link.
#[derive(Clone)]
pub(crate) struct LinkSecrets {
    wrapping: KeyRing,
    entropy: Entropy,
}

impl LinkSecrets {
    pub(crate) fn new(cluster_key: &ClusterKey, entropy: Entropy) -> Self {
        Self { wrapping: cluster_key.wrapping("region link"), entropy }
    }

    pub(crate) fn of(model: &Model) -> Self {
        Self::new(model.cluster_key(), model.context().entropy.clone())
    }

    /// Returns the link key that this cluster proposes when it joins with an invitation. The key is derived, not
    /// random, so a join that is repeated after a crash proposes the same key. The derivation uses the cluster key, so
    /// knowing the invitation is not enough to compute the link key.
    pub(super) fn key_for(&self, invitation: &LinkSecret) -> LinkSecret {
        LinkSecret(self.wrapping.keys().present.derive_secret(invitation.expose()))
    }

    pub(super) fn wrap_key(&self, region: ClusterId, key: &LinkSecret) -> Bytes {
        self.wrapping.wrap(&[KEY_CONTEXT, &region.0], self.entropy.bytes(), key.expose())
    }

    pub(super) fn key_of(&self, region: &Region) -> Result<LinkSecret, DamagedSecret> {
        let key = self.wrapping.unwrap(&[KEY_CONTEXT, &region.cluster.0], &region.wrapped_key);
        key.ok().and_then(|key| LinkSecret::of_bytes(&key)).ok_or(DamagedSecret)
    }

    pub(super) fn wrap_ca(&self, ca: &Authority) -> Bytes {
        self.wrapping.wrap(&[CA_CONTEXT], self.entropy.bytes(), ca.secret_pem().as_bytes())
    }

    /// Returns whether the CA was encrypted with a cluster key that is lost.
    pub(super) fn is_ca_lost(&self, wrapped: &[u8]) -> bool {
        self.wrapping.unwrap(&[CA_CONTEXT], wrapped).is_err_and(|error| self.wrapping.is_lost(error))
    }

    pub(super) fn unwrap_ca(&self, wrapped: &[u8]) -> Result<Authority, DamagedSecret> {
        let pem = self.wrapping.unwrap(&[CA_CONTEXT], wrapped).map_err(|_| DamagedSecret)?;
        std::str::from_utf8(&pem).ok().and_then(|pem| Authority::parse(pem).ok()).ok_or(DamagedSecret)
    }
}

#[cfg(test)]
mod tests {
    use cairn_replication::regions::Region;
    use cairn_runtime::sim;
    use cairn_types::ClusterId;

    use super::{ClusterKey, LinkSecret, LinkSecrets};

    #[test]
    fn a_link_key_follows_the_documented_derivation_and_decrypts_only_for_its_region() {
        sim::run(1, |context| async move {
            let cluster_key = ClusterKey::parse(&"11".repeat(32), context.entropy.clone()).unwrap();
            let secrets = LinkSecrets::new(&cluster_key, context.entropy.clone());
            let key = secrets.key_for(&LinkSecret::of_bytes(&[0x22; 32]).unwrap());
            assert_eq!(hex::encode(key.expose()), "af0a6f623d20b90b9f38bc207ace12f26be63703bd3f5868b8a0dab283b0078d");
            let cluster = ClusterId([1; 16]);
            let region = Region { cluster, wrapped_key: secrets.wrap_key(cluster, &key), ..Region::default() };
            assert_eq!(secrets.key_of(&region).unwrap().expose(), key.expose());
            assert!(secrets.key_of(&Region { cluster: ClusterId([2; 16]), ..region }).is_err());
        });
    }
}
