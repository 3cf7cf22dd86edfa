//! Finds the objects that unreadable blobs belong to.
//!
//! Each run (list of blobs) has a label: the bucket and key that the run was written for, and the run's id. The label's
//! key is nearly always the object's present key. After a rename it is an earlier key, and only a search of the whole
//! bucket finds the object. If that search takes too long, the report shows the earlier key.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_catalog::command::{BucketScope, KeyScope};
use cairn_catalog::query::{
    BodyRange, FindBucket, GetUpload, ListPosition, ListVersions, ListedVersion, LookupTarget, LookupVersion,
    PagedList, RunBlobs, TypedQuery,
};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::Holder;
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::Instant;
use cairn_types::{BlobId, BucketId, ConfigVersion, Label, ObjectKey, RunId, ShardId, UploadId, VersionId};

use super::RunBlob;
use crate::error::{CollectError, ShardStep};
use crate::limits::{RENAMED_SEARCH_TIME, VERSIONS_SEARCHED_MAX};
use crate::round::Round;

/// The highest possible version of a bucket's configuration. A shard refuses a query whose configuration version is
/// outdated. These lookups do not depend on the configuration, so they send a version that is never outdated.
const ANY_CONFIGURATION: ConfigVersion = ConfigVersion(u64::MAX);

/// A version or an open upload with a blob that cannot be read.
#[derive(Clone, Default, Debug)]
pub struct LostObject {
    /// Empty for the namespace that all accounts share.
    pub namespace: String,
    pub bucket: String,
    pub key: ObjectKey,
    /// If `version` and `upload` are both `None`, the object was renamed, and `key` is an earlier key.
    pub version: Option<VersionId>,
    /// Set instead of `version` if the blob belongs to a part of an open upload.
    pub upload: Option<UploadId>,
    /// Set only for a renamed object whose present key is unknown. The run id distinguishes objects with the same
    /// earlier key.
    pub run: Option<RunId>,
}

/// Returns the objects that use these blobs. Objects that were deleted meanwhile are left out.
pub(super) async fn objects_of(round: &Round, blobs: &[RunBlob]) -> Result<Vec<LostObject>, CollectError> {
    let mut buckets: BTreeMap<BucketId, BTreeSet<Label>> = BTreeMap::new();
    for RunBlob { label, .. } in blobs {
        buckets.entry(label.bucket).or_default().insert(label.clone());
    }
    let blobs = blobs.iter().map(|blob| blob.place.blob).collect();
    let (began, mut lost) = (round.core.context.clock.now(), Vec::new());
    for (bucket, runs) in buckets {
        lost.extend(BucketSearch { round, began, bucket, blobs: &blobs, runs, lost: Vec::new() }.run().await?);
    }
    Ok(lost)
}

struct BucketSearch<'a> {
    round: &'a Round,
    /// Time at which the search of the first bucket began.
    began: Instant,
    bucket: BucketId,
    blobs: &'a BTreeSet<BlobId>,
    /// The runs whose objects are still to be found.
    runs: BTreeSet<Label>,
    lost: Vec<LostObject>,
}

impl BucketSearch<'_> {
    async fn run(mut self) -> Result<Vec<LostObject>, CollectError> {
        let find = FindBucket { bucket: self.bucket, ..FindBucket::default() };
        let Some(found) = self.ask(ShardId::ROOT, find).await? else { return Ok(Vec::new()) };
        let keys: BTreeSet<ObjectKey> = self.runs.iter().map(|label| label.key.clone()).collect();
        for key in &keys {
            self.search_versions(Some(key)).await?;
        }
        for label in self.runs.clone() {
            self.check_holder(label).await?;
        }
        self.search_versions(None).await?;
        let (namespace, bucket) = (found.row.namespace, found.row.name.to_string());
        let name = |object| LostObject { namespace: namespace.clone(), bucket: bucket.clone(), ..object };
        Ok(self.lost.into_iter().map(name).collect())
    }

    /// Goes through the versions of one key, or of all keys, until all runs are found. A search of all keys also ends
    /// when its time is up.
    async fn search_versions(&mut self, only: Option<&ObjectKey>) -> Result<(), CollectError> {
        let mut list = PagedList {
            scope: BucketScope { bucket: self.bucket, config_version: ANY_CONFIGURATION },
            prefix: only.map(|key| Bytes::copy_from_slice(key.as_bytes())).unwrap_or_default(),
            max: VERSIONS_SEARCHED_MAX,
            ..PagedList::default()
        };
        while !self.runs.is_empty() {
            if only.is_none() && self.is_time_up() {
                let labels = std::mem::take(&mut self.runs).into_iter();
                let renamed = |Label { key, run, .. }| LostObject { key, run: Some(run), ..LostObject::default() };
                self.lost.extend(labels.map(renamed));
                break;
            }
            let query = ListVersions { list: list.clone(), ..ListVersions::default() };
            let Some(page) = self.ask_about(&list.first_key(), query).await? else { break };
            for version in page.entries {
                if only.is_some_and(|key| *key != version.key) {
                    return Ok(());
                }
                self.check_version(version).await?;
            }
            list.after = match (page.ended, page.shard_end) {
                (false, _) => page.covered_to,
                (true, Some(key)) => ListPosition::FromKey(key),
                (true, None) => break,
            };
        }
        Ok(())
    }

    fn is_time_up(&self) -> bool {
        let now = self.round.core.context.clock.now();
        now >= self.began + RENAMED_SEARCH_TIME || now + RENAMED_SEARCH_TIME >= self.round.deadline
    }

    /// Adds `version` to `self.lost` if it uses an unreadable blob, and removes the run of that blob from `self.runs`.
    async fn check_version(&mut self, version: ListedVersion) -> Result<(), CollectError> {
        let id = version.id();
        let ListedVersion { key, order, .. } = version;
        let (mut offset, mut is_lost) = (0, false);
        loop {
            let (target, body) = (LookupTarget::Exact(order), BodyRange::From(offset));
            let query = LookupVersion { scope: self.scope(&key), target, body, ..LookupVersion::default() };
            let Some(found) = self.ask_about(key.as_bytes(), query).await? else { return Ok(()) };
            offset = found.stretches.last().map_or(found.stored_length, |last| last.offset + last.length);
            for stretch in found.stretches {
                if stretch.blobs.iter().any(|place| self.blobs.contains(&place.blob)) {
                    let key = stretch.label.unwrap_or_else(|| key.clone());
                    is_lost |= self.runs.remove(&Label { bucket: self.bucket, key, run: stretch.run });
                }
            }
            if offset >= found.stored_length {
                break;
            }
        }
        if is_lost {
            self.lost.push(LostObject { key, version: Some(id), ..LostObject::default() });
        }
        Ok(())
    }

    /// Removes the run from `self.runs` if searching the versions for it would be useless. That is so if the run is
    /// gone, is garbage, or belongs to an open multipart upload. Adds such an upload to `self.lost`.
    async fn check_holder(&mut self, label: Label) -> Result<(), CollectError> {
        let key = label.key.as_bytes();
        let query = RunBlobs { label: label.clone(), ..RunBlobs::default() };
        if let Some(page) = self.ask_about(key, query).await? {
            match page.run.holder {
                Holder::Version(_) => return Ok(()),
                Holder::Garbage(_) => {}
                Holder::Part(part) => {
                    let query =
                        GetUpload { scope: self.scope(&label.key), upload: part.upload, ..GetUpload::default() };
                    // If the upload is not open, it might have been completed, so keep searching the versions.
                    if self.ask_about(key, query).await?.is_none() {
                        return Ok(());
                    }
                    self.lost.push(LostObject {
                        key: label.key.clone(),
                        upload: Some(part.upload),
                        ..LostObject::default()
                    });
                }
            }
        }
        self.runs.remove(&label);
        Ok(())
    }

    fn scope(&self, key: &ObjectKey) -> KeyScope {
        KeyScope { bucket: self.bucket, key: key.clone(), config_version: ANY_CONFIGURATION, requester: None }
    }

    async fn ask_about<Q: TypedQuery>(&self, key: &[u8], query: Q) -> Result<Option<Q::Answer>, CollectError> {
        let shard = self.round.core.client.shard_of(Route::Key(self.bucket, key), self.round.call_deadline()).await;
        self.ask(shard.map_err(CollectError::Maps)?, query).await
    }

    /// Returns `None` if the bucket, run, version or upload does not exist.
    async fn ask<Q: TypedQuery>(&self, shard: ShardId, query: Q) -> Result<Option<Q::Answer>, CollectError> {
        match self.round.ask(shard, ShardStep::NameObjects, query).await {
            Ok(answered) => Ok(Some(answered.answer)),
            Err(CollectError::Shard { source: MetadataError::Refused(refusal), .. }) if is_gone(&refusal) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

fn is_gone(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::NoSuchBucket
            | Refusal::BucketSealed(_)
            | Refusal::NoSuchKey
            | Refusal::NoSuchVersion
            | Refusal::NoSuchUpload
    )
}
