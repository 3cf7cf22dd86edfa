//! One step of a request, written as the head of a path-style request of S3.

use std::fmt::Write;

use bytes::Bytes;
use cairn_s3::address::{KnownHost, encode_key};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey, VersionId};
use http::header::{CONTENT_LENGTH, HOST, REFERER, TRANSFER_ENCODING, USER_AGENT};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request};

use crate::tenant::Tenant;

#[derive(Clone)]
pub struct Call {
    method: Method,
    target: String,
    headers: HeaderMap,
    body: CallBody,
    /// The first header whose value was invalid.
    invalid_header: Option<&'static str>,
}

#[derive(Clone, Default)]
pub enum CallBody {
    #[default]
    None,
    /// A document that the dialect has written.
    Document(Bytes),
    /// The unread body of the client's request.
    OfRequest,
}

impl Call {
    pub fn on_service(method: Method) -> Self {
        Self::on_path(method, "/".to_owned())
    }

    pub fn on_bucket(method: Method, bucket: &BucketName) -> Self {
        Self::on_path(method, ["/", bucket.as_str()].concat())
    }

    pub fn on_object(method: Method, bucket: &BucketName, key: &ObjectKey) -> Self {
        Self::on_path(method, ["/", bucket.as_str(), "/", &encode_key(key.as_str())].concat())
    }

    fn on_path(method: Method, target: String) -> Self {
        Self { method, target, headers: HeaderMap::new(), body: CallBody::None, invalid_header: None }
    }

    /// Adds a query parameter. A sub-resource such as `uploads` has an empty value.
    #[must_use]
    pub fn parameter(mut self, name: &'static str, value: &str) -> Self {
        let separator = if self.target.contains('?') { '&' } else { '?' };
        write!(self.target, "{separator}{name}={}", encode_key(value)).expect("a string takes all text");
        self
    }

    #[must_use]
    pub fn optional_parameter(self, name: &'static str, value: Option<&str>) -> Self {
        match value {
            Some(value) => self.parameter(name, value),
            None => self,
        }
    }

    /// Sets a header, whose name is in lower case. An invalid value makes the call fail with `InvalidArgument`.
    #[must_use]
    pub fn header(mut self, name: &'static str, value: impl AsRef<[u8]>) -> Self {
        match HeaderValue::from_bytes(value.as_ref()) {
            Ok(value) => drop(self.headers.insert(name, value)),
            Err(_) => drop(self.invalid_header.get_or_insert(name)),
        }
        self
    }

    /// Takes over those of the client's headers that mean the same in S3, such as `range`.
    #[must_use]
    pub fn same_headers(mut self, sent: &HeaderMap, names: &[HeaderName]) -> Self {
        for name in names {
            for value in sent.get_all(name) {
                self.headers.append(name.clone(), value.clone());
            }
        }
        self
    }

    /// Makes the call a copy of an object in a bucket of `owner`.
    #[must_use]
    pub fn copy_of(self, owner: &Tenant, bucket: &BucketName, key: &ObjectKey, version: Option<&VersionId>) -> Self {
        let mut source = format!("{}:{bucket}/{}", owner.namespace, encode_key(key.as_str()));
        if let Some(version) = version {
            write!(source, "?versionId={}", encode_key(&version.to_string())).expect("a string takes all text");
        }
        self.header("x-amz-copy-source", source).header("x-amz-source-expected-bucket-owner", owner.number.to_string())
    }

    #[must_use]
    pub fn with_document(self, document: impl Into<Bytes>) -> Self {
        Self { body: CallBody::Document(document.into()), ..self }
    }

    /// Lets the operation stream the client's body. Only one call of a request can do so.
    #[must_use]
    pub fn with_request_body(self) -> Self {
        Self { body: CallBody::OfRequest, ..self }
    }

    /// Returns the head of the call, with the headers of `sent` that policies and logs read from every request.
    pub fn into_head(self, sent: &Parts) -> Result<(Parts, CallBody), S3Error> {
        if let Some(name) = self.invalid_header {
            return Err(S3Error::invalid_argument(name, "", format!("The value for {name} has a control character.")));
        }
        let mut call = self.same_headers(&sent.headers, &[HOST, REFERER, USER_AGENT]);
        match &call.body {
            CallBody::None => {}
            CallBody::Document(document) => drop(call.headers.insert(CONTENT_LENGTH, document.len().into())),
            CallBody::OfRequest => call = call.same_headers(&sent.headers, &[CONTENT_LENGTH, TRANSFER_ENCODING]),
        }
        let (mut head, ()) = Request::new(()).into_parts();
        head.method = call.method;
        head.uri = call.target.try_into().map_err(|_| S3ErrorCode::InvalidURI)?;
        head.version = sent.version;
        head.headers = call.headers;
        head.extensions.insert(KnownHost::OtherApi);
        Ok((head, call.body))
    }
}

#[cfg(test)]
mod tests {
    use cairn_s3::S3ErrorCode;
    use cairn_types::{BucketName, ObjectKey};
    use http::{Method, Request};

    use super::Call;

    fn on_key(key: &'static str) -> Call {
        Call::on_object(
            Method::GET,
            &BucketName::parse("photos").expect("a name"),
            &ObjectKey::parse(key).expect("a key"),
        )
    }

    #[test]
    fn names_cannot_add_parameters_and_sent_headers_of_s3_stay_behind() {
        let sent = Request::get("/v1/a?acl").header("x-amz-acl", "public-read").header("referer", "http://a/");
        let (sent, ()) = sent.body(()).expect("a request").into_parts();
        let (head, _) = on_key("a?acl#%").parameter("prefix", "x&y=+").into_head(&sent).expect("a head");
        assert_eq!(head.uri, "/photos/a%3Facl%23%25?prefix=x%26y%3D%2B");
        assert_eq!(head.headers.keys().collect::<Vec<_>>(), ["referer"]);
    }

    #[test]
    fn a_header_with_a_line_break_fails_the_call() {
        let (sent, ()) = Request::new(()).into_parts();
        let refused = on_key("a").header("if-match", "a\r\nb").into_head(&sent).err();
        assert_eq!(refused.map(|error| error.code), Some(S3ErrorCode::InvalidArgument));
    }
}
