//! One request as its dialect sees it: a [`Visit`] until the sender is known, and then a [`Session`].

use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::entrance::Client;
use cairn_model::buckets::Bucket;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_types::{BucketName, ObjectKey};
use http::Method;
use http::request::Parts;

use crate::call::Call;
use crate::operations::{Operations, Sender, Served, TypedOperation};
use crate::tenant::Tenant;

/// A request whose sender is not known yet.
pub struct Visit<'a> {
    /// The head as the client has sent it.
    pub head: &'a Parts,
    gateway: &'a dyn Operations,
}

/// A request of a known sender, about the buckets of one account.
pub struct Session<'a> {
    /// The head as the client has sent it.
    pub head: &'a Parts,
    pub sender: Sender,
    pub tenant: Arc<Tenant>,
    pub reach: Reach,
    gateway: &'a dyn Operations,
}

/// The buckets from which a call may read the segments of a large object. The head of each call has this extension.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reach {
    AllBuckets,
    NamedBucket,
}

impl<'a> Visit<'a> {
    pub fn new(head: &'a Parts, gateway: &'a dyn Operations) -> Self {
        Self { head, gateway }
    }

    pub fn client(&self) -> Client {
        self.gateway.client()
    }

    /// Names the sender in the logs, and applies the rate limit of its account.
    ///
    /// # Errors
    /// `SlowDown`
    pub async fn begin(self, sender: Sender, tenant: Arc<Tenant>) -> Result<Session<'a>, S3Error> {
        self.gateway.begin(sender.clone(), Arc::clone(&tenant)).await?;
        Ok(Session { head: self.head, sender, tenant, reach: Reach::AllBuckets, gateway: self.gateway })
    }
}

impl Session<'_> {
    pub fn client(&self) -> Client {
        self.gateway.client()
    }

    pub fn request_id(&self) -> &str {
        self.gateway.request_id()
    }

    pub fn region(&self) -> &str {
        self.gateway.region()
    }

    /// Reads the client's body into memory, within the gateway's limits on memory and time. Call it at most once.
    pub async fn read_document(&self, bytes_max: usize) -> Result<Bytes, S3Error> {
        self.gateway.read_document(bytes_max).await
    }

    /// Counts the answer as `bytes` long in the memory for answers. Call it as an answer of many calls grows.
    ///
    /// # Errors
    /// `SlowDown`
    pub fn reserve_answer(&self, bytes: usize) -> Result<(), S3Error> {
        self.gateway.reserve_answer(bytes as u64)
    }

    /// Adds a parameter to the URL in the request's line in the bucket's access log. The value must not be a secret.
    pub fn name_in_log(&self, name: &'static str, value: String) {
        self.gateway.name_in_log(name, value);
    }

    /// Serves a call. Several calls may run at the same time.
    ///
    /// # Errors
    /// Those of the operation in S3. `AccessDenied` also for a bucket of another account than the tenant, and for
    /// another account's attempt to list the tenant's buckets or to create one.
    pub async fn run<O: TypedOperation>(&self, call: Call) -> Result<O::Output, S3Error> {
        Ok(self.run_with::<O>(call, |_| {}).await?.output)
    }

    /// Works like [`Self::run`], and lets `amend` set the fields that S3 cannot spell. Policies do not see these, so
    /// everything that a condition can test belongs in the call.
    pub async fn run_with<O: TypedOperation>(
        &self,
        call: Call,
        amend: impl FnOnce(&mut O),
    ) -> Result<Served<O::Output>, S3Error> {
        let (mut head, body) = call.into_head(self.head)?;
        head.extensions.insert(self.reach);
        let mut operation = O::of(self.gateway.parse(&head)?).expect("the call has the route of its operation");
        amend(&mut operation);
        let Served { output, body } = self.gateway.serve(head, operation.into_operation(), body).await?;
        Ok(Served { output: *output.downcast().expect("the gateway returns the operation's output"), body })
    }

    /// Serves an operation that has no route in S3, such as `DescribeBucket`.
    pub async fn run_unrouted<O: TypedOperation>(&self, operation: O) -> Result<O::Output, S3Error> {
        let method = if O::IS_WRITE { Method::PUT } else { Method::GET };
        let call = match operation.bucket() {
            Some(bucket) => Call::on_bucket(method, bucket),
            None => Call::on_service(method),
        };
        let (head, body) = call.into_head(self.head)?;
        let served = self.gateway.serve(head, operation.into_operation(), body).await?;
        Ok(*served.output.downcast().expect("the gateway returns the operation's output"))
    }

    /// Returns the present configuration of a bucket, if the sender has `action` on the bucket.
    ///
    /// # Errors
    /// `NoSuchBucket`, `AccessDenied`
    pub async fn authorise(&self, bucket: &BucketName, action: Action) -> Result<Arc<Bucket>, S3Error> {
        let (head, _) = Call::on_bucket(Method::GET, bucket).into_head(self.head)?;
        self.gateway.authorise(head, bucket.clone(), None, action).await
    }

    /// Works like [`Self::authorise`], for an action on an object. The object need not exist.
    pub async fn authorise_object(
        &self,
        bucket: &BucketName,
        key: &ObjectKey,
        action: Action,
    ) -> Result<Arc<Bucket>, S3Error> {
        let (head, _) = Call::on_object(Method::GET, bucket, key).into_head(self.head)?;
        self.gateway.authorise(head, bucket.clone(), Some(key.clone()), action).await
    }
}
