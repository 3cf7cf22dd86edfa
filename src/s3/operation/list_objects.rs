//! `ListObjects`: `GET /b`

use cairn_types::BucketName;

use super::parameters::RequestParameters;
use super::{ListPosition, ListScope};
use crate::error::S3Error;
use crate::limits::LIST_ENTRIES_MAX;

/// Lists keys in order. This is the older form of S3's listing, which pages by key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListObjects {
    pub bucket: BucketName,
    pub scope: ListScope,
    /// Last key or common prefix that the client has seen. It can be any string and is echoed in the response, even if
    /// empty.
    pub marker: String,
    /// Maximum number of entries per page, counting both keys and common prefixes. With 0 the response is empty and not
    /// truncated.
    pub max_keys: u32,
}

impl ListObjects {
    pub(super) fn parse(request: RequestParameters<'_>, bucket: BucketName) -> Result<Self, S3Error> {
        Ok(Self {
            bucket,
            scope: ListScope::parse(request)?,
            marker: request.query.get("marker").unwrap_or("").to_owned(),
            max_keys: request.count("max-keys", LIST_ENTRIES_MAX)?,
        })
    }

    /// Returns where the page begins. `None` means that it begins with the first key.
    pub fn position(&self) -> Option<ListPosition> {
        ListPosition::from_marker(&self.marker, &self.scope)
    }
}
