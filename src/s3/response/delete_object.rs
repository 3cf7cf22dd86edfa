//! `DeleteObject`.

use cairn_types::VersionId;

use super::{Response, no_content};

/// The result of a delete. The default value is the result in a bucket without versioning, whether or not the object
/// existed.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct DeleteObjectOutput {
    /// The version that was deleted or the delete marker that was created. `None` in a bucket without versioning.
    pub version_id: Option<VersionId>,
    /// Whether `version_id` refers to a delete marker, which this request either created or removed.
    pub delete_marker: bool,
}

impl DeleteObjectOutput {
    pub fn into_response(self) -> Response {
        let mut response = no_content();
        response.head.optional("x-amz-version-id", self.version_id.map(|id| id.to_string()));
        response.head.optional("x-amz-delete-marker", self.delete_marker.then(|| "true".to_owned()));
        response
    }
}
