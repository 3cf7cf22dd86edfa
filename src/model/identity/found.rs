//! The identity behind an access key or a session, built from the catalog's answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::query::{AccessKeyFound, GrantedPolicy, Grants, HoldersFound};
use cairn_catalog::rows::{AccessKeyState, AccountRow, AccountState, AdminMark, HolderRow};
use cairn_encryption::RingKeys;
use cairn_policy::{BucketAccess, Ceiling, CeilingKind, IdentityPolicy, Issuer, PolicyError, Principal, SessionCaller};
use cairn_s3::address::{Namespace, NamespaceError};
use cairn_s3::auth::SecretKey;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{AccountId, CanonicalId, UnixMillis};

use super::built_in::policy_allowing;
use super::minio::{MinioFacts, has_minio_mark};
use super::oci_ids::{OciUserId, url_namespace};
use super::permissions::{Permissions, compile, compile_all};
use super::public_key::PublicKey;
use super::sign_in::RoleTerms;
use super::token::{KeySource, Source, Token};
use crate::MinioRules;
use crate::cluster_key::{ClusterKey, SecretOwner, UnreadableSecret};
use crate::limits::KEY_USE_NOTED_EVERY;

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

/// Credentials, and the caller that they stand for.
#[derive(Clone)]
pub struct Identity {
    permissions: Permissions,
    /// The managed policies that the tokens of this source name. `None` if one of them was deleted.
    session_policies: Option<Vec<Arc<IdentityPolicy>>>,
    /// Whether the account, the user and the access key are all enabled.
    is_enabled: bool,
    pub(super) is_of_administrator: bool,
    pub(super) minio: MinioFacts,
    role_mark: Option<AdminMark>,
    /// Set for the sessions of a role.
    pub(super) role_terms: Option<Arc<RoleTerms>>,
    account_name: String,
    namespace: Namespace,
    default_compartment: Option<String>,
    swift_compartment: Option<String>,
    is_oss_only: bool,
    /// The stored key, or the key that asked for the token.
    key: Option<Arc<StoredKey>>,
    pub(super) session: Option<Arc<Session>>,
}

struct StoredKey {
    source: KeySource,
    secret: SecretKey,
    /// If present, only a signature for this key proves the caller, and `secret` proves nothing.
    public_key: Option<PublicKey>,
    is_service_account: bool,
    /// The row has fields of a stored temporary key. No release has issued a token for such a key.
    needs_token: bool,
    expires: Option<UnixMillis>,
    last_used: Option<UnixMillis>,
    may_note_use: AtomicBool,
}

/// An opened session token.
pub(super) struct Session {
    pub(super) access_key: String,
    /// The sealed token.
    pub(super) text: String,
    /// The keys that opened the token. Once they change, the token is opened again.
    pub(super) keys: Arc<RingKeys>,
    pub(super) token: Token,
    pub(super) secret: SecretKey,
    pub(super) policy: Option<Arc<IdentityPolicy>>,
}

/// Returns the path of a user, group or role. An empty path in a row means `/`.
pub fn path_of(row: &HolderRow) -> &str {
    if row.path.is_empty() { "/" } else { &row.path }
}

pub fn user_principal(id: CanonicalId, account: AccountId, name: String, row: &HolderRow) -> Principal {
    Principal::User { id, account, path: path_of(row).to_owned(), name, user_id: row.id.clone() }
}

impl Identity {
    pub(super) fn open(id: &str, found: AccessKeyFound, key: &ClusterKey) -> Result<Self, OpenError> {
        let AccessKeyFound { key: row, account, user, policies, grants, .. } = found;
        let principal = match &user {
            None => Principal::Account { id: row.account.clone(), account: account.account },
            Some(user) => user_principal(row.account.clone(), account.account, row.user.clone(), user),
        };
        let user = user.unwrap_or_default();
        let is_marked = has_minio_mark(&user);
        let stored = StoredKey {
            source: KeySource { id: id.to_owned(), created: row.created, user_id: user.id },
            secret: key.unwrap(SecretOwner::of_row(id, &row), &row.wrapped_secret)?,
            public_key: row.public_key.clone().map(PublicKey::from_stored),
            is_service_account: row.service.is_some(),
            needs_token: row.session.is_some() || row.expires.is_some(),
            expires: row.end(),
            last_used: row.last_used,
            // A shard that sends `grants` also knows `NoteKeyUse`.
            may_note_use: AtomicBool::new(grants.is_some()),
        };
        let of_format_1 = policies.into_iter().map(|document| GrantedPolicy { document, ..GrantedPolicy::default() });
        let grants = grants.unwrap_or_else(|| Grants { policies: of_format_1.collect(), ..Grants::default() });
        let mut identity = Self::new(Permissions::compile(principal, &grants, user.tags)?, &account, &grants)?;
        if let Some(service) = row.service.filter(|service| !service.policy.is_empty()) {
            let policies = vec![compile(service.policy.as_bytes())?];
            identity.permissions.ceilings.push(Ceiling { kind: CeilingKind::Narrowing, policies });
        }
        identity.minio.is_marked = is_marked;
        identity.is_enabled &= row.state == AccessKeyState::Active && !user.is_disabled;
        Ok(Self { key: Some(Arc::new(stored)), ..identity })
    }

    /// Returns the part that all sessions of a role or LDAP user share. Only [`Identity::in_session`] makes it usable.
    pub(super) fn of_holders(caller: SessionCaller, found: HoldersFound) -> Result<Self, OpenError> {
        let role_mark = found.holders.first().and_then(|holder| holder.role.mark);
        let role_terms = match (&caller.issuer, found.holders.first()) {
            (Issuer::Role { name, .. }, Some(row)) => Some(Arc::new(RoleTerms::of(caller.account, name, row))),
            _ => None,
        };
        let is_marked = found.holders.iter().any(has_minio_mark);
        let tags = found.holders.into_iter().flat_map(|holder| holder.tags).collect();
        let permissions = Permissions::compile(Principal::Session(Box::new(caller)), &found.grants, tags)?;
        let mut identity = Self::new(permissions, &found.account, &found.grants)?;
        identity.minio.is_marked = is_marked;
        Ok(Self { role_mark, role_terms, ..identity })
    }

    /// Adds the `Deny` statements of `policies`, and none of their rights.
    pub(super) fn denied_by(mut self, policies: &[GrantedPolicy]) -> Result<Self, OpenError> {
        let policies = compile_all(policies)?;
        self.permissions.policies.extend(policies.iter().filter_map(|policy| policy.only_denies()).map(Arc::new));
        Ok(self)
    }

    fn new(permissions: Permissions, account: &AccountRow, grants: &Grants) -> Result<Self, OpenError> {
        Ok(Self {
            permissions,
            session_policies: compile_all(&grants.session_policies).ok(),
            is_enabled: account.state == AccountState::Active,
            is_of_administrator: account.administrator,
            minio: MinioFacts {
                is_marked: false,
                rules: MinioRules::Off,
                has_minio_directory: false,
                directory_groups: Vec::new(),
            },
            role_mark: None,
            role_terms: None,
            account_name: account.name.clone(),
            namespace: Namespace::parse(&account.namespace)?,
            default_compartment: account.default_compartment.clone(),
            swift_compartment: account.swift_compartment.clone(),
            is_oss_only: account.is_oss_only,
            key: None,
            session: None,
        })
    }

    /// Returns the identity of a session whose source is `self`. `None` if a policy of the session was deleted.
    pub(super) fn in_session(&self, session: &Arc<Session>) -> Option<Self> {
        let (token, mut permissions) = (&session.token, self.permissions.clone());
        let policies: Vec<_> = self.session_policies.as_ref()?.iter().chain(&session.policy).cloned().collect();
        let kind = match (&token.source, &mut permissions.principal) {
            (Source::Role(_), Principal::Session(caller)) => {
                caller.name.clone_from(&token.name);
                (!policies.is_empty()).then_some(CeilingKind::Session)
            }
            (Source::Key(key), principal) if !token.name.is_empty() => {
                let user_id = matches!(principal, Principal::User { .. }).then(|| key.user_id.clone());
                if user_id.is_none() {
                    permissions.policies.push(compile(policy_allowing(&["*"]).as_bytes()).ok()?);
                }
                let (id, name, issuer) = (token.account.clone(), token.name.clone(), Issuer::Federation { user_id });
                *principal =
                    Principal::Session(Box::new(SessionCaller { id, account: principal.account()?.1, name, issuer }));
                // A federated user without a session policy has no rights.
                Some(CeilingKind::Session)
            }
            _ => (!policies.is_empty()).then_some(CeilingKind::Narrowing),
        };
        permissions.ceilings.extend(kind.map(|kind| Ceiling { kind, policies }));
        permissions.tags.retain(|(own, _)| token.tags.iter().all(|(key, _)| key.to_lowercase() != own.to_lowercase()));
        permissions.tags.extend(token.tags.iter().cloned());
        Some(Self { permissions, session: Some(Arc::clone(session)), ..self.clone() })
    }

    #[inline]
    pub fn principal(&self) -> &Principal {
        &self.permissions.principal
    }

    #[inline]
    pub fn permissions(&self) -> &Permissions {
        &self.permissions
    }

    /// Returns the contents of the session token, if the credentials are temporary.
    #[inline]
    pub fn token(&self) -> Option<&Token> {
        self.session.as_ref().map(|session| &session.token)
    }

    /// Returns the stored access key behind the credentials.
    pub fn key(&self) -> Option<&KeySource> {
        self.key.as_ref().map(|key| &key.source)
    }

    /// Returns the id of the access key with which the caller signs, also if that key is temporary.
    #[must_use]
    pub fn access_key(&self) -> Option<&str> {
        self.session.as_ref().map(|session| session.access_key.as_str()).or_else(|| Some(&self.key()?.id))
    }

    #[inline]
    pub fn secret(&self) -> &SecretKey {
        match &self.session {
            Some(session) => &session.secret,
            None => &self.key.as_ref().expect("the source of sessions stays inside the cache").secret,
        }
    }

    #[inline]
    pub fn account_name(&self) -> &str {
        &self.account_name
    }

    /// Returns the namespace of the account's buckets.
    #[inline]
    pub fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    pub fn account_id(&self) -> AccountId {
        self.principal().account().expect("credentials belong to an account").1
    }

    /// Returns the name of the account in the URLs of Swift and OCI.
    pub fn url_namespace(&self) -> String {
        url_namespace(self.account_id(), self.namespace.as_str())
    }

    /// Returns OCI's id of the owner of the stored key. For the session of a role, that is the account.
    pub fn oci_user(&self) -> OciUserId {
        OciUserId::new(self.account_id(), self.key().map_or("", |key| &key.user_id))
    }

    #[inline]
    pub(super) fn is_public_key(&self) -> bool {
        self.key.as_ref().is_some_and(|key| key.public_key.is_some())
    }

    /// Checks a signature of PKCS #1 v1.5 with SHA-256. Returns false if the credentials are not a public key.
    pub fn verify_rsa_sha256(&self, message: &[u8], signature: &[u8]) -> bool {
        let public_key = self.key.as_ref().and_then(|key| key.public_key.as_ref());
        public_key.is_some_and(|key| key.verifies(message, signature))
    }

    /// Returns whether the account signs with OSS's V1, and never with S3's version 2.
    #[inline]
    pub fn is_oss_only(&self) -> bool {
        self.is_oss_only
    }

    /// Returns the compartment of the account's new buckets.
    pub fn default_compartment(&self) -> &str {
        self.default_compartment.as_deref().unwrap_or(BucketAccess::ROOT_COMPARTMENT)
    }

    /// Returns the compartment of the buckets that the account creates through Swift; `None` stands for `/`.
    pub fn swift_compartment(&self) -> Option<&str> {
        self.swift_compartment.as_deref()
    }

    /// Returns whether the credentials are a stored key of a user or account, or a sign-in to the console with such a
    /// key. A service account is neither.
    pub fn is_plain_key(&self) -> bool {
        self.token().is_none_or(|token| token.is_sign_in)
            && self.key.as_ref().is_some_and(|key| !key.is_service_account)
    }

    /// Returns whether the credentials are a service account, or a token that one has asked for.
    pub fn is_service_account(&self) -> bool {
        self.key.as_ref().is_some_and(|key| key.is_service_account)
    }

    /// Returns when the stored access key behind the credentials expires. For a role, that key has assumed it.
    pub fn key_expires(&self) -> Option<UnixMillis> {
        match &self.key {
            Some(key) => key.expires,
            None => self.token()?.key_expires,
        }
    }

    /// Returns the latest end that the role allows for this session; `None` for any other caller.
    pub fn role_session_end(&self) -> Option<UnixMillis> {
        Some(self.role_terms.as_ref()?.session_end(self.token()?))
    }

    /// Returns the part of the admin API that the caller may use. No policy grants a part, and a session policy takes it
    /// away. Only [`Identity::require_admin_right`] decides a call.
    pub fn admin_mark(&self) -> Option<AdminMark> {
        let is_narrowed = self.token().is_some_and(|token| !token.policy.is_empty() || !token.policy_names.is_empty());
        match self.principal() {
            _ if !self.is_of_administrator || is_narrowed => None,
            Principal::Account { .. } if self.is_plain_key() => Some(AdminMark::Admin),
            _ => self.role_mark,
        }
    }

    /// Returns the access key if its use is due to be recorded. Later calls return `None`.
    #[inline]
    pub(super) fn take_due_use(&self, now: UnixMillis) -> Option<&KeySource> {
        let key = self.key.as_ref()?;
        let is_due = key.last_used.is_none_or(|used| now.since(used) >= KEY_USE_NOTED_EVERY);
        (is_due && key.may_note_use.swap(false, Ordering::Relaxed)).then_some(&key.source)
    }

    /// Checks that the credentials may be used now. `token` is the session token of the request, if it has one.
    ///
    /// # Errors
    /// `InvalidAccessKeyId` for a disabled or expired key, and for a disabled user or account; `InvalidToken` for a
    /// token that does not belong to the key; `ExpiredToken`.
    pub fn check_usable(&self, token: Option<&str>, now: UnixMillis) -> Result<(), S3Error> {
        let has_expired = self.key_expires().is_some_and(|expires| expires <= now);
        let needs_token = self.key.as_ref().is_some_and(|key| key.needs_token);
        let code = match token {
            _ if !self.is_enabled => S3ErrorCode::InvalidAccessKeyId,
            None if has_expired || needs_token => S3ErrorCode::InvalidAccessKeyId,
            Some(_) if has_expired => S3ErrorCode::ExpiredToken,
            Some(_) if self.session.is_none() => S3ErrorCode::InvalidToken,
            _ => return Ok(()),
        };
        Err(code.into())
    }
}
