//! The head of a request: everything before its body.

use http::request::Parts;
use http::{HeaderMap, Method, Uri};

use crate::address::{HostedBucket, KnownHost};
use crate::dialect::Dialect;
use crate::header::RequestHeaders;
use crate::query::Query;
use crate::response::{IntoResponse, Response};

/// Method, target and headers of one request, as received.
///
/// The path is kept encoded, because signatures cover the encoded path. The object key is decoded from it exactly once.
#[derive(Clone, Copy, Debug)]
pub struct RequestHead<'a> {
    pub method: &'a Method,
    /// Host and port from the request line (`GET http://host/b`) or from HTTP/2's `:authority`. Usually `None`, because
    /// most HTTP/1.1 clients send them only in the `Host` header.
    pub authority: Option<&'a str>,
    /// The bucket of the host, if the gateway has looked it up.
    pub known_host: Option<&'a KnownHost>,
    /// S3, unless the gateway has noted the result of [`Dialect::of`] in the request's extensions.
    pub dialect: Dialect,
    /// The path, still percent-encoded as the client sent it.
    pub path: &'a str,
    /// The text after the first `?`, as sent.
    pub query: Option<&'a str>,
    pub headers: &'a HeaderMap,
}

impl<'a> RequestHead<'a> {
    pub fn new(method: &'a Method, uri: &'a Uri, headers: &'a HeaderMap) -> Self {
        let authority = uri.authority().map(http::uri::Authority::as_str);
        Self {
            method,
            authority,
            known_host: None,
            dialect: Dialect::S3,
            path: uri.path(),
            query: uri.query(),
            headers,
        }
    }

    pub fn of(parts: &'a Parts) -> Self {
        let dialect = parts.extensions.get().copied().unwrap_or_default();
        Self { known_host: parts.extensions.get(), dialect, ..Self::new(&parts.method, &parts.uri, &parts.headers) }
    }

    /// Returns the response for the result of this request's operation.
    pub fn respond(&self, output: impl IntoResponse) -> Response {
        self.dialect.respond(output)
    }

    /// Returns whether the class of an archive tier alone makes an object need a restore. For S3's clients, an object
    /// stays readable until its bytes have moved.
    pub fn archives_by_class(&self) -> bool {
        self.dialect == Dialect::Oss
    }

    /// Returns whether the client looks for an error in an answer with status 200. OSS's SDKs would report success.
    pub fn accepts_late_error(&self) -> bool {
        self.dialect == Dialect::S3
    }

    /// Returns whether this is the head of a call that Swift or OCI makes.
    pub fn is_of_other_api(&self) -> bool {
        matches!(self.known_host, Some(KnownHost::OtherApi))
    }

    pub fn hosted_bucket(&self) -> Option<&'a HostedBucket> {
        self.known_host?.bucket().ok()
    }

    /// Returns the decoded value of a query parameter, or `None` if it is absent or the query is malformed.
    pub fn parameter(&self, name: &str) -> Option<String> {
        Query::of(self).ok()?.get(name).map(str::to_owned)
    }

    /// Returns the value of a header, or of the query parameter that replaces it in a presigned URL. This is the same
    /// value that the operation parsers see. Returns `None` if the value is absent, empty or malformed.
    pub fn header(&self, name: &'static str) -> Option<String> {
        let query = Query::of(self).ok()?;
        let headers = RequestHeaders::of(self, &query).ok()?;
        headers.nonempty(name).ok()?.map(str::to_owned)
    }
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, Method, Uri};

    use super::RequestHead;

    #[test]
    fn a_header_is_read_where_operations_read_it() {
        let uri: Uri = "/b/k?X-Amz-Acl=public-read&prefix=a%2Fb+c".parse().expect("a target");
        let mut headers = HeaderMap::new();
        headers.insert("x-amz-tagging", HeaderValue::from_static(" b=2 "));
        headers.insert("referer", HeaderValue::from_static("http://a/"));
        headers.insert("x-amz-storage-class", HeaderValue::from_static(""));
        let head = RequestHead::new(&Method::GET, &uri, &headers);
        assert_eq!(head.header("x-amz-acl").as_deref(), Some("public-read"));
        assert_eq!(head.header("x-amz-tagging").as_deref(), Some("b=2"));
        assert_eq!(head.header("referer").as_deref(), Some("http://a/"));
        assert_eq!((head.header("prefix"), head.header("x-amz-storage-class")), (None, None));
        assert_eq!(head.parameter("prefix").as_deref(), Some("a/b c"));
    }
}
