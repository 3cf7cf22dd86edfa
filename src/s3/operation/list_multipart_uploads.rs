//! `ListMultipartUploads`: `GET /b?uploads`

use cairn_types::{BucketName, UploadId};

use super::parameters::RequestParameters;
use super::{ListPosition, ListScope};
use crate::error::S3Error;
use crate::limits::LIST_ENTRIES_MAX;

/// Lists open uploads, ordered by key, then by start time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListMultipartUploads {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// Last key or common prefix that the client has seen. It can be any string and is echoed in the response, even if
    /// empty.
    pub key_marker: String,
    /// `upload-id-marker` as sent; the response repeats it.
    pub upload_id_marker: String,
    /// Maximum number of entries per page, counting both uploads and common prefixes.
    pub max_uploads: u32,
}

impl ListMultipartUploads {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            scope: ListScope::parse(request)?,
            key_marker: request.query.get("key-marker").unwrap_or("").to_owned(),
            upload_id_marker: request.query.get("upload-id-marker").unwrap_or("").to_owned(),
            max_uploads: request.count("max-uploads", LIST_ENTRIES_MAX)?,
        })
    }

    /// Returns where the page begins. `None` means that it begins with the first key.
    pub fn position(&self) -> Option<ListPosition> {
        ListPosition::from_marker(&self.key_marker, &self.scope)
    }

    /// Returns the last upload of `key_marker` that the client has seen. `None` means that the page begins after all
    /// uploads of that key. The result is also `None` if `upload_id_marker` is malformed or, as in S3, if there is no
    /// key marker.
    pub fn upload_marker(&self) -> Option<UploadId> {
        if self.key_marker.is_empty() { None } else { UploadId::parse(&self.upload_id_marker) }
    }
}
