//! The caller of a request.

use cairn_types::{AccountId, CanonicalId};

/// The identity of the caller, as established by authentication.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Principal {
    /// The request carries no credentials.
    Anonymous,
    /// An account itself and not one of its users. The request is signed with one of the account's own access keys.
    Account {
        /// The account's id in the metadata of buckets and objects.
        id: CanonicalId,
        /// The account's id in ARNs.
        account: AccountId,
    },
    User {
        id: CanonicalId,
        account: AccountId,
        /// The path before the user's name: `/`, or names between slashes such as `/team/`.
        path: String,
        name: String,
        /// The user's unique id. A user who is created again under the same name gets a new id.
        user_id: String,
    },
    /// The cluster itself, when it writes objects about a bucket. No client can authenticate as a service.
    Service(Box<ServiceCaller>),
    /// A caller that exists only through temporary credentials.
    Session(Box<SessionCaller>),
    /// The bearer of a verified token of the OIDC provider with this ARN. Such a caller can only assume a role.
    WebIdentity(String),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SessionCaller {
    pub id: CanonicalId,
    pub account: AccountId,
    /// The name of the session, of the federated user, or of the user in the LDAP directory.
    pub name: String,
    pub issuer: Issuer,
}

/// The source of a session's rights.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Issuer {
    Role {
        path: String,
        name: String,
        role_id: String,
    },
    /// The user who called `GetFederationToken`. `None` for the account itself.
    Federation {
        user_id: Option<String>,
    },
    Directory,
}

impl SessionCaller {
    pub fn arn(&self) -> String {
        let Self { account, name, .. } = self;
        match &self.issuer {
            Issuer::Role { name: role, .. } => format!("arn:aws:sts::{account}:assumed-role/{role}/{name}"),
            Issuer::Federation { .. } => format!("arn:aws:sts::{account}:federated-user/{name}"),
            Issuer::Directory => format!("arn:aws:sts::{account}:ldap-user/{name}"),
        }
    }

    pub(crate) fn role_arn(&self) -> Option<String> {
        let Issuer::Role { path, name, .. } = &self.issuer else { return None };
        Some(format!("arn:aws:iam::{}:role{path}{name}", self.account))
    }
}

/// The service that delivers access logs and journals.
pub const LOGGING_SERVICE: &str = "logging.s3.amazonaws.com";

/// A service, and the bucket for which it acts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceCaller {
    /// The name in policies, such as `s3.amazonaws.com`.
    pub name: &'static str,
    /// The ARN of the bucket: `aws:SourceArn`.
    pub source_arn: String,
    /// The number of the bucket's owner: `aws:SourceAccount`.
    pub source_account: AccountId,
    pub source_owner: CanonicalId,
}

impl Principal {
    /// Returns the caller's account, which owns the objects that the caller writes.
    pub fn account(&self) -> Option<(&CanonicalId, AccountId)> {
        match self {
            Self::Anonymous | Self::Service(_) | Self::WebIdentity(_) => None,
            Self::Account { id, account } | Self::User { id, account, .. } => Some((id, *account)),
            Self::Session(session) => Some((&session.id, session.account)),
        }
    }

    pub fn arn(&self) -> Option<String> {
        match self {
            Self::Anonymous | Self::Service(_) | Self::WebIdentity(_) => None,
            Self::Account { account, .. } => Some(format!("arn:aws:iam::{account}:root")),
            Self::User { account, path, name, .. } => Some(format!("arn:aws:iam::{account}:user{path}{name}")),
            Self::Session(session) => Some(session.arn()),
        }
    }

    /// Returns the value of the condition key `aws:PrincipalType`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Anonymous => "Anonymous",
            Self::Account { .. } => "Account",
            Self::User { .. } => "User",
            Self::Service(_) => "Service",
            Self::Session(session) if matches!(session.issuer, Issuer::Role { .. }) => "AssumedRole",
            Self::Session(_) => "FederatedUser",
            Self::WebIdentity(_) => "WebIdentityUser",
        }
    }

    /// Returns the value of `aws:username`. Callers choose the names of other sessions freely, so those do not count.
    pub fn user_name(&self) -> Option<&str> {
        match self {
            Self::User { name, .. } => Some(name),
            Self::Session(session) if session.issuer == Issuer::Directory => Some(&session.name),
            _ => None,
        }
    }

    /// Returns the id that STS reports for the caller.
    pub fn unique_id(&self) -> Option<String> {
        match self {
            Self::Anonymous | Self::Service(_) | Self::WebIdentity(_) => None,
            Self::Account { account, .. } => Some(account.to_string()),
            Self::User { user_id, .. } => Some(user_id.clone()),
            Self::Session(session) => Some(match &session.issuer {
                Issuer::Role { role_id, .. } => format!("{role_id}:{}", session.name),
                Issuer::Federation { .. } => format!("{}:{}", session.account, session.name),
                Issuer::Directory => format!("LDAP:{}", session.name),
            }),
        }
    }
}
