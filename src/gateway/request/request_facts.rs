//! Facts about a request. `access::conditions` turns them into the values that policy conditions test.

use std::sync::Arc;

use cairn_s3::RequestHead;
use cairn_s3::auth::SignatureFacts;
use cairn_s3::lock::LegalHold;
use cairn_s3::tagging::TagSet;
use cairn_types::UnixMillis;
use cairn_types::s3::Retention;
use http::HeaderMap;
use http::request::Parts;

use crate::entrance::Client;

/// The facts that policy conditions test. An operation can replace `overrides` between two access checks.
#[derive(Clone)]
pub(crate) struct RequestFacts {
    pub(crate) parts: Arc<Parts>,
    pub(crate) client: Client,
    pub(crate) now: UnixMillis,
    /// `None` for a request without a signature.
    pub(crate) signature: Option<SignatureFacts>,
    pub(crate) overrides: ConditionOverrides,
}

/// Values that policy conditions test in place of headers. They come from the request's body or from a stored object.
#[derive(Clone, Default)]
pub(crate) struct ConditionOverrides {
    /// The new tags of an object.
    pub(crate) tags: Option<TagSet>,
    pub(crate) retention: Option<Retention>,
    pub(crate) legal_hold: Option<LegalHold>,
    /// The fields of a posted form, converted to the equivalent headers. The object is created from these fields; any
    /// `x-amz-` headers of the HTTP request itself are ignored.
    pub(crate) form: Option<HeaderMap>,
    /// Name prefixes of the request headers that the operation ignores, because it takes these values from a stored
    /// object. Conditions treat these headers as absent.
    pub(crate) ignored_headers: Vec<&'static str>,
    /// Attributes of a stored object, written as headers. Conditions treat these headers as sent.
    pub(crate) stored_headers: Vec<(&'static str, String)>,
}

/// Says which parts of a request hold the values that policy conditions test, such as new tags.
#[derive(Clone, Copy)]
pub(crate) enum ConditionSource {
    /// In the headers and the query. The body is read only after the request is authorised.
    InHead,
    /// Also in the document, which is therefore read before the access check. The function extracts the values. It
    /// returns none for a malformed document. The operation reports that error later, so that only authorised callers
    /// see it.
    InDocument(fn(&[u8]) -> ConditionOverrides),
}

impl RequestFacts {
    pub(crate) fn head(&self) -> RequestHead<'_> {
        RequestHead::new(&self.parts.method, &self.parts.uri, &self.parts.headers)
    }
}
