//! `ListObjectVersions`: `GET /b?versions`

use cairn_types::{BucketName, VersionId};

use super::parameters::{RequestParameters, invalid_version_id};
use super::{ListPosition, ListScope};
use crate::error::S3Error;
use crate::limits::LIST_ENTRIES_MAX;

/// Lists versions and delete markers, ordered by key, then newest first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjectVersions {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// Last key or common prefix that the client has seen. It can be any string and is echoed in the response, even if
    /// empty.
    pub key_marker: String,
    /// Last version of `key_marker` that the client has seen. `None`: the page begins after all versions of that key.
    pub version_id_marker: Option<VersionId>,
    /// Maximum number of entries per page, counting versions, delete markers and common prefixes.
    pub max_keys: u32,
}

impl ListObjectVersions {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        let key_marker = request.query.get("key-marker").unwrap_or("").to_owned();
        let version_id_marker = request.query.nonempty("version-id-marker");
        if let (Some(version), true) = (version_id_marker, key_marker.is_empty()) {
            let message = "A version-id marker cannot be specified without a key marker.";
            return Err(S3Error::invalid_argument("version-id-marker", version, message));
        }
        // The `versionId` parameter tolerates ids from other object stores. A marker is parsed strictly, because it
        // must come from one of our own listings.
        let parse = |text| VersionId::parse(text).map_err(|_| invalid_version_id("version-id-marker", text));
        Ok(Self {
            bucket,
            scope: ListScope::parse(request)?,
            key_marker,
            version_id_marker: version_id_marker.map(parse).transpose()?,
            max_keys: request.count("max-keys", LIST_ENTRIES_MAX)?,
        })
    }

    /// Returns where the page begins. `None` means that it begins with the first key. If there is a version marker, the
    /// page starts with the remaining, older versions of `key_marker`.
    pub fn position(&self) -> Option<ListPosition> {
        ListPosition::from_marker(&self.key_marker, &self.scope)
    }
}
