//! Calls over HTTP/1.1: `POST /cairn/v1/<service>/<method>`. The body is the head of the `Message`, followed by its
//! payload.

mod client;
mod codec;
mod pool;
mod server;
#[cfg(test)]
mod tests;

pub use client::HttpTransport;
pub use server::{serve_http, serve_within};
