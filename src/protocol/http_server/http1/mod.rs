//! HTTP/1.1 over any stream, with exact S3 errors for malformed requests.
//!
//! hyper implements the protocol, but two of its behaviours do not fit S3. If hyper cannot parse a request head
//! (request line and headers), it sends a 400 without a body. And if a request has both `Content-Length` and
//! `Transfer-Encoding`, hyper hides the `Content-Length`. So the `Gate` checks every head before hyper
//! sees it. For a bad head, hyper gets a harmless substitute, and the request is answered with the S3 error document.
//!
//! # Limits
//! [`crate::limits`] bounds the size of a head, each wait for a client, and the number of connections. A body is read
//! only as fast as it is processed.

mod connection;
mod connection_limits;
mod connection_state;
mod gate;
mod head_check;
mod pacer;
mod request_body;
mod response_body;
mod stall_timer;

pub use connection::serve_connection;
pub use connection_limits::ConnectionLimits;
pub use connection_state::ConnectionState;
pub use pacer::{Allowance, Pacer};
pub use request_body::RequestBody;
pub use response_body::{BodyCut, EitherBody, Guarded, ResponseBody};
