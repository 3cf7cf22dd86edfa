//! RSA public keys, with which OCI's clients prove who they are.
//!
//! A public key is stored as an access key, so it is cached, disabled, expired and copied to another region like one.
//!
//! # Invariants
//! No error quotes the input, because people hand in their private key by mistake (X5).

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use md5::Md5;
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use rsa::pkcs1::DecodeRsaPublicKey;
use rsa::pkcs8::{DecodePublicKey, EncodePublicKey, SubjectPublicKeyInfoRef};
use rsa::traits::PublicKeyParts;
use sha2::{Digest, Sha256};

use super::key_pair::ID_LETTERS;
use super::oci_ids::{OciUserId, TenancyId};
use crate::limits::{PUBLIC_KEY_BITS, PUBLIC_KEY_TEXT_BYTES_MAX};

const ACCESS_KEY_PREFIX: &str = "RSA";
/// The letters of an access key after the prefix. They have 145 bits of a hash.
const ACCESS_KEY_LETTERS: usize = 29;

#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PublicKeyError {
    #[error(
        "this is a private key: keep it secret, and add its public key. `openssl rsa -in PRIVATE.pem -pubout` prints \
         that key"
    )]
    Private,
    #[error("a public key must be one PEM block that begins with -----BEGIN PUBLIC KEY----- or BEGIN RSA PUBLIC KEY")]
    Form,
    #[error("the public key is damaged, or is not an RSA key")]
    NotRsa,
    #[error("the RSA key has {0} bits, and must have {min} to {max}", min = PUBLIC_KEY_BITS.start(), max = PUBLIC_KEY_BITS.end())]
    Size(u32),
}

/// An RSA public key, as the DER of its `SubjectPublicKeyInfo`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PublicKey(Bytes);

impl PublicKey {
    /// Reads a PEM file. Ignores white space, and text around the block such as OCI's label `OCI_API_KEY`.
    pub fn from_pem(text: &str) -> Result<Self, PublicKeyError> {
        if text.contains("PRIVATE KEY") {
            return Err(PublicKeyError::Private);
        }
        if text.len() > PUBLIC_KEY_TEXT_BYTES_MAX || text.matches("-----BEGIN ").count() != 1 {
            return Err(PublicKeyError::Form);
        }
        let key = match (pem_block(text, "PUBLIC KEY"), pem_block(text, "RSA PUBLIC KEY")) {
            (Some(der), _) => rsa::PublicKey::from_public_key_der(&der).ok(),
            (None, Some(der)) => rsa::PublicKey::from_pkcs1_der(&der).ok(),
            (None, None) => return Err(PublicKeyError::Form),
        };
        let key = key.ok_or(PublicKeyError::NotRsa)?;
        let bits = key.n().bit_width();
        if !PUBLIC_KEY_BITS.contains(&bits) {
            return Err(PublicKeyError::Size(bits));
        }
        Ok(Self(key.to_public_key_der().map_err(|_| PublicKeyError::NotRsa)?.into_vec().into()))
    }

    pub fn from_stored(der: Bytes) -> Self {
        Self(der)
    }

    pub fn to_stored(&self) -> Bytes {
        self.0.clone()
    }

    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint(Md5::digest(&self.0).into())
    }

    /// Checks a signature of PKCS #1 v1.5 with SHA-256.
    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        let Ok(info) = SubjectPublicKeyInfoRef::try_from(&self.0[..]) else { return false };
        let key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, info.subject_public_key.raw_bytes());
        key.verify(message, signature).is_ok()
    }
}

fn pem_block(text: &str, label: &str) -> Option<Vec<u8>> {
    let (_, rest) = text.split_once(&format!("-----BEGIN {label}-----"))?;
    let (letters, _) = rest.split_once(&format!("-----END {label}-----"))?;
    BASE64_STANDARD.decode(letters.split_whitespace().collect::<String>()).ok()
}

/// The MD5 of a public key, written as 16 pairs of hexadecimal digits between colons.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fingerprint([u8; 16]);

impl Fingerprint {
    pub fn parse(text: &str) -> Option<Self> {
        let mut pairs = text.split(':');
        let mut bytes = [0; 16];
        for byte in &mut bytes {
            hex::decode_to_slice(pairs.next()?, std::slice::from_mut(byte)).ok()?;
        }
        pairs.next().is_none().then_some(Self(bytes))
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, rest @ ..] = self.0;
        write!(f, "{first:02x}")?;
        rest.iter().try_for_each(|byte| write!(f, ":{byte:02x}"))
    }
}

/// Names a public key of one user, as the `keyId` of a signature does: `TENANCY/USER/FINGERPRINT`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PublicKeyId {
    pub user: OciUserId,
    pub fingerprint: Fingerprint,
}

impl PublicKeyId {
    pub fn parse(text: &str) -> Option<Self> {
        let (tenancy, rest) = text.split_once('/')?;
        let (user, fingerprint) = rest.split_once('/')?;
        let id = Self { user: OciUserId::parse(user)?, fingerprint: Fingerprint::parse(fingerprint)? };
        (TenancyId::parse(tenancy)? == id.tenancy()).then_some(id)
    }

    pub fn tenancy(&self) -> TenancyId {
        TenancyId(self.user.account())
    }

    /// Returns the id of the access key that holds the public key. Rows are stored under it, so it must never change.
    pub fn access_key(&self) -> String {
        let hash = Sha256::new().chain_update(self.user.to_string()).chain_update(self.fingerprint.0).finalize();
        let letters = hash.iter().take(ACCESS_KEY_LETTERS).map(|byte| char::from(ID_LETTERS[usize::from(byte % 32)]));
        ACCESS_KEY_PREFIX.chars().chain(letters).collect()
    }

    /// Returns the lines for `~/.oci/config`.
    pub fn config(&self, region: &str, namespace: &str) -> String {
        let Self { user, fingerprint } = self;
        let tenancy = self.tenancy();
        format!(
            "[DEFAULT]\nuser={user}\nfingerprint={fingerprint}\ntenancy={tenancy}\nregion={region}\n\
             key_file=PATH_OF_YOUR_PRIVATE_KEY\n# namespace: {namespace}\n\
             # Give each client Cairn's endpoint too. Without it, the client calls Oracle.\n"
        )
    }
}

#[cfg(test)]
mod tests;
