//! The answer of an operation, before the common headers are added.

use std::any::Any;

use cairn_dialects::Served;
use cairn_http_server::http1::ResponseBody;
use cairn_s3::RequestHead;
use cairn_s3::response::{self, IntoResponse, Response, ResponseHead};
use futures::stream;
use http::{HeaderName, HeaderValue};

use super::answer_memory::AnswerRoom;
use crate::limits::ANSWER_BYTES_UNCOUNTED;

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

    /// Returns the size of the document if it needs room in the memory for answers, and has none yet.
    pub(crate) fn uncounted_bytes(&self) -> Option<u64> {
        match &self.body {
            ResponseBody::Whole(bytes) if bytes.len() > ANSWER_BYTES_UNCOUNTED => Some(bytes.len() as u64),
            _ => None,
        }
    }

    /// Makes a large document hold `room` until it is sent. The room grows to the document's size if memory is free.
    /// The answer is sent in any case, because it may report a change.
    pub(crate) fn counted_in(self, mut room: AnswerRoom) -> Self {
        let bytes = self.uncounted_bytes();
        match (self.body, bytes) {
            (ResponseBody::Whole(document), Some(bytes)) => {
                let _has_grown = room.try_grow_to(bytes);
                Self { head: self.head, body: room.send(document) }
            }
            (body, _) => Self { head: self.head, body },
        }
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
    content: Content<T>,
    header: Option<(&'static str, HeaderValue)>,
    body: Option<ResponseBody>,
}

enum Content<T> {
    Output(T),
    Answer(Box<Answer>),
}

impl<T> Reply<T> {
    pub(crate) fn new(answer: Answer) -> Self {
        Self { content: Content::Answer(Box::new(answer)), header: None, body: None }
    }

    /// Sets one of Cairn's own headers. `value` must be visible ASCII.
    pub(crate) fn with_header(self, name: &'static str, value: &str) -> Self {
        Self { header: Some((name, value.parse().expect("the value is visible ASCII"))), ..self }
    }

    /// Adds the bytes of an object.
    pub(crate) fn with_body(self, body: ResponseBody) -> Self {
        let body = match body {
            // These bytes count against the memory for downloads. A large `Whole` would be counted again as a document.
            ResponseBody::Whole(bytes) if bytes.len() > ANSWER_BYTES_UNCOUNTED => {
                ResponseBody::Stream { left: bytes.len() as u64, first: Some(bytes), rest: Box::pin(stream::empty()) }
            }
            other => other,
        };
        Self { body: Some(body), ..self }
    }
}

impl<T: Send + 'static> Reply<T> {
    /// Returns the output itself, for a dialect that writes its own answer. `None` if the answer is already written.
    pub(crate) fn into_served(self) -> Option<Served<Box<dyn Any + Send>>> {
        let Content::Output(output) = self.content else { return None };
        Some(Served { output: Box::new(output), body: self.body.unwrap_or(ResponseBody::Empty) })
    }
}

impl<T: IntoResponse> Reply<T> {
    /// Returns the answer in the dialect of `request`.
    pub(crate) fn into_answer(self, request: &RequestHead<'_>) -> Answer {
        let Answer { mut head, body } = match self.content {
            Content::Output(output) => request.respond(output).into(),
            Content::Answer(answer) => *answer,
        };
        if let Some((name, value)) = self.header {
            head.headers.insert(name, value);
        }
        Answer { head, body: self.body.unwrap_or(body) }
    }
}

impl<T: IntoResponse> From<T> for Reply<T> {
    fn from(output: T) -> Self {
        Self { content: Content::Output(output), header: None, body: None }
    }
}
