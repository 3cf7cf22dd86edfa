//! Finds a stored access key by another proof than a signature of S3: its secret, a Swift token, a delegation or an
//! RSA public key.

use std::sync::Arc;

use cairn_s3::auth::SecretKey;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;

use super::super::lookup::Subject;
use super::super::swift_token::SwiftToken;
use super::super::{Delegation, PublicKeyId};
use super::{Identities, Identity};
use crate::limits::{SWIFT_TOKEN_CLOCK_ERROR_MAX, SWIFT_TOKEN_LIFE};

impl Identities {
    /// Returns the present identity of a delegation's access key.
    ///
    /// # Errors
    /// `InvalidAccessKeyId` if the key, its user or its account was deleted or disabled, and if the key has expired or
    /// was made anew. The error does not name the key, because the sender of the request may be a stranger.
    pub async fn find_delegate(&self, delegation: &Delegation) -> Result<Arc<Identity>, S3Error> {
        self.find_usable_key(delegation.key.id.clone(), |identity| delegation.names(identity)).await
    }

    /// Returns whether the delegation's access key is known to be deleted. A disabled key can come back.
    pub async fn is_deleted(&self, delegation: &Delegation) -> bool {
        match self.find_subject(&Subject::Key(delegation.key.id.clone())).await {
            Ok(found) => !delegation.names(&found),
            Err(error) => error.code == S3ErrorCode::InvalidAccessKeyId,
        }
    }

    /// Returns the identity of a key pair, if it may be used now.
    ///
    /// # Errors
    /// `InvalidAccessKeyId`; `SignatureDoesNotMatch` for a wrong secret.
    pub async fn find_by_secret(&self, access_key: &str, secret: &str) -> Result<Arc<Identity>, S3Error> {
        let identity = self.find_usable_key(access_key.to_owned(), |identity| !identity.is_public_key()).await?;
        let is_right = identity.secret().equals(&SecretKey::new(secret.to_owned()));
        if is_right { Ok(identity) } else { Err(S3ErrorCode::SignatureDoesNotMatch.into()) }
    }

    /// Seals a Swift token, and returns it with its expiry. Writes nothing.
    ///
    /// # Errors
    /// `AccessDenied` unless the caller has a stored key pair.
    pub fn issue_swift_token(&self, caller: &Identity) -> Result<(String, UnixMillis), S3Error> {
        let delegation = Delegation::of(caller).filter(|_| !caller.is_public_key()).ok_or_else(|| {
            S3Error::with_message(S3ErrorCode::AccessDenied, "Only a stored key pair can sign in to Swift.")
        })?;
        let latest = UnixMillis(self.0.context.clock.wall().0 + SWIFT_TOKEN_LIFE.as_millis() as u64);
        let expires = caller.key_expires().map_or(latest, |end| end.min(latest));
        Ok((self.0.swift_token_key.seal(&self.0.context.entropy, &SwiftToken { delegation, expires }), expires))
    }

    /// Returns the present identity of the access key that has signed in.
    ///
    /// # Errors
    /// `InvalidToken`; `ExpiredToken`; those of [`Identities::find_delegate`].
    pub async fn find_by_swift_token(&self, text: &str) -> Result<Arc<Identity>, S3Error> {
        let Some(token) = self.0.swift_token_key.open(text) else { return Err(S3ErrorCode::InvalidToken.into()) };
        let now = self.0.context.clock.wall();
        if token.expires <= now {
            return Err(S3ErrorCode::ExpiredToken.into());
        }
        // The token was issued while a clock was far ahead.
        if token.expires.since(now) > SWIFT_TOKEN_LIFE + SWIFT_TOKEN_CLOCK_ERROR_MAX {
            return Err(S3ErrorCode::InvalidToken.into());
        }
        self.find_delegate(&token.delegation).await
    }

    /// Returns the identity that `TENANCY/USER/FINGERPRINT` names, if it may be used now. Anybody can know that text,
    /// so trust the result only after [`Identity::verify_rsa_sha256`].
    ///
    /// # Errors
    /// `InvalidAccessKeyId` for a malformed, unknown or unusable key.
    pub async fn find_by_public_key(&self, key_id: &str) -> Result<Arc<Identity>, S3Error> {
        let Some(id) = PublicKeyId::parse(key_id) else { return Err(S3ErrorCode::InvalidAccessKeyId.into()) };
        // Somebody may have chosen the same access key for a key pair.
        self.find_usable_key(id.access_key(), |identity| identity.is_public_key() && identity.oci_user() == id.user)
            .await
    }

    /// Gives the same error for every key that is unknown, unusable or not the meant one.
    async fn find_usable_key(
        &self,
        id: String,
        is_meant: impl Fn(&Identity) -> bool,
    ) -> Result<Arc<Identity>, S3Error> {
        match self.find_subject(&Subject::Key(id)).await {
            Ok(found) if is_meant(&found) && found.check_usable(None, self.0.context.clock.wall()).is_ok() => Ok(found),
            Err(error) if error.code != S3ErrorCode::InvalidAccessKeyId => Err(error),
            _ => Err(S3ErrorCode::InvalidAccessKeyId.into()),
        }
    }
}
