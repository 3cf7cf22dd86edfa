//! The entry point for requests from hyper. Runs the pipeline and adds the common response headers. Also counts and
//! logs requests, and decides whether the connection stays open.

use std::pin::pin;
use std::sync::{Arc, OnceLock};

use cairn_http_server::connections::UnauthenticatedSender;
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::{ConnectionState, RequestBody, ResponseBody};
use cairn_runtime::trace;
use cairn_s3::archive::Unpacking;
use cairn_s3::dialect::Dialect;
use cairn_s3::operation::{
    DeleteAccountPublicAccessBlock, GetAccountPublicAccessBlock, Operation, PutAccountPublicAccessBlock, QueryApi,
    S3Request, sts_error_response,
};
use cairn_s3::oss::callback::asks_for_public_key;
use cairn_s3::oss::rpc::rpc_error_response;
use cairn_s3::response::ResponseHead;
use cairn_s3::website::error_page;
use cairn_s3::{RequestHead, S3Error};
use cairn_types::BucketName;
use http::header::{CONNECTION, CONTENT_TYPE, DATE, SERVER};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use tracing::Instrument;

use super::bucket_log::note_named_bucket;
use super::compression::compress;
use super::cross_origin::{CorsLookup, add_default_headers, add_requested_vary};
use super::dispatch::dispatch;
use super::incoming::{Arrival, BodySpelling};
use super::known_host::note_s3_host;
use super::large_answer::{count_read, recipient};
use super::metering::Metering;
use super::minio::{MinioCall, minio_refusal};
use super::report::{CallerSlot, Report, ReportedBody};
use crate::access::mark_answer_to_own_cluster;
use crate::gateway::Gateway;
use crate::request::{Answer, Caller, Notes, RefusedRequest, RequestId, log_refusal};

const REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-request-id");
const OSS_REQUEST_ID: HeaderName = HeaderName::from_static("x-oss-request-id");
const HOST_ID: HeaderName = HeaderName::from_static("x-amz-id-2");
const SERVER_NAME: HeaderValue = HeaderValue::from_static("Cairn");
const CLOSE: HeaderValue = HeaderValue::from_static("close");

/// The operation name that logs and metrics show for a request that cannot be parsed.
pub(super) const UNKNOWN: &str = "Unknown";

/// The body size to report for a request whose body was not read.
pub(super) const BODY_UNREAD: u64 = 0;

/// Answers one request. Errors of all later steps arrive here and become error documents.
pub(crate) fn answer(
    gateway: Gateway,
    connection: Arc<ConnectionState>,
    client: Client,
    request: Request<Incoming>,
) -> impl Future<Output = Response<ReportedBody>> {
    let request_number = connection.next();
    let (mut parts, incoming) = request.into_parts();
    let body = RequestBody::new(incoming, parts.extensions.remove::<UnauthenticatedSender>());
    answer_numbered(gateway, connection, request_number, client, parts, body)
}

/// Answers a request that its connection has already counted.
pub(super) async fn answer_numbered(
    gateway: Gateway,
    connection: Arc<ConnectionState>,
    request_number: u64,
    client: Client,
    mut parts: Parts,
    mut body: RequestBody,
) -> Response<ReportedBody> {
    let mut responder =
        Responder { gateway: &gateway, client, dialect: Dialect::S3, request_id: gateway.request_ids().next() };
    if let Some(response) = responder.answer_early(&connection, request_number, &mut parts, &mut body).await {
        return response;
    }

    let parsed = S3Request::parse(&RequestHead::of(&parts), &gateway.settings().addressing);
    if let Ok(request) = &parsed {
        gateway.metrics().ignored(&request.ignored_headers);
    }
    let operation = parsed.as_ref().map_or(UNKNOWN, |request| reported_name(&request.operation, &parts));
    let error_format = ErrorFormat::of(&parsed);
    let report = responder.begin_report(&mut parts, operation);
    let parts = Arc::new(parts);
    let cors = CorsLookup::of(&gateway, &RequestHead::of(&parts), parsed.as_ref().ok());
    let bucket = parsed.as_ref().ok().and_then(|request| request.operation.bucket()).map(BucketName::as_str);
    let span = tracing::info_span!("request", request_id = responder.request_id.as_str(), operation, bucket);

    let caller_slot = report.caller_slot();
    let metering = Metering::new(&parts.method, parsed.as_ref().ok().map(|request| &request.operation))
        .limited_to(parsed.as_ref().ok().and_then(|request| request.traffic_limit), &gateway.context().clock);
    let arrival = Arrival {
        gateway: &gateway,
        connection: &connection,
        parts: &parts,
        client,
        request_id: responder.request_id,
        caller_slot,
        metering: &metering,
        body_spelling: &OnceLock::new(),
    };
    let served = {
        // Pinned here, so that the tracing wrappers on the next line do not copy this large future.
        let serving = pin!(dispatch(arrival, parsed, &mut body));
        trace::within(report.span(), serving).instrument(span.clone()).await
    };
    let served = match served {
        Ok(answer) if parts.method == Method::GET && answer.uncounted_bytes().is_some() => {
            trace::within(report.span(), Box::pin(count_read(arrival, answer, &mut body))).instrument(span).await
        }
        other => other,
    };

    let error_format = responder.note_spelling(arrival.body_spelling.get()).unwrap_or(error_format);
    note_named_bucket(Arrival { request_id: responder.request_id, ..arrival }, served.as_ref().err());
    responder.count_outcome(arrival, operation, served.as_ref().err(), &mut body);
    let pacer = if served.is_ok() { metering.download_pacer() } else { None };

    let mut answer = served.unwrap_or_else(|error| responder.refuse(&parts, &error, error_format));
    mark_answer_to_own_cluster(&gateway, &parts.headers, &mut answer);
    if let Some(cors) = cors {
        let namespace = caller_slot.get().and_then(|known| known.namespace.clone());
        // Boxed, so that the futures of requests without an `Origin` stay small.
        Box::pin(cors.add_headers(&gateway, namespace, &mut answer)).await;
    } else {
        add_requested_vary(&parts, &mut answer);
        add_default_headers(&gateway, &RequestHead::of(&parts), &mut answer);
    }
    let ending = decide_ending(&connection, request_number, &body);
    if responder.dialect.may_compress(&parts, &answer.head) {
        compress(&gateway, &parts, &mut answer);
    }
    let payer = arrival.bill(answer.head.status, body.bytes());
    let traffic = metering.traffic(&gateway, caller_slot, operation, answer.head.status);
    let response = responder.finish(answer, report, ending, body.bytes());
    response.map(|body| body.metered(metering.into_tally(), pacer).billed_to(payer).counted_in(traffic))
}

/// Returns the name of an operation in logs and metrics.
fn reported_name(operation: &Operation, parts: &Parts) -> &'static str {
    match operation {
        Operation::PutObject(put) if Unpacking::is_requested(put) => "UnpackArchive",
        Operation::Sts(_) if QueryApi::of(&parts.headers) == QueryApi::Iam => "Iam",
        other => other.name(),
    }
}

/// Builds the response to one request.
pub(super) struct Responder<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) client: Client,
    pub(super) dialect: Dialect,
    pub(super) request_id: RequestId,
}

impl Responder<'_> {
    /// Answers the requests that are no operation of S3: a refused head, one of MinIO's calls, and the request for the
    /// key of callbacks. For every other request, notes the host and the dialect, and returns `None`.
    async fn answer_early(
        &mut self,
        connection: &ConnectionState,
        request_number: u64,
        parts: &mut Parts,
        body: &mut RequestBody,
    ) -> Option<Response<ReportedBody>> {
        let gateway = self.gateway;
        if let Some(error) = connection.refusal(request_number) {
            let report = self.begin_report(parts, UNKNOWN);
            let answer = self.refuse_head(parts, &error, ErrorFormat::S3);
            return Some(self.finish(answer, report, Ending::Close, BODY_UNREAD));
        }
        if !gateway.model().domains().is_empty() {
            note_s3_host(gateway, parts).await;
        }
        if let Some(call) = MinioCall::of(gateway, &RequestHead::of(parts)) {
            let report = self.begin_report(parts, call.name());
            let mut answer = Box::pin(self.answer_minio(call, self.client, parts, body, report.caller_slot())).await;
            add_default_headers(gateway, &RequestHead::of(parts), &mut answer);
            return Some(self.finish(answer, report, decide_ending(connection, request_number, body), body.bytes()));
        }

        self.note_dialect(parts);
        if asks_for_public_key(&RequestHead::of(parts)) {
            let report = self.begin_report(parts, "GetCallbackPublicKey");
            let answer = Box::pin(self.answer_public_key(parts)).await;
            return Some(self.finish(answer, report, decide_ending(connection, request_number, body), body.bytes()));
        }
        None
    }

    /// Decides the dialect of the request, once for all later steps.
    fn note_dialect(&mut self, parts: &mut Parts) {
        self.set_dialect(Dialect::of(&RequestHead::of(parts), &self.gateway.settings().addressing));
        if self.dialect != Dialect::default() {
            parts.extensions.insert(self.dialect);
        }
    }

    fn set_dialect(&mut self, dialect: Dialect) {
        self.dialect = dialect;
        self.request_id = self.request_id.with_length(dialect.request_id_length());
    }

    /// Takes the dialect that only the body has shown. Returns the format of errors, if the body decides it.
    fn note_spelling(&mut self, spelling: Option<&BodySpelling>) -> Option<ErrorFormat> {
        match spelling? {
            BodySpelling::Form(dialect) => {
                self.set_dialect(*dialect);
                None
            }
            BodySpelling::AlibabaSts => Some(ErrorFormat::AlibabaSts),
        }
    }

    /// Counts an operation that has ended, and logs its error.
    pub(super) fn count_outcome(
        &self,
        arrival: Arrival<'_>,
        operation: &'static str,
        error: Option<&S3Error>,
        body: &mut RequestBody,
    ) {
        if let Some(counter) = arrival.count(arrival.metering.outcome(error)) {
            body.count_in(counter);
        }
        let Some(error) = error else { return };
        // A flood over its limit must not use up the log lines of real failures.
        if arrival.metering.is_throttled() {
            self.gateway.metrics().refused(error.code);
        } else {
            self.log_refusal(arrival.parts, operation, arrival.caller_slot.get().map(|known| &known.caller), error);
        }
    }

    pub(super) fn begin_report(&self, parts: &mut Parts, operation: &'static str) -> Report {
        Report::begin(self.gateway, parts, self.client, self.request_id, operation)
    }

    /// Answers a request whose first line or headers were refused by the filter in front of hyper (`http1/gate.rs`).
    /// The filter gave hyper a harmless substitute, so `parts` says nothing about the real request.
    pub(super) fn refuse_head(&self, parts: &Parts, error: &S3Error, format: ErrorFormat) -> Answer {
        let refused = RefusedRequest {
            request_id: &self.request_id,
            client: self.client,
            error,
            head: None,
            operation: None,
            caller: None,
        };
        log_refusal(self.gateway, &refused);
        self.refuse(parts, error, format)
    }

    /// Gives anybody the key that verifies upload callbacks.
    async fn answer_public_key(&self, parts: &Parts) -> Answer {
        match self.gateway.callbacks().public_key().await {
            Ok(pem) => {
                let mut head = ResponseHead::new(StatusCode::OK);
                head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-pem-file"));
                Answer { head, body: ResponseBody::Whole(pem.into()) }
            }
            Err(error) => self.refuse(parts, &error, ErrorFormat::S3),
        }
    }

    async fn answer_minio(
        &self,
        call: MinioCall,
        client: Client,
        parts: &Parts,
        body: &mut RequestBody,
        caller_slot: &CallerSlot,
    ) -> Answer {
        call.answer(self.gateway, client, &RequestHead::of(parts), body, caller_slot).await.unwrap_or_else(|error| {
            self.log_refusal(parts, call.name(), caller_slot.get().map(|known| &known.caller), &error);
            self.refuse(parts, &error, ErrorFormat::Minio)
        })
    }

    pub(super) fn log_refusal(&self, parts: &Parts, operation: &'static str, caller: Option<&Caller>, error: &S3Error) {
        let refused = RefusedRequest {
            request_id: &self.request_id,
            client: self.client,
            error,
            head: Some(RequestHead::of(parts)),
            operation: Some(operation),
            caller,
        };
        log_refusal(self.gateway, &refused);
    }

    /// Returns the error document, and notes the error for the request's report.
    pub(super) fn refuse(&self, parts: &Parts, error: &S3Error, format: ErrorFormat) -> Answer {
        let code = self.dialect.error_code(error);
        Notes::keep_error(parts, code);
        let document = |error: &S3Error| -> Answer {
            match format {
                ErrorFormat::S3 => {
                    self.dialect.refuse(error, &parts.method, self.gateway.request_ids().ids(&self.request_id)).into()
                }
                ErrorFormat::Sts => {
                    sts_error_response(QueryApi::of(&parts.headers), error, self.request_id.as_str()).into()
                }
                ErrorFormat::AlibabaSts => {
                    rpc_error_response(error, self.gateway.request_ids().ids(&self.request_id)).into()
                }
                ErrorFormat::Minio => minio_refusal(error),
                ErrorFormat::Html => {
                    error_page(error, &parts.method, self.gateway.request_ids().ids(&self.request_id)).into()
                }
            }
        };
        let answer = document(&error.clone().about(&RequestHead::of(parts), &self.gateway.settings().addressing));
        // An error is large only if it repeats much of the request. Without that, it needs no room in the memory.
        match answer.uncounted_bytes() {
            Some(_) => Answer { body: document(&code.into()).body, ..answer },
            None => answer,
        }
    }

    /// Spells the headers of the answer in the request's dialect, adds the request's id, and sends the answer.
    pub(super) fn finish(
        &self,
        mut answer: Answer,
        mut report: Report,
        ending: Ending,
        received_bytes: u64,
    ) -> Response<ReportedBody> {
        let headers = &mut answer.head.headers;
        self.dialect.spell_headers(headers);
        match self.dialect {
            Dialect::S3 => {
                headers.insert(REQUEST_ID, self.request_id.header());
                headers.insert(HOST_ID, self.gateway.request_ids().host_header());
            }
            Dialect::Oss => drop(headers.insert(OSS_REQUEST_ID, self.request_id.header())),
        }
        self.add_common_headers(headers, ending);
        report.note_answer(self.request_id, headers);
        self.send(answer, report, received_bytes)
    }

    #[inline]
    pub(super) fn add_common_headers(&self, headers: &mut HeaderMap, ending: Ending) {
        headers.insert(DATE, self.gateway.date().at(self.gateway.context().clock.wall()));
        headers.insert(SERVER, SERVER_NAME);
        if ending == Ending::Close {
            headers.insert(CONNECTION, CLOSE);
        }
    }

    /// Counts a large answer that is not counted yet. The report ends when the response's body is dropped.
    #[inline]
    pub(super) fn send(&self, mut answer: Answer, report: Report, received_bytes: u64) -> Response<ReportedBody> {
        if answer.uncounted_bytes().is_some() {
            answer = answer.counted_in(self.gateway.answers().room_for(recipient(report.caller_slot(), self.client)));
        }
        let Answer { head: ResponseHead { status, headers }, body } = answer;
        let mut response = Response::new(report.answered(status, received_bytes, body));
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        response
    }
}

/// The kind of error document that a client expects.
#[derive(Clone, Copy)]
pub(super) enum ErrorFormat {
    S3,
    Sts,
    AlibabaSts,
    Minio,
    Html,
}

impl ErrorFormat {
    fn of(parsed: &Result<S3Request, S3Error>) -> Self {
        match parsed.as_ref().map(|request| &request.operation) {
            // Like STS, S3 Control wraps its errors in `ErrorResponse`.
            Ok(
                Operation::Sts(_)
                | Operation::GetAccountPublicAccessBlock(GetAccountPublicAccessBlock { account: Some(_) })
                | Operation::PutAccountPublicAccessBlock(PutAccountPublicAccessBlock { account: Some(_) })
                | Operation::DeleteAccountPublicAccessBlock(DeleteAccountPublicAccessBlock { account: Some(_) }),
            ) => Self::Sts,
            _ => Self::S3,
        }
    }
}

/// Whether the connection stays open after an answer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    KeepAlive,
    Close,
}

/// Decides whether the connection stays open. Tells the connection to linger if the client may still be sending.
pub(super) fn decide_ending(connection: &ConnectionState, request_number: u64, body: &RequestBody) -> Ending {
    if !body.is_finished() {
        // The client may still be sending the body, so the connection cannot be reused. Closing at once could make the
        // client lose the answer. So the connection lingers: it reads and discards input for a while. The exception is
        // an evicted connection, which must close at once because a new client is waiting for its place.
        if !body.is_evicted() {
            connection.linger();
        }
        return Ending::Close;
    }
    if connection.is_last(request_number) { Ending::Close } else { Ending::KeepAlive }
}
