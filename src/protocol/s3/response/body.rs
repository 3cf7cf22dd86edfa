//! The parts of a response: status, headers and body.

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use http::{HeaderMap, StatusCode};

use crate::dialect::Dialect;
use crate::error::RequestIds;
use crate::range::ByteRange;
use crate::xml::XmlWriter;

const XML: HeaderValue = HeaderValue::from_static("application/xml");

/// Turns the result of an operation into its response.
pub trait IntoResponse: Sized {
    fn into_response(self) -> Response;

    /// Returns the response for an OSS client. Most differ from S3's only in the names of headers and in the XML
    /// namespace, which [`crate::dialect`] adjusts afterwards.
    fn into_oss_response(self) -> Response {
        self.into_response()
    }
}

/// A result whose responses in the two dialects are so alike that one function writes both.
pub(crate) trait InBothDialects {
    fn write(self, dialect: Dialect) -> Response;
}

impl<T: InBothDialects> IntoResponse for T {
    fn into_response(self) -> Response {
        self.write(Dialect::S3)
    }

    fn into_oss_response(self) -> Response {
        self.write(Dialect::Oss)
    }
}

/// Status and headers. The gateway adds the headers that every response has: `Date`, `Server` and the request's ids.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ResponseHead {
    pub status: StatusCode,
    pub headers: HeaderMap,
}

#[derive(Clone, PartialEq, Debug)]
pub struct Response {
    pub head: ResponseHead,
    pub body: ResponseBody,
}

#[derive(Clone, PartialEq, Debug)]
pub enum ResponseBody {
    Empty,
    Document(Bytes),
    /// This range of the object's bytes, streamed by the gateway.
    Object(ByteRange),
}

impl ResponseHead {
    /// Creates a head without headers.
    pub fn new(status: StatusCode) -> Self {
        Self { status, headers: HeaderMap::new() }
    }

    /// Adds the two headers that identify the request. An error document contains the same ids.
    pub fn identify(&mut self, ids: RequestIds<'_>) {
        self.text("x-amz-request-id", ids.request_id);
        self.text("x-amz-id-2", ids.host_id);
    }

    /// Sets a header. Does nothing if `text` is not a valid header value, for example if it contains a line break.
    pub(crate) fn text(&mut self, name: &'static str, text: &str) -> &mut Self {
        if let Ok(value) = HeaderValue::from_bytes(text.as_bytes()) {
            self.headers.insert(HeaderName::from_static(name), value);
        }
        self
    }

    /// Sets a header if there is a value.
    pub(crate) fn optional(&mut self, name: &'static str, text: Option<String>) -> &mut Self {
        if let Some(text) = text {
            self.text(name, &text);
        }
        self
    }
}

impl Response {
    /// Creates a response without a body.
    pub fn empty(status: StatusCode) -> Self {
        Self { head: ResponseHead::new(status), body: ResponseBody::Empty }
    }

    /// Creates a response with status 200 and an XML document.
    pub fn document(xml: XmlWriter) -> Self {
        Self::xml(StatusCode::OK, xml.finish())
    }

    /// Creates a response with a finished XML document.
    pub fn xml(status: StatusCode, document: impl Into<Bytes>) -> Self {
        let mut head = ResponseHead::new(status);
        head.headers.insert(CONTENT_TYPE, XML);
        Self { head, body: ResponseBody::Document(document.into()) }
    }

    /// Returns the text of the document, or an empty text if there is no document.
    #[cfg(test)]
    pub(crate) fn document_text(&self) -> &str {
        match &self.body {
            ResponseBody::Document(bytes) => std::str::from_utf8(bytes).expect("documents are UTF-8"),
            ResponseBody::Empty | ResponseBody::Object(_) => "",
        }
    }

    /// Returns the document without its XML declaration and namespace, so that tests stay short.
    #[cfg(test)]
    pub(crate) fn bare(&self) -> String {
        let (_, root) = self.document_text().split_once('\n').expect("a declaration");
        root.replace(" xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"", "")
    }
}

impl IntoResponse for Response {
    fn into_response(self) -> Response {
        self
    }
}

/// Status 200 and nothing else.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EmptyOk;

impl IntoResponse for EmptyOk {
    fn into_response(self) -> Response {
        Response::empty(StatusCode::OK)
    }
}

/// Status 204 and nothing else.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NoContent;

impl IntoResponse for NoContent {
    fn into_response(self) -> Response {
        Response::empty(StatusCode::NO_CONTENT)
    }
}

#[cfg(test)]
mod tests {
    use super::{EmptyOk, IntoResponse, NoContent};

    #[test]
    fn empty_responses_have_their_status() {
        assert_eq!(EmptyOk.into_response().head.status.as_u16(), 200);
        assert_eq!(NoContent.into_response().head.status.as_u16(), 204);
    }
}
