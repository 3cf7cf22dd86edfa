//! `HeadObject`: `HEAD /b/k`, and OSS's `GetObjectMeta`: `HEAD /b/k?objectMeta`

use cairn_types::{BucketName, ObjectKey};

use super::arguments::RequestParameters;
use super::routing::{Guarded, GuardedHeaders, ObjectName, S3Route};
use super::{BodyKind, GetObjectOutput, ObjectRead, OperationName, S3Operation};
use crate::error::S3Error;
use crate::response::{IntoResponse, ObjectFacts, Response, ResponseBody, ResponseHead};

/// Asks for the response of `GetObject` without the bytes.
#[derive(Clone, PartialEq, Debug)]
pub struct HeadObject {
    pub read: ObjectRead,
}

impl S3Operation for HeadObject {
    const NAME: OperationName<Self> = OperationName::Api("HeadObject");
    const ROUTE: S3Route = S3Route::HEAD.optional_sub_resource("objectMeta");
    const HEADERS: GuardedHeaders = GuardedHeaders::reads(&[Guarded::CustomerKey]);
    const IS_WRITE: bool = false;

    type Resource = ObjectName;
    type Output = HeadObjectOutput;

    fn parse(request: RequestParameters<'_>, name: ObjectName) -> Result<Self, S3Error> {
        Ok(Self { read: ObjectRead::parse(request, name)? })
    }

    fn bucket(&self) -> Option<&BucketName> {
        Some(&self.read.bucket)
    }

    fn key(&self) -> Option<&ObjectKey> {
        Some(&self.read.key)
    }

    fn body(&self) -> BodyKind {
        BodyKind::None
    }

    fn has_customer_key(&self) -> bool {
        self.read.customer_key.is_some()
    }
}

#[derive(Clone, PartialEq, Debug)]
pub struct HeadObjectOutput {
    /// The head from [`ObjectRead::answer`].
    pub head: ResponseHead,
    /// `None` unless [`ObjectRead::shows_facts`] is set.
    pub facts: Option<Box<ObjectFacts>>,
}

impl From<GetObjectOutput> for HeadObjectOutput {
    #[inline]
    fn from(output: GetObjectOutput) -> Self {
        Self { head: output.head, facts: output.facts }
    }
}

impl IntoResponse for HeadObjectOutput {
    fn into_response(self) -> Response {
        Response { head: self.head, body: ResponseBody::Empty }
    }
}
