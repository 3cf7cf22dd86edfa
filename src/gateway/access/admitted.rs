//! Finds the version that a request is about, and decides whether the caller may access that version.

use std::ops::Deref;

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_encryption::SealingKey;
use cairn_objects::{OpenVersion, ReadRequest};
use cairn_s3::header::format_http_date;
use cairn_s3::operation::ObjectTarget;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{ObjectKey, VersionId};
use http::header::{HeaderName, HeaderValue, LAST_MODIFIED};

use super::authorised_bucket::{AuthorisedBucket, retry_on_bucket_change};
use super::right::Right;
use super::ruling::TargetState;
use crate::buckets::Bucket;
use crate::request::{Answer, CallFailure, Reply};

/// A version for which access was decided. Only [`AuthorisedBucket::find_object`] and
/// [`AuthorisedBucket::find_part`] make one.
pub(crate) struct Admitted(OpenVersion);

/// A reply about an [`Admitted`] version. An operation that postpones its access decision must return this type.
pub(crate) struct AdmittedReply<T>(Reply<T>);

impl Admitted {
    /// Allows a reply about this version to be sent.
    #[allow(clippy::unused_self, reason = "`self` is the proof that access was decided")]
    pub(crate) fn show<T>(&self, reply: impl Into<Reply<T>>) -> AdmittedReply<T> {
        AdmittedReply(reply.into())
    }

    /// Adds the data key of an encrypted version, so that its bytes and checksums can be read.
    pub(crate) fn with_key(self, key: Option<SealingKey>) -> Result<Self, S3Error> {
        self.0.unlocked(key).map(Self).map_err(|error| CallFailure::from(error).into_s3_error())
    }
}

impl Deref for Admitted {
    type Target = OpenVersion;

    fn deref(&self) -> &OpenVersion {
        &self.0
    }
}

impl<T> From<AdmittedReply<T>> for Answer {
    fn from(reply: AdmittedReply<T>) -> Self {
        reply.0.into()
    }
}

impl AuthorisedBucket {
    /// Finds a version that is not a delete marker. The access check depends on the operation's kind of access:
    /// - `DecidedWhenFound`: decides whether the caller has the request's rights on the version.
    /// - `DecidedFirst`: checks nothing. The object may have been replaced since access was decided. To detect this, an
    ///   operation can compare the version with [`Self::checked_version`], as RenameObject does.
    ///
    /// # Errors
    /// `NoSuchKey` or `NoSuchVersion`. A delete marker gives `MethodNotAllowed` if the request names its version id,
    /// and `NoSuchKey` otherwise. Both errors have the header `x-amz-delete-marker`. `AccessDenied` if the caller lacks
    /// a right on the version, or if the version is missing and the caller may not list the bucket.
    pub(crate) async fn find_object(
        &mut self,
        key: &ObjectKey,
        version_id: Option<VersionId>,
        body: BodyRange,
    ) -> Result<Admitted, S3Error> {
        let request = ReadRequest { key: key.clone(), target: LookupTarget::from(version_id), body };
        let found = retry_on_bucket_change!(self, |view| self.objects().open(&view, request.clone()));
        let error = match found {
            Ok(found) if !found.version().is_marker() => {
                self.admit(found.version())?;
                return Ok(Admitted(found));
            }
            Ok(marker) => marker_error(self.configuration(), &marker, key, version_id),
            Err(error) => name_missing_key(error, key, version_id),
        };
        if is_absence(&error) {
            self.admit_absence()?;
        }
        Err(error)
    }

    /// Finds a version like [`Self::find_object`], for an operation that does not read the version's bytes.
    pub(crate) async fn find_version(&mut self, object: &ObjectTarget) -> Result<Admitted, S3Error> {
        self.find_object(&object.key, object.version_id, BodyRange::Nothing).await
    }

    /// Finds a part of an upload, and decides whether the caller may read the part. The necessary rights depend on the
    /// upload, so `rights_on` names them after the lookup. Its argument is `None` if the upload is missing.
    ///
    /// # Errors
    /// `AccessDenied`, also for a missing upload. `NoSuchUpload` only if the caller has the rights.
    pub(crate) async fn find_part(
        &mut self,
        request: ReadRequest,
        rights_on: impl FnOnce(&Self, Option<&OpenVersion>) -> Vec<Right>,
    ) -> Result<Admitted, S3Error> {
        // If the shard returns the part or `NoSuchUpload`, it has accepted the cached configuration, so that
        // configuration is current.
        match retry_on_bucket_change!(self, |view| self.objects().open(&view, request.clone())) {
            Ok(found) => {
                self.check_rights(&rights_on(self, Some(&found)), &TargetState::of(found.version())?)?;
                Ok(Admitted(found))
            }
            Err(error) if error.code == S3ErrorCode::NoSuchUpload => {
                self.check_rights(&rights_on(self, None), &TargetState::Absent)?;
                Err(error)
            }
            Err(error) => Err(error),
        }
    }
}

/// Returns whether an error reveals that the object is missing or deleted.
fn is_absence(error: &S3Error) -> bool {
    matches!(error.code, S3ErrorCode::NoSuchKey | S3ErrorCode::NoSuchVersion | S3ErrorCode::MethodNotAllowed)
}

/// Adds the object key to a "not found" error. If the request names a version, the code becomes `NoSuchVersion`. The
/// pipeline later adds the version id exactly as the client sent it.
pub(crate) fn name_missing_key(error: S3Error, key: &ObjectKey, version_id: Option<VersionId>) -> S3Error {
    match (error.code, version_id) {
        (S3ErrorCode::NoSuchKey | S3ErrorCode::NoSuchVersion, Some(_)) => {
            S3Error::new(S3ErrorCode::NoSuchVersion).element("Key", key.as_str())
        }
        (S3ErrorCode::NoSuchKey, None) => error.element("Key", key.as_str()),
        _ => error,
    }
}

fn marker_error(bucket: &Bucket, marker: &OpenVersion, key: &ObjectKey, version_id: Option<VersionId>) -> S3Error {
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
