//! A bucket with the configuration that the caller knows.

use std::sync::Arc;

use cairn_catalog::command::{BucketScope, CheckedObject, KeyScope};
use cairn_catalog::rows::{Requester, VersioningMode};
use cairn_s3::configuration::VersioningExclusions;
use cairn_types::{BucketId, ConfigVersion, ObjectKey};

/// A bucket, and the configuration under which the caller authorised its request. A shard that knows a newer
/// configuration refuses the request with [`BucketRefusal::Stale`](crate::BucketRefusal::Stale). The caller then
/// reloads the bucket, authorises the request again, and retries.
#[derive(Clone, PartialEq, Debug)]
pub struct BucketView {
    pub id: BucketId,
    pub config_version: ConfigVersion,
    pub versioning: VersioningMode,
    pub exclusions: Option<Arc<VersioningExclusions>>,
    pub object_lock: bool,
    /// The sender of the request, and its operation. These facts are stored in the bucket's feed (its list of changes).
    /// Set only if the bucket has a feed.
    pub requester: Option<Box<Requester>>,
    /// The objects on which the caller's decisions depend. If one of them has changed, the shard refuses to create,
    /// change or remove a version, with [`ObjectError::VersionChanged`](crate::ObjectError::VersionChanged).
    pub checked: Vec<CheckedObject>,
}

impl BucketView {
    /// Returns the versioning mode for a command that changes `keys`. This is the bucket's mode, unless the bucket's
    /// configuration excludes all of these keys from versioning.
    pub fn versioning_of(&self, keys: &[&ObjectKey]) -> VersioningMode {
        match &self.exclusions {
            Some(excluded) if keys.iter().all(|key| excluded.contains(key.as_str())) => VersioningMode::Excluded,
            _ => self.versioning,
        }
    }

    pub(crate) fn scope(&self) -> BucketScope {
        BucketScope { bucket: self.id, config_version: self.config_version }
    }

    pub fn key_scope(&self, key: &ObjectKey) -> KeyScope {
        KeyScope {
            bucket: self.id,
            key: key.clone(),
            config_version: self.config_version,
            requester: self.requester.clone(),
        }
    }
}
