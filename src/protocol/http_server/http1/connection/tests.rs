//! Tests hyper together with the `Gate` that checks request heads. The streams are in memory and the clock is
//! simulated.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::{Context, OnExit, sim, watch};
use http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

use super::{ConnectionLimits, ConnectionState, serve_connection};
use crate::http1::{RequestBody, ResponseBody};

/// A test handler. Returns the gate's error if the request head was refused. Otherwise `/refuse` gets 403, `/slow`
/// waits 5 seconds before reading the body, and any other path reads the body at once.
async fn handler(context: Context, shared: Arc<ConnectionState>, request: Request<Incoming>) -> Response<ResponseBody> {
    let number = shared.next();
    let path = request.uri().path().to_owned();
    let mut body = RequestBody::new(request.into_body(), None);
    let (status, text) = match shared.refusal(number) {
        Some(error) => (error.code.status(), error.code.as_str().to_owned()),
        None if path == "/refuse" => (StatusCode::FORBIDDEN, "refused".to_owned()),
        None => {
            if path == "/slow" {
                context.clock.sleep(Duration::from_secs(5)).await;
            }
            read(&mut body).await
        }
    };
    let mut response = Response::new(ResponseBody::Whole(Bytes::from(text)));
    *response.status_mut() = status;
    if !body.is_finished() {
        shared.linger();
    }
    if !body.is_finished() || shared.is_last(number) {
        response.headers_mut().insert("connection", http::HeaderValue::from_static("close"));
    }
    response
}

/// Reads a body and returns its length or its error.
async fn read(body: &mut RequestBody) -> (StatusCode, String) {
    while let Some(piece) = body.next().await {
        if let Err(error) = piece {
            return (error.code.status(), error.code.as_str().to_owned());
        }
    }
    (StatusCode::OK, format!("{} bytes", body.bytes()))
}

/// Serves one end of a pipe. Returns the other end, and a switch that stops the server.
fn connect(context: &Context) -> (DuplexStream, watch::Sender<bool>) {
    let (client, server) = duplex(8_192);
    let (stop, mut stopped) = watch::channel(false);
    let served = context.clone();
    context.tasks.spawn("connection", OnExit::Ignore, async move {
        let clock = served.clock.clone();
        let handler = move |shared, request| handler(served.clone(), shared, request);
        let stopped = async move {
            let _ = stopped.wait_for(|stop| *stop).await;
        };
        serve_connection(clock, ConnectionLimits::default(), Box::new(server), stopped, handler).await;
    });
    (client, stop)
}

/// Returns everything that the server sends until it closes the connection.
async fn rest(client: &mut DuplexStream) -> String {
    let mut all = Vec::new();
    client.read_to_end(&mut all).await.unwrap();
    String::from_utf8(all).unwrap()
}

/// Sends bytes, closes the sending side, and returns everything that comes back.
async fn exchange(context: &Context, bytes: &[u8]) -> String {
    let (mut client, _stop) = connect(context);
    client.write_all(bytes).await.unwrap();
    client.shutdown().await.unwrap();
    rest(&mut client).await
}

fn head(path: &str, lines: &str) -> Vec<u8> {
    format!("PUT {path} HTTP/1.1\r\nhost: h\r\n{lines}\r\n").into_bytes()
}

#[test]
fn requests_of_a_connection_are_answered_in_order() {
    sim::run(1, |context| async move {
        let bytes = [head("/a", "content-length: 3\r\n"), b"abc".to_vec(), head("/b", "")].concat();
        let answers = exchange(&context, &bytes).await;
        assert_eq!(answers.matches("HTTP/1.1 200 OK").count(), 2, "{answers}");
        assert!(answers.contains("3 bytes") && answers.ends_with("0 bytes"), "{answers}");
    });
}

#[test]
fn an_empty_body_gets_100_continue_between_the_answers() {
    sim::run(1, |context| async move {
        // The answers are longer than the pipe, so some of them wait in hyper's buffer.
        let request = head("/a", "content-length: 0\r\nexpect: 100-Continue\r\n");
        let (client, _stop) = connect(&context);
        let (mut reading, mut writing) = tokio::io::split(client);
        context.tasks.spawn("client", OnExit::Ignore, async move {
            writing.write_all(&request.repeat(300)).await.unwrap();
            writing.shutdown().await.unwrap();
        });
        context.clock.sleep(Duration::from_secs(1)).await;
        let mut answers = String::new();
        reading.read_to_string(&mut answers).await.unwrap();
        let answer = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\ncontent-length: 7\r\n\r\n0 bytes";
        assert_eq!(answers, answer.repeat(300));
    });
}

#[test]
fn a_refused_head_is_answered_with_its_error_and_ends_the_connection() {
    sim::run(2, |context| async move {
        let bad = head("/b", "content-length: 5\r\ntransfer-encoding: chunked\r\n");
        let smuggled = b"0\r\n\r\nGET /smuggled HTTP/1.1\r\nhost: h\r\n\r\n".to_vec();
        let answers = exchange(&context, &[head("/a", ""), bad, smuggled].concat()).await;
        assert_eq!(answers.matches("HTTP/1.1 ").count(), 2, "{answers}");
        assert!(answers.contains("400 Bad Request") && answers.contains("connection: close"), "{answers}");
        assert!(answers.ends_with("InvalidRequest"), "{answers}");
    });
}

#[test]
fn two_hundred_headers_are_accepted() {
    sim::run(3, |context| async move {
        let lines: String = (0..200).map(|number| format!("x-amz-meta-{number}: v\r\n")).collect();
        assert!(exchange(&context, &head("/a", &lines)).await.starts_with("HTTP/1.1 200"));
    });
}

#[test]
fn a_client_gets_100_continue_only_when_its_body_is_read() {
    sim::run(4, |context| async move {
        let (mut client, _stop) = connect(&context);
        client.write_all(&head("/a", "content-length: 4\r\nexpect: 100-continue\r\n")).await.unwrap();
        let mut told = [0; 25];
        client.read_exact(&mut told).await.unwrap();
        assert_eq!(&told, b"HTTP/1.1 100 Continue\r\n\r\n");
        client.write_all(b"body").await.unwrap();
        client.shutdown().await.unwrap();
        assert!(rest(&mut client).await.ends_with("4 bytes"));

        let (mut client, _stop) = connect(&context);
        client.write_all(&head("/refuse", "content-length: 4\r\nexpect: 100-continue\r\n")).await.unwrap();
        let answer = rest(&mut client).await;
        assert!(answer.starts_with("HTTP/1.1 403") && answer.ends_with("refused"), "{answer}");
    });
}

#[test]
fn an_early_refusal_reaches_a_client_that_sends_its_body_first() {
    sim::run(5, |context| async move {
        let (mut client, _stop) = connect(&context);
        client.write_all(&head("/refuse", "content-length: 1000000\r\n")).await.unwrap();
        // The pipe's buffer is smaller than this body, so the write finishes only if the server keeps reading.
        client.write_all(&vec![b'x'; 1_000_000]).await.unwrap();
        client.shutdown().await.unwrap();
        assert!(rest(&mut client).await.ends_with("refused"));
    });
}

#[test]
fn truncated_and_stalled_bodies_get_different_errors() {
    sim::run(6, |context| async move {
        let cut = [head("/a", "content-length: 10\r\n"), b"abc".to_vec()].concat();
        assert!(exchange(&context, &cut).await.ends_with("IncompleteBody"));
        let (mut client, _stop) = connect(&context);
        client.write_all(&cut).await.unwrap();
        let answer = rest(&mut client).await;
        assert!(answer.ends_with("RequestTimeout"), "{answer}");
    });
}

#[test]
fn a_chunked_request_is_the_last_of_its_connection() {
    sim::run(7, |context| async move {
        let chunked = [head("/a", "transfer-encoding: chunked\r\n"), b"3\r\nabc\r\n0\r\n\r\n".to_vec()].concat();
        let answers = exchange(&context, &[chunked, head("/b", "")].concat()).await;
        assert_eq!(answers.matches("HTTP/1.1 ").count(), 1, "{answers}");
        assert!(answers.contains("connection: close") && answers.ends_with("3 bytes"), "{answers}");
    });
}

#[test]
fn a_stop_finishes_the_request_under_way_and_ends_idle_connections() {
    sim::run(8, |context| async move {
        let (mut busy, stop_busy) = connect(&context);
        let (mut idle, stop_idle) = connect(&context);
        let (mut unused, stop_unused) = connect(&context);
        let (mut half_a_head, stop_half) = connect(&context);
        half_a_head.write_all(b"GET /a HT").await.unwrap();
        busy.write_all(&head("/slow", "")).await.unwrap();
        idle.write_all(&head("/a", "")).await.unwrap();
        context.clock.sleep(Duration::from_secs(1)).await;
        stop_busy.send_replace(true);
        for stop in [stop_idle, stop_unused, stop_half] {
            stop.send_replace(true);
        }
        let answer = rest(&mut busy).await;
        assert!(answer.starts_with("HTTP/1.1 200") && answer.contains("connection: close"), "{answer}");
        assert!(rest(&mut idle).await.ends_with("0 bytes"));
        assert_eq!(rest(&mut unused).await, "");
        assert_eq!(rest(&mut half_a_head).await, "");
    });
}
