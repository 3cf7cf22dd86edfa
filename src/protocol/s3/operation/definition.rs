//! The trait that every S3 operation implements.

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{GuardedHeaders, RoutedResource, S3Route};
use crate::error::{S3Error, S3ErrorCode};
use crate::response::IntoResponse;

/// Describes one operation: how its request is recognised and parsed, and what its response is made from.
///
/// No item has a default, so a new operation does not compile until it states all of them.
pub trait S3Operation: Sized {
    const NAME: OperationName<Self>;
    /// Selects this operation among those with the same [`Self::Resource`].
    const ROUTE: S3Route;
    /// Some headers, such as those for encryption, are unsafe to ignore. This constant lists the ones that the
    /// operation reads. A request with any of the others is refused.
    const HEADERS: GuardedHeaders;
    /// Whether the operation changes stored state. Such an operation refuses conditions that it does not evaluate, for
    /// example `If-Match` in `UploadPart`.
    const IS_WRITE: bool;

    /// The thing that the path must name, such as a bucket or an object.
    type Resource: RoutedResource;
    /// The result of a successful request.
    type Output: IntoResponse;

    /// Reads the arguments from the query and the headers.
    fn parse(request: RequestParameters<'_>, resource: Self::Resource) -> Result<Self, S3Error>;

    /// Returns the bucket that is named in the request.
    fn bucket(&self) -> Option<&BucketName>;

    /// Returns the object key from the request's path.
    fn key(&self) -> Option<&ObjectKey>;

    /// Returns how the request's body must be read.
    fn body(&self) -> BodyKind;

    /// Returns whether the request carries a customer's encryption key (SSE-C), for writing or for reading. The gateway
    /// accepts such a request only over TLS, unless the gateway is configured to allow plain HTTP.
    fn has_customer_key(&self) -> bool;
}

/// The name of an operation in logs and metrics.
pub enum OperationName<O> {
    /// A name from S3's API. SDKs may send it in the query parameter `x-id`.
    Api(&'static str),
    /// Our own name for a request that S3's SDKs never send, such as a browser's CORS preflight (`OPTIONS`).
    Own(&'static str),
    /// A function that chooses the name. S3's API has one name for each kind of bucket configuration: `GetBucketCors`,
    /// `GetBucketPolicy` and so on.
    ByKind(fn(&O) -> &'static str),
}

impl<O> OperationName<O> {
    pub fn of(&self, operation: &O) -> &'static str {
        match self {
            Self::Api(name) | Self::Own(name) => name,
            Self::ByKind(name_of) => name_of(operation),
        }
    }

    pub(super) fn is_api_name(&self, text: &str) -> bool {
        matches!(self, Self::Api(name) if *name == text)
    }
}

/// How an operation uses the body of its request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BodyKind {
    /// The body is not read.
    None,
    /// A document (usually XML), read into memory. A body longer than `bytes_max` gets `MaxMessageLengthExceeded`. The
    /// document's parser decides whether an empty body is allowed.
    Document { bytes_max: usize },
    /// The bytes of an object or a part, streamed.
    Payload,
    /// A form, streamed: first its fields, then the object's bytes.
    Form,
}

/// Returns the error for a body that is longer than the operation allows.
pub fn document_too_large(bytes_max: usize) -> S3Error {
    S3Error::new(S3ErrorCode::MaxMessageLengthExceeded).element("MaxMessageLengthBytes", bytes_max.to_string())
}
