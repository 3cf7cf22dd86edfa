//! The work that a dialect needs from the gateway.

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::ResponseBody;
use cairn_model::buckets::Bucket;
use cairn_model::identity::Identity;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{self, Operation, S3Operation};
use cairn_types::{BucketName, ObjectKey, UnixMillis};
use futures::future::BoxFuture;
use http::request::Parts;

use crate::call::CallBody;
use crate::tenant::Tenant;

/// The gateway's side of one request. Dialects use it through [`Visit`](crate::Visit) and [`Session`](crate::Session),
/// which explain each method.
pub trait Operations: Sync {
    fn client(&self) -> Client;

    fn request_id(&self) -> &str;

    fn region(&self) -> &str;

    fn begin(&self, sender: Sender, tenant: Arc<Tenant>) -> BoxFuture<'_, Result<(), S3Error>>;

    fn read_document(&self, bytes_max: usize) -> BoxFuture<'_, Result<Bytes, S3Error>>;

    fn reserve_answer(&self, bytes: u64) -> Result<(), S3Error>;

    fn name_in_log(&self, name: &'static str, value: String);

    fn parse(&self, head: &Parts) -> Result<Operation, S3Error>;

    /// Returns the [`S3Operation::Output`] of the operation.
    fn serve(
        &self,
        head: Parts,
        operation: Operation,
        body: CallBody,
    ) -> BoxFuture<'_, Result<Served<Box<dyn Any + Send>>, S3Error>>;

    fn authorise(
        &self,
        head: Parts,
        bucket: BucketName,
        key: Option<ObjectKey>,
        action: Action,
    ) -> BoxFuture<'_, Result<Arc<Bucket>, S3Error>>;
}

/// The sender of a request, as the dialect has verified it.
#[derive(Clone)]
pub enum Sender {
    Anonymous,
    /// The holder of a token, a password or a private key.
    Caller(Arc<Identity>),
    /// Anybody who holds a link. The rules for presigned URLs apply, such as a bucket's referer rules.
    Link {
        creator: Arc<Identity>,
        /// `None` if the link does not tell. It then fails every condition on its age.
        made: Option<UnixMillis>,
    },
}

impl Sender {
    pub fn identity(&self) -> Option<&Arc<Identity>> {
        match self {
            Self::Anonymous => None,
            Self::Caller(identity) | Self::Link { creator: identity, .. } => Some(identity),
        }
    }
}

/// The result of an operation.
pub struct Served<T> {
    pub output: T,
    /// The bytes of the object, for a download. Otherwise empty.
    pub body: ResponseBody,
}

/// Converts between an operation and its variant of [`Operation`].
pub trait TypedOperation: S3Operation<Output: Send + 'static> + Send {
    fn of(operation: Operation) -> Option<Self>;

    fn into_operation(self) -> Operation;
}

macro_rules! implement_typed_operation {
    ($($file:ident::{$name:ident $(, $other:ident)*},)+) => {
        $(impl TypedOperation for operation::$name {
            #[inline]
            fn of(operation: Operation) -> Option<Self> {
                if let Operation::$name(operation) = operation { Some(operation) } else { None }
            }

            #[inline]
            fn into_operation(self) -> Operation {
                Operation::$name(self)
            }
        })+
    };
}

cairn_s3::with_operations!(implement_typed_operation);
