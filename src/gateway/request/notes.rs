//! Facts for the access log and the trace that become known while a request is served.

use std::sync::{Arc, OnceLock};

use cairn_s3::S3ErrorCode;
use cairn_s3::address::Namespace;
use cairn_types::ObjectKey;
use http::request::Parts;

use super::exchange::Caller;

/// The caller of a request and the namespace of its bucket, known after authentication.
pub(crate) struct ResolvedCaller {
    pub(crate) caller: Caller,
    /// The namespace that the request names, or else the caller's own.
    pub(crate) namespace: Namespace,
}

/// Facts for the report that only later steps of the pipeline learn. Those steps get this value from the
/// `http::Extensions` of the request and fill it in.
#[derive(Default)]
pub(crate) struct Notes {
    pub(crate) resolved: OnceLock<ResolvedCaller>,
    /// The object key. For a form upload it is set later, because it is in the body.
    pub(crate) key: OnceLock<ObjectKey>,
    /// The error with which the request failed. The status alone is not enough: a slow operation can fail after status
    /// 200 was sent.
    pub(crate) error: OnceLock<S3ErrorCode>,
}

impl Notes {
    /// Returns the notes of a request, or `None` if the request is neither logged nor traced.
    pub(crate) fn of(parts: &Parts) -> Option<&Self> {
        parts.extensions.get::<Arc<Self>>().map(Arc::as_ref)
    }

    /// Notes the error with which a request failed, if the request is logged or traced.
    pub(crate) fn keep_error(parts: &Parts, code: S3ErrorCode) {
        if let Some(notes) = Self::of(parts) {
            notes.error.get_or_init(|| code);
        }
    }
}
