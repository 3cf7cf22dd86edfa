//! S3 operations on versions and locks.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::Method;
use md5::{Digest, Md5};

use super::{Answer, NoAnswer, S3Client, S3Request, encode};

impl S3Client {
    /// Sets a bucket's versioning to `Enabled` or `Suspended`.
    pub(crate) async fn put_versioning(&self, gateway: usize, bucket: &str, status: &str) -> Result<Answer, NoAnswer> {
        let document = format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
        let request = S3Request::bucket(Method::PUT, bucket).query("versioning=");
        self.send(gateway, request.body(Bytes::from(document))).await
    }

    pub(crate) async fn get_version(
        &self,
        gateway: usize,
        bucket: &str,
        (key, id): (&str, &str),
    ) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::key(Method::GET, bucket, key).query(version_query(id))).await
    }

    pub(crate) async fn delete_version(
        &self,
        gateway: usize,
        bucket: &str,
        (key, id): (&str, &str),
    ) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::key(Method::DELETE, bucket, key).query(version_query(id))).await
    }

    /// Deletes a key if its latest version has this ETag.
    pub(crate) async fn delete_if(
        &self,
        gateway: usize,
        bucket: &str,
        (key, etag): (&str, &str),
    ) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::key(Method::DELETE, bucket, key).header("if-match", format!("\"{etag}\""))).await
    }

    /// Deletes several targets in one request: keys, or single versions if an id is given.
    pub(crate) async fn delete_objects(
        &self,
        gateway: usize,
        bucket: &str,
        targets: &[(&str, Option<&str>)],
    ) -> Result<Answer, NoAnswer> {
        let object = |(key, id): &(&str, Option<&str>)| {
            let id = id.map_or_else(String::new, |id| format!("<VersionId>{id}</VersionId>"));
            format!("<Object><Key>{key}</Key>{id}</Object>")
        };
        let document = format!("<Delete>{}</Delete>", targets.iter().map(object).collect::<String>());
        self.send(gateway, with_digest(S3Request::bucket(Method::POST, bucket).query("delete="), document)).await
    }

    /// Enables object lock for a bucket. Versioning must already be enabled.
    pub(crate) async fn enable_locks(&self, gateway: usize, bucket: &str) -> Result<Answer, NoAnswer> {
        let document =
            "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
        let request = S3Request::bucket(Method::PUT, bucket).query("object-lock=");
        self.send(gateway, with_digest(request, document.to_owned())).await
    }

    /// Puts a version under retention in mode COMPLIANCE, until an ISO 8601 date.
    pub(crate) async fn retain(
        &self,
        gateway: usize,
        bucket: &str,
        (key, id): (&str, &str),
        until: &str,
    ) -> Result<Answer, NoAnswer> {
        let document =
            format!("<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>{until}</RetainUntilDate></Retention>");
        let request = S3Request::key(Method::PUT, bucket, key).query(format!("retention=&{}", version_query(id)));
        self.send(gateway, with_digest(request, document)).await
    }

    /// Sets or lifts the legal hold of a version.
    pub(crate) async fn hold(
        &self,
        gateway: usize,
        bucket: &str,
        (key, id): (&str, &str),
        is_held: bool,
    ) -> Result<Answer, NoAnswer> {
        let status = if is_held { "ON" } else { "OFF" };
        let document = format!("<LegalHold><Status>{status}</Status></LegalHold>");
        let request = S3Request::key(Method::PUT, bucket, key).query(format!("legal-hold=&{}", version_query(id)));
        self.send(gateway, with_digest(request, document)).await
    }

    /// Renames an object within its bucket.
    pub(crate) async fn rename(
        &self,
        gateway: usize,
        bucket: &str,
        (from, to): (&str, &str),
    ) -> Result<Answer, NoAnswer> {
        let source = format!("/{bucket}/{}", encode(from, b"/"));
        let request = S3Request::key(Method::PUT, bucket, to).query("renameObject=");
        self.send(gateway, request.header("x-amz-rename-source", source)).await
    }

    /// Appends bytes to an object, if it still has this ETag and length.
    pub(crate) async fn append(
        &self,
        gateway: usize,
        bucket: &str,
        (key, etag, len): (&str, &str, usize),
        more: Bytes,
    ) -> Result<Answer, NoAnswer> {
        let request = S3Request::key(Method::PUT, bucket, key)
            .header("x-amz-write-offset-bytes", len.to_string())
            .header("if-match", format!("\"{etag}\""));
        self.send(gateway, request.body(more)).await
    }

    /// Lists one page of a bucket's versions, starting after the key and version id in `after`.
    pub(crate) async fn list_versions(
        &self,
        gateway: usize,
        bucket: &str,
        (max_keys, after): (usize, Option<(&str, &str)>),
    ) -> Result<Answer, NoAnswer> {
        let marker = after.map_or_else(String::new, |(key, id)| {
            format!("&key-marker={}&version-id-marker={}", encode(key, b""), encode(id, b""))
        });
        let query = format!("versions=&max-keys={max_keys}{marker}");
        self.send(gateway, S3Request::bucket(Method::GET, bucket).query(query)).await
    }
}

/// Adds a body and its `Content-MD5` header, which S3 requires for DeleteObjects and for object lock requests.
pub(crate) fn with_digest(request: S3Request, document: String) -> S3Request {
    request.header("content-md5", STANDARD.encode(Md5::digest(&document))).body(Bytes::from(document))
}

pub(crate) fn version_query(id: &str) -> String {
    format!("versionId={}", encode(id, b""))
}
