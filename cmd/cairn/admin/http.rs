//! A minimal HTTP client for requests to an admin listener.

use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use anyhow::{Context, Result};

const CONNECT_WAIT_MAX: Duration = Duration::from_secs(5);
/// This timeout is long because some commands answer only after a slow job has finished.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(3_600);

pub(super) struct Request<'a> {
    pub(super) method: &'a str,
    pub(super) path: &'a str,
    /// All headers except `host` and `content-length`, which are added when the request is sent.
    pub(super) headers: Vec<(String, String)>,
    pub(super) body: &'a [u8],
}

pub(super) struct Answer {
    pub(super) status: u16,
    /// The first line of the response, for error messages.
    pub(super) line: String,
    pub(super) body: String,
}

/// Returns the host and port of an endpoint, as the `Host` header needs them.
pub(super) fn host(endpoint: &str) -> &str {
    endpoint.strip_prefix("http://").unwrap_or(endpoint).trim_end_matches('/')
}

/// Sends a request and returns the answer.
pub(super) fn exchange(endpoint: &str, request: &Request<'_>) -> Result<Answer> {
    let answer = send(host(endpoint), request).with_context(|| format!("cannot reach {endpoint}"))?;
    let (head, body) =
        answer.split_once("\r\n\r\n").context("the answer is not HTTP: does the endpoint name an admin listener?")?;
    let line = head.lines().next().unwrap_or_default().to_owned();
    let status = line
        .split(' ')
        .nth(1)
        .and_then(|status| status.parse().ok())
        .context("the answer is not HTTP: does the endpoint name an admin listener?")?;
    Ok(Answer { status, line, body: body.to_owned() })
}

/// Sends a request with HTTP/1.0: the server closes the connection after the answer, so no length has to be parsed.
fn send(host: &str, request: &Request<'_>) -> Result<String> {
    let address = host.to_socket_addrs()?.next().context("the host has no address")?;
    let mut stream = TcpStream::connect_timeout(&address, CONNECT_WAIT_MAX)?;
    stream.set_read_timeout(Some(ANSWER_WAIT_MAX))?;
    let Request { method, path, body, .. } = request;
    let mut head = format!("{method} {path} HTTP/1.0\r\nhost: {host}\r\ncontent-length: {}\r\n", body.len());
    for (name, value) in &request.headers {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    stream.write_all(format!("{head}\r\n").as_bytes())?;
    stream.write_all(body)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}
