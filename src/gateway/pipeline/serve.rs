//! The entry point for requests from hyper. Runs the pipeline and adds the common response headers. Also counts and
//! logs requests, and decides whether the connection stays open.

use std::pin::pin;
use std::sync::{Arc, OnceLock};

use cairn_runtime::trace;
use cairn_s3::archive::Unpacking;
use cairn_s3::operation::{Operation, S3Request};
use cairn_s3::response::sts_error_response;
use cairn_s3::{RequestHead, S3Error};
use cairn_types::BucketName;
use http::header::{CONNECTION, DATE, SERVER};
use http::request::Parts;
use http::{HeaderName, HeaderValue, Request, Response};
use hyper::body::Incoming;
use tracing::Instrument;

use super::answer::Answer;
use super::cross_origin::PageRequest;
use super::dispatch::serve;
use super::minio::{MinioCall, minio_refusal};
use super::refusal_log::{RefusedRequest, log_refusal};
use super::report::{Notes, Report, ReportedBody};
use super::request_id::RequestId;
use crate::connections::UnauthenticatedSender;
use crate::entrance::Client;
use crate::gateway::Gateway;
use crate::http1::{Link, RequestBody, ResponseBody};

const REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-request-id");
const HOST_ID: HeaderName = HeaderName::from_static("x-amz-id-2");
const SERVER_NAME: HeaderValue = HeaderValue::from_static("Cairn");
const CLOSE: HeaderValue = HeaderValue::from_static("close");

/// The operation name that logs and metrics show for a request that cannot be parsed.
const UNKNOWN: &str = "Unknown";

/// Answers one request. Errors of all later steps arrive here and become S3 error documents.
pub(crate) async fn answer(
    gateway: Gateway,
    link: Arc<Link>,
    client: Client,
    request: Request<Incoming>,
) -> Response<ReportedBody> {
    let number = link.next();
    let (mut parts, incoming) = request.into_parts();
    let mut body = RequestBody::new(incoming, parts.extensions.remove::<UnauthenticatedSender>());
    let request_id = gateway.request_ids().next();
    if let Some(error) = link.refusal(number) {
        // The filter in front of hyper (`http1/gate.rs`) refused the request line or the headers, and gave hyper a
        // harmless substitute. So `parts` says nothing about the real request.
        let report = Report::begin(&gateway, &mut parts, client, request_id, UNKNOWN);
        let (head, operation, caller) = (None, None, None);
        log_refusal(
            &gateway,
            &RefusedRequest { request_id: &request_id, client, error: &error, head, operation, caller },
        );
        let answer = refuse(&gateway, &parts, &request_id, &error, false);
        let status = answer.head.status;
        return finish(&gateway, answer, &request_id, Ending::Close).map(|sent| report.answered(status, 0, sent));
    }
    let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
    if let Some(call) = MinioCall::of(&gateway, &head) {
        let report = Report::begin(&gateway, &mut parts, client, request_id, call.name());
        let answer = Box::pin(answer_minio(&gateway, call, &parts, client, &request_id)).await;
        let (status, ending) = (answer.head.status, Ending::of(&link, number, &body));
        return finish(&gateway, answer, &request_id, ending).map(|sent| report.answered(status, 0, sent));
    }
    let parsed = S3Request::parse(&head, &gateway.settings().addressing);
    let (operation, is_sts) = match &parsed {
        Ok(S3Request { operation: Operation::PutObject(put), .. }) if Unpacking::is_requested(put) => {
            ("UnpackArchive", false)
        }
        Ok(request) => (request.operation.name(), matches!(request.operation, Operation::Sts)),
        Err(_) => (UNKNOWN, false),
    };
    if let Ok(request) = &parsed {
        gateway.metrics().ignored(&request.ignored_headers);
    }
    let report = Report::begin(&gateway, &mut parts, client, request_id, operation);
    let parts = Arc::new(parts);
    let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
    let page = PageRequest::of(&gateway, &head, &parsed);
    let bucket = parsed.as_ref().ok().and_then(|request| request.operation.bucket()).map(BucketName::as_str);
    let span = tracing::info_span!("request", request_id = request_id.as_str(), operation, bucket);
    let unreported = OnceLock::new();
    let resolved = Notes::of(&parts).map_or(&unreported, |notes| &notes.resolved);
    let served = {
        // Pinned here, so that the tracing wrappers on the next line do not copy this large future.
        let serving = pin!(serve(&gateway, &parts, client, &mut body, parsed, (request_id, resolved)));
        trace::within(report.span(), serving).instrument(span).await
    };
    let resolved = resolved.get();
    let mut answer = served.unwrap_or_else(|error| {
        let caller = resolved.map(|resolved| &resolved.caller);
        let (head, operation) = (Some(head), Some(operation));
        log_refusal(
            &gateway,
            &RefusedRequest { request_id: &request_id, client, error: &error, head, operation, caller },
        );
        refuse(&gateway, &parts, &request_id, &error, is_sts)
    });
    if let Some(page) = page {
        let namespace = resolved.map(|resolved| resolved.namespace.clone());
        // Boxed, so that the futures of requests without an `Origin` stay small.
        Box::pin(page.add_headers(&gateway, namespace, &mut answer)).await;
    }
    let ending = Ending::of(&link, number, &body);
    let status = answer.head.status;
    finish(&gateway, answer, &request_id, ending).map(|sent| report.answered(status, body.bytes(), sent))
}

async fn answer_minio(
    gateway: &Gateway,
    call: MinioCall,
    parts: &Parts,
    client: Client,
    request_id: &RequestId,
) -> Answer {
    let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
    call.answer(gateway, &head, Notes::of(parts)).await.unwrap_or_else(|error| {
        let (head, operation) = (Some(head), Some(call.name()));
        log_refusal(gateway, &RefusedRequest { request_id, client, error: &error, head, operation, caller: None });
        if let Some(notes) = Notes::of(parts) {
            notes.error.get_or_init(|| error.code);
        }
        minio_refusal(&error)
    })
}

/// Whether the connection stays open after an answer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    KeepAlive,
    Close,
}

impl Ending {
    fn of(link: &Link, number: u64, body: &RequestBody) -> Self {
        if !body.is_finished() {
            // The client may still be sending the body, so the connection cannot be reused. Read and discard its input
            // for a while before closing, or the client could lose the answer. Skip this if the connection must close
            // at once to make room for another.
            if !body.makes_room() {
                link.linger();
            }
            return Self::Close;
        }
        if link.is_last(number) { Self::Close } else { Self::KeepAlive }
    }
}

fn refuse(gateway: &Gateway, parts: &Parts, request_id: &RequestId, error: &S3Error, is_sts: bool) -> Answer {
    if let Some(notes) = Notes::of(parts) {
        notes.error.get_or_init(|| error.code);
    }
    if is_sts {
        return sts_error_response(error, request_id.as_str()).into();
    }
    let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
    let error = error.clone().about(&head, &gateway.settings().addressing);
    error.to_response(&parts.method, gateway.request_ids().ids(request_id)).into()
}

/// Adds the headers that every answer has.
fn finish(gateway: &Gateway, answer: Answer, request_id: &RequestId, ending: Ending) -> Response<ResponseBody> {
    let mut response = Response::new(answer.body);
    *response.status_mut() = answer.head.status;
    *response.headers_mut() = answer.head.headers;
    let headers = response.headers_mut();
    headers.insert(REQUEST_ID, request_id.header());
    headers.insert(HOST_ID, gateway.request_ids().host_header());
    headers.insert(DATE, gateway.date().at(gateway.context().clock.wall()));
    headers.insert(SERVER, SERVER_NAME);
    if ending == Ending::Close {
        headers.insert(CONNECTION, CLOSE);
    }
    response
}
