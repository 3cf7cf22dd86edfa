//! Answers of slow operations, such as large copies. The gateway sends space characters in the body until the result is
//! known, so that the client does not time out.
//!
//! # Invariants
//! An error within [`KEEP_ALIVE_AFTER`] is sent with its proper HTTP status. After that, status 200 has already been
//! sent, and only the XML document tells whether the operation succeeded.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use cairn_http_server::http1::{BodyCut, ResponseBody};
use cairn_runtime::select::{Either, select};
use cairn_s3::S3Error;
use cairn_s3::response::{self, IntoResponse, Response};
use cairn_s3::xml::DECLARATION;
use futures::stream;
use http::StatusCode;

use super::answer::{Answer, Reply};
use super::exchange::Exchange;
use super::notes::Notes;
use super::refusal_log::{RefusedRequest, log_refusal};
use crate::limits::{KEEP_ALIVE_AFTER, KEEP_ALIVE_EVERY};

type Work = Pin<Box<dyn Future<Output = Result<Response, S3Error>> + Send>>;

/// Waits for `work` and returns its answer. If this takes long, returns status 200 early and sends spaces in the body
/// until `work` is done. If the client disconnects, `work` is dropped, so it must be safe to cancel.
pub(crate) async fn answer_slowly<T: IntoResponse>(
    exchange: &Exchange,
    work: impl Future<Output = Result<T, S3Error>> + Send + 'static,
) -> Result<Reply<T>, S3Error> {
    let work = Box::pin(work);
    if exchange.facts.head().is_of_other_api() {
        return work.await.map(Reply::from);
    }
    let exchange_copy = exchange.clone();
    let work = async move {
        let output = work.await.map_err(|error| exchange_copy.add_resource_to(error))?;
        Ok(exchange_copy.facts.head().respond(output))
    };
    wait_or_begin(exchange, Box::pin(work)).await.map(Reply::new)
}

/// Returns the answer of `work` if it comes soon, and otherwise the beginning of a slow answer.
async fn wait_or_begin(exchange: &Exchange, mut work: Work) -> Result<Answer, S3Error> {
    if !exchange.facts.head().accepts_late_error() {
        return work.await.map(Answer::from);
    }
    let clock = &exchange.gateway.context().clock;
    match select(work.as_mut(), clock.sleep(KEEP_ALIVE_AFTER)).await {
        Either::Left(done) => done.map(Answer::from),
        Either::Right(()) => {
            let next = NextPiece::Declaration(work);
            let exchange = Arc::new(exchange.clone());
            let pieces = stream::unfold(next, move |next| next_piece(next, Arc::clone(&exchange)));
            let head = Response::xml(StatusCode::OK, String::new()).head;
            Ok(Answer { head, body: ResponseBody::Unbounded(Box::pin(pieces)) })
        }
    }
}

/// The piece that a slow answer sends next.
enum NextPiece {
    Declaration(Work),
    SpaceOrResult(Work),
    End,
}

async fn next_piece(next: NextPiece, exchange: Arc<Exchange>) -> Option<(Result<Bytes, BodyCut>, NextPiece)> {
    let clock = &exchange.gateway.context().clock;
    match next {
        NextPiece::Declaration(work) => {
            Some((Ok(Bytes::from_static(DECLARATION.as_bytes())), NextPiece::SpaceOrResult(work)))
        }
        NextPiece::SpaceOrResult(mut work) => match select(work.as_mut(), clock.sleep(KEEP_ALIVE_EVERY)).await {
            Either::Right(()) => Some((Ok(Bytes::from_static(b" ")), NextPiece::SpaceOrResult(work))),
            Either::Left(Ok(response)) => Some((Ok(result_document(response)), NextPiece::End)),
            Either::Left(Err(error)) => {
                log_late_refusal(&exchange, &error);
                let xml = Bytes::from(error.to_xml(exchange.gateway.request_ids().ids(&exchange.request_id)));
                Some((Ok(without_declaration(xml)), NextPiece::End))
            }
        },
        NextPiece::End => None,
    }
}

/// Logs an error that occurred after status 200 was sent. Earlier errors are logged in `pipeline/serve.rs`.
pub(crate) fn log_late_refusal(exchange: &Exchange, error: &S3Error) {
    let facts = &exchange.facts;
    Notes::keep_error(&facts.parts, error.code);
    let request = RefusedRequest {
        request_id: &exchange.request_id,
        client: facts.client,
        error,
        head: Some(facts.head()),
        operation: Some(exchange.operation),
        caller: Some(&exchange.caller),
    };
    log_refusal(&exchange.gateway, &request);
}

fn result_document(response: Response) -> Bytes {
    match response.body {
        response::ResponseBody::Document(bytes) => without_declaration(bytes),
        response::ResponseBody::Empty | response::ResponseBody::Object(_) => Bytes::new(),
    }
}

fn without_declaration(document: Bytes) -> Bytes {
    if document.starts_with(DECLARATION.as_bytes()) { document.slice(DECLARATION.len()..) } else { document }
}
