//! The command that deletes a key or a version.

use cairn_types::record::{record, record_choice};
use cairn_types::{UnixMillis, VersionOrder};

use super::scope::KeyScope;
use crate::rows::{ETag, Nothing, VersioningMode};

record_choice! {
    pub enum DeleteTarget {
        /// The key as a whole, with no version id. With versioning, a delete marker is written.
        1 => Latest(Nothing),
        2 => Null(Nothing),
        /// The version with this id. This variant never matches the null version.
        3 => Ordered(VersionOrder),
    }
}

record_choice! {
    /// `If-Match` of a delete.
    pub enum ETagCondition {
        /// Any version (`*`).
        1 => Any(Nothing),
        /// This ETag. Only its text is compared.
        2 => Is(ETag),
    }
}

record! {
    /// Conditions on the version that the `DeleteTarget` selects. All of them must hold.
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
        3 => pub target: DeleteTarget,
        4 => pub conditions: DeleteConditions,
        /// Whether the caller has asked to bypass governance retention and has permission to do so.
        5 => pub bypass_governance: bool,
        /// Owner of the delete marker, if one is written.
        6 => pub owner: cairn_types::CanonicalId,
    }
}
