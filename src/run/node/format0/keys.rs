//! Decrypts the secrets of format 0, and encrypts them as format 1 does (`docs/internals/formats/secrets.md` and
//! `docs/internals/formats/encryption.md`).

use std::sync::Arc;

use aes_gcm::aead::{Aead, KeyInit, Payload};
use aes_gcm::{Aes256Gcm, Key};
use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use cairn_catalog::keys::identity_document_key;
use cairn_catalog::rows::{
    AccessKeyRow, Encryption, EncryptionMode, IdentityDocumentRow, KMS_KEY_KIND, KmsKey, KmsKeyVersion,
};
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::hex;
use cairn_encryption::{EncryptionId, SealingKey, WrappingKey};
use cairn_model::{ClusterKey, SecretOwner};
use cairn_objects::layers_of;
use cairn_runtime::Entropy;
use cairn_runtime::kv::KvRead;
use cairn_s3::auth::SecretKey;
use cairn_types::{AccountId, CanonicalId};
use zeroize::Zeroizing;

use super::copy::{decode, read};
use super::root_rows::OldCluster;

/// The first byte of a wrapped secret of format 0.
const OLD_SECRET_VERSION: u8 = 1;

/// The cluster key, and the old root shard, which has the KMS keys.
pub(super) struct Keys {
    pub(super) cluster_key: ClusterKey,
    pub(super) old_root: Arc<dyn KvRead>,
    pub(super) entropy: Entropy,
    secret_cipher: Aes256Gcm,
    kms_wrapping: WrappingKey,
    managed_wrapping: WrappingKey,
    /// The root account. It owns all KMS keys, which had no owner in format 0.
    root_id: CanonicalId,
    root_number: AccountId,
    region: String,
}

impl Keys {
    pub(super) fn new(
        source: &ClusterKeySource,
        cluster: &OldCluster,
        old_root: Arc<dyn KvRead>,
        entropy: Entropy,
    ) -> Result<Self> {
        let cluster_key = source.read(&entropy)?;
        let mut raw = Zeroizing::new([0; 32]);
        ::hex::decode_to_slice(source.text()?.trim(), raw.as_mut_slice()).ok().context("the cluster key changed")?;
        Ok(Self {
            secret_cipher: Aes256Gcm::new(<&Key<Aes256Gcm>>::from(&*raw)),
            kms_wrapping: cluster_key.held().present.wrapping("kms"),
            managed_wrapping: cluster_key.held().present.wrapping("objects"),
            root_id: cluster.row.root_account.clone(),
            root_number: cluster.root_number,
            region: cluster.row.region_name.clone(),
            cluster_key,
            old_root,
            entropy,
        })
    }

    /// Returns the secret of an access key, bound to the key's account and user. Format 0 bound it to the id alone.
    pub(super) fn rewrap_secret(&self, id: &str, row: &AccessKeyRow) -> Result<Bytes> {
        let remedy = "delete this access key with the old release, and stop that release cleanly";
        let unknown = || format!("the secret of access key {id} does not have format 0: {remedy}");
        let wrapped = row.wrapped_secret.strip_prefix(&[OLD_SECRET_VERSION]).with_context(unknown)?;
        let (key_id, rest) = wrapped.split_first_chunk::<8>().with_context(unknown)?;
        let (nonce, sealed) = rest.split_first_chunk::<12>().with_context(unknown)?;
        ensure!(
            key_id[..] == self.cluster_key.id(),
            "the cluster key is the wrong one: access key {id} was stored with cluster key {}, not with {}. Name the \
             file of the right key with --cluster-key-file",
            hex(key_id),
            self.cluster_key
        );
        let secret = self.secret_cipher.decrypt(&(*nonce).into(), Payload { msg: sealed, aad: id.as_bytes() });
        let secret = secret.ok().and_then(|secret| String::from_utf8(secret).ok());
        let secret = secret.with_context(|| format!("the secret of access key {id} cannot be decrypted: {remedy}"))?;
        Ok(self.cluster_key.wrap(SecretOwner::of_row(id, row), &SecretKey::new(secret)))
    }

    /// Returns the name of the document that holds a KMS key in format 1.
    pub(super) fn document_name(&self, name: &str) -> String {
        format!("{}/{name}", self.root_number)
    }

    /// Returns the ARN of a KMS key.
    pub(super) fn arn(&self, name: &str) -> String {
        format!("arn:aws:kms:{}:{}:key/{name}", self.region, self.root_number)
    }

    /// Returns the material of a version of a KMS key, bound to the key's new name.
    pub(super) fn rewrap_material(&self, name: &str, version: &KmsKeyVersion) -> Result<Bytes> {
        let material = self.material(name, version).with_context(|| {
            format!(
                "the KMS key {name} cannot be decrypted with cluster key {}. If that is the right cluster key, delete \
                 the KMS key with the old release, and stop that release cleanly",
                self.cluster_key
            )
        })?;
        let (new_name, number) = (self.document_name(name), version.number.to_be_bytes());
        let about = [&b"cairn kms key"[..], new_name.as_bytes(), &number];
        Ok(self.kms_wrapping.wrap(&about, self.entropy.bytes(), material.as_slice()))
    }

    /// Returns the data key of an object or upload. Returns `None` if only the customer has the key (SSE-C), or if the
    /// KMS key was deleted.
    pub(super) fn data_key(&self, encryption: &Encryption) -> Result<Option<SealingKey>> {
        let kms_key;
        let (mode, wrapping) = match encryption.mode {
            EncryptionMode::Customer => return Ok(None),
            EncryptionMode::Managed => (1, Some(&self.managed_wrapping)),
            EncryptionMode::Kms | EncryptionMode::KmsDual => {
                kms_key = self.kms_key(encryption)?;
                (if encryption.mode == EncryptionMode::Kms { 2 } else { 3 }, kms_key.as_ref())
            }
        };
        let unwrap = |wrapping: &WrappingKey| {
            let about = [&b"cairn data key"[..], &[mode], &encryption.encryption_id, &encryption.context];
            let secret = wrapping.unwrap(&about, &encryption.wrapped_data_key).ok()?;
            let id = EncryptionId(encryption.encryption_id[..].try_into().ok()?);
            SealingKey::new(secret, id, layers_of(encryption.mode)).ok()
        };
        Ok(wrapping.and_then(unwrap))
    }

    /// Returns the version of the KMS key that has wrapped a data key, if it still exists.
    fn kms_key(&self, encryption: &Encryption) -> Result<Option<WrappingKey>> {
        let row_key = identity_document_key(&self.root_id, KMS_KEY_KIND, &encryption.key_id);
        let Some(row) = read::<IdentityDocumentRow>(self.old_root.as_ref(), &row_key)? else { return Ok(None) };
        let key: KmsKey = decode(&row_key, row.document)?;
        let version = key.versions.iter().find(|version| version.number == encryption.key_version);
        Ok(version.and_then(|version| self.material(&encryption.key_id, version)).map(WrappingKey::new))
    }

    fn material(&self, name: &str, version: &KmsKeyVersion) -> Option<Zeroizing<[u8; 32]>> {
        let about = [&b"cairn kms key"[..], name.as_bytes(), &version.number.to_be_bytes()];
        let material = self.kms_wrapping.unwrap(&about, &version.wrapped).ok()?;
        material.as_slice().try_into().ok().map(Zeroizing::new)
    }
}
