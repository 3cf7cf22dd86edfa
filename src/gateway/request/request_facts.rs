//! Facts about a request. `access::conditions` turns them into values for a policy's conditions.

use std::sync::Arc;

use cairn_catalog::rows::ObjectMeta;
use cairn_http_server::entrance::Client;
use cairn_policy::{Action, KeyGroup};
use cairn_s3::RequestHead;
use cairn_s3::auth::SignatureFacts;
use cairn_s3::lock::LegalHold;
use cairn_s3::tagging::TagSet;
use cairn_types::s3::Retention;
use cairn_types::{BucketName, ObjectKey, UnixMillis};
use http::HeaderMap;
use http::request::Parts;

/// The facts about a request that a policy's conditions can test. An operation can replace `overrides` between two
/// access checks.
#[derive(Clone)]
pub(crate) struct RequestFacts {
    pub(crate) parts: Arc<Parts>,
    pub(crate) client: Client,
    pub(crate) now: UnixMillis,
    /// `None` for a request without a signature.
    pub(crate) signature: Option<SignatureFacts>,
    pub(crate) keys: OperationKeys,
    pub(crate) overrides: ConditionOverrides,
}

/// The condition keys of one operation, apart from those that every request has. `access/operation_keys.rs` has the
/// table of all operations.
#[derive(Clone, Copy)]
pub(crate) struct OperationKeys {
    /// The actions for which the keys exist. For example, the ACL of a copy is absent when the right to read the source
    /// is decided.
    pub(crate) actions: &'static [Action],
    /// The keys that get their values from the request.
    pub(crate) of_request: &'static [KeyGroup],
    /// The keys that get their values from the multipart upload that the request continues.
    pub(crate) of_upload: &'static [KeyGroup],
    /// The value of `s3:ObjectCreationOperation`.
    pub(crate) creates_object: Option<bool>,
    /// Whether a copy replaces the metadata. OSS's copy onto itself can do so without a directive.
    pub(crate) replaces_metadata: bool,
    /// The value of `cairn:Callback`.
    pub(crate) has_callback: bool,
}

/// The settings of a multipart upload, in the form in which a request would send them.
#[derive(Clone, Default)]
pub(crate) struct UploadValues {
    /// A name appears twice if two values of the header lead to the stored setting.
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) tags: Vec<(String, String)>,
    pub(crate) retain_until: Option<UnixMillis>,
    pub(crate) began: UnixMillis,
    /// Whether the upload is completed, so that no request can store anything with it.
    pub(crate) is_completed: bool,
}

/// A policy's conditions normally read the request's headers. The values in this struct take precedence over the
/// headers. They come from the request's body or from a stored object.
#[derive(Clone, Default)]
pub(crate) struct ConditionOverrides {
    /// The new tags of an object.
    pub(crate) tags: Option<TagSet>,
    pub(crate) retention: Option<Retention>,
    pub(crate) legal_hold: Option<LegalHold>,
    /// The fields of a posted form, converted to headers. Conditions read `x-amz-` headers from here instead of from
    /// the HTTP request, because these fields describe the new object.
    pub(crate) form: Option<HeaderMap>,
    /// Conditions treat a header as absent if its name begins with one of these. For example, an append keeps the
    /// object's ACL, so its `x-amz-acl` has no effect and must not satisfy a condition. `stored_headers` still count.
    pub(crate) ignored_headers: Vec<&'static str>,
    /// Conditions treat these headers as if the client had sent them. For example, a rename presents the object's ACL
    /// as `x-amz-acl`.
    pub(crate) stored_headers: Vec<(&'static str, String)>,
    /// Replaces the key in `x-amz-copy-source`: the target, if that header names a symlink.
    pub(crate) source_key: Option<ObjectKey>,
    /// Replaces the account's default as the compartment of a new bucket.
    pub(crate) new_compartment: Option<Box<str>>,
    /// Replaces the bucket in `x-amz-copy-source`: that of a segment, if that header names a large object.
    pub(crate) source_bucket: Option<BucketName>,
    /// The settings of the upload that the request continues. `None` until a decision needs them.
    pub(crate) upload: Option<Arc<UploadValues>>,
    /// The stored object whose settings are in `stored_headers` or `upload`, if the headers that led to these settings
    /// are unknown.
    pub(crate) inferred_from: Option<Arc<ObjectMeta>>,
    /// Whether the request is only imagined, so that its parameters are still open (see `access/forecast.rs`).
    pub(crate) is_forecast: bool,
    /// Whether the imagined request is a plain one, without tags or other settings.
    pub(crate) is_plain: bool,
}

/// Says where a request carries the values for a policy's conditions, such as new tags.
#[derive(Clone, Copy)]
pub(crate) enum ConditionSource {
    /// In the headers and the query. The body is read only after the request is authorised.
    InHead,
    /// Also in the document, which is therefore read before the access check. This variant holds a function that
    /// extracts the values from the document.
    ///
    /// The function ignores a malformed document. The operation reports that error after the access check.
    InDocument(fn(&[u8]) -> ConditionOverrides),
}

impl RequestFacts {
    pub(crate) fn head(&self) -> RequestHead<'_> {
        RequestHead::of(&self.parts)
    }
}
