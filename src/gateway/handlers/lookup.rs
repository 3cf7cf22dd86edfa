//! Finds and changes the version that a request is about.

use cairn_catalog::command::VersionChange;
use cairn_catalog::query::BodyRange;
use cairn_catalog::reply::Published;
use cairn_catalog::rows::Nothing;
use cairn_objects::{ObjectRead, ReadRequest, UpdateRequest};
use cairn_s3::header::format_http_date;
use cairn_s3::operation::ObjectTarget;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{ObjectKey, VersionId};
use http::header::{HeaderName, HeaderValue, LAST_MODIFIED};

use super::rows::{shown_id, update_target};
use crate::pipeline::{AuthorisedBucket, Exchange, retry_on_bucket_change, version_target};

/// Finds a version that is not a delete marker, and decides whether the caller may read it.
///
/// # Errors
/// `NoSuchKey` or `NoSuchVersion`. A delete marker gives `MethodNotAllowed` if the request names its version id, and
/// `NoSuchKey` otherwise. Both errors have the header `x-amz-delete-marker`. `AccessDenied` if the caller may not read
/// the version, or if the version is missing and the caller may not list the bucket.
pub(super) async fn find_object(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    (key, version_id): (&ObjectKey, Option<VersionId>),
    body: BodyRange,
) -> Result<ObjectRead, S3Error> {
    let objects = exchange.gateway.objects();
    let request = ReadRequest { key: key.clone(), target: version_target(version_id), body };
    let found = retry_on_bucket_change!(bucket, |view| objects.open(&view, request.clone()));
    let error = match found {
        Ok(found) if !found.version().is_marker() => {
            bucket.admit(found.version())?;
            return Ok(found);
        }
        Ok(found) => marker_error(bucket, &found, key, version_id),
        Err(error) => with_key(error, key, version_id),
    };
    if is_absence(&error) {
        bucket.admit_absence()?;
    }
    Err(error)
}

/// Returns whether an error reveals that the object is missing or deleted.
fn is_absence(error: &S3Error) -> bool {
    matches!(error.code, S3ErrorCode::NoSuchKey | S3ErrorCode::NoSuchVersion | S3ErrorCode::MethodNotAllowed)
}

/// Like [`find_object`], but for callers that do not need the body.
pub(super) async fn find_version(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    object: &ObjectTarget,
) -> Result<ObjectRead, S3Error> {
    let body = BodyRange::Nothing(Nothing::default());
    find_object(exchange, bucket, (&object.key, object.version_id), body).await
}

/// Changes one attribute of a version, such as its tags, without creating a new version. Returns the changed version.
///
/// # Errors
/// `NoSuchKey`, `NoSuchVersion`; `MethodNotAllowed` for a delete marker; `AccessDenied` if an object lock forbids the
/// change.
pub(super) async fn update_version(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    object: &ObjectTarget,
    change: VersionChange,
) -> Result<Published, S3Error> {
    let objects = exchange.gateway.objects();
    let (key, target) = (object.key.clone(), update_target(object.version_id));
    let request = UpdateRequest { key, target, changes: vec![change], decided: None };
    let changed = retry_on_bucket_change!(bucket, |view| {
        let decided = bucket.decided(&object.key, object.version_id);
        objects.update(&view, UpdateRequest { decided, ..request.clone() })
    });
    changed.map_err(|error| with_key(error, &object.key, object.version_id))
}

/// Adds the object key to a "not found" error. If the request names a version, the code becomes `NoSuchVersion`. The
/// pipeline later adds the version id exactly as the client sent it.
fn with_key(error: S3Error, key: &ObjectKey, version_id: Option<VersionId>) -> S3Error {
    match (error.code, version_id) {
        (S3ErrorCode::NoSuchKey | S3ErrorCode::NoSuchVersion, Some(_)) => {
            S3Error::new(S3ErrorCode::NoSuchVersion).element("Key", key.as_str())
        }
        (S3ErrorCode::NoSuchKey, None) => error.element("Key", key.as_str()),
        _ => error,
    }
}

fn marker_error(bucket: &AuthorisedBucket, found: &ObjectRead, key: &ObjectKey, asked: Option<VersionId>) -> S3Error {
    let version = found.version();
    let error = match asked {
        None => S3Error::new(S3ErrorCode::NoSuchKey).element("Key", key.as_str()),
        Some(_) => {
            let error = S3Error::method_not_allowed("GET", "DeleteMarker", "DELETE");
            match HeaderValue::try_from(format_http_date(version.last_modified())) {
                Ok(date) => error.header(LAST_MODIFIED, date),
                Err(_) => error,
            }
        }
    };
    let error = error.header(HeaderName::from_static("x-amz-delete-marker"), HeaderValue::from_static("true"));
    let id = shown_id(bucket.bucket(), version.id()).and_then(|id| HeaderValue::try_from(id.to_string()).ok());
    match id {
        Some(id) => error.header(HeaderName::from_static("x-amz-version-id"), id),
        None => error,
    }
}
