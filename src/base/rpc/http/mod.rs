//! Calls over HTTP/1.1: `POST /cairn/v1/<service>/<method>`. The body is the head of the `Message` (its encoded
//! arguments), followed by its payload (bulk data, such as a fragment).

mod client;
mod codec;
mod pool;
mod server;
#[cfg(test)]
mod tests;
mod wire;

pub use client::HttpTransport;
pub use server::{serve_http, serve_within};
