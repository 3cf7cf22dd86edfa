//! Chooses the encryption of a new object.

use cairn_catalog::rows::Encryption;
use cairn_s3::encryption::{
    BlockedEncryption, BucketEncryption, CustomerKey, DefaultEncryption, EncryptionMethod, KmsLayers,
    RequestedEncryption,
};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::AccountId;

use super::vault::mode_of;
use crate::kms::{KeyId, KeyName};
use crate::settings::EncryptAll;

/// The encryption of a new object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChosenEncryption {
    /// SSE-S3: with the cluster key.
    Managed,
    /// SSE-KMS or DSSE-KMS: with a key of the key service.
    Kms {
        layers: KmsLayers,
        key: KeyId,
        /// The encryption context, a JSON text from the client. The object's data key can be decrypted only together
        /// with this text. Empty if the request has none.
        context: String,
        /// The value of `x-amz-server-side-encryption-bucket-key-enabled`, from the request or the bucket's default.
        bucket_key: bool,
    },
    /// SSE-C: with a key that the client sends.
    Customer(CustomerKey),
}

impl ChosenEncryption {
    /// Returns whether `row` has this mode, and the same KMS key if the mode uses one.
    pub fn is_method_of(&self, row: &Encryption) -> bool {
        let has_key = match self {
            Self::Kms { key, .. } => KeyId::of_arn(&row.key_id).as_ref() == Some(key),
            Self::Managed | Self::Customer(_) => true,
        };
        row.mode == mode_of(self) && has_key
    }
}

/// The ARN of a KMS key names the key's account. A bare name, such as `photos`, does not: it means a key of one of
/// these accounts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyOwners {
    /// The writer's account, used if the key name comes from the request. `None` for anonymous callers.
    pub writer: Option<AccountId>,
    /// The bucket owner's account, used if the key name comes from the bucket's default encryption. Set only if that
    /// default uses a KMS key.
    pub bucket: Option<AccountId>,
}

/// Chooses the encryption that the request asks for, or else the bucket's default, or else the cluster's setting.
///
/// # Errors
/// `AccessDenied` if the bucket blocks SSE-C, or if an anonymous caller asks for a KMS key; `KMS.NotFoundException` for
/// a malformed key name.
pub fn choose(
    requested: &RequestedEncryption,
    bucket: &BucketEncryption,
    all: EncryptAll,
    owners: KeyOwners,
) -> Result<Option<ChosenEncryption>, S3Error> {
    let bucket_key = requested.bucket_key.or(bucket.bucket_key).unwrap_or(false);
    let kms = |layers, key: KeyId, context: Option<&str>| {
        Ok(Some(ChosenEncryption::Kms { layers, key, context: context.unwrap_or_default().to_owned(), bucket_key }))
    };
    match (&requested.method, &bucket.default) {
        (Some(EncryptionMethod::Unusable(error)), _) => Err(error.clone()),
        (Some(EncryptionMethod::Customer(_)), _) if bucket.blocked == Some(BlockedEncryption::CustomerKeys) => {
            Err(S3ErrorCode::AccessDenied.into())
        }
        (Some(EncryptionMethod::Customer(key)), _) => Ok(Some(ChosenEncryption::Customer(key.clone()))),
        (Some(EncryptionMethod::Managed), _) | (None, Some(DefaultEncryption::Managed)) => {
            Ok(Some(ChosenEncryption::Managed))
        }
        (Some(EncryptionMethod::Kms { layers, key_id, context }), default) => {
            // If the request names no key and asks for the same method as the bucket's default (SSE-KMS or DSSE-KMS),
            // use the bucket's key.
            let key = match (key_id, default) {
                (None, Some(DefaultEncryption::Kms { layers: own, key_id })) if own == layers => {
                    key_of(key_id.as_deref(), owners.bucket)?
                }
                _ => key_of(key_id.as_deref(), owners.writer)?,
            };
            kms(*layers, key, context.as_ref().map(|context| context.as_str()))
        }
        (None, Some(DefaultEncryption::Kms { layers, key_id })) => {
            kms(*layers, key_of(key_id.as_deref(), owners.bucket)?, None)
        }
        (None, None) if all == EncryptAll::On => Ok(Some(ChosenEncryption::Managed)),
        (None, None) => Ok(None),
    }
}

/// Parses `text` as a KMS key: an ARN, or the bare name of a key of `account`. If `text` is `None`, returns the
/// account's default key.
fn key_of(text: Option<&str>, account: Option<AccountId>) -> Result<KeyId, S3Error> {
    let account = account.ok_or(S3ErrorCode::AccessDenied)?;
    let Some(text) = text else { return Ok(KeyId { account, name: KeyName::default_key() }) };
    KeyId::of_request(text, account)
        .ok_or_else(|| S3Error::with_message(S3ErrorCode::KmsNotFoundException, format!("Invalid keyId '{text}'")))
}

#[cfg(test)]
mod tests {
    use super::{
        AccountId, BlockedEncryption, BucketEncryption, ChosenEncryption, DefaultEncryption, EncryptAll,
        EncryptionMethod, KeyId, KeyName, KeyOwners, KmsLayers, RequestedEncryption, S3ErrorCode, choose,
    };

    const WRITER: AccountId = AccountId { number: 1 };
    const OWNER: AccountId = AccountId { number: 2 };
    const OWNERS: KeyOwners = KeyOwners { writer: Some(WRITER), bucket: Some(OWNER) };

    fn kms(layers: KmsLayers, account: AccountId, name: &str) -> ChosenEncryption {
        let key = KeyId { account, name: KeyName::parse(name).unwrap() };
        ChosenEncryption::Kms { layers, key, context: String::new(), bucket_key: true }
    }

    fn asked(layers: KmsLayers, key_id: Option<&str>) -> RequestedEncryption {
        let key_id = key_id.map(str::to_owned);
        RequestedEncryption { method: Some(EncryptionMethod::Kms { layers, key_id, context: None }), bucket_key: None }
    }

    fn bucket(layers: KmsLayers, key_id: &str) -> BucketEncryption {
        let default = Some(DefaultEncryption::Kms { layers, key_id: Some(key_id.to_owned()) });
        BucketEncryption { default, bucket_key: Some(true), blocked: None }
    }

    #[test]
    fn the_request_overrides_the_bucket_default_which_overrides_the_cluster_setting() {
        let (nothing, none) = (RequestedEncryption::default(), BucketEncryption::default());
        let own = bucket(KmsLayers::One, "own");
        let of = |requested, bucket, all| choose(requested, bucket, all, OWNERS).unwrap();
        assert_eq!(of(&nothing, &none, EncryptAll::Off), None);
        assert_eq!(of(&nothing, &none, EncryptAll::On), Some(ChosenEncryption::Managed));
        assert_eq!(of(&nothing, &own, EncryptAll::On), Some(kms(KmsLayers::One, OWNER, "own")));
        let managed = RequestedEncryption { method: Some(EncryptionMethod::Managed), bucket_key: None };
        assert_eq!(of(&managed, &own, EncryptAll::Off), Some(ChosenEncryption::Managed));
        let other = asked(KmsLayers::One, Some("other"));
        assert_eq!(of(&other, &own, EncryptAll::Off), Some(kms(KmsLayers::One, WRITER, "other")));
        let (one, two) = (asked(KmsLayers::One, None), asked(KmsLayers::Two, None));
        assert_eq!(of(&one, &own, EncryptAll::Off), Some(kms(KmsLayers::One, OWNER, "own")));
        let default = Some(kms(KmsLayers::Two, WRITER, "default"));
        assert_eq!(of(&two, &own, EncryptAll::Off), default, "the bucket's key is for one layer");
        let refused = choose(&asked(KmsLayers::One, Some("no name")), &none, EncryptAll::Off, OWNERS);
        assert_eq!(refused.err().map(|error| error.code), Some(S3ErrorCode::KmsNotFoundException));
        let nobody = KeyOwners { writer: None, ..OWNERS };
        let refused = choose(&asked(KmsLayers::One, None), &none, EncryptAll::Off, nobody);
        assert_eq!(refused.err().map(|error| error.code), Some(S3ErrorCode::AccessDenied));
    }

    #[test]
    fn a_bucket_that_blocks_sse_c_accepts_unencrypted_and_kms_writes() {
        let blocked =
            BucketEncryption { blocked: Some(BlockedEncryption::CustomerKeys), ..BucketEncryption::default() };
        assert_eq!(choose(&RequestedEncryption::default(), &blocked, EncryptAll::Off, OWNERS), Ok(None));
        assert!(choose(&asked(KmsLayers::One, None), &blocked, EncryptAll::Off, OWNERS).is_ok());
    }
}
