//! Changing tags, ACL, lock or encryption key of a version.

use bytes::Bytes;
use cairn_types::VersionOrder;
use cairn_types::record::{record, record_choice};

use super::publish::Precondition;
use super::scope::KeyScope;
use crate::rows::{Encryption, Nothing, Retention};

record_choice! {
    pub enum UpdateTarget {
        1 => Latest(Nothing),
        2 => Null(Nothing),
        /// The version with this id. This variant never matches the null version.
        3 => Ordered(VersionOrder),
    }
}

record! {
    #[derive(Eq)]
    pub struct TagSet {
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
        1 => Tags(TagSet),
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
        2 => pub target: UpdateTarget,
        /// Condition on the version that `target` selects.
        3 => pub precondition: Precondition,
        /// Whether the bucket has object lock. Without it, changes of retention and legal hold are refused.
        4 => pub object_lock: bool,
        /// Changes in order, at most [`VERSION_CHANGES_MAX`](crate::limits::VERSION_CHANGES_MAX).
        5 => pub changes: Vec<VersionChange>,
        /// The version that the gateway allowed the caller to change. The command is refused if the target is another
        /// version now. Absent if the permission does not depend on the version.
        6 => pub decided: Option<VersionOrder>,
    }
}
