//! A bucket on an S3 remote as a source.

use std::sync::atomic::{AtomicI64, Ordering};

use cairn_remotes::{
    CallError, Download, Extent, Fault, ListQuery, Listed, ObjectHead, ObjectName, RemoteBucket, Remotes, Retry,
    Versions,
};
use cairn_runtime::boxed;
use cairn_s3::acl::AccessControlPolicy;
use cairn_types::s3::Retention;

use crate::address::S3Address;
use crate::error::SourceError;
use crate::source::{Abilities, Cursor, Entry, EntryKind, Opened, Page, Source, body_of};

pub(crate) struct S3Source {
    remotes: Remotes,
    address: S3Address,
    clock_offset: AtomicI64,
}

impl S3Source {
    pub(crate) fn new(remotes: Remotes, address: S3Address) -> Self {
        Self { remotes, address, clock_offset: AtomicI64::new(0) }
    }

    /// Looks the remote up for each call, because its endpoint and keys can change.
    async fn bucket(&self) -> Result<RemoteBucket, SourceError> {
        let bucket = self.remotes.bucket(&self.address.remote, &self.address.bucket).await?;
        Ok(bucket.with_retry(Retry::UnlessThrottled).with_loop_mark().pinned_to(self.address.pin.as_ref()))
    }
}

impl Source for S3Source {
    fn abilities(&self) -> Abilities {
        Abilities { seeks: true, ranges: true }
    }

    #[boxed]
    async fn list(&self, query: ListQuery<'_>, cursor: Option<Cursor>) -> Result<Page, SourceError> {
        let cursor = if let Some(Cursor::S3(own)) = cursor { Some(*own) } else { None };
        let bucket = self.bucket().await?;
        let page = bucket.list(query, cursor).await.map_err(failed_listing)?;
        self.clock_offset.store(bucket.clock_offset_millis(), Ordering::Relaxed);
        let next = page.next.map(|next| Cursor::S3(Box::new(next)));
        Ok(Page { entries: page.entries.into_iter().map(entry).collect(), prefixes: page.prefixes, next })
    }

    #[boxed]
    async fn versions_of(&self, key: &str, versions: Versions) -> Result<Vec<Entry>, SourceError> {
        let bucket = self.bucket().await?;
        let listed = bucket.versions_of(key, versions).await.map_err(failed_listing)?;
        self.clock_offset.store(bucket.clock_offset_millis(), Ordering::Relaxed);
        Ok(listed.into_iter().map(entry).collect())
    }

    #[boxed]
    async fn head(&self, name: ObjectName<'_>) -> Result<ObjectHead, SourceError> {
        let bucket = self.bucket().await?;
        explain(&bucket, name, bucket.head(name).await).await
    }

    #[boxed]
    async fn open(&self, entry: &Entry, extent: Extent) -> Result<Opened, SourceError> {
        let (bucket, name) = (self.bucket().await?, entry.name()?);
        let Download { head, range, part_checksum, body } =
            explain(&bucket, name, bucket.get(name, extent, &entry.etag).await).await?;
        // Not every server obeys `If-Match`.
        let is_same = (entry.etag.is_empty() || head.etag.eq_ignore_ascii_case(&entry.etag))
            && entry.size.is_none_or(|size| head.size == Some(size))
            && entry.version_id.as_ref().is_none_or(|id| *id == head.version_id);
        if !is_same {
            return Err(SourceError::Changed);
        }
        Ok(Opened { head, part_checksum, body: body_of(body, Some(range.end - range.start)), range: Some(range) })
    }

    #[boxed]
    async fn tags(&self, entry: &Entry) -> Result<Vec<(String, String)>, SourceError> {
        let (bucket, name) = (self.bucket().await?, entry.name()?);
        explain_attribute(&bucket, name, "tags", bucket.tags(name).await).await
    }

    #[boxed]
    async fn acl(&self, entry: &Entry) -> Result<Option<AccessControlPolicy>, SourceError> {
        let (bucket, name) = (self.bucket().await?, entry.name()?);
        explain(&bucket, name, bucket.acl(name).await).await.map(Some)
    }

    #[boxed]
    async fn retention(&self, entry: &Entry) -> Result<Option<Retention>, SourceError> {
        let (bucket, name) = (self.bucket().await?, entry.name()?);
        explain_attribute(&bucket, name, "retention", bucket.retention(name).await).await
    }

    #[boxed]
    async fn legal_hold(&self, entry: &Entry) -> Result<bool, SourceError> {
        let (bucket, name) = (self.bucket().await?, entry.name()?);
        explain_attribute(&bucket, name, "legal hold", bucket.legal_hold(name).await).await
    }

    #[boxed]
    async fn hides_nested_keys(&self) -> Result<bool, SourceError> {
        self.bucket().await?.is_minio().await.map_err(failed_listing)
    }

    fn clock_offset_millis(&self) -> i64 {
        self.clock_offset.load(Ordering::Relaxed)
    }
}

fn entry(listed: Listed) -> Entry {
    let Listed { key, version_id, is_latest, is_marker, size, etag, modified, class, .. } = listed;
    let kind = if is_marker { EntryKind::DeleteMarker } else { EntryKind::Object };
    Entry {
        key,
        kind,
        version_id,
        is_latest,
        size: Some(size),
        modified: Some(modified),
        etag,
        class,
        ..Entry::default()
    }
}

/// A listing that is refused says nothing about any object.
fn failed_listing(error: CallError) -> SourceError {
    match error.fault() {
        Fault::Missing | Fault::Changed | Fault::Refused => SourceError::Unavailable(error.to_string()),
        Fault::Unavailable | Fault::Throttled | Fault::BadListing => error.into(),
    }
}

/// Works like [`explain`], and tells a missing right from a missing feature.
async fn explain_attribute<T>(
    bucket: &RemoteBucket,
    name: ObjectName<'_>,
    attribute: &'static str,
    result: Result<T, CallError>,
) -> Result<T, SourceError> {
    let is_denied = result.as_ref().is_err_and(|error| error.has_code("AccessDenied"));
    match explain(bucket, name, result).await {
        Err(SourceError::Refused(_)) if is_denied => Err(SourceError::Hidden(attribute)),
        explained => explained,
    }
}

/// Finds out whether a refusal concerns only this object, and names the usual reasons.
async fn explain<T>(
    bucket: &RemoteBucket,
    name: ObjectName<'_>,
    result: Result<T, CallError>,
) -> Result<T, SourceError> {
    let error = match result {
        Err(error) if error.fault() == Fault::Refused => error,
        other => return Ok(other?),
    };
    let reason = if error.has_code("InvalidObjectState") {
        "the object is archived: restore it at the source".to_owned()
    } else if error.has_status(400) && error.to_string().to_ascii_lowercase().contains("server side encryption") {
        "the object is encrypted with a customer's key (SSE-C)".to_owned()
    } else {
        // A key that has lost all its rights gets the same `AccessDenied`.
        let listed = bucket.versions_of(name.key, Versions::Current).await.map_err(failed_listing)?;
        // AWS also denies a missing object to a key that may list only a prefix.
        if listed.is_empty() && name.version_id.is_none() {
            return Err(SourceError::Missing);
        }
        format!("the source refuses the object: {error}")
    };
    Err(SourceError::Refused(reason))
}
