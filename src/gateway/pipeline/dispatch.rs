//! Takes a parsed request to its operation. The dispatch is generated from the table of operations in `cairn-s3`.

use cairn_http_server::http1::RequestBody;
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_s3::S3Error;
use cairn_s3::address::request_host;
use cairn_s3::auth::{AuthScheme, Service};
use cairn_s3::limits::STS_BODY_BYTES_MAX;
use cairn_s3::operation::{GetBucketAcl, Operation, PostObject, PreflightRequest, S3Request, Sts};
use cairn_s3::oss::rpc::is_rpc;
use cairn_s3::payload::PayloadMode;
use cairn_s3::response::Response;
use futures::future::BoxFuture;
use http::{Method, StatusCode};
use sha2::{Digest, Sha256};

use super::alibaba_sts::serve_alibaba_sts;
use super::authenticate::{Authenticated, authenticate};
use super::cross_origin::{claimed_namespace, unparsed_preflight};
use super::form::serve_form;
use super::incoming::{Arrival, AuthorisedRequest, IncomingRequest};
use super::large_answer::reserve;
use super::missing_bucket::prefer_missing_bucket;
use super::report::KnownCaller;
use super::visit::SiteHost;
use crate::access::{Access, condition_keys_of, refuse_misdirected};
use crate::operations::{Serve, serve_preflight, serve_sts};
use crate::request::{Answer, DocumentCheck, DocumentPlan, Reply, Sender, delete_answer_bytes, read_document};

/// The service names that the clients of STS and IAM sign for.
const STS: &[&str] = &["sts", "iam"];

/// Authenticates and authorises a request, and serves its operation.
#[allow(clippy::manual_async_fn, reason = "the `Future` of an async fn would hold two copies of the parsed request")]
pub(super) fn dispatch(
    arrival: Arrival<'_>,
    parsed: Result<S3Request, S3Error>,
    body: &mut RequestBody,
) -> impl Future<Output = Result<Answer, S3Error>> {
    async move {
        // HTTP/1.1 demands exactly one `Host` header. A request that breaks this rule is refused before all other
        // checks.
        let _host = request_host(&arrival.head())?;
        refuse_misdirected(arrival.gateway, &arrival.parts.headers)?;
        let mut request = match parsed {
            Ok(request) => request,
            Err(error) => return refuse_unparsed(arrival, error, body).await,
        };
        arrival.gateway.settings().acl_sharing.filter_operation(&mut request.operation);
        let incoming = IncomingRequest {
            arrival,
            operation: request.operation.name(),
            condition_keys: condition_keys_of(&request.operation),
            body_kind: request.operation.body(),
            has_customer_key: request.operation.has_customer_key(),
            repeats_document: matches!(request.operation, Operation::DeleteObjects(_)),
            namespace: request.namespace,
            expected_owner: request.expected_bucket_owner,
            is_paying: request.is_requester_paying,
            other_call: None,
        };
        if let Some(host) = SiteHost::of(arrival) {
            return Box::pin(host.serve(request.operation, &incoming, body)).await;
        }
        // The frequent operations run without an allocation. All others are boxed. Otherwise every request's `Future`
        // would be as large as that of the largest operation.
        match request.operation {
            Operation::GetObject(get) => get.run(&incoming, body).await,
            Operation::HeadObject(head) => head.run(&incoming, body).await,
            Operation::PutObject(put) => put.run(&incoming, body).await,
            Operation::UploadPart(part) => part.run(&incoming, body).await,
            Operation::DeleteObject(delete) => delete.run(&incoming, body).await,
            Operation::GetBucketAcl(get) => Box::pin(get_bucket_acl(get, &incoming, body)).await,
            other => run_boxed(other, &incoming, body).await,
        }
    }
}

/// Serves the operation with which OSS's SDKs ask whether a bucket exists.
async fn get_bucket_acl(
    get: GetBucketAcl,
    incoming: &IncomingRequest<'_>,
    body: &mut RequestBody,
) -> Result<Answer, S3Error> {
    let name = get.bucket.clone();
    match run_boxed(Operation::GetBucketAcl(get), incoming, body).await {
        Err(error) => Err(prefer_missing_bucket(incoming, name, error).await),
        served => served,
    }
}

/// Refuses a request that could not be parsed. An authentication error takes precedence over the parse error.
async fn refuse_unparsed(arrival: Arrival<'_>, error: S3Error, body: &mut RequestBody) -> Result<Answer, S3Error> {
    // Browsers never sign a preflight, even if the URL is presigned.
    if arrival.parts.method == Method::OPTIONS {
        return unparsed_preflight(arrival.gateway, &arrival.head(), error);
    }
    let Authenticated { caller, .. } = arrival.authenticate(body).await?;
    arrival.caller_slot.get_or_init(|| KnownCaller { caller, namespace: None });
    arrival.admit().await?;
    Err(error)
}

pub(super) fn run_boxed<'a>(
    operation: Operation,
    incoming: &'a IncomingRequest<'_>,
    body: &'a mut RequestBody,
) -> BoxFuture<'a, Result<Answer, S3Error>> {
    // Expands to one arm for each operation: `Operation::GetObject(operation) => Box::pin(operation.run(..))`.
    // `with_operations!` passes in its table of operations; this macro uses only the `$name` in each line.
    macro_rules! run_any {
        ($($file:ident::{$name:ident $(, $other:ident)*},)+) => {
            match operation {
                $(Operation::$name(operation) => Box::pin(operation.run(incoming, body)),)+
            }
        };
    }
    cairn_s3::with_operations!(run_any)
}

/// Authenticates, authorises and serves one operation. `PostObject`, `PreflightRequest` and `Sts` have their own
/// implementations, because they cannot be authenticated from the request's head.
trait Run {
    async fn run(self, incoming: &IncomingRequest<'_>, body: &mut RequestBody) -> Result<Answer, S3Error>;
}

impl<O: Serve<Output: Send + 'static>> Run for O {
    #[allow(clippy::manual_async_fn, reason = "an async fn would hold the operation twice")]
    fn run(
        self,
        incoming: &IncomingRequest<'_>,
        body: &mut RequestBody,
    ) -> impl Future<Output = Result<Answer, S3Error>> {
        async move {
            let AuthorisedRequest { exchange, mut granted, body } =
                incoming.authenticate_and_authorise(self.access(), O::CONDITION_SOURCE, body).await?;
            let room = match incoming.repeats_document.then(|| delete_answer_bytes(body.document())).flatten() {
                Some(bytes) => Some(Box::pin(reserve(incoming.arrival, bytes)).await?),
                None => None,
            };
            let is_charged = O::Access::is_charged(&granted);
            let reply: Reply<O::Output> = self.serve(&exchange, &mut granted, body).await?.into();
            if let Some(call) = incoming.other_call {
                *call.served.lock() = reply.into_served();
                return Ok(Response::empty(StatusCode::OK).into());
            }
            let mut answer = reply.into_answer(&incoming.arrival.head());
            if let Some(room) = room {
                answer = answer.counted_in(room);
            }
            Ok(if is_charged { answer.charged() } else { answer })
        }
    }
}

/// A posted form is signed in its fields.
impl Run for PostObject {
    async fn run(self, incoming: &IncomingRequest<'_>, body: &mut RequestBody) -> Result<Answer, S3Error> {
        serve_form(incoming, &self, body).await
    }
}

/// A preflight is never signed.
impl Run for PreflightRequest {
    async fn run(self, incoming: &IncomingRequest<'_>, _: &mut RequestBody) -> Result<Answer, S3Error> {
        let gateway = incoming.arrival.gateway;
        let deadline = gateway.context().clock.now() + CATALOG_WAIT_MAX;
        let namespace = claimed_namespace(gateway, incoming.namespace.clone(), &incoming.arrival.head()).await;
        serve_preflight(gateway, namespace, self, deadline).await
    }
}

/// The signature of a call to STS or IAM covers the hash of the body, but clients do not send
/// that hash. So the body, a small URL-encoded form, is read and hashed before authentication.
impl Run for Sts {
    async fn run(self, incoming: &IncomingRequest<'_>, body: &mut RequestBody) -> Result<Answer, S3Error> {
        let gateway = incoming.arrival.gateway;
        let head = incoming.arrival.head();
        let plan = DocumentPlan {
            sender: Sender::NotYetKnown,
            check: DocumentCheck::WithSignature,
            bytes_max: STS_BODY_BYTES_MAX,
        };
        let form = read_document(gateway, body, head.headers, plan).await?;
        if is_rpc(&head, form.bytes()) {
            return serve_alibaba_sts(incoming, form.bytes()).await;
        }
        let body_sha256 = Sha256::digest(form.bytes()).into();
        let Authenticated { caller, signature, .. } =
            authenticate(gateway, &head, Service::Query { names: STS, body_sha256 }).await?;
        incoming.report_caller(&caller);
        incoming.arrival.admit().await?;
        let is_form_signed = signature.is_some_and(|facts| {
            facts.scheme == AuthScheme::HeaderV4 && facts.payload == PayloadMode::Signed(body_sha256)
        });
        serve_sts(&incoming.exchange(caller, signature), form.bytes(), is_form_signed).await
    }
}
