//! DELETE of an object, and of a static large object with its segments.

use std::collections::{BTreeSet, VecDeque};

use cairn_dialects::{Answer, Call, Refusal, Session};
use cairn_s3::large_object::Segment;
use cairn_s3::operation::{DeleteObject, DeleteObjectOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use http::{Method, StatusCode};

use super::manifest::segments_of;
use super::read::{Manifests, Reading};
use super::show_version;
use crate::bulk::Report;
use crate::format::Format;
use crate::limits::DELETED_SEGMENTS_MAX;
use crate::request::Request;
use crate::route::ObjectPath;

pub(super) async fn answer(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let output = delete(&request.session, path, request.query.nonempty("version-id")).await?;
    let mut answer = Answer::empty(StatusCode::NO_CONTENT);
    show_version(&mut answer, output.version_id.as_ref());
    Ok(answer)
}

/// Deletes an object or one of its versions. Unlike S3, fails with `NoSuchKey` if the object is missing.
pub(crate) async fn delete(
    session: &Session<'_>,
    path: &ObjectPath,
    version: Option<&str>,
) -> Result<DeleteObjectOutput, S3Error> {
    let call = Call::on_object(Method::DELETE, &path.container, &path.key);
    let call = match version {
        Some(version) => call.parameter("versionId", version),
        None => call.header("if-match", "*"),
    };
    session.run::<DeleteObject>(call).await.map_err(|error| match error.code {
        S3ErrorCode::PreconditionFailed => S3ErrorCode::NoSuchKey.into(),
        _ => error,
    })
}

/// Answers `?multipart-manifest=delete`. A manifest goes last, and stays if a segment has stayed. So a repeat of the
/// request finds the remaining segments.
pub(super) async fn with_segments(request: &Request<'_>, path: &ObjectPath) -> Result<Answer, Refusal> {
    let session = &request.session;
    let format = Format::of(request)?;
    let reading = Reading::of(request, path);
    let mut report = Report::default();
    match Contents::of(session, reading).await {
        Ok(Some(Contents { segments, mut manifests })) => {
            report.delete_objects(session, segments.into_iter().map(named).collect()).await;
            while let Some(nested) = manifests.pop().filter(|_| !report.has_failed()) {
                report.delete_objects(session, vec![named(nested)]).await;
            }
            if !report.has_failed() {
                let deleted = delete(session, path, reading.version).await;
                report.note(format!("/{path}"), deleted.map(drop).map_err(Refusal::from));
            }
        }
        Ok(None) => report.note(format!("/{path}"), Err(Refusal::bad_request("Not an SLO manifest"))),
        Err(refusal) if refusal.error.code.status() == StatusCode::NOT_FOUND => {
            report.note(String::new(), Err(refusal))
        }
        Err(refusal) => return Err(refusal),
    }
    Ok(report.answer(format))
}

fn named(path: ObjectPath) -> (String, ObjectPath) {
    (format!("/{path}"), path)
}

/// The objects that a static manifest names, directly or through other manifests.
#[derive(Default)]
struct Contents {
    segments: BTreeSet<ObjectPath>,
    /// Outer manifests come first.
    manifests: Vec<ObjectPath>,
}

impl Contents {
    /// Returns `None` unless the object is shown as a static large object.
    async fn of(session: &Session<'_>, reading: Reading<'_>) -> Result<Option<Self>, Refusal> {
        let Some(segments) = segments_of(session, reading).await? else { return Ok(None) };
        let mut contents = Self::default();
        let mut waiting = VecDeque::new();
        contents.add(segments, &mut waiting)?;
        while let Some(path) = waiting.pop_front() {
            match segments_of(session, Reading { path: &path, version: None, manifests: Manifests::Keep }).await {
                Ok(segments) => contents.add(segments.unwrap_or_default(), &mut waiting)?,
                Err(error) if error.code.status() == StatusCode::NOT_FOUND => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Some(contents))
    }

    fn add(&mut self, segments: Vec<Segment>, waiting: &mut VecDeque<ObjectPath>) -> Result<(), Refusal> {
        for segment in segments {
            let Segment::Object(segment) = segment else { continue };
            let path = ObjectPath { container: segment.bucket, key: segment.key };
            if !segment.is_static_manifest {
                self.segments.insert(path);
            } else if !self.manifests.contains(&path) {
                self.manifests.push(path.clone());
                waiting.push_back(path);
            }
        }
        if self.segments.len() + self.manifests.len() > DELETED_SEGMENTS_MAX {
            let message =
                format!("One request deletes {DELETED_SEGMENTS_MAX} segments at most. Delete nested manifests first.");
            return Err(Refusal::bad_request(message));
        }
        Ok(())
    }
}
