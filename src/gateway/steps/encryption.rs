//! Chooses how a new body is encrypted, and gets the encryption keys for writing and reading bodies.
//!
//! A *seal* (`BodySeal`) holds the keys that encrypt one body and its checksums.

use cairn_catalog::rows::Encryption;
use cairn_encryption::{PartSalt, SealingKey};
use cairn_model::encryption::{ChosenEncryption, KeyOwners, NewEncryption, check_part_key, choose, seal};
use cairn_model::kms::KeyId;
use cairn_objects::BodySeal;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::encryption::{CustomerKey, DefaultEncryption, EncryptionMethod, RequestedEncryption};
use cairn_types::AccountId;

use crate::access::{Admitted, AuthorisedBucket, require_key_use};
use crate::request::{Exchange, unreadable_default};

/// Chooses the encryption of a new object and creates its data key. The request's headers take precedence, then the
/// bucket's default, then the cluster's setting. Returns `None` if the object is stored unencrypted.
///
/// Ties the request to the bucket's present encryption settings (see `AuthorisedBucket::pin`).
pub(crate) async fn new_encryption(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    requested: &RequestedEncryption,
) -> Result<Option<NewEncryption>, S3Error> {
    loop {
        match try_new_encryption(exchange, bucket, requested).await {
            Ok(encryption) => {
                bucket.pin();
                return Ok(encryption);
            }
            Err(refusal) => bucket.refuse_or_reload(refusal).await?,
        }
    }
}

async fn try_new_encryption(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    requested: &RequestedEncryption,
) -> Result<Option<NewEncryption>, S3Error> {
    match choose_encryption(exchange, bucket, requested).await? {
        Some(chosen) => create_key(exchange, &chosen).await.map(Some),
        None => Ok(None),
    }
}

/// Chooses the encryption of a new object. The choice is valid only for the present configuration of `bucket`.
pub(crate) async fn choose_encryption(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    requested: &RequestedEncryption,
) -> Result<Option<ChosenEncryption>, S3Error> {
    let rule = bucket.configuration().encryption.as_ref().map_err(unreadable_default)?;
    let writer = caller_account(exchange);
    let needs_owner = matches!(rule.default, Some(DefaultEncryption::Kms { .. }));
    let owner = if needs_owner { Box::pin(bucket.owner_number()).await? } else { None };
    let owners = KeyOwners { writer, bucket: owner };
    let mut chosen = choose(requested, rule, exchange.gateway.model().settings().encrypt_all, owners)?;
    let names_key = matches!(requested.method, Some(EncryptionMethod::Kms { key_id: Some(_), .. }))
        || matches!(rule.default, Some(DefaultEncryption::Kms { key_id: Some(_), .. }));
    if let Some(ChosenEncryption::Kms { key, .. }) = chosen.as_mut().filter(|_| !names_key) {
        *key = exchange.gateway.vault().default_key(key.account);
    }
    Ok(chosen)
}

pub(super) async fn create_key(exchange: &Exchange, chosen: &ChosenEncryption) -> Result<NewEncryption, S3Error> {
    if let ChosenEncryption::Kms { key, .. } = chosen {
        require_key_use(exchange, Action::KmsGenerateDataKey, key)?;
    }
    Box::pin(exchange.gateway.vault().encrypt(chosen, caller_account(exchange))).await
}

/// Returns the caller's account; `None` for anonymous callers.
pub(crate) fn caller_account(exchange: &Exchange) -> Option<AccountId> {
    exchange.caller.principal().account().map(|(_, number)| number)
}

/// Returns the encryption keys for the body of an object that is written in a single request.
pub(crate) fn seal_for_object(new: Option<&NewEncryption>) -> Option<BodySeal> {
    new.map(|new| seal(&new.key, new.row.mode, PartSalt::Whole))
}

/// Returns the encryption keys for one attempt to upload a part. Every attempt derives its own keys from a new random
/// salt, so that no key encrypts two different bodies.
pub(crate) async fn seal_for_part(
    exchange: &Exchange,
    upload_encryption: Option<&Encryption>,
    customer: Option<&CustomerKey>,
) -> Result<Option<BodySeal>, S3Error> {
    // Ask even for an unencrypted upload: an SSE-C key for such an upload is refused.
    let key = key_for_more_bytes(exchange, upload_encryption, customer).await?;
    Ok(upload_encryption.zip(key).map(|(row, key)| seal_with_new_salt(exchange, &key, row)))
}

/// Returns the data key of an upload or object, for a caller who adds bytes to it; `None` if it is not encrypted.
pub(crate) async fn key_for_more_bytes(
    exchange: &Exchange,
    encryption: Option<&Encryption>,
    customer: Option<&CustomerKey>,
) -> Result<Option<SealingKey>, S3Error> {
    require_use_of_stored_key(exchange, Action::KmsGenerateDataKey, encryption)?;
    upload_key(exchange, encryption, customer).await
}

/// Derives the keys for one part or one append from the object's data key.
pub(crate) fn seal_with_new_salt(exchange: &Exchange, key: &SealingKey, row: &Encryption) -> BodySeal {
    seal(key, row.mode, PartSalt::Part(exchange.gateway.context().entropy.bytes()))
}

/// Returns the data key of an upload; `None` if the upload is not encrypted.
pub(crate) async fn upload_key(
    exchange: &Exchange,
    upload_encryption: Option<&Encryption>,
    customer: Option<&CustomerKey>,
) -> Result<Option<SealingKey>, S3Error> {
    check_part_key(upload_encryption, customer)?;
    require_use_of_stored_key(exchange, Action::KmsDecrypt, upload_encryption)?;
    exchange.gateway.vault().unlock(upload_encryption, customer, caller_account(exchange)).await
}

/// Decrypts the data key of an encrypted version and adds it to `found`, so that the version's bytes and checksums can
/// be read.
pub(crate) async fn unlocked(
    exchange: &Exchange,
    found: Admitted,
    customer: Option<&CustomerKey>,
) -> Result<Admitted, S3Error> {
    let encryption = found.version().meta.encryption.as_ref();
    require_use_of_stored_key(exchange, Action::KmsDecrypt, encryption)?;
    let key = exchange.gateway.vault().unlock(encryption, customer, caller_account(exchange)).await?;
    found.with_key(key, customer)
}

/// Like [`unlocked`], but leaves the version locked if its key is denied, disabled or out of reach.
pub(crate) async fn unlocked_if_possible(exchange: &Exchange, found: Admitted) -> Result<Admitted, S3Error> {
    let encryption = found.version().meta.encryption.as_ref();
    if encryption.is_none() || require_use_of_stored_key(exchange, Action::KmsDecrypt, encryption).is_err() {
        return Ok(found);
    }
    match exchange.gateway.vault().unlock(encryption, None, caller_account(exchange)).await {
        Ok(key) => found.with_key(key, None),
        Err(_) => Ok(found),
    }
}

/// Checks that no policy of the caller denies `action` on the KMS key of an object or upload, if it has such a key.
pub(crate) fn require_use_of_stored_key(
    exchange: &Exchange,
    action: Action,
    encryption: Option<&Encryption>,
) -> Result<(), S3Error> {
    let key = encryption.and_then(|row| KeyId::of_arn(&row.key_id));
    key.map_or(Ok(()), |key| require_key_use(exchange, action, &key))
}
