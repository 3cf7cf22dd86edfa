//! Listing the keys, versions and uploads of a bucket, over all of its shards.
//!
//! # Invariants
//! A listing returns keys in order and skips none (C2 in docs/architecture.md). Every answer of a shard says how far it
//! got. We continue from there: in the same shard until its range ends, then in the next one. We stop only at the end
//! of the bucket or when the page is full.

mod page;
mod walk;

use bytes::Bytes;
use cairn_catalog::query::{
    Answer, ListObjects, ListPosition, ListUploads, ListVersions, ListedObject, ListedUpload, ListedVersion, PagedList,
    Query,
};

use crate::bucket_view::BucketView;
use crate::error::ListError;
use crate::objects::{Objects, unexpected_answer};

pub use page::ListPage;
use page::ShardPage;

#[derive(Clone, PartialEq, Debug)]
pub struct ListRequest {
    /// Only keys with this prefix are listed.
    pub prefix: Bytes,
    /// Keys that contain the delimiter after the prefix are combined into one common prefix. Empty for no delimiter.
    pub delimiter: Bytes,
    /// The listing begins after this position.
    pub after: ListPosition,
    /// Largest number of entries and common prefixes together.
    pub max: u32,
}

impl Objects {
    /// Lists the keys whose latest version is not a delete marker.
    pub async fn list_objects(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<ListedObject>, ListError> {
        let ask = |list: PagedList| Query::ListObjects(ListObjects { list, ..ListObjects::default() });
        let take = |answer| match answer {
            Answer::Objects(page) => Ok(ShardPage::of_objects(page)),
            _ => Err(ListError::Metadata(unexpected_answer())),
        };
        self.walk(bucket, request, ask, take).await
    }

    /// Lists versions and delete markers.
    pub async fn list_versions(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<ListedVersion>, ListError> {
        let ask = |list: PagedList| Query::ListVersions(ListVersions { list, ..ListVersions::default() });
        let take = |answer| match answer {
            Answer::Versions(page) => Ok(ShardPage::of_versions(page)),
            _ => Err(ListError::Metadata(unexpected_answer())),
        };
        self.walk(bucket, request, ask, take).await
    }

    /// Lists open uploads.
    pub async fn list_uploads(
        &self,
        bucket: &BucketView,
        request: ListRequest,
    ) -> Result<ListPage<ListedUpload>, ListError> {
        let ask = |list: PagedList| Query::ListUploads(ListUploads { list, ..ListUploads::default() });
        let take = |answer| match answer {
            Answer::Uploads(page) => Ok(ShardPage::of_uploads(page)),
            _ => Err(ListError::Metadata(unexpected_answer())),
        };
        self.walk(bucket, request, ask, take).await
    }
}
