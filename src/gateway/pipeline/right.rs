//! The rights that a request needs.

use cairn_policy::Action;
use cairn_types::{ObjectKey, UploadId, VersionId};

/// One action that must be allowed, and the resource that it applies to.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Right {
    pub(crate) action: Action,
    pub(crate) target: RightTarget,
}

/// The resource that an action applies to.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum RightTarget {
    /// The caller's own account, or a new bucket in it.
    Account,
    Bucket,
    /// The listing of the bucket's keys that begin with the given prefix.
    Listing(ObjectKey),
    /// A version of an object, or the latest version if the id is `None`. The object may not exist; if it does, its ACL
    /// or tags may matter.
    Object(ObjectKey, Option<VersionId>),
    /// The object that this request creates.
    NewObject(ObjectKey),
    /// A multipart upload. The id is `None` for the request that creates the upload.
    Upload(ObjectKey, Option<UploadId>),
}

/// Says when access to an object is decided, if the decision depends on the object's ACL or tags.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ObjectCheck {
    /// The pipeline reads the object and decides before the handler runs.
    BeforeHandler,
    /// The handler has to read the object anyway, and passes that version to `AuthorisedBucket::admit`. So the decision
    /// is about exactly the version that is served.
    ByHandler,
}

/// Says whether a request changes objects. Only a bucket's writing region takes such a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Effect {
    ChangesObjects,
    KeepsObjects,
}

impl Right {
    pub(crate) fn on_bucket(action: Action) -> Self {
        Self { action, target: RightTarget::Bucket }
    }

    pub(crate) fn on_object(action: Action, key: &ObjectKey, version: Option<VersionId>) -> Self {
        Self { action, target: RightTarget::Object(key.clone(), version) }
    }

    /// Builds a right with the action `of_version` if a version id is given, and `latest` otherwise. Policies
    /// distinguish the two, as in `s3:GetObjectVersion` and `s3:GetObject`.
    pub(crate) fn on_version(
        (latest, of_version): (Action, Action),
        key: &ObjectKey,
        version: Option<VersionId>,
    ) -> Self {
        Self::on_object(if version.is_some() { of_version } else { latest }, key, version)
    }
}
