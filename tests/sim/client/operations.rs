//! S3 operations on buckets, objects and uploads. In each function, `gateway` is the index of the gateway that gets the
//! request.

use bytes::Bytes;
use http::Method;

use super::{Answer, NoAnswer, S3Client, S3Request, encode};

impl S3Client {
    pub(crate) async fn create_bucket(&self, gateway: usize, bucket: &str) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::bucket(Method::PUT, bucket)).await
    }

    pub(crate) async fn delete_bucket(&self, gateway: usize, bucket: &str) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::bucket(Method::DELETE, bucket)).await
    }

    pub(crate) async fn put(&self, gateway: usize, bucket: &str, key: &str, body: Bytes) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::key(Method::PUT, bucket, key).body(body)).await
    }

    /// Puts an object conditionally. `condition` is a header name (`if-none-match` or `if-match`) and its value.
    pub(crate) async fn put_if(
        &self,
        gateway: usize,
        bucket: &str,
        key: &str,
        body: Bytes,
        condition: (&'static str, String),
    ) -> Result<Answer, NoAnswer> {
        let (name, value) = condition;
        self.send(gateway, S3Request::key(Method::PUT, bucket, key).body(body).header(name, value)).await
    }

    pub(crate) async fn get(&self, gateway: usize, bucket: &str, key: &str) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::key(Method::GET, bucket, key)).await
    }

    pub(crate) async fn delete(&self, gateway: usize, bucket: &str, key: &str) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::key(Method::DELETE, bucket, key)).await
    }

    /// Copies an object within a bucket, if the source still has this ETag.
    pub(crate) async fn copy(
        &self,
        gateway: usize,
        bucket: &str,
        (from, etag): (&str, &str),
        to: &str,
    ) -> Result<Answer, NoAnswer> {
        let source = format!("/{bucket}/{}", encode(from, b"/"));
        let request = S3Request::key(Method::PUT, bucket, to)
            .header("x-amz-copy-source", source)
            .header("x-amz-copy-source-if-match", format!("\"{etag}\""));
        self.send(gateway, request).await
    }

    /// Lists one page of a bucket's keys.
    pub(crate) async fn list(
        &self,
        gateway: usize,
        bucket: &str,
        max_keys: usize,
        start_after: &str,
    ) -> Result<Answer, NoAnswer> {
        let start =
            if start_after.is_empty() { String::new() } else { format!("&start-after={}", encode(start_after, b"")) };
        let query = format!("list-type=2&max-keys={max_keys}{start}");
        self.send(gateway, S3Request::bucket(Method::GET, bucket).query(query)).await
    }

    pub(crate) async fn create_upload(&self, gateway: usize, bucket: &str, key: &str) -> Result<Answer, NoAnswer> {
        self.send(gateway, S3Request::key(Method::POST, bucket, key).query("uploads=")).await
    }

    pub(crate) async fn upload_part(
        &self,
        gateway: usize,
        (bucket, key, upload): (&str, &str, &str),
        number: usize,
        body: Bytes,
    ) -> Result<Answer, NoAnswer> {
        let query = format!("partNumber={number}&uploadId={}", encode(upload, b""));
        self.send(gateway, S3Request::key(Method::PUT, bucket, key).query(query).body(body)).await
    }

    pub(crate) async fn complete_upload(
        &self,
        gateway: usize,
        (bucket, key, upload): (&str, &str, &str),
        etags: &[String],
    ) -> Result<Answer, NoAnswer> {
        let part = |(place, etag): (usize, &String)| {
            format!("<Part><PartNumber>{}</PartNumber><ETag>\"{etag}\"</ETag></Part>", place + 1)
        };
        let parts: String = etags.iter().enumerate().map(part).collect();
        let document = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let query = format!("uploadId={}", encode(upload, b""));
        let request = S3Request::key(Method::POST, bucket, key).query(query);
        self.send(gateway, request.body(Bytes::from(document))).await
    }

    pub(crate) async fn abort_upload(
        &self,
        gateway: usize,
        (bucket, key, upload): (&str, &str, &str),
    ) -> Result<Answer, NoAnswer> {
        let query = format!("uploadId={}", encode(upload, b""));
        self.send(gateway, S3Request::key(Method::DELETE, bucket, key).query(query)).await
    }
}

impl S3Client {
    /// Aborts every open upload of a bucket.
    pub(crate) async fn abort_all_uploads(&self, gateway: usize, bucket: &str) {
        loop {
            let request = S3Request::bucket(Method::GET, bucket).query("uploads=");
            let listed = self.send(gateway, request).await.expect("healthy clusters answer");
            assert_eq!(listed.status(), 200, "{:?}", listed.code());
            let uploads = listed.texts("UploadId");
            if uploads.is_empty() {
                return;
            }
            for (key, upload) in listed.texts("Key").into_iter().zip(uploads) {
                let aborted = self.abort_upload(gateway, (bucket, &key, &upload)).await;
                assert_eq!(aborted.expect("healthy clusters answer").status(), 204);
            }
        }
    }
}
