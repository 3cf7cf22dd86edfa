//! Serves one connection with hyper. All bytes pass through the [`Gate`], which checks request heads before hyper sees
//! them.

use std::convert::Infallible;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use cairn_runtime::Clock;
use cairn_runtime::net::BoxStream;
use cairn_runtime::select::{Either, select};
use http::header::EXPECT;
use http::{Request, Response, Version};
use http_body::Body;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;

use super::ConnectionLimits;
use super::connection_state::ConnectionState;
use super::gate::Gate;
use super::response_body::BodyCut;
use crate::limits::HEADERS_MAX;

/// Answers the requests of a connection with `handler`, one after the other, until either side closes the connection.
/// When `stopped` becomes ready, finishes the current request and closes the connection.
pub async fn serve_connection<F, B>(
    clock: Clock,
    limits: ConnectionLimits,
    stream: BoxStream,
    stopped: impl Future<Output = ()>,
    handler: impl Fn(Arc<ConnectionState>, Request<Incoming>) -> F,
) where
    F: Future<Output = Response<B>>,
    B: Body<Data = Bytes, Error = BodyCut> + 'static,
{
    let shared = Arc::new(ConnectionState::default());
    let gate = Gate::new(stream, Arc::clone(&shared), clock, limits);
    let service = service_fn(move |request| {
        let continuing = expects_continue_without_body(&request).then(|| Arc::clone(&shared));
        // Boxed, because the future has several KiB, and would be copied each time that it moves.
        let answer = Box::pin(handler(Arc::clone(&shared), request));
        async move {
            if let Some(shared) = continuing {
                shared.owe_continue();
                poll_fn(|context| shared.poll_continued(context)).await;
            }
            Ok::<_, Infallible>(answer.await)
        }
    });
    // hyper's own timeout is off, because the gate enforces all timeouts. With `half_close`, a client that closes only
    // its sending side still gets its answer.
    let mut connection = pin!(
        http1::Builder::new()
            .auto_date_header(false)
            .half_close(true)
            .header_read_timeout(None)
            .max_headers(HEADERS_MAX)
            .max_buf_size(limits.connection_buffer_bytes)
            .serve_connection(TokioIo::new(gate), service)
    );
    let ended = match select(connection.as_mut(), stopped).await {
        Either::Left(ended) => ended,
        Either::Right(()) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "connection ended");
    }
}

/// Returns whether a request waits for a `100 Continue` that hyper does not send. AWS also sends it for an empty body.
/// Without it, botocore 1.41 misreads the answer to its next request on the connection.
fn expects_continue_without_body(request: &Request<Incoming>) -> bool {
    request.body().is_end_stream()
        && request.version() == Version::HTTP_11
        && request.headers().get(EXPECT).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"))
}

#[cfg(test)]
mod tests;
