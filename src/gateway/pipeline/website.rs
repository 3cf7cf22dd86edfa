//! The entry point for requests to the website port. Every caller is anonymous, and errors are HTML pages.

use std::pin::pin;
use std::sync::{Arc, OnceLock};

use cairn_http_server::connections::UnauthenticatedSender;
use cairn_http_server::entrance::Client;
use cairn_http_server::http1::{ConnectionState, RequestBody};
use cairn_runtime::trace;
use cairn_s3::address::KnownHost;
use cairn_s3::dialect::Dialect;
use cairn_s3::operation::BodyKind;
use cairn_s3::website::WebsiteRequest;
use cairn_s3::{RequestHead, S3Error};
use http::request::Parts;
use http::{Method, Request, Response, Uri};
use hyper::body::Incoming;
use tracing::Instrument;

use super::cross_origin::{CorsLookup, add_default_headers, add_requested_vary};
use super::incoming::{Arrival, IncomingRequest};
use super::known_host::note_website_host;
use super::metering::Metering;
use super::report::ReportedBody;
use super::serve::{BODY_UNREAD, Ending, ErrorFormat, Responder, UNKNOWN, decide_ending};
use crate::access::NO_KEYS;
use crate::gateway::Gateway;
use crate::operations::{serve_page, serve_preflight};
use crate::request::{Answer, Caller, SentTarget};

pub(crate) async fn answer_visitor(
    gateway: Gateway,
    connection: Arc<ConnectionState>,
    client: Client,
    request: Request<Incoming>,
) -> Response<ReportedBody> {
    let request_number = connection.next();
    let (mut parts, incoming) = request.into_parts();
    let body = RequestBody::new(incoming, parts.extensions.remove::<UnauthenticatedSender>());
    answer_numbered_visitor(gateway, connection, request_number, client, parts, body).await
}

/// Answers a request that its connection has already counted.
pub(super) async fn answer_numbered_visitor(
    gateway: Gateway,
    connection: Arc<ConnectionState>,
    request_number: u64,
    client: Client,
    mut parts: Parts,
    body: RequestBody,
) -> Response<ReportedBody> {
    let request_id = gateway.request_ids().next();
    let responder = Responder { gateway: &gateway, client, dialect: Dialect::S3, request_id };
    if let Some(error) = connection.refusal(request_number) {
        let report = responder.begin_report(&mut parts, UNKNOWN);
        let answer = responder.refuse_head(&parts, &error, ErrorFormat::Html);
        return responder.finish(answer, report, Ending::Close, BODY_UNREAD);
    }
    // The console names the bucket itself.
    if parts.extensions.get::<KnownHost>().is_none() {
        note_website_host(&gateway, &mut parts).await;
    }
    let operation = operation_name(&parts.method);
    let report = responder.begin_report(&mut parts, operation);
    let sent = take_query(&mut parts);
    let parts = Arc::new(parts);
    let head =
        RequestHead { known_host: parts.extensions.get(), ..RequestHead::new(&parts.method, &sent, &parts.headers) };
    let hosted = head.hosted_bucket();
    let cors = CorsLookup::of(&gateway, &head, None);
    let bucket = hosted.map(|hosted| hosted.name.as_str());
    let span = tracing::info_span!("request", request_id = request_id.as_str(), operation, bucket);

    let metering = Metering::of_website(hosted.map(|hosted| hosted.name.clone()));
    let arrival = Arrival {
        gateway: &gateway,
        connection: &connection,
        parts: &parts,
        client,
        request_id,
        caller_slot: report.caller_slot(),
        metering: &metering,
        body_spelling: &OnceLock::new(),
    };
    let served = {
        let serving = pin!(dispatch(arrival, &head));
        trace::within(report.span(), serving).instrument(span).await
    };
    arrival.count(metering.outcome(served.as_ref().err()));

    let mut answer = served.unwrap_or_else(|error| {
        if metering.is_throttled() {
            gateway.metrics().refused(error.code);
        } else {
            responder.log_refusal(&parts, operation, Some(&Caller::Anonymous), &error);
        }
        responder.refuse(&parts, &error, ErrorFormat::Html)
    });
    add_requested_vary(&parts, &mut answer);
    match cors {
        Some(cors) => Box::pin(cors.add_headers(&gateway, None, &mut answer)).await,
        None => add_default_headers(&gateway, &head, &mut answer),
    }
    let payer = arrival.bill(answer.head.status, BODY_UNREAD);
    let response = responder.finish(answer, report, decide_ending(&connection, request_number, &body), BODY_UNREAD);
    let pacer = metering.download_pacer();
    response.map(|body| body.metered(metering.into_tally(), pacer).billed_to(payer))
}

async fn dispatch(arrival: Arrival<'_>, head: &RequestHead<'_>) -> Result<Answer, S3Error> {
    let incoming = IncomingRequest {
        arrival,
        operation: operation_name(head.method),
        condition_keys: NO_KEYS,
        body_kind: BodyKind::None,
        has_customer_key: false,
        repeats_document: false,
        namespace: head.hosted_bucket().map(|hosted| hosted.namespace.clone()),
        expected_owner: None,
        is_paying: false,
        other_call: None,
    };
    incoming.report_caller(&Caller::Anonymous);
    arrival.admit().await?;
    let exchange = incoming.exchange(Caller::Anonymous, None);
    match WebsiteRequest::parse(head)? {
        WebsiteRequest::Page(page) => serve_page(&exchange, &page).await,
        WebsiteRequest::Preflight(preflight) => {
            Box::pin(serve_preflight(arrival.gateway, exchange.namespace, preflight, exchange.deadline)).await
        }
    }
}

fn operation_name(method: &Method) -> &'static str {
    match *method {
        Method::GET => "WebsiteGetObject",
        Method::HEAD => "WebsiteHeadObject",
        Method::OPTIONS => "Preflight",
        _ => UNKNOWN,
    }
}

/// Removes the query, and returns the target as it was sent. A site accepts any query, so a policy's conditions must
/// not read it: a query that S3 refuses as malformed could hide a header from a `Deny`.
fn take_query(parts: &mut Parts) -> Uri {
    let sent = parts.uri.clone();
    if sent.query().is_some() {
        parts.extensions.insert(SentTarget(sent.clone()));
        parts.uri = Uri::try_from(sent.path()).unwrap_or_default();
    }
    sent
}
