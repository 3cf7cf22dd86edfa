//! HTTP/1.1 over any stream, with exact S3 errors for malformed requests.
//!
//! hyper implements the protocol, but two of its behaviours do not fit S3. It answers an unreadable head with an empty
//! 400, and it hides a `Content-Length` that comes with `Transfer-Encoding`. So the [`Gate`](gate::Gate) checks every
//! head before hyper sees it. For a bad head, hyper gets a harmless substitute, and the request is answered with the S3
//! error document.
//!
//! # Limits
//! Heads, waits and connections are bounded ([`crate::limits`]). A body is read only as fast as it is processed.

mod connection;
mod gate;
mod head_check;
mod link;
mod request_body;
mod response_body;
mod stall_timer;

pub(crate) use connection::serve_connection;
pub(crate) use link::Link;
pub(crate) use request_body::RequestBody;
pub(crate) use response_body::{BodyCut, Guarded, ResponseBody};
