//! Serves the calls that a dialect makes for one request. They share the request's report, limit and usage.

use std::any::Any;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cairn_bucket_logs::{AccessRecord, OperationLabel};
use cairn_dialects::{CallBody, Operations, Sender, Served, Subject, Tenant};
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::RequestBody;
use cairn_model::buckets::{Bucket, Freshness};
use cairn_policy::Action;
use cairn_s3::auth::{AuthScheme, SignatureFacts};
use cairn_s3::operation::{BodyKind, Operation, S3Request};
use cairn_s3::payload::PayloadMode;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::{BucketName, ObjectKey, UnixMillis};
use futures::FutureExt;
use futures::future::BoxFuture;
use http::request::Parts;
use parking_lot::Mutex;

use crate::access::{Access, DecidedBeforeServing, NO_KEYS, Right, ServedIn, condition_keys_of};
use crate::limits::ANSWER_BYTES_UNCOUNTED;
use crate::pipeline::dispatch::run_boxed;
use crate::pipeline::incoming::{Arrival, IncomingRequest, OtherCall};
use crate::pipeline::large_answer::recipient;
use crate::pipeline::report::KnownCaller;
use crate::request::{
    self, AnswerRoom, BucketNotes, Caller, Document, DocumentCheck, DocumentPlan, LoggedHead, Notes, read_document,
};

pub(super) struct Calls<'a> {
    /// Its head is the one that logs show.
    arrival: Arrival<'a>,
    sent: &'a Parts,
    subject: &'a Subject,
    body: tokio::sync::Mutex<RequestBody>,
    begun: OnceLock<Begun>,
    /// Holds the memory of the client's document until the request ends.
    document: OnceLock<Document>,
    answer_room: Mutex<Option<AnswerRoom>>,
    logged_parameter: OnceLock<(&'static str, String)>,
}

struct Begun {
    caller: Caller,
    signature: Option<SignatureFacts>,
    tenant: Arc<Tenant>,
}

impl<'a> Calls<'a> {
    pub(super) fn new(arrival: Arrival<'a>, sent: &'a Parts, subject: &'a Subject, body: RequestBody) -> Self {
        Self {
            arrival,
            sent,
            subject,
            body: body.into(),
            begun: OnceLock::new(),
            document: OnceLock::new(),
            answer_room: Mutex::default(),
            logged_parameter: OnceLock::new(),
        }
    }

    /// Returns the request's body, and the memory that is reserved for its answer.
    pub(super) fn finish(self) -> (RequestBody, Option<AnswerRoom>) {
        // The line in the bucket's log is about the request, and not about its first call.
        if let Some(head) = Notes::of(self.arrival.parts).and_then(|notes| notes.bucket_log.lock().head.take()) {
            let Arrival { gateway, parts, client, request_id, .. } = self.arrival;
            let mut head = LoggedHead::new(gateway, parts, client, request_id).after(&head);
            if let Some((name, value)) = self.logged_parameter.get() {
                head.show_parameter(name, value);
            }
            Notes::of(parts).expect("the notes were just used").bucket_log.lock().head = Some(Box::new(head));
        }
        (self.body.into_inner(), self.answer_room.into_inner())
    }

    fn begun(&self) -> &Begun {
        self.begun.get().expect("only a session makes calls")
    }

    fn incoming<'c>(&'c self, parts: &'c Arc<Parts>, operation: &'static str) -> IncomingRequest<'c> {
        let tenant = &self.begun().tenant;
        IncomingRequest {
            arrival: Arrival { parts, ..self.arrival },
            operation,
            condition_keys: NO_KEYS,
            body_kind: BodyKind::None,
            has_customer_key: false,
            repeats_document: false,
            namespace: Some(tenant.namespace.clone()),
            expected_owner: Some(tenant.number),
            is_paying: false,
            other_call: None,
        }
    }

    /// Returns whether the request's own line in the access log covers a call on this bucket and key.
    fn is_of_subject(&self, bucket: Option<&BucketName>, key: Option<&ObjectKey>) -> bool {
        bucket == self.subject.bucket.as_ref() && (key.is_none() || key == self.subject.key.as_ref())
    }

    fn with_notes(&self, mut head: Parts, is_of_subject: bool) -> Arc<Parts> {
        let shared = self.arrival.parts.extensions.get::<Arc<Notes>>().filter(|_| is_of_subject);
        head.extensions.insert(shared.cloned().unwrap_or_default());
        Arc::new(head)
    }

    async fn serve_call(
        &self,
        head: Parts,
        mut operation: Operation,
        body: CallBody,
    ) -> Result<Served<Box<dyn Any + Send>>, S3Error> {
        let Begun { caller, signature, tenant } = self.begun();
        // These operations act on the caller's own account, whichever account the URL names.
        let is_on_account = operation.bucket().is_none() || matches!(operation, Operation::CreateBucket(_));
        if is_on_account && caller.account_id() != Some(tenant.number) {
            return Err(S3ErrorCode::AccessDenied.into());
        }
        self.arrival.gateway.settings().acl_sharing.filter_operation(&mut operation);
        let name = operation.name();
        let is_of_subject = self.is_of_subject(operation.bucket(), operation.key());
        let parts = self.with_notes(head, is_of_subject);
        let call = OtherCall { caller, signature: *signature, served: Mutex::default() };
        let incoming = IncomingRequest {
            condition_keys: condition_keys_of(&operation),
            body_kind: operation.body(),
            has_customer_key: operation.has_customer_key(),
            other_call: Some(&call),
            ..self.incoming(&parts, name)
        };
        let outcome = match body {
            CallBody::OfRequest => run_boxed(operation, &incoming, &mut *self.body.lock().await).await,
            CallBody::Document(document) => {
                run_boxed(operation, &incoming, &mut RequestBody::in_memory(document)).await
            }
            CallBody::None => run_boxed(operation, &incoming, &mut RequestBody::in_memory(Bytes::new())).await,
        };
        if !is_of_subject {
            self.log_call(&parts, name, outcome.as_ref().err());
        }
        outcome?;
        call.served.into_inner().ok_or_else(S3Error::not_implemented_operation)
    }

    /// Gives a call its own line in the access log of its bucket, such as each delete of a bulk delete.
    fn log_call(&self, parts: &Parts, name: &'static str, error: Option<&S3Error>) {
        let Some(notes) = Notes::of(parts) else { return };
        let noted = std::mem::take(&mut *notes.bucket_log.lock());
        let BucketNotes { bucket: Some(bucket), head: Some(head), object_size, .. } = noted else { return };
        let record = AccessRecord {
            requester: Some(self.begun().caller.principal()),
            operation: OperationLabel::Request { name, method: parts.method.as_str() },
            key: head.key.as_ref().map_or("", ObjectKey::as_str),
            status: Some(error.map_or(200, |error| error.code.status().as_u16())),
            error: error.map(|error| error.code),
            object_size,
            ..head.record()
        };
        self.arrival.gateway.bucket_logs().record(&bucket, &record);
    }
}

impl Operations for Calls<'_> {
    fn client(&self) -> Client {
        self.arrival.client
    }

    fn request_id(&self) -> &str {
        self.arrival.request_id.as_str()
    }

    fn region(&self) -> &str {
        self.arrival.gateway.settings().region()
    }

    fn begin(&self, sender: Sender, tenant: Arc<Tenant>) -> BoxFuture<'_, Result<(), S3Error>> {
        let facts = |scheme, signed_at| Some(SignatureFacts { scheme, signed_at, payload: PayloadMode::Unsigned });
        let (caller, signature) = match sender {
            Sender::Anonymous => (Caller::Anonymous, None),
            Sender::Caller(identity) => (Caller::Authenticated(identity), facts(AuthScheme::OtherHeader, None)),
            Sender::Link { creator, made } => {
                (Caller::Authenticated(creator), facts(AuthScheme::OtherLink, made.or(Some(UnixMillis(0)))))
            }
        };
        let namespace = Some(tenant.namespace.clone());
        self.arrival.caller_slot.get_or_init(|| KnownCaller { caller: caller.clone(), namespace });
        self.begun.get_or_init(|| Begun { caller, signature, tenant });
        Box::pin(async move {
            if signature.is_some() {
                self.body.lock().await.note_authenticated();
            }
            self.arrival.admit().await
        })
    }

    fn read_document(&self, bytes_max: usize) -> BoxFuture<'_, Result<Bytes, S3Error>> {
        Box::pin(async move {
            let sender = request::Sender::from(&self.begun().caller);
            let plan = DocumentPlan { sender, check: DocumentCheck::WithSignature, bytes_max };
            let mut body = self.body.lock().await;
            let document = read_document(self.arrival.gateway, &mut body, &self.sent.headers, plan).await?;
            Ok(self.document.get_or_init(|| document).shared())
        })
    }

    fn reserve_answer(&self, bytes: u64) -> Result<(), S3Error> {
        if bytes <= ANSWER_BYTES_UNCOUNTED as u64 {
            return Ok(());
        }
        let Arrival { gateway, caller_slot, client, .. } = self.arrival;
        let mut room = self.answer_room.lock();
        let room = room.get_or_insert_with(|| gateway.answers().room_for(recipient(caller_slot, client)));
        if room.try_grow_to(bytes) { Ok(()) } else { Err(S3ErrorCode::SlowDown.into()) }
    }

    fn name_in_log(&self, name: &'static str, value: String) {
        self.logged_parameter.get_or_init(|| (name, value));
    }

    fn parse(&self, head: &Parts) -> Result<Operation, S3Error> {
        Ok(S3Request::parse(&RequestHead::of(head), &self.arrival.gateway.settings().addressing)?.operation)
    }

    fn serve(
        &self,
        head: Parts,
        operation: Operation,
        body: CallBody,
    ) -> BoxFuture<'_, Result<Served<Box<dyn Any + Send>>, S3Error>> {
        self.serve_call(head, operation, body).boxed()
    }

    fn authorise(
        &self,
        head: Parts,
        bucket: BucketName,
        key: Option<ObjectKey>,
        action: Action,
    ) -> BoxFuture<'_, Result<Arc<Bucket>, S3Error>> {
        Box::pin(async move {
            let Begun { caller, signature, tenant } = self.begun();
            let parts = self.with_notes(head, self.is_of_subject(Some(&bucket), None));
            let exchange = self.incoming(&parts, self.subject.operation).exchange(caller.clone(), *signature);
            let rights = vec![key.map_or_else(|| Right::on_bucket(action), |key| Right::on_object(action, &key, None))];
            let access =
                DecidedBeforeServing { bucket, rights, served_in: ServedIn::AnyRegion, freshness: Freshness::Current };
            Ok(Arc::clone(access.authorise(&exchange, Some(tenant.number)).await?.configuration()))
        })
    }
}
