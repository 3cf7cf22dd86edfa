//! The answer to a [`super::Question`].

/// The answer to a question, with the reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Decision {
    Allow(Allowed),
    Deny(Denied),
    /// The answer depends on the object. Read the object and ask again.
    NeedsObject,
}

/// The rule that allows the action.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Allowed {
    /// Every authenticated caller may do this.
    Anyone,
    /// The caller's account owns the resource.
    Owner,
    /// A policy of the user.
    IdentityPolicy {
        /// Index in [`super::Question::identity_policies`].
        policy: usize,
        /// Index of the statement in the policy.
        statement: usize,
    },
    BucketPolicy {
        /// Index of the statement in the policy.
        statement: usize,
    },
    BucketAcl,
    ObjectAcl,
    /// The caller's account began the upload.
    Initiator,
}

/// The reason for a refusal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Denied {
    /// A policy of the user denies the action explicitly.
    IdentityPolicy {
        /// Index in [`super::Question::identity_policies`].
        policy: usize,
        /// Index of the statement in the policy.
        statement: usize,
    },
    /// The bucket's policy denies the action explicitly.
    BucketPolicy {
        /// Index of the statement in the policy.
        statement: usize,
    },
    /// No policy of the user allows the action.
    NoIdentityPolicy,
    /// Neither the bucket's policy nor an ACL allows the action.
    NoGrant,
    /// Only the bucket's policy allows the action. The policy is public, and the public access block restricts such
    /// policies.
    PublicAccessBlocked,
    /// Multipart uploads need an authenticated caller.
    AnonymousUpload,
    /// The caller belongs to another account and wants to read or change the bucket's policy. The policy allows that,
    /// but only the bucket's own account may manage it. S3 answers `MethodNotAllowed`.
    OtherAccount,
}

impl Decision {
    pub fn is_allowed(self) -> bool {
        match self {
            Self::Allow(_) => true,
            Self::Deny(_) | Self::NeedsObject => false,
        }
    }
}
