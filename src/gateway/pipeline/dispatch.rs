//! Takes a parsed request through authentication and authorisation to its handler.

use std::sync::{Arc, OnceLock};

use cairn_policy::{BucketRef, Resource};
use cairn_s3::address::{Namespace, request_host};
use cairn_s3::auth::{Service, SignatureFacts};
use cairn_s3::lock::{LegalHold, Retention};
use cairn_s3::operation::{Operation, RequestBody as BodyWanted, S3Request};
use cairn_s3::payload::BodyProof;
use cairn_s3::tagging::{TagHolder, TagSet};
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::AccountId;
use http::request::Parts;
use http::{HeaderMap, Method};
use sha2::{Digest, Sha256};

use super::answer::Answer;
use super::authenticate::{Authenticated, authenticate, refuse_chunks};
use super::authorise::{checks_of, effect_of, rights_of};
use super::authorised_bucket::{AuthorisedBucket, BucketRequirements};
use super::circumstances::{BodyConditionValues, Circumstances};
use super::cross_origin::meant_namespace;
use super::document::{Document, DocumentPlan, Sender, read_document};
use super::exchange::{Caller, Exchange};
use super::form::serve_form;
use super::payload::Payload;
use super::request_id::RequestId;
use super::ruling::rule_on_account;
use crate::buckets::QualifiedName;
use crate::encryption::refuse_insecure;
use crate::entrance::Client;
use crate::gateway::Gateway;
use crate::handlers;
use crate::http1::RequestBody;
use crate::limits::CATALOG_WAIT_MAX;

/// The service names that STS clients sign for.
const STS: &[&str] = &["sts"];

/// Authenticates and authorises a request and calls its handler.
///
/// The sender is authenticated even if the request could not be parsed: authentication errors take precedence over
/// parse errors. Three kinds of request are handled separately. For posted forms and for calls to STS (the AWS Security
/// Token Service), authentication needs the body. Preflights are never signed.
#[allow(
    clippy::manual_async_fn,
    reason = "an async fn would hold the parsed request twice, in the future of every request"
)]
pub(super) fn serve(
    gateway: &Gateway,
    parts: &Arc<Parts>,
    client: Client,
    body: &mut RequestBody,
    parsed: Result<S3Request, S3Error>,
    (request_id, resolved): (RequestId, &OnceLock<ResolvedCaller>),
) -> impl Future<Output = Result<Answer, S3Error>> {
    async move {
        let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
        request_host(&head)?;
        let namespace = parsed.as_ref().ok().and_then(|request| request.namespace.clone());
        let incoming = IncomingRequest { gateway, parts, client, request_id, namespace, resolved };
        match &parsed {
            Ok(S3Request { operation: Operation::Sts, .. }) => {
                return Box::pin(serve_sts(&incoming, &head, body)).await;
            }
            Ok(S3Request { operation: Operation::Preflight(asked), .. }) => {
                let deadline = gateway.context().clock.now() + CATALOG_WAIT_MAX;
                let namespace = Box::pin(meant_namespace(gateway, incoming.namespace, &head)).await;
                return handlers::preflight(gateway, (namespace, asked), deadline).await;
            }
            Ok(S3Request { operation: Operation::PostObject(post), expected_bucket_owner, .. }) => {
                let form = (post, *expected_bucket_owner);
                return Box::pin(serve_form(&incoming, &head, body, form)).await;
            }
            // Browsers never sign a preflight, even if the URL is presigned. Skip authentication.
            Err(error) if *head.method == Method::OPTIONS => return Err(error.clone()),
            Ok(_) | Err(_) => {}
        }
        let Authenticated { caller, signature, body: proof } = authenticate(gateway, &head, Service::S3).await?;
        if matches!(caller, Caller::Authenticated(_)) {
            body.trust_sender();
        }
        let S3Request { operation, expected_bucket_owner, is_requester_paying, .. } = parsed?;
        refuse_insecure(&operation, client, gateway.settings().insecure_sse_c)?;
        let mut exchange =
            Exchange { is_paying: is_requester_paying, ..incoming.exchange(operation.name(), caller, signature) };
        let mut unread = UnreadBody { body, headers: &parts.headers, proof, early: None };
        if let Some(read_values) = early_condition_values(&operation) {
            // Policy conditions can test values in this body, so the body is read before the access check. An anonymous
            // caller must first pass a check without these values, so that a stranger cannot make us read a body.
            if matches!(exchange.caller, Caller::Anonymous) {
                Box::pin(authorise(&exchange, &operation, expected_bucket_owner)).await?;
            }
            unread = Box::pin(unread.read_early(&mut exchange, operation.body(), read_values)).await?;
        }
        let bucket = authorise(&exchange, &operation, expected_bucket_owner).await?;
        match bucket {
            None => on_service(&exchange, operation, unread).await,
            Some(mut bucket) => {
                let is_charged = bucket.is_charged();
                let answer = on_bucket(&exchange, &mut bucket, operation, unread).await?;
                bucket.assert_decided()?;
                Ok(if is_charged { answer.charged() } else { answer })
            }
        }
    }
}

/// A request whose sender is not known yet.
pub(super) struct IncomingRequest<'a> {
    pub(super) gateway: &'a Gateway,
    parts: &'a Arc<Parts>,
    pub(super) client: Client,
    request_id: RequestId,
    /// The namespace that the request names, if any.
    namespace: Option<Namespace>,
    /// A slot for the caller, filled as soon as authentication succeeds. If the request fails later, the log can name
    /// the caller.
    resolved: &'a OnceLock<ResolvedCaller>,
}

/// The caller of a request and the namespace of its bucket, known after authentication.
pub(super) struct ResolvedCaller {
    pub(super) caller: Caller,
    /// The namespace that the request names, or else the caller's own.
    pub(super) namespace: Namespace,
}

impl IncomingRequest<'_> {
    pub(super) fn exchange(
        &self,
        operation: &'static str,
        caller: Caller,
        signature: Option<SignatureFacts>,
    ) -> Exchange {
        let clock = &self.gateway.context().clock;
        let circumstances = Circumstances {
            parts: Arc::clone(self.parts),
            client: self.client,
            now: clock.wall(),
            signature,
            body: BodyConditionValues::default(),
        };
        let namespace = self.namespace.clone().unwrap_or_else(|| caller.namespace());
        let resolved = self.resolved.get_or_init(|| ResolvedCaller { caller: caller.clone(), namespace });
        Exchange {
            gateway: self.gateway.clone(),
            namespace: resolved.namespace.clone(),
            caller,
            request_id: self.request_id,
            operation,
            circumstances: Arc::new(circumstances),
            is_paying: false,
            began: self.gateway.buckets().moment(),
            deadline: clock.now() + CATALOG_WAIT_MAX,
        }
    }
}

/// Answers a request to STS. The signature covers the hash of the body, but STS clients do not send that hash. So the
/// body, a small URL-encoded form, is read and hashed before authentication.
async fn serve_sts(
    incoming: &IncomingRequest<'_>,
    head: &RequestHead<'_>,
    body: &mut RequestBody,
) -> Result<Answer, S3Error> {
    let BodyWanted::Document { bytes_max } = Operation::Sts.body() else {
        return Err(S3ErrorCode::InternalError.into());
    };
    let plan = DocumentPlan { sender: Sender::InDocument, proof: None, bytes_max };
    let form = read_document(incoming.gateway, body, head.headers, plan).await?;
    let service = Service::Query { names: STS, body_sha256: Sha256::digest(form.bytes()).into() };
    let Authenticated { caller, signature, .. } = authenticate(incoming.gateway, head, service).await?;
    let exchange = incoming.exchange(Operation::Sts.name(), caller, signature);
    authorise(&exchange, &Operation::Sts, None).await?;
    handlers::sts(&exchange, form.bytes())
}

/// Decides whether the caller may perform the operation, and looks up its bucket. Returns `None` for operations that do
/// not act on an existing bucket, such as `CreateBucket`.
pub(super) async fn authorise(
    exchange: &Exchange,
    operation: &Operation,
    expected_owner: Option<AccountId>,
) -> Result<Option<AuthorisedBucket>, S3Error> {
    if let (Caller::Anonymous, Operation::GetObject(read) | Operation::HeadObject(read)) = (&exchange.caller, operation)
    {
        read.overrides.refuse_anonymous()?;
    }
    let rights = rights_of(operation);
    let (bucket, resource) = match operation {
        Operation::CreateBucket(create) => {
            (None, Resource::NewBucket(BucketRef { namespace: exchange.namespace.as_str(), name: &create.bucket }))
        }
        other => (other.bucket(), Resource::OwnAccount),
    };
    let Some(name) = bucket else {
        for right in rights {
            rule_on_account(exchange, right.action, resource)?;
        }
        return Ok(None);
    };
    let name = QualifiedName { namespace: exchange.namespace.clone(), name: name.clone() };
    let (object_check, freshness) = checks_of(operation);
    let effect = effect_of(operation);
    let requirements = BucketRequirements { name, rights, effect, object_check, expected_owner, freshness };
    AuthorisedBucket::find(exchange, requirements).await.map(Some)
}

/// Returns a function that reads the operation's XML body (its document) and extracts the values that policy conditions
/// can test. Returns `None` if no condition can test this operation's body. A malformed document gives no values here;
/// the handler reports the error later, to callers who are allowed to send the document.
fn early_condition_values(operation: &Operation) -> Option<fn(&[u8]) -> BodyConditionValues> {
    match operation {
        Operation::PutObjectTagging(_) => Some(|document| BodyConditionValues {
            tags: TagSet::parse_document(TagHolder::Object, document).ok(),
            ..BodyConditionValues::default()
        }),
        Operation::PutObjectRetention(_) => Some(|document| BodyConditionValues {
            retention: Retention::parse(document).ok().flatten(),
            ..BodyConditionValues::default()
        }),
        Operation::PutObjectLegalHold(_) => Some(|document| BodyConditionValues {
            legal_hold: LegalHold::parse(document).ok(),
            ..BodyConditionValues::default()
        }),
        _ => None,
    }
}

/// The body of a request before it is read.
struct UnreadBody<'b> {
    body: &'b mut RequestBody,
    headers: &'b HeaderMap,
    proof: BodyProof,
    /// The document, if it was read before the request was authorised.
    early: Option<Document>,
}

impl<'b> UnreadBody<'b> {
    /// Reads a document before the request is authorised, and keeps its values for policy conditions.
    async fn read_early(
        self,
        exchange: &mut Exchange,
        wanted: BodyWanted,
        read_values: fn(&[u8]) -> BodyConditionValues,
    ) -> Result<Self, S3Error> {
        let Self { body, headers, proof, .. } = self;
        let BodyWanted::Document { bytes_max } = wanted else { return Err(S3ErrorCode::InternalError.into()) };
        refuse_chunks(&proof)?;
        let plan = DocumentPlan { sender: Sender::from(&exchange.caller), proof: Some(proof), bytes_max };
        let document = read_document(&exchange.gateway, body, headers, plan).await?;
        Arc::make_mut(&mut exchange.circumstances).body = read_values(document.bytes());
        Ok(Self { body, headers, proof: BodyProof::None, early: Some(document) })
    }

    /// Reads the body if the operation takes a document (a small XML or JSON body). A payload (the bytes of an object)
    /// is left to the handler.
    async fn receive(self, exchange: &Exchange, wanted: BodyWanted) -> Result<ReceivedBody<'b>, S3Error> {
        if let Some(document) = self.early {
            return Ok(ReceivedBody::Document(document));
        }
        match wanted {
            BodyWanted::Payload => Ok(ReceivedBody::Payload(Payload::new(self.body, self.headers, self.proof))),
            BodyWanted::None => refuse_chunks(&self.proof).map(|()| ReceivedBody::Nothing),
            BodyWanted::Document { bytes_max } => {
                refuse_chunks(&self.proof)?;
                let plan = DocumentPlan { sender: Sender::from(&exchange.caller), proof: Some(self.proof), bytes_max };
                read_document(&exchange.gateway, self.body, self.headers, plan).await.map(ReceivedBody::Document)
            }
            // `serve_form` reads forms before authentication.
            BodyWanted::Form => Err(S3ErrorCode::InternalError.into()),
        }
    }
}

/// A request's body in the form that its handler expects.
enum ReceivedBody<'b> {
    Nothing,
    Document(Document),
    Payload(Payload<'b>),
}

impl<'b> ReceivedBody<'b> {
    /// Returns the document, empty if the operation has none.
    fn document(&self) -> &[u8] {
        match self {
            Self::Document(document) => document.bytes(),
            Self::Nothing | Self::Payload(_) => &[],
        }
    }

    fn payload(self) -> Result<Payload<'b>, S3Error> {
        match self {
            Self::Payload(payload) => Ok(payload),
            Self::Nothing | Self::Document(_) => Err(S3ErrorCode::InternalError.into()),
        }
    }
}

async fn on_service(exchange: &Exchange, operation: Operation, unread: UnreadBody<'_>) -> Result<Answer, S3Error> {
    let body = unread.receive(exchange, operation.body()).await?;
    match operation {
        Operation::CreateBucket(create) => Box::pin(handlers::create_bucket(exchange, create, body.document())).await,
        Operation::ListBuckets(list) => handlers::list_buckets(exchange, list).await,
        Operation::ListResourceTags(_) | Operation::TagResource(_) | Operation::UntagResource(_) => {
            Err(S3Error::with_message(
                S3ErrorCode::InvalidRequest,
                "Only buckets can have tags here, and the ARN does not name a bucket",
            ))
        }
        // All other operations name a bucket and are handled by `on_bucket`.
        _ => Err(S3ErrorCode::InternalError.into()),
    }
}

/// Calls the handler of an operation on a bucket.
///
/// Large handlers of rare operations are boxed. Otherwise the future of every request would have the size of the
/// largest handler.
async fn on_bucket(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    operation: Operation,
    unread: UnreadBody<'_>,
) -> Result<Answer, S3Error> {
    let body = unread.receive(exchange, operation.body()).await?;
    match operation {
        Operation::PutObject(put) => handlers::put_object(exchange, bucket, put, body.payload()?).await,
        Operation::GetObject(read) => handlers::get_object(exchange, bucket, read).await,
        Operation::HeadObject(read) => handlers::head_object(exchange, bucket, read).await,
        Operation::GetObjectAttributes(get) => Box::pin(handlers::get_object_attributes(exchange, bucket, get)).await,
        Operation::DeleteObject(delete) => handlers::delete_object(exchange, bucket, delete).await,
        Operation::CopyObject(copy) => Box::pin(handlers::copy_object(exchange, bucket.clone(), copy)).await,
        Operation::RenameObject(rename) => Box::pin(handlers::rename_object(exchange, bucket, rename)).await,
        Operation::DeleteObjects(delete) => {
            Box::pin(handlers::delete_objects(exchange, bucket, delete, body.document())).await
        }

        Operation::CreateMultipartUpload(create) => {
            Box::pin(handlers::create_multipart_upload(exchange, bucket, create)).await
        }
        Operation::UploadPart(part) => handlers::upload_part(exchange, bucket, part, body.payload()?).await,
        Operation::UploadPartCopy(copy) => Box::pin(handlers::upload_part_copy(exchange, bucket.clone(), copy)).await,
        Operation::CompleteMultipartUpload(complete) => {
            Box::pin(handlers::complete_multipart_upload(exchange, bucket.clone(), complete, body.document())).await
        }
        Operation::AbortMultipartUpload(abort) => handlers::abort_multipart_upload(exchange, bucket, abort).await,
        Operation::ListParts(list) => Box::pin(handlers::list_parts(exchange, bucket, list)).await,

        Operation::GetObjectAcl(object) => handlers::get_object_acl(exchange, bucket, object).await,
        Operation::PutObjectAcl(put) => {
            Box::pin(handlers::put_object_acl(exchange, bucket, put, body.document())).await
        }
        Operation::GetObjectTagging(object) => handlers::get_object_tagging(exchange, bucket, object).await,
        Operation::PutObjectTagging(put) => {
            Box::pin(handlers::put_object_tagging(exchange, bucket, put, body.document())).await
        }
        Operation::DeleteObjectTagging(object) => handlers::delete_object_tagging(exchange, bucket, object).await,
        Operation::GetObjectLockSetting(object, kind) => {
            handlers::get_object_lock_setting(exchange, bucket, object, kind).await
        }
        Operation::PutObjectRetention(put) => {
            Box::pin(handlers::put_object_retention(exchange, bucket, put, body.document())).await
        }
        Operation::PutObjectLegalHold(put) => {
            Box::pin(handlers::put_object_legal_hold(exchange, bucket, put, body.document())).await
        }

        Operation::ListObjects(list) => handlers::list_objects(exchange, bucket, list).await,
        Operation::ListObjectsV2(list) => handlers::list_objects_v2(exchange, bucket, list).await,
        Operation::ListObjectVersions(list) => Box::pin(handlers::list_object_versions(exchange, bucket, list)).await,
        Operation::ListMultipartUploads(list) => {
            Box::pin(handlers::list_multipart_uploads(exchange, bucket, list)).await
        }

        Operation::HeadBucket(_) => Ok(handlers::head_bucket(bucket)),
        Operation::DeleteBucket(_) => Box::pin(handlers::delete_bucket(exchange, bucket)).await,
        Operation::GetBucketLocation(_) => Ok(handlers::get_bucket_location(bucket)),
        Operation::GetBucketAcl(_) => Ok(Box::pin(handlers::get_bucket_acl(exchange, bucket)).await),
        Operation::PutBucketAcl(put) => {
            Box::pin(handlers::put_bucket_acl(exchange, bucket, put, body.document())).await
        }
        Operation::GetBucketConfiguration(get) => handlers::get_bucket_configuration(bucket, &get),
        Operation::PutBucketConfiguration(put) => {
            Box::pin(handlers::put_bucket_configuration(exchange, bucket, &put, body.document())).await
        }
        Operation::DeleteBucketConfiguration(delete) => {
            Box::pin(handlers::delete_bucket_configuration(exchange, bucket, &delete)).await
        }
        Operation::ListResourceTags(_) => handlers::list_resource_tags(bucket),
        Operation::TagResource(_) => Box::pin(handlers::tag_resource(exchange, bucket, body.document())).await,
        Operation::UntagResource(untag) => Box::pin(handlers::untag_resource(exchange, bucket, &untag)).await,

        // These operations name no bucket, or are answered before their bucket is looked up.
        Operation::ListBuckets(_)
        | Operation::Sts
        | Operation::CreateBucket(_)
        | Operation::PostObject(_)
        | Operation::Preflight(_) => Err(S3ErrorCode::InternalError.into()),
    }
}
