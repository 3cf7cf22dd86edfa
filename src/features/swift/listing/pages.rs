//! Reads one page of a listing from the gateway.

use std::sync::atomic::{AtomicUsize, Ordering};

use cairn_dialects::{Call, Session};
use cairn_s3::limits::LIST_ENTRIES_MAX;
use cairn_s3::operation::{
    BucketEntry, ListBuckets, ListObjectVersions, ListObjectsV2, ListObjectsV2Output, PageStart, VersionEntry,
    VersionListEntry,
};
use cairn_s3::response::ListEntry;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketName;
use http::Method;

use super::entry::Entry;
use super::{Listed, Selection};
use crate::format::Format;
use crate::limits::PASSED_FOLDERS_MAX;

pub(super) struct Pages<'a> {
    pub(super) session: &'a Session<'a>,
    pub(super) listed: Listed<'a>,
    pub(super) selection: &'a Selection,
    pub(super) format: Format,
    /// The folders without an object that a listing by `path` has passed.
    pub(super) passed_folders: AtomicUsize,
}

/// A page begins after this entry.
#[derive(PartialEq)]
pub(super) struct Position {
    pub(super) name: String,
    pub(super) version: Option<String>,
}

pub(super) struct Page {
    pub(super) entries: Vec<Entry>,
    /// `None` at the end of the listing.
    pub(super) next: Option<Position>,
}

impl Position {
    fn after(name: &str) -> Self {
        Self { name: name.to_owned(), version: None }
    }
}

impl Pages<'_> {
    pub(super) async fn read(&self, from: &Position, wanted: usize) -> Result<Page, S3Error> {
        // With a delimiter, the first entry can repeat the last one of the page before.
        let count =
            (wanted + usize::from(self.selection.delimiter.is_some())).min(LIST_ENTRIES_MAX as usize).to_string();
        let page = match self.listed {
            Listed::Containers => self.containers(from, wanted).await?,
            Listed::Objects(bucket) => self.objects(bucket, from, &count).await?,
            Listed::Versions(bucket) => self.versions(bucket, from, &count).await?,
        };
        if wanted > 0 && page.next.as_ref() == Some(from) {
            return Err(S3Error::with_message(S3ErrorCode::ServiceUnavailable, "The listing makes no progress."));
        }
        Ok(page)
    }

    fn scoped(&self, call: Call) -> Call {
        call.parameter("prefix", &self.selection.prefix)
            .optional_parameter("delimiter", self.selection.delimiter.as_deref())
    }

    async fn containers(&self, from: &Position, wanted: usize) -> Result<Page, S3Error> {
        let call = Call::on_service(Method::GET).parameter("prefix", &self.selection.prefix);
        let listed = self.session.run_with(call, |list: &mut ListBuckets| {
            list.position = Some(PageStart::AfterKey(from.name.clone()));
            list.max_buckets = wanted.clamp(1, LIST_ENTRIES_MAX as usize) as u32;
            list.with_details = self.format != Format::Plain;
        });
        let output = listed.await?.output;
        let next =
            output.buckets.last().filter(|_| output.is_truncated).map(|last| Position::after(last.name.as_str()));
        Ok(Page { entries: output.buckets.into_iter().map(|bucket| self.container_entry(bucket)).collect(), next })
    }

    fn container_entry(&self, bucket: BucketEntry) -> Entry {
        let Selection { prefix, delimiter, .. } = self.selection;
        let name = bucket.name.as_str();
        let end =
            delimiter.as_ref().and_then(|delimiter| Some(name.get(prefix.len()..)?.find(delimiter)? + delimiter.len()));
        match end {
            Some(end) => Entry::Prefix(name[..prefix.len() + end].to_owned()),
            None => Entry::Container(bucket),
        }
    }

    async fn objects(&self, bucket: &BucketName, from: &Position, count: &str) -> Result<Page, S3Error> {
        let call = self.scoped(objects_call(bucket, count)).parameter("start-after", &from.name);
        let output = self.list_objects(call).await?;
        let last = output.entries.last().map(|entry| match entry {
            ListEntry::Object(object) => object.key.as_str(),
            ListEntry::CommonPrefix(prefix) => prefix.as_str(),
        });
        let resume = output.resume.as_ref().map(PageStart::as_str).or(last).unwrap_or(&from.name);
        let next = output.is_truncated.then(|| Position::after(resume));
        let mut entries = Vec::with_capacity(output.entries.len());
        for entry in output.entries {
            match entry {
                ListEntry::Object(object) if self.selection.is_folder && object.key == self.selection.prefix => {}
                ListEntry::Object(object) => entries.push(Entry::Object(object)),
                ListEntry::CommonPrefix(prefix) if !self.selection.is_folder => entries.push(Entry::Prefix(prefix)),
                ListEntry::CommonPrefix(prefix) if self.selection.has_ended_at(&prefix) => {
                    return Ok(Page { entries, next: None });
                }
                ListEntry::CommonPrefix(prefix) if prefix > from.name => {
                    entries.extend(self.folder_object(bucket, &prefix).await?);
                }
                ListEntry::CommonPrefix(_) => {}
            }
        }
        Ok(Page { entries, next })
    }

    /// Finds the object that stands for a folder, such as `photos/`. A listing by `path` shows only such folders.
    async fn folder_object(&self, bucket: &BucketName, name: &str) -> Result<Option<Entry>, S3Error> {
        let output = self.list_objects(objects_call(bucket, "1").parameter("prefix", name)).await?;
        match output.entries.into_iter().next() {
            Some(ListEntry::Object(object)) if object.key == name => Ok(Some(Entry::Object(object))),
            _ if self.passed_folders.fetch_add(1, Ordering::Relaxed) < PASSED_FOLDERS_MAX => Ok(None),
            _ => {
                let message = format!("A listing by path passes {PASSED_FOLDERS_MAX} folders at most. Use delimiter.");
                Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
            }
        }
    }

    async fn list_objects(&self, call: Call) -> Result<ListObjectsV2Output, S3Error> {
        let listed = self.session.run_with(call, |list: &mut ListObjectsV2| list.scope.with_content_type = true);
        Ok(listed.await?.output)
    }

    async fn versions(&self, bucket: &BucketName, from: &Position, count: &str) -> Result<Page, S3Error> {
        let call = self
            .scoped(Call::on_bucket(Method::GET, bucket).parameter("versions", "").parameter("max-keys", count))
            .parameter("key-marker", &from.name)
            .optional_parameter("version-id-marker", from.version.as_deref());
        let listed = self.session.run_with(call, |list: &mut ListObjectVersions| list.scope.with_content_type = true);
        let output = listed.await?.output;
        let to_entry = |entry| match entry {
            VersionListEntry::Version(version) => Entry::Version(version),
            VersionListEntry::CommonPrefix(prefix) => Entry::Prefix(prefix),
        };
        let entries: Vec<Entry> = output.entries.into_iter().map(to_entry).collect();
        let last_id = match entries.last() {
            Some(Entry::Version(
                VersionEntry::Object { version_id, .. } | VersionEntry::DeleteMarker { version_id, .. },
            )) => Some(output.next_id.as_ref().unwrap_or(version_id).to_string()),
            _ => None,
        };
        let next = match (&output.passed, entries.last()) {
            (Some(passed), _) => Position::after(passed.as_str()),
            (None, Some(last)) => Position { name: last.name().to_owned(), version: last_id },
            (None, None) => Position { name: from.name.clone(), version: from.version.clone() },
        };
        Ok(Page { entries, next: output.is_truncated.then_some(next) })
    }
}

fn objects_call(bucket: &BucketName, count: &str) -> Call {
    Call::on_bucket(Method::GET, bucket).parameter("list-type", "2").parameter("max-keys", count)
}
