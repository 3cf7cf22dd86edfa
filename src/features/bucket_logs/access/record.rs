//! One line of an access log, in the 26 fields of AWS.

use std::fmt::{self, Display, Write};
use std::net::IpAddr;
use std::time::Duration;

use cairn_model::buckets::Bucket;
use cairn_policy::Principal;
use cairn_s3::S3ErrorCode;
use cairn_s3::auth::AuthScheme;
use cairn_types::{UnixMillis, VersionId};

use crate::fields::{Line, masked, masked_key};

/// The facts of one line. Empty text means unknown.
#[derive(Default)]
pub struct AccessRecord<'a> {
    pub time: UnixMillis,
    pub address: Option<IpAddr>,
    pub requester: Option<&'a Principal>,
    pub request_id: &'a str,
    pub operation: OperationLabel<'a>,
    pub key: &'a str,
    pub status: Option<u16>,
    pub error: Option<S3ErrorCode>,
    pub sent_bytes: u64,
    /// The size of the request's body.
    pub received_bytes: Option<u64>,
    pub object_size: Option<u64>,
    pub total_time: Option<Duration>,
    pub turn_around_time: Option<Duration>,
    pub version_id: Option<VersionId>,
    /// Whether only an ACL allowed the request.
    pub needed_acl: bool,
    pub http: HttpFields<'a>,
}

/// The fields that come from a request's head and connection.
#[derive(Default)]
pub struct HttpFields<'a> {
    pub method: &'a str,
    /// The path and the query, with their secrets.
    pub url: &'a [u8],
    pub protocol: &'static str,
    pub referer: &'a [u8],
    pub user_agent: &'a [u8],
    pub host: &'a [u8],
    pub host_id: &'a str,
    pub scheme: Option<AuthScheme>,
    pub cipher_suite: &'static str,
    /// Such as `1.3`.
    pub tls_version: Option<&'static str>,
}

#[derive(Clone, Copy, Default)]
pub enum OperationLabel<'a> {
    /// A request, with the name of its operation in the metrics, such as `PutObject`.
    Request {
        name: &'static str,
        method: &'a str,
    },
    /// The read of a copy's source.
    CopySource,
    PartCopySource,
    /// One key of DeleteObjects.
    BatchDelete,
    /// The read of an object that the request's URL does not name, such as the target of a symlink.
    IndirectGet,
    /// Like `IndirectGet`, but only of the attributes.
    IndirectHead,
    /// The write of such an object, for example of a file in an archive.
    IndirectPut,
    /// The removal of a rename's source.
    IndirectDelete,
    /// Lifecycle has removed a version.
    #[default]
    Expire,
    /// Lifecycle has added a delete marker.
    Mark,
    Transition,
    /// Lifecycle has aborted an upload.
    Abort,
}

impl AccessRecord<'_> {
    pub(super) fn line(&self, bucket: &Bucket) -> String {
        let (mut text, http) = (String::with_capacity(768), &self.http);
        let mut line = Line::begin(&mut text, bucket, self.time);
        line.value(self.address);
        match self.requester {
            Some(Principal::Account { id, .. }) => line.own(&id.digits),
            Some(other) => line.word(other.arn().unwrap_or_default().as_bytes()),
            // Queries that were written for AWS find the lines of lifecycle by this name.
            None if self.address.is_none() => line.own("AmazonS3"),
            None => line.own(""),
        };
        line.own(self.request_id).value(Some(self.operation)).key(masked_key(self.key).as_deref().unwrap_or(self.key));
        http.write_request(&mut line);
        line.value(self.status).own(self.error.map_or("", |code| code.as_str()));
        line.value(Some(self.sent_bytes).filter(|bytes| *bytes > 0)).value(self.object_size);
        for time in [self.total_time, self.turn_around_time] {
            line.value(time.map(|time| time.as_millis() as u64));
        }
        line.quoted(masked(http.referer).as_deref().unwrap_or(http.referer)).quoted(http.user_agent);
        let (signature, authentication) = match http.scheme {
            Some(AuthScheme::HeaderV4) => ("SigV4", "AuthHeader"),
            Some(AuthScheme::HeaderV2) => ("SigV2", "AuthHeader"),
            Some(AuthScheme::QueryV4) => ("SigV4", "QueryString"),
            Some(AuthScheme::QueryV2) => ("SigV2", "QueryString"),
            Some(AuthScheme::PostV4) => ("SigV4", ""),
            Some(AuthScheme::PostV2) => ("SigV2", ""),
            Some(AuthScheme::OtherHeader) => ("", "AuthHeader"),
            Some(AuthScheme::OtherLink) => ("", "QueryString"),
            None => ("", ""),
        };
        line.value(self.version_id.clone()).own(http.host_id).own(signature).own(http.cipher_suite).own(authentication);
        line.word(http.host).value(http.tls_version.map(|version| format!("TLSv{version}")));
        let access_point = "";
        line.own(access_point).own(if self.needed_acl { "Yes" } else { "" }).end();
        text
    }
}

impl HttpFields<'_> {
    pub(super) fn write_request(&self, line: &mut Line<'_>) {
        match self.method {
            "" => line.quoted(b""),
            method => line.request(method, masked(self.url).as_deref().unwrap_or(self.url), self.protocol),
        };
    }
}

impl Display for OperationLabel<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match *self {
            Self::Request { name: "CopyObject", .. } => "REST.COPY.OBJECT",
            Self::Request { name: "UploadPartCopy", .. } => "REST.COPY.PART",
            Self::Request { name, method } => {
                f.write_str(if name.starts_with("Website") { "WEBSITE." } else { "REST." })?;
                let is_known = matches!(method, "GET" | "HEAD" | "PUT" | "POST" | "DELETE" | "OPTIONS");
                f.write_str(if is_known { method } else { "UNKNOWN" })?;
                return write_resource(f, name);
            }
            Self::CopySource => "REST.COPY.OBJECT_GET",
            Self::PartCopySource => "REST.COPY.PART_GET",
            Self::BatchDelete => "BATCH.DELETE.OBJECT",
            Self::IndirectGet => "INDIRECT.GET.OBJECT",
            Self::IndirectHead => "INDIRECT.HEAD.OBJECT",
            Self::IndirectPut => "INDIRECT.PUT.OBJECT",
            Self::IndirectDelete => "INDIRECT.DELETE.OBJECT",
            Self::Expire => "S3.EXPIRE.OBJECT",
            Self::Mark => "S3.CREATE.DELETEMARKER",
            Self::Transition => "S3.TRANSITION.OBJECT",
            Self::Abort => "S3.DELETE.UPLOAD",
        })
    }
}

/// Writes the last part of an operation's label, such as `.PUBLIC_ACCESS_BLOCK` for `GetPublicAccessBlock`.
fn write_resource(f: &mut fmt::Formatter<'_>, operation: &str) -> fmt::Result {
    let operation = operation.trim_start_matches("Website");
    let verbs = ["Put", "Get", "Head", "Delete", "Post", "Create", "Listen", "List", "Update"];
    let noun = verbs.iter().find_map(|verb| operation.strip_prefix(verb)).unwrap_or(operation);
    let words = match noun {
        "Object" | "UnpackArchive" => return f.write_str(".OBJECT"),
        _ if operation == "DeleteObjects" => "MultiObjectDelete",
        "Bucket" | "Objects" | "ObjectsV2" => "Bucket",
        "ObjectVersions" => "Bucketversions",
        "MultipartUpload" | "MultipartUploads" => "Uploads",
        "CompleteMultipartUpload" | "AbortMultipartUpload" | "Parts" => "Upload",
        "UploadPart" => "Part",
        "ObjectAcl" | "ObjectRetention" | "ObjectLegalHold" => noun.trim_start_matches("Object"),
        "RestoreObject" | "RenameObject" => noun.trim_end_matches("Object"),
        "SelectObjectContent" => "Select",
        "PreflightRequest" => "Preflight",
        "BucketPolicy" => "Bucketpolicy",
        "BucketLogging" => "LoggingStatus",
        "ObjectLockConfiguration" => noun,
        _ => noun.trim_start_matches("Bucket").trim_end_matches("Configuration"),
    };
    for (at, letter) in words.char_indices() {
        if letter.is_ascii_uppercase() {
            f.write_char(if at == 0 { '.' } else { '_' })?;
        }
        f.write_char(letter.to_ascii_uppercase())?;
    }
    Ok(())
}
