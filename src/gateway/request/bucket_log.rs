//! Collects the facts for a request's line in the access log of its bucket.
//!
//! A request is logged under the configuration with which it was authorised. So logging begins at every gateway as soon
//! as PutBucketLogging has answered.
//!
//! # Invariants
//! Every object that a request reads or changes gets a line in the log of its own bucket. The request's line covers the
//! key in the URL. Any other object gets a [`StepLine`] with the same request id.

use std::sync::Arc;

use cairn_bucket_logs::{AccessRecord, HttpFields, OperationLabel};
use cairn_http_server::entrance::Client;
use cairn_model::buckets::Bucket;
use cairn_s3::address::{CopySource, encode_key};
use cairn_s3::auth::AuthScheme;
use cairn_s3::{RequestHead, S3Error, S3ErrorCode};
use cairn_types::{ObjectKey, UnixMillis, VersionId};
use http::header::{HOST, REFERER, USER_AGENT};
use http::request::Parts;
use http::{HeaderValue, Method, Uri, Version};

use super::{Exchange, Notes, RequestId, named_bucket_and_key};
use crate::gateway::Gateway;

/// The status in a bucket's access log for a request without an answer. Log analysers know this number from nginx.
pub(crate) const CLIENT_HAS_LEFT: u16 = 499;

/// The part of a request's [`Notes`] for the bucket's access log.
#[derive(Default)]
pub(crate) struct BucketNotes {
    /// The bucket that the request names, as it was last looked up.
    pub(crate) bucket: Option<Arc<Bucket>>,
    /// Set if that bucket has access logs.
    pub(crate) head: Option<Box<LoggedHead>>,
    pub(crate) object_size: Option<u64>,
    pub(crate) needed_acl: bool,
}

/// An extension of a request whose query the website port has removed. The line still shows that query.
#[derive(Clone)]
pub(crate) struct SentTarget(pub(crate) Uri);

/// The parts of a request's head that its line shows.
pub(crate) struct LoggedHead {
    pub(crate) gateway: Gateway,
    /// The key in the URL.
    pub(crate) key: Option<ObjectKey>,
    /// The size of a body in the encoding `aws-chunked`.
    pub(crate) decoded_bytes: Option<u64>,
    version_id: Option<VersionId>,
    request_id: RequestId,
    time: UnixMillis,
    client: Client,
    scheme: Option<AuthScheme>,
    method: Method,
    uri: Uri,
    version: Version,
    referer: Option<HeaderValue>,
    user_agent: Option<HeaderValue>,
    host: Option<HeaderValue>,
}

impl LoggedHead {
    pub(crate) fn new(gateway: &Gateway, parts: &Parts, client: Client, request_id: RequestId) -> Self {
        let head = RequestHead::of(parts);
        let decoded_bytes = parts.headers.get("x-amz-decoded-content-length");
        Self {
            gateway: gateway.clone(),
            key: named_bucket_and_key(gateway, Some(&head)).1,
            decoded_bytes: decoded_bytes.and_then(|value| value.to_str().ok()?.parse().ok()),
            version_id: head.parameter("versionId").and_then(|text| VersionId::parse_any(&text)),
            request_id,
            time: gateway.context().clock.wall(),
            client,
            scheme: None,
            method: parts.method.clone(),
            uri: parts.extensions.get().map_or(&parts.uri, |SentTarget(uri)| uri).clone(),
            version: parts.version,
            referer: parts.headers.get(REFERER).cloned(),
            user_agent: parts.headers.get(USER_AGENT).cloned(),
            host: parts.headers.get(HOST).cloned(),
        }
    }

    pub(crate) fn of(exchange: &Exchange) -> Self {
        let facts = &exchange.facts;
        let mut head = Self::new(&exchange.gateway, &facts.parts, facts.client, exchange.request_id);
        head.scheme = facts.signature.as_ref().map(|signature| signature.scheme);
        head
    }

    /// Takes over the facts that only an earlier call of the same request knows.
    pub(crate) fn after(self, call: &Self) -> Self {
        Self { time: call.time, scheme: call.scheme, version_id: call.version_id.clone(), ..self }
    }

    /// Replaces the query of the URL with one parameter.
    pub(crate) fn show_parameter(&mut self, name: &'static str, value: &str) {
        if let Ok(uri) = format!("{}?{name}={}", self.uri.path(), encode_key(value)).parse() {
            self.uri = uri;
        }
    }

    /// Returns a record with the fields that the head decides.
    pub(crate) fn record(&self) -> AccessRecord<'_> {
        let [referer, user_agent, host] = [&self.referer, &self.user_agent, &self.host]
            .map(|value| value.as_ref().map(HeaderValue::as_bytes).unwrap_or_default());
        let http = HttpFields {
            method: self.method.as_str(),
            url: self.uri.path_and_query().map_or("/", |url| url.as_str()).as_bytes(),
            protocol: if self.version == Version::HTTP_10 { "HTTP/1.0" } else { "HTTP/1.1" },
            referer,
            user_agent,
            host,
            host_id: self.gateway.request_ids().ids(&self.request_id).host_id,
            scheme: self.scheme,
            cipher_suite: self.client.cipher_suite().unwrap_or_default(),
            tls_version: self.client.tls_version().map(|version| version.as_str()),
        };
        AccessRecord {
            time: self.time,
            address: Some(self.client.address),
            request_id: self.request_id.as_str(),
            version_id: self.version_id.clone(),
            http,
            ..AccessRecord::default()
        }
    }

    /// Returns a record for a step of the request, such as one key of DeleteObjects. As on AWS, its line does not
    /// repeat the URL and the long headers.
    pub(crate) fn step_record<'a>(&'a self, exchange: &'a Exchange) -> AccessRecord<'a> {
        let record = self.record();
        let http = HttpFields { method: "", referer: b"", user_agent: b"", ..record.http };
        AccessRecord { requester: Some(exchange.caller.principal()), http, ..record }
    }
}

/// The line for one object of a request. It is written when it is dropped, so a client cannot avoid it by leaving.
#[must_use = "without an outcome, the line says that the client has left"]
pub(crate) struct StepLine<'a> {
    exchange: &'a Exchange,
    bucket: Arc<Bucket>,
    operation: OperationLabel<'static>,
    key: ObjectKey,
    version_id: Option<VersionId>,
    /// The size of the object, if it is known.
    outcome: Option<Result<Option<u64>, S3ErrorCode>>,
}

impl StepLine<'_> {
    pub(crate) fn of_version(mut self, version_id: Option<VersionId>) -> Self {
        self.version_id = version_id;
        self
    }

    /// Writes the line. `bucket` is passed again, because the step may have reloaded it.
    pub(crate) fn end(mut self, bucket: &Arc<Bucket>, size: Result<Option<u64>, &S3Error>) {
        self.bucket = Arc::clone(bucket);
        self.outcome = Some(size.map_err(|error| error.code));
    }
}

impl Drop for StepLine<'_> {
    fn drop(&mut self) {
        if self.bucket.access_logging().is_none() {
            return;
        }
        let status = match self.outcome {
            None => CLIENT_HAS_LEFT,
            Some(Ok(_)) => 200,
            Some(Err(code)) => code.status().as_u16(),
        };
        let head = LoggedHead::of(self.exchange);
        let record = AccessRecord {
            operation: self.operation,
            key: self.key.as_str(),
            version_id: self.version_id.take(),
            status: Some(status),
            error: self.outcome.and_then(Result::err),
            object_size: self.outcome.and_then(Result::ok).flatten(),
            ..head.step_record(self.exchange)
        };
        self.exchange.gateway.bucket_logs().record(&self.bucket, &record);
    }
}

impl Exchange {
    pub(crate) fn begin_line(
        &self,
        bucket: &Arc<Bucket>,
        operation: OperationLabel<'static>,
        key: &ObjectKey,
    ) -> StepLine<'_> {
        let bucket = Arc::clone(bucket);
        StepLine { exchange: self, bucket, operation, key: key.clone(), version_id: None, outcome: None }
    }

    /// Returns whether a read of `key` has a line already: that of the request, or that of a copy's source.
    pub(crate) fn has_line_for_read(&self, key: &ObjectKey) -> bool {
        let is_named =
            |notes: &Notes| notes.bucket_log.lock().head.as_ref().is_some_and(|head| head.key.as_ref() == Some(key));
        matches!(self.operation, "CopyObject" | "UploadPartCopy") || Notes::of(&self.facts.parts).is_some_and(is_named)
    }

    /// Notes a lookup. The first bucket of a request is its own, and another one is the source of a copy or the
    /// target of `sys/saveas`.
    pub(crate) fn note_bucket(&self, found: &Arc<Bucket>) {
        self.note(|notes| {
            let is_same = |own: &Arc<Bucket>| {
                own.access.name == found.access.name && own.access.namespace == found.access.namespace
            };
            if notes.bucket.as_ref().is_none_or(is_same) {
                notes.bucket = Some(Arc::clone(found));
                if found.access_logging().is_some() {
                    notes.head.get_or_insert_with(|| Box::new(LoggedHead::of(self)));
                }
            }
        });
    }

    /// Returns the request's own bucket, as it was last looked up.
    pub(crate) fn noted_bucket(&self) -> Option<Arc<Bucket>> {
        Notes::of(&self.facts.parts)?.bucket_log.lock().bucket.clone()
    }

    /// Writes the line for the source of a copy. `found` has the size of the source.
    pub(crate) fn log_copy_source(&self, bucket: &Arc<Bucket>, source: &CopySource, found: Result<u64, &S3Error>) {
        let is_part = self.operation == "UploadPartCopy";
        let operation = if is_part { OperationLabel::PartCopySource } else { OperationLabel::CopySource };
        let line = self.begin_line(bucket, operation, &source.key).of_version(source.version_id.clone());
        line.end(bucket, found.map(Some));
    }

    pub(crate) fn note_object_size(&self, bytes: u64) {
        self.note(|notes| notes.object_size = Some(bytes));
    }

    /// Notes that an ACL has allowed a right.
    pub(crate) fn note_acl(&self) {
        self.note(|notes| notes.needed_acl = true);
    }

    fn note(&self, change: impl FnOnce(&mut BucketNotes)) {
        if let Some(notes) = Notes::of(&self.facts.parts) {
            change(&mut notes.bucket_log.lock());
        }
    }
}
