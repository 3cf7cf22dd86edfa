//! Finds the bucket and the version of a blob that cannot be rebuilt, so that an operator can restore the object.

use bytes::Bytes;
use cairn_catalog::command::{BucketScope, KeyScope};
use cairn_catalog::query::{FindBucket, ListVersions, LookupTarget, LookupVersion, PagedList, RunBlobs, TypedQuery};
use cairn_catalog::rows::{Holder, VersionRow};
use cairn_metadata::{MetadataClient, Route, StuckBlob};
use cairn_runtime::Instant;
use cairn_types::{Label, UploadId, VersionOrder};

use crate::limits::VERSIONS_SEARCHED_MAX;

/// Looks up bucket names and version ids in the catalog.
pub(super) struct Names<'a> {
    pub(super) client: &'a MetadataClient,
    pub(super) deadline: Instant,
}

impl Names<'_> {
    /// Adds the bucket's name and the version id to `stuck`. Returns `None` if the object is gone or a shard does not
    /// answer. The next attempt to fill the place asks again.
    pub(super) async fn add_to(&self, stuck: StuckBlob) -> Option<StuckBlob> {
        let label = &stuck.label;
        let find = FindBucket { bucket: label.bucket, ..FindBucket::default() };
        let bucket = self.ask(Route::ROOT, find).await?;
        let scope = KeyScope {
            bucket: label.bucket,
            key: label.key.clone(),
            config_version: bucket.row.config_version,
            requester: None,
        };
        let version = match self.holder(label).await? {
            Holder::Version(order) => self.version(&scope, order).await,
            Holder::Part(part) => self.version_of_upload(&scope, part.upload).await,
            Holder::Garbage(_) => return None,
        };
        let version = version.map(|version| version.id().to_string());
        Some(StuckBlob { bucket: bucket.row.name.to_string(), version, ..stuck })
    }

    async fn holder(&self, label: &Label) -> Option<Holder> {
        let query = RunBlobs { label: label.clone(), ..RunBlobs::default() };
        let page = self.ask(Route::of_label(label), query).await?;
        Some(page.run.holder)
    }

    async fn version(&self, scope: &KeyScope, order: VersionOrder) -> Option<VersionRow> {
        let query =
            LookupVersion { scope: scope.clone(), target: LookupTarget::Exact(order), ..LookupVersion::default() };
        let found = self.ask(route(scope), query).await?;
        Some(found.version)
    }

    /// Returns the version that was created by completing `upload`. Searches only the newest `VERSIONS_SEARCHED_MAX`
    /// versions of the key.
    async fn version_of_upload(&self, scope: &KeyScope, upload: UploadId) -> Option<VersionRow> {
        let list = PagedList {
            scope: BucketScope { bucket: scope.bucket, config_version: scope.config_version },
            prefix: Bytes::copy_from_slice(scope.key.as_bytes()),
            max: VERSIONS_SEARCHED_MAX,
            ..PagedList::default()
        };
        let query = ListVersions { list, ..ListVersions::default() };
        let page = self.ask(route(scope), query).await?;
        for listed in page.entries.iter().filter(|listed| listed.key == scope.key) {
            let version = self.version(scope, listed.order).await?;
            if version.body.upload().is_some_and(|place| place.upload == upload) {
                return Some(version);
            }
        }
        None
    }

    async fn ask<Q: TypedQuery>(&self, route: Route<'_>, query: Q) -> Option<Q::Answer> {
        self.client.query(route, query, self.deadline).await.ok()
    }
}

fn route(scope: &KeyScope) -> Route<'_> {
    Route::Key(scope.bucket, scope.key.as_bytes())
}
