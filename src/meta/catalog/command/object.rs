//! Commands on the versions of an object key: publish, append, rename, update and delete.
//!
//! The *null version* is the version with the id `null`. Without versioning, each write replaces it.

use bytes::Bytes;
use cairn_types::record::{record, record_choice};
use cairn_types::s3::{ETag, Precondition, Retention, VersionSelector};
use cairn_types::{BucketId, CanonicalId, ConfigVersion, ObjectKey, UnixMillis, UploadId, VersionOrder};

use super::checked::CheckedObject;
use crate::rows::{BodyFacts, Encryption, ObjectLock, ObjectMeta, Requester, StagedRun, VersioningMode};

record! {
    /// A key, and the configuration version under which the request was authorised.
    #[derive(Eq)]
    pub struct KeyScope without unknown {
        1 => pub bucket: BucketId,
        2 => pub key: ObjectKey,
        /// The bucket's configuration version at the time the gateway authorised the request. A shard that has recorded
        /// a newer version refuses the request.
        3 => pub config_version: ConfigVersion,
        /// The request's sender and operation. The bucket's feed records this. Gateways set the field only
        /// for buckets whose feed has readers.
        4 => pub requester: Option<Box<Requester>>,
    }
}

record_choice! {
    /// The bytes of a version or part.
    pub enum Body {
        /// The bytes themselves.
        1 => Inline(Bytes),
        /// A run whose fragments are durable. The command that contains this body adds the run to the shard's metadata.
        2 => Run(StagedRun),
    }
}

record! {
    /// Writes a version with a new body, for PutObject and CopyObject.
    pub struct PublishVersion {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        3 => pub precondition: Precondition,
        /// Size, ETag and checksums of the body.
        4 => pub facts: BodyFacts,
        5 => pub meta: ObjectMeta,
        6 => pub body: Body,
        /// Whether the version has the kind `Appendable`. Ignored before format 2.
        7 => pub appendable: bool,
        /// The objects on which the permission for this command depends.
        30 => pub checked: Vec<CheckedObject>,
    }
}

record! {
    /// Replaces the null version with a version that has new metadata and the same body. Used when CopyObject copies an
    /// object onto itself.
    ///
    /// The new version takes over the old version's run or parts, and nothing becomes garbage. Two versions cannot
    /// share a body, so this command removes the old version. But the old version must stay if the bucket has
    /// versioning enabled. It must also stay if it is not the null version. In these two cases the sender must copy the
    /// body and use `PublishVersion` instead.
    pub struct ReplaceMetadata {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        3 => pub precondition: Precondition,
        /// The version that the sender read. The command is refused unless it is still both the key's latest version
        /// and its null version.
        4 => pub source: VersionOrder,
        5 => pub meta: ObjectMeta,
        /// The objects on which the permission for this command depends.
        30 => pub checked: Vec<CheckedObject>,
    }
}

record! {
    /// Appends bytes to the latest version of a key. If the key has no version and the offset is 0, the command
    /// creates the object.
    ///
    /// The new version has the parts of the old one and one more. Nothing is copied, and nothing becomes garbage.
    pub struct AppendObject {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        3 => pub precondition: Precondition,
        /// Offset of the new bytes in the object as clients see it. Must equal the object's current size.
        4 => pub offset: u64,
        /// The version from which the gateway computed the ETag and checksums in the field `whole`; absent if the key
        /// had no version. The append is refused if another version is the latest now.
        5 => pub source: Option<VersionOrder>,
        /// Size, ETag and checksums of the object including the new bytes.
        6 => pub whole: BodyFacts,
        /// Size, ETag and checksums of the new bytes.
        7 => pub part: BodyFacts,
        /// Metadata of the object, if this command creates it. An existing object keeps its metadata.
        8 => pub meta: ObjectMeta,
        /// The new bytes.
        9 => pub body: Body,
        /// Random salt for the nonces used to encrypt the new bytes.
        10 => pub encryption_salt: Bytes,
        /// A random upload id. If the existing object has no parts yet, its new part rows are stored under this id.
        11 => pub upload: UploadId,
        /// Whether the object has or gets the kind `Appendable`. Only such an object can grow in a bucket with
        /// versioning. Ignored before format 2.
        12 => pub appendable: bool,
        /// The objects on which the permission for this command depends.
        30 => pub checked: Vec<CheckedObject>,
    }
}

record! {
    /// HTTP conditional headers, checked against the latest version of a key. All of them must hold. A delete marker
    /// counts as no version.
    pub struct HttpConditions {
        /// `If-Match`. If the key has no version, the command is refused with `NoSuchKey`.
        1 => pub matches: Option<ETagCondition>,
        /// `If-None-Match`. The condition is met if the key has no version.
        2 => pub differs: Option<ETagCondition>,
        /// `If-Modified-Since`, in whole seconds. The condition is met if the key has no version.
        3 => pub modified_since: Option<UnixMillis>,
        /// `If-Unmodified-Since`, in whole seconds. The condition is met if the key has no version.
        4 => pub unmodified_since: Option<UnixMillis>,
    }
}

record! {
    /// Moves the latest version of a key to another key of the same shard, where it becomes the latest version. Body
    /// and metadata stay the same, apart from `lock`, `encrypted` and `acl`.
    ///
    /// The rows of runs and parts stay under the old key, because every fragment on disk is stored with that key. A
    /// version that is replaced under the new key becomes garbage, as with a PUT. If versioning is or was on, the old
    /// key gets a delete marker and keeps its older versions.
    pub struct RenameObject {
        /// The new key.
        1 => pub scope: KeyScope,
        /// The old key, in the same bucket.
        2 => pub source: ObjectKey,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        3 => pub versioning: VersioningMode,
        /// Conditions on the old key.
        4 => pub source_conditions: HttpConditions,
        /// Conditions on the new key.
        5 => pub conditions: HttpConditions,
        /// Owner of the delete marker, if one is written.
        6 => pub owner: CanonicalId,
        /// The version that the gateway allowed the caller to rename. The command is refused if another version is the
        /// latest now. Absent if the permission does not depend on the version.
        7 => pub decided: Option<VersionOrder>,
        /// The objects on which the permission for this command depends.
        30 => pub checked: Vec<CheckedObject>,
        /// Replaces the version's lock, because the bucket has a default retention. Ignored before format 2.
        31 => pub lock: Option<ObjectLock>,
        /// Replaces the version's body, because the bucket has a default encryption. Ignored before format 2.
        32 => pub encrypted: Option<Box<EncryptedBody>>,
        /// The ACL for a version that has none. It keeps a private replica closed. Ignored before format 2.
        33 => pub acl: Option<Bytes>,
    }
}

record! {
    /// An encrypted copy of a version's bytes.
    pub struct EncryptedBody {
        /// Size, ETag and checksums of the copy.
        1 => pub facts: BodyFacts,
        2 => pub encryption: Encryption,
        3 => pub body: Body,
    }
}

record! {
    #[derive(Eq)]
    pub struct TagsChange {
        /// Tags in the order sent. An empty list removes all tags.
        1 => pub tags: Vec<(String, String)>,
    }
}

record! {
    #[derive(Eq)]
    pub struct AclChange {
        /// The ACL, encoded by the policy layer; absent means private to the owner.
        1 => pub acl: Option<Bytes>,
    }
}

record! {
    #[derive(Eq)]
    pub struct RetentionChange {
        /// The new retention. If absent, the retention is removed.
        1 => pub retention: Option<Retention>,
        /// Whether the caller has asked to bypass governance retention and has permission to do so.
        2 => pub bypass_governance: bool,
    }
}

record_choice! {
    /// A change of one property of a version.
    pub enum VersionChange {
        1 => Tags(TagsChange),
        2 => Acl(AclChange),
        /// Sets or removes the retention. An active retention can always be extended. Only governance retention can be
        /// weakened, and only by a caller with the bypass permission.
        3 => Retention(RetentionChange),
        4 => LegalHold(bool),
        /// Replaces the stored data key with the same data key, encrypted under another key. The body itself stays as
        /// it is, so the new value must have the same encryption id.
        5 => Encryption(Encryption),
    }
}

record! {
    /// Changes a version in place. Body, ETag, version id and last-modified time stay the same.
    pub struct UpdateVersion {
        1 => pub scope: KeyScope,
        2 => pub target: VersionSelector,
        /// Condition on the version that `target` selects.
        3 => pub precondition: Precondition,
        /// Whether the bucket has object lock. Without it, changes of retention and legal hold are refused.
        4 => pub object_lock: bool,
        /// Changes in order, at most [`VERSION_CHANGES_MAX`](crate::limits::VERSION_CHANGES_MAX).
        5 => pub changes: Vec<VersionChange>,
        /// The version that the gateway allowed the caller to change. The command is refused if the target is another
        /// version now. Absent if the permission does not depend on the version.
        6 => pub decided: Option<VersionOrder>,
        /// The objects on which the permission for this command depends.
        30 => pub checked: Vec<CheckedObject>,
    }
}

record_choice! {
    /// The value of a condition on the ETag, such as `If-Match`.
    pub enum ETagCondition {
        /// Any version (`*`).
        1 => Any,
        /// This ETag. Only its text is compared.
        2 => Is(ETag),
    }
}

record! {
    /// Conditions on the version that `DeleteObject::target` selects. All of them must hold.
    pub struct DeleteConditions {
        /// Condition on the ETag. If the key is missing or its version is a delete marker, the command is refused with
        /// `NoSuchKey`.
        1 => pub etag: Option<ETagCondition>,
        /// Last-modified time, compared in whole seconds. The condition is met if there is no version.
        2 => pub last_modified: Option<UnixMillis>,
        /// Size in bytes. The condition is met if there is no version.
        3 => pub size: Option<u64>,
    }
}

record! {
    /// Deletes a key or one version.
    pub struct DeleteObject {
        1 => pub scope: KeyScope,
        /// The bucket's versioning mode, as of the configuration version in `scope`.
        2 => pub versioning: VersioningMode,
        3 => pub target: VersionSelector,
        4 => pub conditions: DeleteConditions,
        /// Whether the caller has asked to bypass governance retention and has permission to do so.
        5 => pub bypass_governance: bool,
        /// Owner of the delete marker, if one is written.
        6 => pub owner: cairn_types::CanonicalId,
        /// The objects on which the permission for this command depends.
        30 => pub checked: Vec<CheckedObject>,
    }
}
