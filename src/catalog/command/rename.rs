//! The command that renames an object.

use cairn_types::record::record;
use cairn_types::{CanonicalId, ObjectKey, UnixMillis, VersionOrder};

use super::delete::ETagCondition;
use super::scope::KeyScope;
use crate::rows::VersioningMode;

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
    /// and metadata stay the same.
    ///
    /// The rows of runs and parts stay under the old key, because the label of every fragment on disk names that key. A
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
    }
}
