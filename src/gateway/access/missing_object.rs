//! The errors for an object that is missing or deleted.

use cairn_model::buckets::Bucket;
use cairn_objects::OpenVersion;
use cairn_s3::header::format_http_date;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{ObjectKey, VersionId};
use http::header::{HeaderName, HeaderValue, LAST_MODIFIED};

/// Returns whether an error reveals that the object is missing or deleted.
pub(super) fn reveals_absence(error: &S3Error) -> bool {
    matches!(error.code, S3ErrorCode::NoSuchKey | S3ErrorCode::NoSuchVersion | S3ErrorCode::MethodNotAllowed)
}

/// Adds the object key to a "not found" error. If the request names a version, the code becomes `NoSuchVersion`.
pub(crate) fn name_missing_key(error: S3Error, key: &ObjectKey, version_id: Option<VersionId>) -> S3Error {
    match (error.code, version_id) {
        (S3ErrorCode::NoSuchKey | S3ErrorCode::NoSuchVersion, Some(_)) => {
            S3Error::new(S3ErrorCode::NoSuchVersion).element("Key", key.as_str())
        }
        (S3ErrorCode::NoSuchKey, None) => error.element("Key", key.as_str()),
        _ => error,
    }
}

/// Returns the error for a lookup that found a delete marker: `MethodNotAllowed` if the request names the marker's
/// version id, and otherwise `NoSuchKey`.
pub(super) fn marker_error(
    bucket: &Bucket,
    marker: &OpenVersion,
    key: &ObjectKey,
    version_id: Option<VersionId>,
) -> S3Error {
    let version = marker.version();
    let error = match version_id {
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
    let id = bucket.shown_id(version.id()).and_then(|id| HeaderValue::try_from(id.to_string()).ok());
    match id {
        Some(id) => error.header(HeaderName::from_static("x-amz-version-id"), id),
        None => error,
    }
}
