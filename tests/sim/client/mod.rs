//! A small S3 client that sends signed HTTP/1.1 requests over the simulated network.

mod answer;
mod operations;
mod request;
mod slow;
mod versions;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use cairn_runtime::{Clock, Context, OnExit};
use cairn_s3::auth::SecretKey;
use cairn_s3::auth::sign::{Signer, UnsignedRequest};
use cairn_s3::payload::PayloadMode;
use http::header::{CONTENT_LENGTH, HOST};
use http::{HeaderMap, HeaderValue, Request};
use http_body_util::{BodyExt, Full};
use hyper::body::Body;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

pub(crate) use self::answer::{Answer, unquoted};
pub(crate) use self::request::{S3Request, encode};
pub(crate) use self::versions::{version_query, with_digest};
use crate::cluster::{ACCESS_KEY, REGION, SECRET_KEY};

/// How long to wait for an answer. This exceeds the time that a gateway spends on its own retries.
pub(crate) const ANSWER_WAIT: Duration = Duration::from_secs(90);

/// Longest wait for a connection.
const CONNECT_WAIT: Duration = Duration::from_secs(5);

/// The reason why no complete answer came. The request may have taken effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct NoAnswer(pub(crate) String);

/// Sends S3 requests to the gateways of a cluster, from the simulated node that created this client.
pub(crate) struct S3Client {
    context: Context,
    endpoints: Vec<SocketAddr>,
    signer: Signer,
    /// Dates the signatures.
    clock: Clock,
    idle: Mutex<BTreeMap<usize, SendRequest<Full<Bytes>>>>,
}

impl S3Client {
    pub(crate) fn new(endpoints: Vec<SocketAddr>) -> Self {
        let secret = SecretKey::new(SECRET_KEY.to_owned());
        let signer = Signer::new(ACCESS_KEY.to_owned(), secret, REGION.to_owned());
        Self::signing(endpoints, signer)
    }

    pub(crate) fn signing(endpoints: Vec<SocketAddr>, signer: Signer) -> Self {
        let context = Context::current();
        Self { clock: context.clock.clone(), context, endpoints, signer, idle: Mutex::default() }
    }

    /// Dates the signatures by a gateway's clock, as an SDK does once it has learnt the skew.
    pub(crate) fn with_clock(self, clock: Clock) -> Self {
        Self { clock, ..self }
    }

    /// Returns the number of gateways.
    pub(crate) fn gateways(&self) -> usize {
        self.endpoints.len()
    }

    /// Signs a request and sends it to the gateway with this index.
    pub(crate) async fn send(&self, gateway: usize, request: S3Request) -> Result<Answer, NoAnswer> {
        let request = self.signed(gateway, request);
        match self.context.clock.within(ANSWER_WAIT, self.exchange(gateway, request)).await {
            Ok(answer) => answer,
            Err(elapsed) => Err(NoAnswer(elapsed.to_string())),
        }
    }

    fn signed(&self, gateway: usize, request: S3Request) -> Request<Full<Bytes>> {
        let S3Request { method, path, query, headers, body } = request;
        let mut all = HeaderMap::new();
        let host = self.endpoints[gateway].to_string();
        all.insert(HOST, HeaderValue::from_str(&host).expect("an address is a header value"));
        all.insert(CONTENT_LENGTH, HeaderValue::from(body.len()));
        for (name, value) in headers {
            all.insert(name, HeaderValue::from_str(&value).expect("the client sends text"));
        }
        let query = (!query.is_empty()).then_some(query);
        let unsigned = UnsignedRequest { method: &method, path: &path, query: query.as_deref() };
        let now = self.clock.wall();
        // IAM and STS are served at `/`, and want the body signed.
        let payload =
            if path == "/" { PayloadMode::Signed(Sha256::digest(&body).into()) } else { PayloadMode::Unsigned };
        self.signer.sign_headers(unsigned, &mut all, payload, now).expect("the test request can be signed");
        let target = query.map_or_else(|| path.clone(), |query| format!("{path}?{query}"));
        let mut request = Request::builder().method(method).uri(target).body(Full::new(body)).expect("a good request");
        *request.headers_mut() = all;
        request
    }

    async fn exchange(&self, gateway: usize, request: Request<Full<Bytes>>) -> Result<Answer, NoAnswer> {
        let no_answer = |error: hyper::Error| NoAnswer(error.to_string());
        let mut connection = self.connection(gateway).await?;
        let response = connection.send_request(request).await.map_err(no_answer)?;
        let (head, body) = response.into_parts();
        let body = body.collect().await.map_err(no_answer)?.to_bytes();
        if connection.ready().await.is_ok() {
            self.idle.lock().insert(gateway, connection);
        }
        Ok(Answer::new(head.status.as_u16(), head.headers, body))
    }

    async fn connection(&self, gateway: usize) -> Result<SendRequest<Full<Bytes>>, NoAnswer> {
        let idle = self.idle.lock().remove(&gateway);
        if let Some(mut idle) = idle
            && idle.ready().await.is_ok()
        {
            return Ok(idle);
        }
        self.connect(gateway).await
    }

    async fn connect<B>(&self, gateway: usize) -> Result<SendRequest<B>, NoAnswer>
    where
        B: Body<Data = Bytes, Error = Infallible> + Send + 'static,
    {
        let address = self.endpoints[gateway].into();
        let connect = self.context.net.connect(&address);
        let stream = match self.context.clock.within(CONNECT_WAIT, connect).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => return Err(NoAnswer(error.to_string())),
            Err(elapsed) => return Err(NoAnswer(elapsed.to_string())),
        };
        let shaken = handshake(TokioIo::new(stream)).await;
        let (sender, connection) = shaken.map_err(|error| NoAnswer(error.to_string()))?;
        self.context.tasks.spawn("s3 client", OnExit::Ignore, connection);
        Ok(sender)
    }
}
