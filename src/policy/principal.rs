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
}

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
            Self::Anonymous | Self::Service(_) => None,
            Self::Account { id, account } | Self::User { id, account, .. } => Some((id, *account)),
        }
    }

    pub fn arn(&self) -> Option<String> {
        match self {
            Self::Anonymous | Self::Service(_) => None,
            Self::Account { account, .. } => Some(format!("arn:aws:iam::{account}:root")),
            Self::User { account, path, name, .. } => Some(format!("arn:aws:iam::{account}:user{path}{name}")),
        }
    }

    /// Returns the value of the condition key `aws:PrincipalType`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Anonymous => "Anonymous",
            Self::Account { .. } => "Account",
            Self::User { .. } => "User",
            Self::Service(_) => "Service",
        }
    }

    /// Returns the id that STS reports for the caller.
    pub fn unique_id(&self) -> Option<String> {
        match self {
            Self::Anonymous | Self::Service(_) => None,
            Self::Account { account, .. } => Some(account.to_string()),
            Self::User { user_id, .. } => Some(user_id.clone()),
        }
    }
}
