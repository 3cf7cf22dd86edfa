//! The entry point for requests to the ports of Swift and OCI. The dialect answers them through [`Calls`].
//!
//! # Invariants
//! X5: logs and traces get only the request's [`Subject`], because these dialects carry secrets in paths, parameters
//! and headers.

mod calls;

use std::sync::{Arc, OnceLock};

use cairn_dialects::{Api, Call, Refusal, Subject, Visit};
use cairn_http_server::connections::UnauthenticatedSender;
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::{ConnectionState, RequestBody, ResponseBody};
use cairn_runtime::trace::{self, TRACEPARENT};
use cairn_s3::address::request_host;
use cairn_s3::dialect::Dialect;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::BucketName;
use http::header::{CONTENT_LENGTH, RANGE};
use http::request::Parts;
use http::{HeaderName, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use tracing::Instrument;

use self::calls::Calls;
use super::incoming::Arrival;
use super::metering::Metering;
use super::report::ReportedBody;
use super::serve::{Ending, Responder, decide_ending};
use crate::gateway::Gateway;
use crate::request::{Answer, AnswerRoom, Notes};

/// One request to the port of a dialect.
pub(crate) struct OtherRequest {
    pub(crate) api: Arc<dyn Api>,
    pub(crate) connection: Arc<ConnectionState>,
    pub(crate) client: Client,
    pub(crate) request: Request<Incoming>,
}

pub(crate) async fn answer_other_api(gateway: Gateway, request: OtherRequest) -> Response<ReportedBody> {
    let OtherRequest { api, connection, client, request } = request;
    let request_number = connection.next();
    let (mut sent, incoming) = request.into_parts();
    let body = RequestBody::new(incoming, sent.extensions.remove::<UnauthenticatedSender>());
    let request_id = gateway.request_ids().next();
    let responder = Responder { gateway: &gateway, client, dialect: Dialect::S3, request_id };

    let malformed = connection.refusal(request_number);
    let subject = if malformed.is_some() { Subject::UNKNOWN } else { api.subject(&sent) };
    let operation = subject.operation;
    let mut reported = reported_head(&sent, &subject);
    let report = responder.begin_report(&mut reported, operation);
    let metering = Metering::of_subject(&subject);
    let arrival = Arrival {
        gateway: &gateway,
        connection: &connection,
        parts: &Arc::new(reported),
        client,
        request_id,
        caller_slot: report.caller_slot(),
        metering: &metering,
        body_spelling: &OnceLock::new(),
    };
    let calls = Calls::new(arrival, &sent, &subject, body);
    let served = match malformed.clone().map_or_else(|| check_connection(&gateway, client, &sent), Err) {
        Ok(()) => {
            let bucket = subject.bucket.as_ref().map(BucketName::as_str);
            let span = tracing::info_span!("request", request_id = request_id.as_str(), operation, bucket);
            trace::within(report.span(), api.serve(Visit::new(&sent, &calls))).instrument(span).await
        }
        Err(error) => Err(error.into()),
    };
    let (mut body, room) = calls.finish();
    responder.count_outcome(arrival, operation, served.as_ref().err().map(|refusal| &refusal.error), &mut body);
    let pacer = if served.is_ok() { metering.download_pacer() } else { None };

    let answer = served.unwrap_or_else(|refusal: Refusal| {
        Notes::keep_error(arrival.parts, refusal.error.code);
        api.refuse(&sent, &refusal)
    });
    let mut answer = to_send(answer, &sent.method, room);
    for name in api.request_id_headers() {
        answer.head.headers.insert(*name, request_id.header());
    }
    let ending = if malformed.is_some() { Ending::Close } else { decide_ending(&connection, request_number, &body) };
    let payer = arrival.bill(answer.head.status, body.bytes());
    let traffic = metering.traffic(&gateway, report.caller_slot(), operation, answer.head.status);
    responder.add_common_headers(&mut answer.head.headers, ending);
    let response = responder.send(answer, report, body.bytes());
    response.map(|body| body.metered(metering.into_tally(), pacer).billed_to(payer).counted_in(traffic))
}

/// Returns the head that logs and traces show: the request's method, and the path that S3 has for its subject.
fn reported_head(sent: &Parts, subject: &Subject) -> Parts {
    let method = sent.method.clone();
    let call = match (&subject.bucket, &subject.key) {
        (Some(bucket), Some(key)) => Call::on_object(method, bucket, key),
        (Some(bucket), None) => Call::on_bucket(method, bucket),
        (None, _) => Call::on_service(method),
    };
    let call = call.same_headers(&sent.headers, &[CONTENT_LENGTH, RANGE, HeaderName::from_static(TRACEPARENT)]);
    call.into_head(sent).expect("an encoded name is a valid path").0
}

fn check_connection(gateway: &Gateway, client: Client, sent: &Parts) -> Result<(), S3Error> {
    request_host(&RequestHead::of(sent))?;
    if gateway.settings().insecure_dialects.admits(client) {
        return Ok(());
    }
    let message = "This port needs HTTPS, because its requests carry secrets or unsigned data. The operator can allow \
                   plain HTTP with the setting insecure-dialects.";
    Err(S3Error::with_message(S3ErrorCode::AccessDenied, message))
}

/// Drops a body that HTTP forbids, and lets a large document keep the memory that was reserved for it.
fn to_send(answer: cairn_dialects::Answer, method: &Method, room: Option<AnswerRoom>) -> Answer {
    let mut answer = Answer { head: answer.head, body: answer.body };
    if method == Method::HEAD || answer.head.status == StatusCode::NOT_MODIFIED {
        answer.body = ResponseBody::Empty;
    }
    match room {
        Some(room) => answer.counted_in(room),
        None => answer,
    }
}
