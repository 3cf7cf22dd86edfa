//! The interface between the S3 port and the linked regions. `cairn-gateway` calls it and `cairn-regions` implements
//! it, so neither crate depends on the other.

use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use cairn_http_server::entrance::{Client, Traffic};
use cairn_http_server::http1::{ConnectionState, ResponseBody};
use cairn_replication::homes::Move;
use cairn_runtime::Instant;
use cairn_tls::LinkAcceptor;
use cairn_types::ClusterId;
use http::{HeaderName, Request, Response};
use hyper::body::Incoming;

/// The start of the path of every call. The name of the service follows. No bucket name begins with a dot, so this
/// prefix cannot be mistaken for a bucket.
pub const PATH_PREFIX: &str = "/.cairn/link/";

/// The protocol versions that the sender speaks. Every call and every answer has this header.
pub const VERSIONS: HeaderName = HeaderName::from_static("x-cairn-link-versions");

/// The linked regions, as a gateway needs them. The only S3 requests that call this trait are writes to a bucket that
/// is paired for failover.
#[async_trait]
pub trait OtherRegions: Send + Sync + 'static {
    /// Returns the TLS acceptor for connections from other regions.
    async fn acceptor(&self) -> io::Result<LinkAcceptor>;

    /// Answers a call from another region (see [`is_call`]). Refuses every other request.
    async fn answer_call(
        &self,
        connection: Arc<ConnectionState>,
        client: Client,
        traffic: Traffic,
        request: Request<Incoming>,
    ) -> Response<ResponseBody>;

    /// Returns the last move (handover or takeover) of `region`, if that region was asked recently enough for a write.
    fn recently_heard(&self, region: ClusterId) -> Option<Heard>;

    /// Asks `region` for its last move, and keeps asking in the background.
    async fn ask_before_write(&self, region: ClusterId) -> Heard;
}

/// The result of asking a region for its last move.
#[derive(Clone)]
pub struct Heard {
    /// The newest move that is known.
    pub last_move: Move,
    /// False after `region remove`. A removed region cannot stop the writes in this region.
    pub is_linked: bool,
    /// When the last attempt ended, with or without an answer.
    pub ended: Instant,
}

/// Returns whether a request is a call of a region. The path alone is not enough: if an S3 request has its bucket in
/// the host name, the same path is a valid object key.
pub fn is_call<B>(request: &Request<B>) -> bool {
    request.uri().path().starts_with(PATH_PREFIX) && request.headers().contains_key(VERSIONS)
}
