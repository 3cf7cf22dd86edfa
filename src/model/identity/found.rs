//! The identity behind an access key, built from the catalog's answer.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::AccessKeyFound;
use cairn_catalog::rows::{AccessKeyState, AccountState};
use cairn_policy::{IdentityPolicy, PolicyError, Principal};
use cairn_s3::address::{Namespace, NamespaceError};
use cairn_s3::auth::SecretKey;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{ErrorKind, HasKind, UnixMillis};

use crate::cluster_key::{ClusterKey, SecretOwner, UnreadableSecret};

/// Why an existing access key cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum OpenError {
    #[error("cannot decrypt the secret of an access key")]
    Secret(#[from] UnreadableSecret),
    #[error("cannot read an attached policy")]
    Policy(#[from] PolicyError),
    #[error("cannot read the account's namespace")]
    Namespace(#[from] NamespaceError),
}

impl HasKind for OpenError {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Secret(source) => source.kind(),
            Self::Policy(_) | Self::Namespace(_) => ErrorKind::Corrupt,
        }
    }
}

/// An access key, and the account or user that it belongs to.
pub struct Identity {
    principal: Principal,
    policies: Vec<Arc<IdentityPolicy>>,
    tags: Vec<(String, String)>,
    secret: SecretKey,
    state: AccessKeyState,
    account_state: AccountState,
    administers: bool,
    namespace: Namespace,
    is_temporary: bool,
    expires: Option<UnixMillis>,
}

impl Identity {
    pub(super) fn open(id: &str, found: AccessKeyFound, key: &ClusterKey) -> Result<Self, OpenError> {
        let secret = key.unwrap(SecretOwner::of_row(id, &found.key), &found.key.wrapped_secret)?;
        // All policies must compile. Ignoring a broken one could grant more access than intended.
        let policies = found.policies.iter().map(compile).collect::<Result<_, _>>()?;
        let tags = found.user.as_ref().map(|user| user.tags.clone()).unwrap_or_default();
        let (canonical, account) = (found.key.account, found.account.account);
        let namespace = Namespace::parse(&found.account.namespace)?;
        let (account_state, administers) = (found.account.state, found.account.administrator);
        let principal = match found.user {
            None => Principal::Account { id: canonical, account },
            Some(user) => {
                // An empty path in a user's row means `/`.
                let path = if user.path.is_empty() { "/".to_owned() } else { user.path };
                Principal::User { id: canonical, account, path, name: found.key.user, user_id: user.user_id }
            }
        };
        let is_temporary = found.key.session.is_some() || found.key.expires.is_some();
        let (state, expires) = (found.key.state, found.key.expires);
        Ok(Self {
            principal,
            policies,
            tags,
            secret,
            state,
            account_state,
            administers,
            namespace,
            is_temporary,
            expires,
        })
    }

    #[inline]
    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    #[inline]
    pub fn policies(&self) -> &[Arc<IdentityPolicy>] {
        &self.policies
    }

    #[inline]
    pub fn tags(&self) -> &[(String, String)] {
        &self.tags
    }

    #[inline]
    pub fn secret(&self) -> &SecretKey {
        &self.secret
    }

    /// Returns the namespace of the account's buckets.
    #[inline]
    pub fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// Returns whether the account may administer the cluster.
    #[inline]
    pub fn administers(&self) -> bool {
        self.administers
    }

    /// Checks that the access key may be used now. `token` is the session token of the request, if it has one.
    ///
    /// # Errors
    /// `InvalidAccessKeyId` for a disabled key or account, and for a temporary key without a token; `InvalidToken` for
    /// a token that does not belong to the key; `ExpiredToken`.
    pub fn check_usable(&self, token: Option<&str>, now: UnixMillis) -> Result<(), S3Error> {
        if self.state == AccessKeyState::Inactive || self.account_state == AccountState::Disabled {
            return Err(S3ErrorCode::InvalidAccessKeyId.into());
        }
        match (self.is_temporary, token) {
            (false, None) => Ok(()),
            (true, None) => Err(S3ErrorCode::InvalidAccessKeyId.into()),
            (true, Some(_)) if self.expires.is_some_and(|expires| expires <= now) => {
                Err(S3ErrorCode::ExpiredToken.into())
            }
            // Cairn does not issue session tokens yet, so every token is wrong.
            (_, Some(_)) => Err(S3ErrorCode::InvalidToken.into()),
        }
    }
}

fn compile(document: &Bytes) -> Result<Arc<IdentityPolicy>, PolicyError> {
    IdentityPolicy::parse(document).map(Arc::new)
}
