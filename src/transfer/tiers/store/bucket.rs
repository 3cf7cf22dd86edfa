//! The S3 operations that a tier's bucket must offer.

use std::ops::Range;

use bytes::Bytes;
use cairn_catalog::rows::TierRow;
use cairn_http_client::AnswerBody;
use cairn_metadata::OutsidePermit;
use cairn_remotes::limits::EMPTY_PAGES_MAX;
use cairn_remotes::xml::Element;
use cairn_remotes::{
    Call, CallError, Fault, ListQuery, ListingStyle, Multipart, Payload, Reading, RemoteBucket, RemoteSetting,
    ServerSettings, Versions, Writing, version_id_of,
};
use cairn_runtime::Context;
use cairn_s3::auth::SecretKey;
use http::StatusCode;

use super::deletion::Deletion;

/// The bucket of a tier. Bodies are sent unsigned: their encryption authenticates them, and every upload is read back.
pub(super) struct Server(RemoteBucket);

impl Server {
    pub(super) fn new(context: &Context, row: &TierRow, secret: SecretKey) -> Result<Self, String> {
        let TierRow { endpoint, region, virtual_hosted, authority, access_key, credentials_file, .. } = row.clone();
        let listing = ListingStyle::V2;
        let settings = ServerSettings {
            endpoint,
            region,
            virtual_hosted,
            listing,
            authority,
            access_key,
            secret,
            credentials_file,
        };
        cairn_remotes::Server::new(context, settings)?.bucket(&row.bucket).map(Self)
    }

    pub(super) fn region(&self) -> String {
        self.0.region()
    }

    /// Returns the version id, which is empty if the server gives none.
    pub(super) async fn put(
        &self,
        permit: &OutsidePermit,
        object: &str,
        body: Payload<'_>,
        class: &str,
    ) -> Result<String, CallError> {
        let answer = self
            .0
            .send(
                &creation(permit, Writing::PutObject, object).optional_header("x-amz-storage-class", class).body(body),
            )
            .await?;
        Ok(version_id_of(answer.headers()))
    }

    pub(super) async fn begin<'a>(
        &'a self,
        permit: &OutsidePermit,
        object: &'a str,
        class: &str,
    ) -> Result<Multipart<'a>, CallError> {
        self.0
            .begin(creation(permit, Writing::CreateUpload, object).optional_header("x-amz-storage-class", class))
            .await
    }

    pub(super) async fn complete(
        &self,
        permit: &OutsidePermit,
        object: &str,
        upload: &Multipart<'_>,
        etags: &[String],
    ) -> Result<String, CallError> {
        match self.0.send(&upload.completion(Call::change(permit, Writing::CompleteUpload, object), etags)).await {
            // An attempt whose answer was lost may have completed the upload.
            Err(error) if error.has_code("NoSuchUpload") && self.tail(object, 1).await.is_ok() => Ok(String::new()),
            answer => Ok(version_id_of(answer?.headers())),
        }
    }

    /// Returns a body that begins at the start of `range`, which must not be empty.
    pub(super) async fn get(&self, object: &str, range: Range<u64>) -> Result<AnswerBody, CallError> {
        let call = Call::get(object).header("range", format!("bytes={}-{}", range.start, range.end - 1));
        let answer = self.0.open(&call).await?;
        // Any other answer would fail to decrypt, and raise a false alarm.
        if answer.status() != StatusCode::PARTIAL_CONTENT {
            return Err(CallError::Other(format!("the server answers a request for a range with {}", answer.status())));
        }
        Ok(answer.into_body())
    }

    /// Returns the last `bytes` of an object, or all of a shorter one.
    pub(super) async fn tail(&self, object: &str, bytes: usize) -> Result<Vec<u8>, CallError> {
        let call = Call::get(object).header("range", format!("bytes=-{bytes}"));
        self.0.fetch(&call, bytes).await
    }

    /// Returns the next names in `folder` that `parse` accepts, or nothing at the end. `parse` and `after` know names
    /// without the folder. A name has no size if it has only old versions or delete markers.
    pub(super) async fn list<T>(
        &self,
        folder: &str,
        after: Option<String>,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Vec<(T, Option<u64>)>, CallError> {
        let after = after.map(|after| format!("{folder}{after}")).unwrap_or_default();
        let mut query =
            ListQuery { prefix: folder, after: after.as_bytes(), versions: Versions::All, ..ListQuery::default() };
        let mut cursor = None;
        for _ in 0..EMPTY_PAGES_MAX {
            let page = match self.0.list(query, cursor.take()).await {
                // The key may lack the right for versions, or the server may not sort them.
                Err(error)
                    if query.versions == Versions::All
                        && matches!(error.fault(), Fault::Refused | Fault::BadListing) =>
                {
                    query.versions = Versions::Current;
                    continue;
                }
                page => page?,
            };
            let newest = page.entries.chunk_by(|one, other| one.key == other.key).map(|versions| &versions[0]);
            let found = newest.filter_map(|entry| {
                let name = parse(str::from_utf8(&entry.key).ok()?.strip_prefix(folder)?)?;
                Some((name, (!entry.is_marker).then_some(entry.size)))
            });
            let found: Vec<_> = found.collect();
            if !found.is_empty() || page.next.is_none() {
                return Ok(found);
            }
            cursor = page.next;
        }
        Err(CallError::Other("the server's listing does not end".to_owned()))
    }

    /// Reads a setting of the bucket.
    pub(super) async fn setting(&self, setting: RemoteSetting) -> Result<Element, CallError> {
        self.0.element(&Call::read(Reading::Setting(setting), "")).await
    }

    /// Returns all names in a small folder, without the folder.
    pub(super) async fn names_in(&self, folder: &str) -> Result<Vec<String>, CallError> {
        let query = ListQuery { prefix: folder, ..ListQuery::default() };
        let mut cursor = None;
        let mut names = Vec::new();
        for _ in 0..EMPTY_PAGES_MAX {
            let page = self.0.list(query, cursor).await?;
            let keys = page.entries.iter().filter_map(|entry| str::from_utf8(&entry.key).ok());
            names.extend(keys.filter_map(|key| key.strip_prefix(folder)).map(str::to_owned));
            if page.next.is_none() {
                return Ok(names);
            }
            cursor = page.next;
        }
        Err(CallError::Other("the server's listing does not end".to_owned()))
    }

    /// Stores an object of which only the name counts. It has one byte, so that a read can tell its version id. It gets
    /// the server's default class, because a colder one may bill weeks for each object.
    pub(super) async fn put_name(&self, permit: &OutsidePermit, object: &str) -> Result<(), CallError> {
        self.put(permit, object, Payload::Whole(Bytes::from_static(b"\n")), "").await.map(drop)
    }

    /// Aborts the open multipart uploads of an object.
    pub(super) async fn abort_uploads(&self, permit: &OutsidePermit, object: &str) -> Result<(), CallError> {
        self.0.abort_uploads(permit, object).await
    }

    /// Deletes an object with all its versions. A missing object is no error.
    pub(super) async fn delete(&self, permit: &OutsidePermit, object: &str, version_id: &str) -> Result<(), CallError> {
        Deletion { permit, bucket: &self.0, object }.run(version_id).await
    }
}

/// Begins a call that creates an object. The type keeps servers and proxies from trying to compress the bytes.
fn creation<'a>(permit: &OutsidePermit, operation: Writing, object: &'a str) -> Call<'a> {
    Call::change(permit, operation, object).header("content-type", "application/octet-stream")
}
