//! Sends one HTTP request for a command that is not async, such as `cairn admin user list`.

use anyhow::Result;
use cairn_http_client::limits::{COMMAND_ANSWER_BYTES_MAX, COMMAND_TIMEOUTS};
use cairn_http_client::{Endpoint, HttpClient, RequestBody, Reuse};
use http::Request;

use crate::run_client;

pub struct Answer {
    pub status: u16,
    /// The first line of the response, for error messages.
    pub line: String,
    pub body: String,
}

/// Sends a request on a connection of its own, and blocks until the whole answer has arrived.
///
/// # Panics
/// Panics inside [`run_client`] or a task. Async code uses [`HttpClient`] itself.
pub fn exchange(endpoint: &Endpoint, request: Request<RequestBody>) -> Result<Answer> {
    run_client(async |context| {
        let client = HttpClient::new(&context, endpoint.clone(), COMMAND_TIMEOUTS, Reuse::Never);
        let (head, mut body) = client.send(request).await?.into_parts();
        let body = String::from_utf8(body.read_to_end(COMMAND_ANSWER_BYTES_MAX).await?)?;
        Ok(Answer { status: head.status.as_u16(), line: format!("{:?} {}", head.version, head.status), body })
    })
}
