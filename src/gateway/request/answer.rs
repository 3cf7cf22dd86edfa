//! The answer of an operation, before the common headers are added.

use std::marker::PhantomData;

use cairn_s3::response::{self, IntoResponse, Response, ResponseHead};
use http::{HeaderName, HeaderValue};

use crate::http1::ResponseBody;

pub(crate) struct Answer {
    pub(crate) head: ResponseHead,
    pub(crate) body: ResponseBody,
}

impl Answer {
    /// Adds the header that says that the requester pays for the request.
    pub(crate) fn charged(mut self) -> Self {
        let name = HeaderName::from_static("x-amz-request-charged");
        self.head.headers.insert(name, HeaderValue::from_static("requester"));
        self
    }
}

impl From<Response> for Answer {
    fn from(response: Response) -> Self {
        let body = match response.body {
            response::ResponseBody::Document(bytes) => ResponseBody::Whole(bytes),
            // The bytes of an object are added by `Reply::with_body`.
            response::ResponseBody::Empty | response::ResponseBody::Object(_) => ResponseBody::Empty,
        };
        Self { head: response.head, body }
    }
}

/// The answer of an operation whose output has the type `T`. Most operations make it with `output.into()`. A slow
/// operation gets it from `answer_slowly`, perhaps before the output is known.
pub(crate) struct Reply<T> {
    answer: Answer,
    output: PhantomData<fn() -> T>,
}

impl<T> Reply<T> {
    pub(super) fn new(answer: Answer) -> Self {
        Self { answer, output: PhantomData }
    }

    /// Adds the bytes of an object.
    pub(crate) fn with_body(self, body: ResponseBody) -> Self {
        Self::new(Answer { body, ..self.answer })
    }
}

impl<T: IntoResponse> From<T> for Reply<T> {
    fn from(output: T) -> Self {
        Self::new(output.into_response().into())
    }
}

impl<T> From<Reply<T>> for Answer {
    fn from(reply: Reply<T>) -> Self {
        reply.answer
    }
}
