//! Signs the requests to the server of a tier, sends them, and repeats those that are worth it.
//!
//! `cairn-s3-client` holds each body in memory and hashes it twice. Bodies here are streamed and unsigned: their
//! encryption authenticates them, and every upload is read back.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::rows::TierRow;
use cairn_http_client::{AnswerBody, Endpoint, HttpClient, HttpError, Origin, RequestBody, Reuse, Trust};
use cairn_runtime::{Context, boxed};
use cairn_s3::auth::sign::{Signer, UnsignedRequest};
use cairn_s3::auth::{SecretKey, uri_encode, uri_encode_path};
use cairn_s3::payload::PayloadMode;
use futures::stream::BoxStream;
use http::{HeaderValue, Method, Request, Response, Uri, header};
use parking_lot::Mutex;
use quick_xml::events::Event;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};

use crate::error::SourceError;
use crate::limits::{DOCUMENT_BYTES_MAX, DOCUMENT_WAIT_MAX, READ_TIMEOUTS, RETRY_PAUSES, WRITE_TIMEOUTS};

pub(super) struct Server {
    reads: HttpClient,
    writes: HttpClient,
    /// `/BUCKET`, or empty if the host names the bucket.
    bucket_path: String,
    access_key: String,
    secret: SecretKey,
    /// Replaced when an error answer names another region.
    signing: Mutex<Arc<Signing>>,
}

struct Signing {
    region: String,
    signer: Signer,
}

/// A request before it is signed.
pub(super) struct Call<'a> {
    method: Method,
    /// Empty for a request about the bucket.
    object: &'a str,
    query: Vec<String>,
    headers: Vec<(&'static str, String)>,
    body: Payload<'a>,
}

pub(super) enum Payload<'a> {
    Whole(Bytes),
    /// `open` is called for each attempt.
    Stream {
        length: u64,
        open: &'a (dyn Fn() -> BoxStream<'static, Result<Bytes, SourceError>> + Sync),
    },
}

#[derive(Debug, thiserror::Error)]
pub(super) enum CallError {
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Refused(Refusal),
    #[error("{0}")]
    Other(String),
}

/// An error answer of the server.
#[derive(Debug, Default, Deserialize, thiserror::Error)]
#[serde(default, rename_all = "PascalCase")]
#[error("the server answers {status} {} {}", printable(.code), printable(.message))]
pub(super) struct Refusal {
    #[serde(skip)]
    status: u16,
    code: String,
    message: String,
    region: Option<String>,
}

/// Shortens a server's text, and removes the characters that a terminal would obey.
fn printable(text: &str) -> String {
    text.chars().filter(|character| !character.is_control()).take(300).collect()
}

impl CallError {
    pub(super) fn has_code(&self, code: &str) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.code == code)
    }

    pub(super) fn has_status(&self, status: u16) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.status == status)
    }

    /// Returns whether another attempt may succeed. A call that has timed out has already used up its time.
    fn is_transient(&self) -> bool {
        match self {
            Self::Http(error) => matches!(error, HttpError::Broken(_)),
            Self::Refused(refusal) => {
                matches!(refusal.status, 200 | 408 | 429 | 500 | 502..=504) || refusal.code == "RequestTimeout"
            }
            Self::Other(_) => false,
        }
    }
}

impl<'a> Call<'a> {
    pub(super) fn new(method: Method, object: &'a str) -> Self {
        Self { method, object, query: Vec::new(), headers: Vec::new(), body: Payload::Whole(Bytes::new()) }
    }

    pub(super) fn query(mut self, name: &'static str, value: &str) -> Self {
        self.query.push(format!("{name}={}", uri_encode(value.as_bytes())));
        self
    }

    /// Adds a header, unless `value` is empty.
    pub(super) fn header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.extend((!value.is_empty()).then(|| (name, value.to_owned())));
        self
    }

    pub(super) fn body(self, body: Payload<'a>) -> Self {
        Self { body, ..self }
    }

    fn writes(&self) -> bool {
        matches!(self.method, Method::PUT | Method::POST)
    }
}

impl Signing {
    fn new(access_key: &str, secret: &SecretKey, region: &str) -> Arc<Self> {
        let signer = Signer::new(access_key.to_owned(), SecretKey::new(secret.expose().to_owned()), region.to_owned());
        Arc::new(Self { region: region.to_owned(), signer })
    }
}

impl Server {
    pub(super) fn new(context: &Context, row: &TierRow, secret: SecretKey) -> Result<Self, String> {
        let (url, bucket_path) = if row.virtual_hosted {
            (row.endpoint.replacen("://", &format!("://{}.", row.bucket), 1), String::new())
        } else {
            (row.endpoint.clone(), format!("/{}", uri_encode(row.bucket.as_bytes())))
        };
        let url = url.parse::<Uri>().map_err(|error| error.to_string())?;
        let origin = Origin::of(&url).map_err(|error| error.to_string())?;
        let trust = if row.authority.is_empty() {
            Trust::SystemAnd(Vec::new())
        } else {
            Trust::OnlyText(row.authority.clone())
        };
        let endpoint = Endpoint::new(origin, &trust).map_err(|error| error.to_string())?;
        Ok(Self {
            reads: HttpClient::new(context, endpoint.clone(), READ_TIMEOUTS, Reuse::UntilShutdown),
            writes: HttpClient::new(context, endpoint, WRITE_TIMEOUTS, Reuse::UntilShutdown),
            bucket_path,
            signing: Mutex::new(Signing::new(&row.access_key, &secret, &row.region)),
            access_key: row.access_key.clone(),
            secret,
        })
    }

    pub(super) fn region(&self) -> String {
        self.signing.lock().region.clone()
    }

    /// Sends a call, and returns its answer unread. Fails unless the status is 2xx.
    #[boxed]
    pub(super) async fn open(&self, call: &Call<'_>) -> Result<Response<AnswerBody>, CallError> {
        self.repeat(|signing| self.attempt(call, signing)).await
    }

    /// Sends a call, and returns the bytes of its answer.
    #[boxed]
    pub(super) async fn fetch(&self, call: &Call<'_>, bytes_max: usize) -> Result<Vec<u8>, CallError> {
        self.repeat(
            |signing| async move { Ok(self.attempt(call, signing).await?.body_mut().read_to_end(bytes_max).await?) },
        )
        .await
    }

    /// Sends a call, and reads its answer. Also fails if an answer with the status 200 holds an error.
    #[boxed]
    pub(super) async fn send(&self, call: &Call<'_>) -> Result<Response<String>, CallError> {
        self.repeat(|signing| async move {
            let answer = self.read_document(self.attempt(call, signing).await?).await?;
            if has_root(answer.body(), "Error") { Err(refusal(&answer)) } else { Ok(answer) }
        })
        .await
    }

    /// Sends a call whose answer must be an XML element named `root`. So a proxy's page never counts as an empty list.
    pub(super) async fn xml<T: DeserializeOwned>(&self, call: &Call<'_>, root: &str) -> Result<T, CallError> {
        let text = self.send(call).await?.into_body();
        let parsed = quick_xml::de::from_str(&text).ok().filter(|_| has_root(&text, root));
        parsed.ok_or_else(|| CallError::Other(format!("the server's answer is no {root}: {}", printable(&text))))
    }

    async fn repeat<T, F>(&self, attempt: impl Fn(Arc<Signing>) -> F) -> Result<T, CallError>
    where
        F: Future<Output = Result<T, CallError>>,
    {
        let mut pauses = RETRY_PAUSES.into_iter();
        loop {
            let signing = Arc::clone(&self.signing.lock());
            let error = match attempt(Arc::clone(&signing)).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            match &error {
                CallError::Refused(Refusal { status: 400, region: Some(named), .. }) if *named != signing.region => {
                    *self.signing.lock() = Signing::new(&self.access_key, &self.secret, named);
                }
                _ if error.is_transient() => {}
                _ => return Err(error),
            }
            self.reads.clock().sleep(pauses.next().ok_or(error)?).await;
        }
    }

    async fn attempt(&self, call: &Call<'_>, signing: Arc<Signing>) -> Result<Response<AnswerBody>, CallError> {
        let request = self.sign(call, &signing.signer);
        let request = request.map_err(|error| CallError::Other(format!("the request cannot be signed: {error}")))?;
        let http = if call.writes() { &self.writes } else { &self.reads };
        let answer = http.send(request).await?;
        if answer.status().is_success() { Ok(answer) } else { Err(refusal(&self.read_document(answer).await?)) }
    }

    fn sign(&self, call: &Call<'_>, signer: &Signer) -> Result<Request<RequestBody>, SourceError> {
        let path = match call.object {
            "" if !self.bucket_path.is_empty() => self.bucket_path.clone(),
            object => format!("{}/{}", self.bucket_path, uri_encode_path(object.as_bytes())),
        };
        let query = (!call.query.is_empty()).then(|| call.query.join("&"));
        let target = query.as_ref().map_or_else(|| path.clone(), |query| format!("{path}?{query}"));
        let (body, length, mode) = match &call.body {
            Payload::Whole(bytes) => (
                RequestBody::Whole(bytes.clone()),
                bytes.len() as u64,
                PayloadMode::Signed(Sha256::digest(bytes).into()),
            ),
            Payload::Stream { length, open } => (RequestBody::Stream(open()), *length, PayloadMode::Unsigned),
        };
        let mut request = Request::builder().method(&call.method).uri(target).body(body)?;
        let headers = request.headers_mut();
        headers.insert(header::HOST, self.reads.endpoint().host_header());
        for (name, value) in &call.headers {
            headers.insert(*name, HeaderValue::from_str(value)?);
        }
        let unsigned = UnsignedRequest { method: &call.method, path: &path, query: query.as_deref() };
        signer.sign_headers(unsigned, headers, mode, self.reads.clock().wall())?;
        if call.writes() {
            headers.insert(header::CONTENT_LENGTH, length.into());
        }
        Ok(request)
    }

    async fn read_document(&self, mut answer: Response<AnswerBody>) -> Result<Response<String>, HttpError> {
        let read = self.reads.clock().within(DOCUMENT_WAIT_MAX, answer.body_mut().read_to_end(DOCUMENT_BYTES_MAX));
        let bytes = read.await.map_err(HttpError::Stalled)??;
        Ok(answer.map(|_| String::from_utf8_lossy(&bytes).trim().to_owned()))
    }
}

fn refusal(answer: &Response<String>) -> CallError {
    let refusal: Refusal = quick_xml::de::from_str(answer.body()).unwrap_or_default();
    let in_header = answer.headers().get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
    let region = in_header.or(refusal.region.as_deref()).map(printable).filter(|region| !region.is_empty());
    CallError::Refused(Refusal { status: answer.status().as_u16(), region, ..refusal })
}

fn has_root(document: &str, name: &str) -> bool {
    let mut reader = quick_xml::Reader::from_str(document);
    loop {
        match reader.read_event() {
            Ok(Event::Start(root) | Event::Empty(root)) => return root.local_name().as_ref() == name,
            Ok(Event::Eof) | Err(_) => return false,
            Ok(_) => {}
        }
    }
}
