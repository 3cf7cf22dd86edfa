//! Decides which objects an append may extend.

use cairn_catalog::apply::is_locked;
use cairn_catalog::rows::{VersionKind, VersionRow, VersioningMode};
use cairn_model::buckets::Bucket;
use cairn_s3::limits::APPENDABLE_BYTES_MAX;
use cairn_s3::operation::{AppendObject, PutObject};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;

use crate::request::{bucket_has_versioning, object_lock_off, unreadable_default};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AppendTo {
    /// A PUT at an offset extends any object, but only in a bucket without versioning.
    AnyObject,
    /// AppendObject creates and extends versions of the kind `Appendable`.
    Appendable,
}

impl AppendTo {
    pub(super) fn check_bucket(self, bucket: &Bucket, put: &PutObject) -> Result<(), S3Error> {
        match self {
            Self::AnyObject if bucket.settings.versioning != VersioningMode::Off => Err(bucket_has_versioning()),
            Self::AnyObject if !put.settings.lock.is_none() => Err(object_lock_off()),
            // A rule's tags do not count, because the object can get them later.
            Self::Appendable if bucket.routes().iter().any(|route| route.selection.covers_key(&put.key)) => {
                Err(not_appendable("A replication rule covers this key, and a replicated object cannot grow."))
            }
            Self::Appendable if bucket.retention.as_ref().map_err(unreadable_default)?.is_some() => {
                let message = "The bucket's default retention locks new bytes, and a locked object cannot grow.";
                Err(S3Error::with_message(S3ErrorCode::FileImmutable, message))
            }
            Self::AnyObject | Self::Appendable => Ok(()),
        }
    }

    pub(super) fn check_version(self, version: &VersionRow, now: UnixMillis) -> Result<(), S3Error> {
        match self {
            Self::AnyObject if version.kind == VersionKind::Symlink => Err(S3Error::with_message(
                S3ErrorCode::InvalidRequest,
                "The object is a symlink. Append to its target.",
            )),
            Self::AnyObject if version.kind == VersionKind::Manifest => Err(S3Error::with_message(
                S3ErrorCode::InvalidRequest,
                "The object is the manifest of a large object. Add a segment instead.",
            )),
            Self::Appendable if version.kind != VersionKind::Appendable => {
                Err(not_appendable("Only an object that AppendObject has created can be appended to."))
            }
            Self::Appendable if version.replica.is_some() => Err(not_appendable("A replica cannot grow.")),
            Self::Appendable if is_locked(version, now) => Err(S3ErrorCode::FileImmutable.into()),
            Self::AnyObject | Self::Appendable => Ok(()),
        }
    }

    /// Checks the size that the object would have after the append.
    pub(super) fn check_size(self, size: u64) -> Result<(), S3Error> {
        if self == Self::Appendable && size > APPENDABLE_BYTES_MAX {
            let error = S3Error::new(S3ErrorCode::EntityTooLarge);
            return Err(error.element("MaxSizeAllowed", APPENDABLE_BYTES_MAX.to_string()));
        }
        Ok(())
    }

    pub(super) fn wrong_offset(self, size: u64) -> S3Error {
        match self {
            Self::AnyObject => S3ErrorCode::InvalidWriteOffset.into(),
            Self::Appendable => AppendObject::wrong_position(size),
        }
    }
}

fn not_appendable(message: &'static str) -> S3Error {
    S3Error::with_message(S3ErrorCode::ObjectNotAppendable, message)
}
