//! The S3 operations that a tier's bucket must offer.

use std::ops::Range;

use cairn_http_client::AnswerBody;
use http::{Method, StatusCode, header};
use quick_xml::escape::partial_escape;
use serde::Deserialize;

use super::server::{Call, CallError, Payload, Server};
use crate::limits::EMPTY_PAGES_MAX;

/// The elements that we need from any of S3's three listings.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Listing {
    is_truncated: bool,
    next_continuation_token: String,
    contents: Vec<Entry>,
    upload: Vec<Entry>,
    version: Vec<Entry>,
    delete_marker: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Entry {
    key: String,
    upload_id: String,
    version_id: String,
}

/// An open multipart upload.
pub(super) struct Multipart<'a> {
    server: &'a Server,
    object: &'a str,
    id: String,
    etags: Vec<String>,
}

impl Server {
    pub(super) async fn put(&self, object: &str, body: Payload<'_>, class: &str) -> Result<(), CallError> {
        self.send(&creation(Method::PUT, object).header("x-amz-storage-class", class).body(body)).await.map(drop)
    }

    pub(super) async fn begin<'a>(&'a self, object: &'a str, class: &str) -> Result<Multipart<'a>, CallError> {
        let call = creation(Method::POST, object).query("uploads", "").header("x-amz-storage-class", class);
        let begun: Entry = self.xml(&call, "InitiateMultipartUploadResult").await?;
        Ok(Multipart { server: self, object, id: begun.upload_id, etags: Vec::new() })
    }

    /// Returns a body that begins at the start of `range`, which must not be empty.
    pub(super) async fn get(&self, object: &str, range: Range<u64>) -> Result<AnswerBody, CallError> {
        let call = Call::new(Method::GET, object).header("range", &format!("bytes={}-{}", range.start, range.end - 1));
        let answer = self.open(&call).await?;
        // Any other answer would fail to decrypt, and raise a false alarm.
        if answer.status() != StatusCode::PARTIAL_CONTENT {
            return Err(CallError::Other(format!("the server answers a request for a range with {}", answer.status())));
        }
        Ok(answer.into_body())
    }

    /// Returns the last `bytes` of an object, or all of a shorter one.
    pub(super) async fn tail(&self, object: &str, bytes: usize) -> Result<Vec<u8>, CallError> {
        let call = Call::new(Method::GET, object).header("range", &format!("bytes=-{bytes}"));
        self.fetch(&call, bytes).await
    }

    /// Returns the next names in `folder` that `parse` accepts, or nothing at the end. `parse` and `after` know names
    /// without the folder.
    pub(super) async fn list<T>(
        &self,
        folder: &str,
        after: Option<String>,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Vec<T>, CallError> {
        let mut place = after.map(|after| ("start-after", format!("{folder}{after}")));
        for _ in 0..EMPTY_PAGES_MAX {
            let mut call = Call::new(Method::GET, "").query("list-type", "2").query("prefix", folder);
            if let Some((name, value)) = &place {
                call = call.query(name, value);
            }
            let page: Listing = self.xml(&call, "ListBucketResult").await?;
            let found: Vec<T> =
                page.contents.iter().filter_map(|entry| parse(entry.key.strip_prefix(folder)?)).collect();
            if !found.is_empty() || !page.is_truncated {
                return Ok(found);
            }
            place = Some(("continuation-token", page.next_continuation_token));
        }
        Err(CallError::Other("the server's listing does not end".to_owned()))
    }

    /// Aborts the open multipart uploads of an object.
    pub(super) async fn abort_uploads(&self, object: &str) -> Result<(), CallError> {
        let call = Call::new(Method::GET, "").query("uploads", "").query("prefix", object);
        let listing: Listing = self.xml(&call, "ListMultipartUploadsResult").await?;
        for upload in listing.upload.iter().filter(|upload| upload.key == object && !upload.upload_id.is_empty()) {
            match self.send(&Call::new(Method::DELETE, object).query("uploadId", &upload.upload_id)).await {
                Err(error) if !error.has_code("NoSuchUpload") => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Deletes an object with all its versions. A missing object is no error.
    pub(super) async fn delete(&self, object: &str) -> Result<(), CallError> {
        let answer = match self.send(&Call::new(Method::DELETE, object)).await {
            Err(error) if error.has_code("NoSuchKey") => return Ok(()),
            answer => answer?,
        };
        let made_marker = answer.headers().get("x-amz-delete-marker").is_some_and(|value| value == "true");
        if made_marker { self.delete_versions(object).await } else { Ok(()) }
    }

    async fn delete_versions(&self, object: &str) -> Result<(), CallError> {
        let call = Call::new(Method::GET, "").query("versions", "").query("prefix", object);
        let listing: Listing = self.xml(&call, "ListVersionsResult").await?;
        for version in listing.version.iter().chain(&listing.delete_marker).filter(|version| version.key == object) {
            match self.send(&Call::new(Method::DELETE, object).query("versionId", &version.version_id)).await {
                Err(error) if !error.has_code("NoSuchVersion") && !error.has_code("NoSuchKey") => return Err(error),
                _ => {}
            }
        }
        if listing.is_truncated {
            Err(CallError::Other(format!("{object} has more versions to delete")))
        } else {
            Ok(())
        }
    }
}

/// Begins a call that creates an object. The type keeps servers and proxies from trying to compress the bytes.
fn creation(method: Method, object: &str) -> Call<'_> {
    Call::new(method, object).header("content-type", "application/octet-stream")
}

impl Multipart<'_> {
    pub(super) async fn put_next_part(&mut self, body: Payload<'_>) -> Result<(), CallError> {
        let number = (self.etags.len() + 1).to_string();
        let call = Call::new(Method::PUT, self.object).query("partNumber", &number).query("uploadId", &self.id);
        let answer = self.server.send(&call.body(body)).await?;
        let etag = answer.headers().get(header::ETAG).and_then(|etag| etag.to_str().ok());
        self.etags.push(etag.ok_or_else(|| CallError::Other("the server gave a part no ETag".to_owned()))?.to_owned());
        Ok(())
    }

    pub(super) async fn complete(self) -> Result<(), CallError> {
        let part = |(number, etag): (u32, &String)| {
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", partial_escape(etag))
        };
        let parts: String = (1..).zip(&self.etags).map(part).collect();
        let body = Payload::Whole(format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>").into());
        let call = Call::new(Method::POST, self.object).query("uploadId", &self.id).body(body);
        match self.server.send(&call.header("content-type", "application/xml")).await {
            // An attempt whose answer was lost may have completed the upload.
            Err(error) if error.has_code("NoSuchUpload") && self.server.tail(self.object, 1).await.is_ok() => Ok(()),
            answer => answer.map(drop),
        }
    }
}
