//! Multipart uploads, and the trial of the right to write. A plain PUT or DELETE is one [`Call`].

use bytes::Bytes;
use cairn_metadata::OutsidePermit;
use cairn_runtime::boxed;
use quick_xml::escape::partial_escape;

use crate::bucket::RemoteBucket;
use crate::call::{Call, Payload};
use crate::error::{CallError, Fault};
use crate::head::header_text;
use crate::operation::{Reading, Writing};

/// The `Content-MD5` of an empty body.
const EMPTY_MD5: &str = "1B2M2Y8AsgTpgAmY7PhCfg==";

/// The result of [`RemoteBucket::try_write`].
#[derive(Debug)]
pub enum WriteRight {
    Granted,
    Denied(CallError),
    /// The server is down, or its answer says nothing about the right.
    Unknown(CallError),
    /// The server has stored the object in spite of its wrong digest, and the delete has failed.
    LeftObject(CallError),
}

/// An open multipart upload. Its parts can be sent at once.
pub struct Multipart<'a> {
    bucket: &'a RemoteBucket,
    key: &'a str,
    id: String,
}

impl RemoteBucket {
    /// Tries whether a PUT is allowed, without storing anything. The PUT has a wrong `Content-MD5`, and a server checks
    /// the right before it reads the body. `key` must be unused, because a lax server stores the object.
    #[boxed]
    pub async fn try_write(&self, permit: &OutsidePermit, key: &str) -> WriteRight {
        let body = Payload::Whole(Bytes::from_static(b"cairn"));
        match self
            .send(&Call::change(permit, Writing::PutObject, key).header("content-md5", EMPTY_MD5).body(body))
            .await
        {
            Err(error) if error.has_code("BadDigest") || error.has_code("InvalidDigest") => WriteRight::Granted,
            Err(error) if [401, 403, 405].iter().any(|status| error.has_status(*status)) => WriteRight::Denied(error),
            Err(error) => WriteRight::Unknown(error),
            Ok(stored) => {
                let delete = Call::change(permit, Writing::DeleteObject, key)
                    .version(header_text(stored.headers(), "x-amz-version-id"));
                self.send(&delete).await.map_or_else(WriteRight::LeftObject, |_| WriteRight::Granted)
            }
        }
    }

    /// Begins an upload. `creation` is a call of [`Writing::CreateUpload`] with the headers of the new object.
    pub async fn begin<'a>(&'a self, creation: Call<'a>) -> Result<Multipart<'a>, CallError> {
        let begun = self.element(&creation).await?;
        Ok(self.upload(creation.key, begun.exact("UploadId").trim()))
    }

    /// Returns an upload that was begun earlier.
    pub fn upload<'a>(&'a self, key: &'a str, id: &str) -> Multipart<'a> {
        Multipart { bucket: self, key, id: id.to_owned() }
    }

    /// Aborts all open multipart uploads of a key.
    #[boxed]
    pub async fn abort_uploads(&self, permit: &OutsidePermit, key: &str) -> Result<(), CallError> {
        let call = Call::read(Reading::ListUploads, "").query("prefix", key);
        for upload in self.element(&call).await?.children {
            if let Some(id) = upload.value("UploadId").filter(|_| upload.exact("Key") == key) {
                self.upload(key, id).abort(permit).await?;
            }
        }
        Ok(())
    }
}

impl<'a> Multipart<'a> {
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the call that sends a part, still without its body. Parts are counted from 1.
    pub fn part(&self, permit: &OutsidePermit, number: u64) -> Call<'a> {
        self.change(permit, Writing::UploadPart).query("partNumber", number.to_string())
    }

    /// Sends a call from [`Self::part`], and returns the part's ETag as given.
    #[boxed]
    pub async fn put_part(&self, part: &Call<'_>) -> Result<String, CallError> {
        let etag = header_text(self.bucket.send(part).await?.headers(), "etag").map(str::to_owned);
        etag.ok_or_else(|| CallError::Other("the server gave a part no ETag".to_owned()))
    }

    /// Adds the upload and its parts to a call of [`Writing::CompleteUpload`]. If that call fails with
    /// `NoSuchUpload`, an attempt whose answer was lost may have succeeded.
    pub fn completion<'c>(&self, post: Call<'c>, etags: &[String]) -> Call<'c> {
        let part = |(number, etag): (u32, &String)| {
            format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", partial_escape(etag))
        };
        let parts: String = (1..).zip(etags).map(part).collect();
        let body = Payload::Whole(format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>").into());
        post.query("uploadId", &self.id).header("content-type", "application/xml").body(body)
    }

    #[boxed]
    pub async fn abort(&self, permit: &OutsidePermit) -> Result<(), CallError> {
        match self.bucket.send(&self.change(permit, Writing::AbortUpload)).await {
            Err(error) if error.fault() != Fault::Missing => Err(error),
            _ => Ok(()),
        }
    }

    /// Begins the call that lists the parts.
    pub fn list_parts(&self) -> Call<'a> {
        Call::read(Reading::ListParts, self.key).query("uploadId", &self.id)
    }

    fn change(&self, permit: &OutsidePermit, operation: Writing) -> Call<'a> {
        Call::change(permit, operation, self.key).query("uploadId", &self.id)
    }
}
