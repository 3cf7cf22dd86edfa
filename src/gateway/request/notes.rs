//! Facts for the access log and the trace that become known while a request is served.

use std::sync::{Arc, OnceLock};

use cairn_s3::S3ErrorCode;
use cairn_types::ObjectKey;
use http::request::Parts;
use parking_lot::Mutex;

use super::BucketNotes;

/// Facts for a request's report that become known only while the request is served. The steps of the pipeline get this
/// value from the `http::Extensions` of the request and fill it in.
#[derive(Default)]
pub(crate) struct Notes {
    /// The object key. It comes from the URL, or for a form upload from the form's fields once they are read.
    pub(crate) key: OnceLock<ObjectKey>,
    /// The error with which the request failed. The status alone is not enough: a slow operation can fail after status
    /// 200 was sent.
    pub(crate) error: OnceLock<S3ErrorCode>,
    pub(crate) bucket_log: Mutex<BucketNotes>,
}

impl Notes {
    /// Returns the notes of a request, or `None` if the request has no report.
    pub(crate) fn of(parts: &Parts) -> Option<&Self> {
        parts.extensions.get::<Arc<Self>>().map(Arc::as_ref)
    }

    /// Notes the error with which a request failed.
    pub(crate) fn keep_error(parts: &Parts, code: S3ErrorCode) {
        if let Some(notes) = Self::of(parts) {
            notes.error.get_or_init(|| code);
        }
    }
}
