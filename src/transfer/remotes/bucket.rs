//! Signs the requests to a bucket, sends them, and repeats those that are worth it.
//!
//! `cairn-s3-client` holds each body in memory and hashes it twice. Bodies here can be streamed.

use std::sync::Arc;

use cairn_http_client::{AnswerBody, BodyError, HttpError, RequestBody};
use cairn_runtime::{Clock, boxed};
use cairn_s3::auth::sign::{Signer, UnsignedRequest};
use cairn_s3::auth::uri_encode_path;
use cairn_s3::payload::PayloadMode;
use http::{HeaderName, HeaderValue, Request, Response, header};
use sha2::{Digest, Sha256};

use crate::call::{Call, Payload};
use crate::error::{CallError, Fault, Refusal, printable};
use crate::limits::{DOCUMENT_BYTES_MAX, DOCUMENT_WAIT_MAX, RETRY_PAUSES};
use crate::loop_mark::LoopMark;
use crate::server::{BucketRoute, ListingStyle, Signing};
use crate::statement::Target;
use crate::store_signs::{StorePin, astray_answer};
use crate::vendor::Vendor;
use crate::xml::Element;

/// The client of a bucket on another server. Clones are cheap and share the connections. All calls are safe to cancel,
/// but the server may still perform them.
#[derive(Clone)]
pub struct RemoteBucket {
    route: Arc<BucketRoute>,
    retry: Retry,
    marks_loops: bool,
    pin: Option<Arc<StorePin>>,
}

/// Says which failed calls are repeated for about a second. A call for the wrong region is always repeated.
#[derive(Clone, Copy, Debug)]
pub enum Retry {
    /// All that may succeed next time. This is the default.
    Transient,
    /// The same without 429 and 503, for a caller that slows down by itself.
    UnlessThrottled,
    Never,
}

impl RemoteBucket {
    pub(crate) fn new(route: Arc<BucketRoute>) -> Self {
        Self { route, retry: Retry::Transient, marks_loops: false, pin: None }
    }

    pub fn with_retry(self, retry: Retry) -> Self {
        Self { retry, ..self }
    }

    /// Adds `CDN-Loop: cairn` (RFC 8586) to each request. A gateway does not pass such a request on to its own source.
    pub fn with_loop_mark(self) -> Self {
        Self { marks_loops: true, ..self }
    }

    /// Lets each call fail whose answer comes from another store than the pinned one.
    pub fn pinned_to(self, pin: Option<&StorePin>) -> Self {
        Self { pin: pin.cloned().map(Arc::new), ..self }
    }

    /// Returns the region for which requests are signed.
    pub fn region(&self) -> String {
        self.route.signing.lock().region.clone()
    }

    /// Returns how far the server's clock is ahead of ours, judged by its answers so far.
    pub fn clock_offset_millis(&self) -> i64 {
        self.route.clock_offset.millis()
    }

    pub fn listing_style(&self) -> ListingStyle {
        self.route.settings.listing
    }

    pub(crate) fn name(&self) -> &str {
        &self.route.name
    }

    pub(crate) fn vendor(&self) -> &Vendor {
        &self.route.vendor
    }

    /// Sends a call, and returns its answer unread. Fails unless its status and headers are those of a success.
    #[boxed]
    pub async fn open(&self, call: &Call<'_>) -> Result<Response<AnswerBody>, CallError> {
        self.repeat(|signing| self.attempt(call, signing)).await
    }

    /// Sends a call, and returns the bytes of its answer.
    #[boxed]
    pub async fn fetch(&self, call: &Call<'_>, bytes_max: usize) -> Result<Vec<u8>, CallError> {
        self.repeat(
            |signing| async move { Ok(self.attempt(call, signing).await?.body_mut().read_to_end(bytes_max).await?) },
        )
        .await
    }

    /// Sends a call, and reads its answer. Fails unless the whole answer is the operation's success.
    #[boxed]
    pub async fn send(&self, call: &Call<'_>) -> Result<Response<String>, CallError> {
        let attempt = |signing| async move {
            let answer = self.read_document(self.attempt(call, signing).await?).await?;
            call.statement.check_body(&answer).map(|()| answer)
        };
        let answer = self.repeat(attempt).await?;
        if call.statement.needs_read(&answer) {
            self.require_deleted(call).await?;
        }
        Ok(answer)
    }

    /// Sends a call whose success is an XML document, and returns its root.
    #[boxed]
    pub async fn element(&self, call: &Call<'_>) -> Result<Element, CallError> {
        let text = self.send(call).await?.into_body();
        Element::parse(&text).ok_or_else(|| unexpected("whole document", &text))
    }

    async fn repeat<T, F>(&self, attempt: impl Fn(Arc<Signing>) -> F) -> Result<T, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let mut pauses = RETRY_PAUSES.into_iter();
        loop {
            let signing = self.route.current_signing().await?;
            let error = match attempt(Arc::clone(&signing)).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            match (&error, self.retry) {
                (CallError::Refused(Refusal { status: 400, region: Some(named), .. }), _)
                    if *named != signing.region =>
                {
                    *self.route.signing.lock() = Signing::new(Arc::clone(&signing.keys), named);
                }
                (_, Retry::Transient) if error.is_transient() => {}
                (_, Retry::UnlessThrottled) if error.is_transient() && error.fault() != Fault::Throttled => {}
                _ => return Err(error),
            }
            self.clock().sleep(pauses.next().ok_or(error)?).await;
        }
    }

    async fn attempt(&self, call: &Call<'_>, signing: Arc<Signing>) -> Result<Response<AnswerBody>, CallError> {
        if self.pin.as_ref().is_some_and(|pin| pin.wrong_endpoint == self.route.settings.endpoint) {
            return Err(CallError::Other("its address leads to a wrong store: see `cairn migrate status`".to_owned()));
        }
        let request = self.sign(call, &signing.signer).map_err(|error| CallError::Invalid(error.to_string()))?;
        let http = if call.writes() { &self.route.connections.writes } else { &self.route.connections.reads };
        let sent = self.clock().wall();
        let answer = http.send(request).await?;
        if let Some(astray) = astray_answer(self.pin.as_deref(), &answer) {
            return Err(CallError::Astray(astray));
        }
        self.vendor().note(answer.headers());
        if !answer.status().is_success() {
            return Err(call.statement.refusal(&self.read_document(answer).await?));
        }
        call.statement.check_head(answer.status(), answer.headers())?;
        self.route.clock_offset.note(answer.headers(), sent..=self.clock().wall());
        Ok(answer)
    }

    fn sign(&self, call: &Call<'_>, signer: &Signer) -> Result<Request<RequestBody>, BodyError> {
        let path = match (call.statement.target, call.key) {
            (Target::Path(path), _) => path.to_owned(),
            (_, "") if !self.route.path.is_empty() => self.route.path.clone(),
            (_, key) => format!("{}/{}", self.route.path, uri_encode_path(key.as_bytes())),
        };
        let query = call.query_for(self.vendor());
        let target = query.as_ref().map_or_else(|| path.clone(), |query| format!("{path}?{query}"));
        let (body, length, mode) = match &call.body {
            Payload::Whole(bytes) => (
                RequestBody::Whole(bytes.clone()),
                bytes.len() as u64,
                PayloadMode::Signed(Sha256::digest(bytes).into()),
            ),
            Payload::Stream { length, open } => (RequestBody::Stream(open()), *length, PayloadMode::Unsigned),
        };
        let mut request = Request::builder().method(&call.statement.method).uri(target).body(body)?;
        let headers = request.headers_mut();
        headers.insert(header::HOST, self.route.connections.reads.endpoint().host_header());
        for (name, value) in &call.headers {
            headers.try_insert(HeaderName::try_from(name)?, HeaderValue::from_bytes(value)?)?;
        }
        let unsigned = UnsignedRequest { method: &call.statement.method, path: &path, query: query.as_deref() };
        signer.sign_headers(unsigned, headers, mode, self.clock().wall())?;
        // Proxies may change the following headers, so they are not signed.
        if call.writes() {
            headers.insert(header::CONTENT_LENGTH, length.into());
        }
        if call.accepts_gzip {
            headers.insert(header::ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
        }
        let expects_other = self.pin.as_ref().is_some_and(|pin| !pin.signs.is_own_cluster);
        let mark = LoopMark { is_last_hop: self.marks_loops, cluster: self.route.sender, expects_other };
        headers.extend(mark.header_value().map(|value| (LoopMark::HEADER, value)));
        Ok(request)
    }

    async fn read_document(&self, mut answer: Response<AnswerBody>) -> Result<Response<String>, HttpError> {
        let read = self.clock().within(DOCUMENT_WAIT_MAX, answer.body_mut().read_to_end(DOCUMENT_BYTES_MAX));
        let bytes = read.await.map_err(HttpError::Stalled)??;
        Ok(answer.map(|_| String::from_utf8_lossy(&bytes).trim().to_owned()))
    }

    pub(crate) fn clock(&self) -> &Clock {
        self.route.connections.reads.clock()
    }
}

pub(crate) fn unexpected(wanted: &str, answer: &str) -> CallError {
    CallError::Other(format!("the server's answer is no {wanted}: {}", printable(answer)))
}
