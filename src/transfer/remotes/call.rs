//! A request before it is signed.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cairn_http_client::BodyError;
use cairn_metadata::OutsidePermit;
use cairn_s3::auth::uri_encode;
use cairn_s3::checksum::Md5Digest;
use futures::stream::BoxStream;
use http::Method;

use crate::operation::{Reading, Writing};
use crate::statement::{Statement, Target};
use crate::vendor::Vendor;

pub struct Call<'a> {
    pub(crate) statement: Statement,
    /// Empty for a request about the bucket.
    pub(crate) key: &'a str,
    pub(crate) query: Vec<String>,
    /// The name of this parameter depends on the vendor.
    pub(crate) version_id: Option<&'a str>,
    pub(crate) accepts_gzip: bool,
    pub(crate) headers: Vec<(String, Vec<u8>)>,
    pub(crate) body: Payload<'a>,
}

pub enum Payload<'a> {
    /// The signature covers these bytes, so the server checks them.
    Whole(Bytes),
    /// Bytes that are sent unsigned. `open` is called for each attempt.
    Stream { length: u64, open: &'a (dyn Fn() -> BoxStream<'static, Result<Bytes, BodyError>> + Sync) },
}

impl<'a> Call<'a> {
    /// Begins a GET of an object.
    pub fn get(key: &'a str) -> Self {
        Self::read(Reading::GetObject, key)
    }

    /// Begins a call about an object, or about the bucket if `key` is empty.
    pub fn read(operation: Reading, key: &'a str) -> Self {
        Self::new(operation.statement(), key)
    }

    fn new(statement: Statement, key: &'a str) -> Self {
        let query = match statement.target {
            Target::SubResource(name) => vec![format!("{name}=")],
            Target::Plain | Target::Path(_) => Vec::new(),
        };
        Self {
            statement,
            key,
            query,
            version_id: None,
            accepts_gzip: false,
            headers: Vec::new(),
            body: Payload::Whole(Bytes::new()),
        }
    }

    /// Begins a PUT, a POST or a DELETE.
    pub fn change(_permit: &OutsidePermit, operation: Writing, key: &'a str) -> Self {
        Self::new(operation.statement(), key)
    }

    /// Adds a parameter. The operation's sub-resource, such as `tagging`, is there already.
    pub fn query(mut self, name: &str, value: impl AsRef<[u8]>) -> Self {
        self.query.push(format!("{name}={}", uri_encode(value.as_ref())));
        self
    }

    /// Adds a parameter, unless `value` is empty.
    pub(crate) fn optional_query(self, name: &str, value: impl AsRef<[u8]>) -> Self {
        if value.as_ref().is_empty() { self } else { self.query(name, value) }
    }

    pub fn header(mut self, name: &str, value: impl AsRef<[u8]>) -> Self {
        self.headers.push((name.to_owned(), value.as_ref().to_vec()));
        self
    }

    /// Adds a header, unless `value` is empty.
    pub fn optional_header(self, name: &str, value: impl AsRef<[u8]>) -> Self {
        if value.as_ref().is_empty() { self } else { self.header(name, value) }
    }

    pub fn body(self, body: Payload<'a>) -> Self {
        Self { body, ..self }
    }

    /// Sets a body with `Content-MD5`, which S3 demands for tags, locks and locked objects.
    pub fn body_with_md5(self, body: Bytes) -> Self {
        self.header("content-md5", STANDARD.encode(Md5Digest::of(&body).0)).body(Payload::Whole(body))
    }

    /// Names a version, or a generation at Google. An empty id names the null version.
    pub fn version(self, version_id: Option<&'a str>) -> Self {
        Self { version_id, ..self }
    }

    pub(crate) fn query_for(&self, vendor: &Vendor) -> Option<String> {
        let version = self.version_id.and_then(|id| match (id, vendor.is_google()) {
            // At Google, only the live object can be a null version.
            ("" | "null", true) if self.statement.method.is_safe() => None,
            ("" | "null", _) => Some("versionId=null".to_owned()),
            (_, true) => Some(format!("generation={}", uri_encode(id.as_bytes()))),
            (_, false) => Some(format!("versionId={}", uri_encode(id.as_bytes()))),
        });
        let parameters: Vec<_> = version.iter().chain(&self.query).map(String::as_str).collect();
        (!parameters.is_empty()).then(|| parameters.join("&"))
    }

    pub(crate) fn writes(&self) -> bool {
        matches!(self.statement.method, Method::PUT | Method::POST)
    }
}
