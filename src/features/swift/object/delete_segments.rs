//! `DELETE ?multipart-manifest=delete`: deletes a static large object with its segments.
//!
//! # Invariants
//! The manifest goes first, so a delete that a policy or a lock refuses leaves the object whole. A segment goes only if
//! it still has the ETag that the manifest names, and no remaining version of the key names it.

use std::collections::{BTreeSet, VecDeque};

use cairn_dialects::{Answer, Call, Refusal, Session};
use cairn_s3::large_object::{LargeObject, Segment, without_part_count};
use cairn_s3::operation::{ListObjectVersions, VersionEntry, VersionListEntry};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;
use http::{Method, StatusCode};

use super::delete::{delete, delete_matching};
use super::manifest::segments_of;
use super::read::{Manifests, Reading};
use crate::bulk::Report;
use crate::format::Format;
use crate::limits::{COMPARED_VERSIONS_MAX, DELETED_SEGMENTS_MAX};
use crate::request::Request;
use crate::route::ObjectPath;

pub(super) async fn answer(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let session = &request.session;
    let format = Format::of(request)?;
    let reading = Reading::of(request, path);
    let mut report = Report::default();
    let mut contents = match Contents::of(session, reading).await {
        Ok(Some(contents)) => contents,
        Err(error) if !is_missing(&error) => return Err(error.into()),
        other => {
            let refusal = other.err().map_or_else(|| Refusal::bad_request("Not an SLO manifest"), Refusal::from);
            report.note(format!("/{path}"), Err(refusal));
            return Ok(report.answer(format));
        }
    };
    let deleted = delete(session, path, reading.version).await?;
    report.note(format!("/{path}"), Ok(()));
    if deleted.version_id.is_some()
        && let Err(error) = contents.spare_other_versions(session, path).await
    {
        report.give_up(error.code.status(), format!("The segments were kept. {}", error.message));
    }
    // A nested manifest that cannot be deleted keeps its segments too.
    for batch in contents.manifests.into_iter().map(|nested| vec![nested]).chain([Vec::from_iter(contents.segments)]) {
        if !report.has_failed() {
            report.delete_all(batch.iter().map(|one| (format!("/{}", one.path), one.delete(session))).collect()).await;
        }
    }
    Ok(report.answer(format))
}

fn is_missing(error: &S3Error) -> bool {
    error.code.status() == StatusCode::NOT_FOUND
}

/// An object as a manifest names it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Named {
    path: ObjectPath,
    /// Its ETag, without the number of parts.
    hash: String,
}

impl Named {
    /// Returns the whole ETag. Fails with `NoSuchKey` if another object has taken the name.
    async fn etag(&self, session: &Session<'_>) -> Result<ETag, S3Error> {
        let found = Reading { path: &self.path, version: None, manifests: Manifests::Follow }.head(session).await?;
        let etag = found.facts.etag;
        if without_part_count(&etag) == self.hash { Ok(etag) } else { Err(S3ErrorCode::NoSuchKey.into()) }
    }

    async fn delete(&self, session: &Session<'_>) -> Result<(), S3Error> {
        let etag = Box::pin(self.etag(session)).await?;
        Box::pin(delete_matching(session, &self.path, &etag.quoted())).await.map(drop)
    }
}

/// The objects that a static manifest names, directly or through other manifests.
#[derive(Default)]
struct Contents {
    segments: BTreeSet<Named>,
    /// Outer manifests come first.
    manifests: Vec<Named>,
}

impl Contents {
    /// Returns `None` unless the object is shown as a static large object.
    async fn of(session: &Session<'_>, reading: Reading<'_>) -> Result<Option<Self>, S3Error> {
        let Some(segments) = segments_of(session, reading).await? else { return Ok(None) };
        let mut contents = Self::default();
        let mut waiting = VecDeque::new();
        contents.add(segments, &mut waiting)?;
        while let Some(nested) = waiting.pop_front() {
            let read = async {
                nested.etag(session).await?;
                segments_of(session, Reading { path: &nested.path, version: None, manifests: Manifests::Keep }).await
            };
            match read.await {
                Ok(segments) => contents.add(segments.unwrap_or_default(), &mut waiting)?,
                Err(error) if is_missing(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Some(contents))
    }

    fn add(&mut self, segments: Vec<Segment>, waiting: &mut VecDeque<Named>) -> Result<(), S3Error> {
        for segment in segments {
            let Segment::Object(segment) = segment else { continue };
            let named = Named { path: ObjectPath { container: segment.bucket, key: segment.key }, hash: segment.hash };
            if !segment.is_static_manifest {
                self.segments.insert(named);
            } else if !self.manifests.contains(&named) {
                self.manifests.push(named.clone());
                waiting.push_back(named);
            }
        }
        if self.segments.len() + self.manifests.len() <= DELETED_SEGMENTS_MAX {
            return Ok(());
        }
        let message =
            format!("One request deletes {DELETED_SEGMENTS_MAX} segments at most. Delete nested manifests first.");
        Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
    }

    /// Leaves out the objects that the remaining versions of `path` name. A POST makes a version with the same segments.
    async fn spare_other_versions(&mut self, session: &Session<'_>, path: &ObjectPath) -> Result<(), S3Error> {
        for (version, kind) in manifest_versions(session, path).await? {
            if let LargeObject::Dynamic { container, prefix } = kind {
                let is_outside =
                    |one: &Named| one.path.container != container || !one.path.key.as_str().starts_with(&prefix);
                self.segments.retain(is_outside);
                continue;
            }
            let reading = Reading { path, version: Some(&version), manifests: Manifests::Keep };
            let Some(other) = Self::of(session, reading).await? else { continue };
            self.segments.retain(|segment| !other.segments.contains(segment));
            self.manifests.retain(|manifest| !other.manifests.contains(manifest));
        }
        Ok(())
    }
}

/// Returns the id and the kind of each version of `path` that is a manifest.
async fn manifest_versions(session: &Session<'_>, path: &ObjectPath) -> Result<Vec<(String, LargeObject)>, S3Error> {
    let call = Call::on_bucket(Method::GET, &path.container)
        .parameter("versions", "")
        .parameter("prefix", path.key.as_str())
        .parameter("max-keys", &(COMPARED_VERSIONS_MAX + 1).to_string());
    let listed = session.run_with(call, |list: &mut ListObjectVersions| list.scope.with_content_type = true);
    let output = listed.await?.output;
    let mut versions = Vec::new();
    for entry in output.entries {
        match entry {
            VersionListEntry::Version(VersionEntry::Object { version_id, object, .. })
                if object.key == path.key.as_str() =>
            {
                versions.extend(object.large.map(|manifest| (version_id.to_string(), manifest.object)));
            }
            VersionListEntry::Version(VersionEntry::DeleteMarker { key, .. }) if key == path.key.as_str() => {}
            // The key itself is listed before all longer ones.
            _ => return Ok(versions),
        }
    }
    if !output.is_truncated {
        return Ok(versions);
    }
    let message = format!("The object has more than {COMPARED_VERSIONS_MAX} other versions, which could name them.");
    Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
}
