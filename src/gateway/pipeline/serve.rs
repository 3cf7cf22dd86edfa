//! The entry point for requests from hyper. Runs the pipeline and adds the common response headers. Also counts and
//! logs requests, and decides whether the connection stays open.

use std::sync::{Arc, OnceLock};

use cairn_s3::operation::{Operation, S3Request};
use cairn_s3::response::sts_error_response;
use cairn_s3::{RequestHead, S3Error};
use cairn_types::BucketName;
use http::header::{CONNECTION, DATE, SERVER};
use http::request::Parts;
use http::{HeaderName, HeaderValue, Request, Response};
use http_body::Body;
use hyper::body::Incoming;
use tracing::Instrument;

use super::answer::Answer;
use super::cross_origin::PageRequest;
use super::dispatch::serve;
use super::refusal_log::{RefusedRequest, log_refusal};
use super::request_id::RequestId;
use crate::connections::UnauthenticatedSender;
use crate::entrance::Client;
use crate::gateway::Gateway;
use crate::http1::{Link, RequestBody, ResponseBody};
use crate::metrics::Finished;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-request-id");
const HOST_ID: HeaderName = HeaderName::from_static("x-amz-id-2");
const SERVER_NAME: HeaderValue = HeaderValue::from_static("Cairn");
const CLOSE: HeaderValue = HeaderValue::from_static("close");

/// Answers one request. Errors of all later steps arrive here and become S3 error documents.
pub(crate) async fn answer(
    gateway: Gateway,
    link: Arc<Link>,
    client: Client,
    request: Request<Incoming>,
) -> Response<ResponseBody> {
    let number = link.next();
    let (mut parts, incoming) = request.into_parts();
    let mut body = RequestBody::new(incoming, parts.extensions.remove::<UnauthenticatedSender>());
    let parts = Arc::new(parts);
    let request_id = gateway.request_ids().next();
    if let Some(error) = link.refusal(number) {
        // The gate refused the head. hyper saw a harmless substitute, so `parts` says nothing about the real request.
        let (head, operation, caller) = (None, None, None);
        log_refusal(
            &gateway,
            &RefusedRequest { request_id: &request_id, client, error: &error, head, operation, caller },
        );
        let answer = refuse(&gateway, &parts, &request_id, &error, false);
        return finish(&gateway, answer, &request_id, Ending::Close);
    }
    let head = RequestHead::new(&parts.method, &parts.uri, &parts.headers);
    let parsed = S3Request::parse(&head, &gateway.settings().addressing);
    let (operation, is_sts) = match &parsed {
        Ok(request) => (request.operation.name(), matches!(request.operation, Operation::Sts)),
        Err(_) => ("Unknown", false),
    };
    if let Ok(request) = &parsed {
        gateway.metrics().ignored(&request.ignored_headers);
    }
    let page = PageRequest::of(&gateway, &head, &parsed);
    let bucket = parsed.as_ref().ok().and_then(|request| request.operation.bucket()).map(BucketName::as_str);
    let span = tracing::info_span!("request", request_id = request_id.as_str(), operation, bucket);
    let in_flight = gateway.metrics().begin(operation);
    let began = gateway.context().clock.now();
    let resolved = OnceLock::new();
    let served = serve(&gateway, &parts, client, &mut body, parsed, (request_id, &resolved)).instrument(span).await;
    let resolved = resolved.into_inner();
    let mut answer = served.unwrap_or_else(|error| {
        let caller = resolved.as_ref().map(|resolved| &resolved.caller);
        let (head, operation) = (Some(head), Some(operation));
        log_refusal(
            &gateway,
            &RefusedRequest { request_id: &request_id, client, error: &error, head, operation, caller },
        );
        refuse(&gateway, &parts, &request_id, &error, is_sts)
    });
    if let Some(page) = page {
        // Boxed, so that the futures of requests without an `Origin` stay small.
        Box::pin(page.add_headers(&gateway, resolved.map(|resolved| resolved.namespace), &mut answer)).await;
    }
    let ending = Ending::of(&link, number, &body);
    let finished = Finished {
        status: answer.head.status,
        took: gateway.context().clock.now() - began,
        bytes_in: body.bytes(),
        bytes_out: answer.body.size_hint().exact().unwrap_or(0),
    };
    tracing::debug!(
        request_id = request_id.as_str(),
        operation,
        status = finished.status.as_u16(),
        took_us = finished.took.as_micros() as u64,
        "answered"
    );
    in_flight.finish(&finished);
    finish(&gateway, answer, &request_id, ending)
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
            // The client may still be sending the body.
            if !body.makes_room() {
                link.linger();
            }
            return Self::Close;
        }
        if link.is_last(number) { Self::Close } else { Self::KeepAlive }
    }
}

fn refuse(gateway: &Gateway, parts: &Parts, request_id: &RequestId, error: &S3Error, is_sts: bool) -> Answer {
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
