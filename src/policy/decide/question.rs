//! The input of an access decision: the caller, the action, the resource and the rules that apply to them.

use std::sync::Arc;

use cairn_types::{BucketName, CanonicalId, ObjectKey};

use crate::Principal;
use crate::acl::Acl;
use crate::action::Action;
use crate::arn::{BucketRef, ResourceArns};
use crate::context::RequestContext;
use crate::document::{BucketPolicy, IdentityPolicy};
use crate::ownership::Ownership;
use crate::public_access::PublicAccessBlock;

/// May `principal` do `action` on `resource`?
#[derive(Clone, Copy)]
pub struct Question<'a> {
    pub principal: &'a Principal,
    /// The policies attached to the calling user. An account itself has none.
    pub identity_policies: &'a [Arc<IdentityPolicy>],
    pub action: Action,
    pub resource: Resource<'a>,
    /// Provides the values of condition keys.
    pub context: &'a dyn RequestContext,
}

/// The resource that an action works on.
#[derive(Clone, Copy, Debug)]
pub enum Resource<'a> {
    /// The caller's own account, for example for listing its buckets.
    OwnAccount,
    /// A bucket that the request creates in the caller's account.
    NewBucket(BucketRef<'a>),
    Bucket(&'a BucketAccess),
    /// All object keys of a bucket at once. An `Allow` counts only if it covers every key. A `Deny` counts if it may
    /// cover any key.
    AllKeys(&'a BucketAccess),
    /// An object key. The object does not have to exist.
    Object {
        bucket: &'a BucketAccess,
        key: &'a ObjectKey,
        state: ObjectState<'a>,
    },
}

/// Everything about a bucket that decisions depend on. The gateway keeps this value with the bucket, and builds a new
/// one when the bucket's configuration changes.
#[derive(Clone, PartialEq, Debug)]
pub struct BucketAccess {
    /// The namespace in which the name is unique. Empty for the namespace that all accounts share.
    pub namespace: String,
    pub name: BucketName,
    pub owner: CanonicalId,
    pub policy: Option<Arc<BucketPolicy>>,
    /// The bucket's ACL. `None` means that the bucket is private to its owner.
    pub acl: Option<Acl>,
    pub ownership: Ownership,
    pub public_access_block: PublicAccessBlock,
}

/// The facts known so far about the object under a key.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum ObjectState<'a> {
    /// The object was not read yet. If the decision depends on the object, the result is
    /// [`super::Decision::NeedsObject`].
    Unread,
    /// There is no object. Also used when a request sets the ACL, tags or retention of an object that it is about to
    /// create.
    Absent,
    Present {
        owner: &'a CanonicalId,
        /// `None` if the object was given no ACL. Then the object is private to its owner.
        acl: Option<&'a Acl>,
    },
    /// A multipart upload.
    Upload {
        /// The account that began the upload. `None` for the request that begins it.
        initiator: Option<&'a CanonicalId>,
    },
}

impl BucketAccess {
    /// Returns the access settings of a new bucket, which is private to its owner.
    pub fn private(bucket: BucketRef<'_>, owner: CanonicalId) -> Self {
        Self {
            namespace: bucket.namespace.to_owned(),
            name: bucket.name.clone(),
            owner,
            policy: None,
            acl: None,
            ownership: Ownership::default(),
            public_access_block: PublicAccessBlock::default(),
        }
    }

    pub fn names(&self) -> BucketRef<'_> {
        BucketRef { namespace: &self.namespace, name: &self.name }
    }
}

impl<'a> Resource<'a> {
    /// Returns the bucket itself, or the bucket of the object.
    pub(super) fn bucket(&self) -> Option<&'a BucketAccess> {
        match self {
            Self::OwnAccount | Self::NewBucket(_) => None,
            Self::Bucket(bucket) | Self::AllKeys(bucket) | Self::Object { bucket, .. } => Some(bucket),
        }
    }

    pub(super) fn state(&self) -> Option<ObjectState<'a>> {
        match self {
            Self::OwnAccount | Self::NewBucket(_) | Self::Bucket(_) | Self::AllKeys(_) => None,
            Self::Object { state, .. } => Some(*state),
        }
    }

    pub(super) fn arns(&self) -> ResourceArns {
        match self {
            Self::OwnAccount => ResourceArns::of_account(),
            Self::NewBucket(bucket) => ResourceArns::new(*bucket, None),
            Self::Bucket(bucket) => ResourceArns::new(bucket.names(), None),
            Self::AllKeys(bucket) => ResourceArns::of_all_keys(bucket.names()),
            Self::Object { bucket, key, .. } => ResourceArns::new(bucket.names(), Some(key)),
        }
    }
}
