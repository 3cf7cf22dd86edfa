//! `GET` and `HEAD` on the website port: a redirect, an object, an index document or an error document.
//!
//! # Invariants
//! Every object is read through `find_download` by an anonymous caller. So a site never shows more than S3 would.

mod oss;

use std::sync::Arc;

use cairn_catalog::query::BodyRange;
use cairn_model::buckets::{Bucket, Moment, QualifiedName};
use cairn_model::encryption::check_customer_key;
use cairn_s3::operation::{BucketConfiguration, HeadObjectOutput, ObjectRead};
use cairn_s3::website::{PageRequest, Pages, Redirect, Website, mark_as_error, redirect_to};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use http::{Method, StatusCode};

use super::get_object::download_start;
use crate::access::{Access, Admitted, AuthorisedBucket, OnDownload, WhenFound, check_referer, look_up};
use crate::request::{Answer, Exchange, Notes, Reply};
use crate::steps::bucket_configuration::unreadable_document;
use crate::steps::download::{bytes_of, describe};
use crate::steps::encryption::unlocked;
use crate::steps::image::download_image;

/// Answers under a configuration that includes every change acknowledged before the request began (E5).
pub(crate) async fn serve_page(exchange: &Exchange, request: &PageRequest<'_>) -> Result<Answer, S3Error> {
    let name = QualifiedName { namespace: exchange.namespace.clone(), name: request.bucket.clone() };
    let bucket = look_up(exchange, &name, Moment::ANY_CACHED).await?;
    let mut visit = Visit { exchange, request, bucket, is_current: false, shown_error: None };
    loop {
        let answer = visit.answer().await;
        if !visit.is_current {
            // No shard has confirmed the cached configuration. For example, a redirect asks no shard.
            // A slow origin can have used up the request's deadline.
            let mut renewed = exchange.clone();
            renewed.renew_deadline();
            let bucket = look_up(&renewed, &name, exchange.began).await?;
            if !Arc::ptr_eq(&bucket, &visit.bucket) {
                visit = Visit { exchange, request, bucket, is_current: true, shown_error: None };
                continue;
            }
        }
        if let Some(code) = visit.shown_error {
            Notes::keep_error(&exchange.facts.parts, code);
        }
        return answer;
    }
}

/// One attempt to answer a request, under one configuration of the bucket.
struct Visit<'a> {
    exchange: &'a Exchange,
    request: &'a PageRequest<'a>,
    bucket: Arc<Bucket>,
    /// Whether `bucket` is known to be up to date.
    is_current: bool,
    /// The error for which the error document is sent.
    shown_error: Option<S3ErrorCode>,
}

impl Visit<'_> {
    async fn answer(&mut self) -> Result<Answer, S3Error> {
        let bucket = Arc::clone(&self.bucket);
        check_referer(self.exchange, &bucket)?;
        let pages = match bucket.website().map_err(|_| unreadable_document(BucketConfiguration::Website))? {
            Some(Website::Pages(pages)) => pages,
            Some(Website::Oss(site)) => return Box::pin(self.answer_as_oss(site)).await,
            Some(Website::RedirectAll(redirect)) => return Ok(self.follow(redirect)),
            None => {
                let error = S3Error::new(S3ErrorCode::NoSuchWebsiteConfiguration);
                return Err(error.element("BucketName", self.request.bucket.as_str()));
            }
        };
        if let Some(redirect) = pages.redirect(self.request.path(), None) {
            return Ok(self.follow(redirect));
        }
        match self.page(pages).await {
            Err(error) if error.code != S3ErrorCode::NotModified => Box::pin(self.recover(pages, error)).await,
            answer => answer,
        }
    }

    async fn page(&mut self, pages: &Pages) -> Result<Answer, S3Error> {
        let key = match self.request.file() {
            Some(key) => key.clone(),
            None => pages.index_of(self.request.path())?,
        };
        self.object(key).await
    }

    async fn object(&mut self, key: ObjectKey) -> Result<Answer, S3Error> {
        let mut read = self.request.read_of(key);
        let start = self.first_bytes(&read);
        let (mut bucket, found) = self.find(&mut read, start).await?;
        if let Some(location) = &found.version().meta.headers.website_redirect {
            check_customer_key(found.version().meta.encryption.as_ref(), None)?;
            return Ok(redirect_to(StatusCode::MOVED_PERMANENTLY, location).into());
        }
        self.send(&mut bucket, &read, found).await
    }

    /// Answers a request whose page cannot be sent.
    async fn recover(&mut self, pages: &Pages, error: S3Error) -> Result<Answer, S3Error> {
        if is_hidden(&error) && self.is_folder_with_index(pages).await? {
            return Ok(self.request.redirect_to_folder().into());
        }
        let status = error.code.status();
        if let Some(redirect) = pages.redirect(self.request.path(), Some(status)) {
            return Ok(self.follow(redirect));
        }
        let Some(key) = pages.error_document.as_ref().filter(|_| status.is_client_error()) else { return Err(error) };
        match self.error_document(key).await {
            Ok(mut answer) => {
                mark_as_error(&mut answer.head, &error);
                self.shown_error = Some(error.code);
                Ok(answer)
            }
            Err(second) => Err(error.element("ErrorDocument", second.code.as_str())),
        }
    }

    /// Returns whether the request is for `dir`, and the visitor may read the index document of `dir/`.
    async fn is_folder_with_index(&mut self, pages: &Pages) -> Result<bool, S3Error> {
        let Some(Ok(index)) = self.request.file().map(|key| pages.index_of(key.as_str())) else { return Ok(false) };
        match self.find(&mut self.request.plain_read_of(index), BodyRange::Nothing).await {
            Ok(_) => Ok(true),
            Err(error) if is_hidden(&error) => Ok(false),
            Err(error) => Err(error),
        }
    }

    async fn error_document(&mut self, key: &ObjectKey) -> Result<Answer, S3Error> {
        let mut read = self.request.plain_read_of(key.clone());
        let start = self.first_bytes(&read);
        let (mut bucket, found) = self.find(&mut read, start).await?;
        self.send(&mut bucket, &read, found).await
    }

    async fn find(
        &mut self,
        read: &mut ObjectRead,
        body: BodyRange,
    ) -> Result<(AuthorisedBucket<WhenFound>, Admitted), S3Error> {
        let mut bucket = OnDownload::of(read).authorise(self.exchange, None).await?;
        let found = bucket.find_download(read, body).await?;
        self.is_current |= Arc::ptr_eq(bucket.configuration(), &self.bucket);
        Ok((bucket, found))
    }

    async fn send(
        &self,
        bucket: &mut AuthorisedBucket<WhenFound>,
        read: &ObjectRead,
        found: Admitted,
    ) -> Result<Answer, S3Error> {
        if let Some(process) = &read.process {
            let found = unlocked(self.exchange, found, None).await?;
            let (output, bytes) = download_image(self.exchange, bucket, read, process, &found).await?;
            let reply = if self.is_head() { Reply::from(output) } else { Reply::from(output).with_body(bytes) };
            return Ok(reply.into_answer(&self.exchange.facts.head()));
        }
        if self.is_head() {
            check_customer_key(found.version().meta.encryption.as_ref(), None)?;
            return Ok(Reply::from(HeadObjectOutput::from(describe(bucket, read, &found).await?))
                .into_answer(&self.exchange.facts.head()));
        }
        let found = unlocked(self.exchange, found, None).await?;
        let output = describe(bucket, read, &found).await?;
        let bytes = bytes_of(&found, output.bytes).await?;
        Ok(Reply::from(output).with_body(bytes).into_answer(&self.exchange.facts.head()))
    }

    /// Sends a redirect of the configuration. The owner has ordered this answer, so it counts as the owner's usage.
    fn follow(&self, redirect: &Redirect) -> Answer {
        self.exchange.note_granted(&self.bucket);
        redirect.response(self.request, &self.exchange.facts.client.scheme()).into()
    }

    fn first_bytes(&self, read: &ObjectRead) -> BodyRange {
        if self.is_head() && read.process.is_none() { BodyRange::Nothing } else { download_start(read) }
    }

    fn is_head(&self) -> bool {
        self.exchange.facts.parts.method == Method::HEAD
    }
}

/// Returns whether an object is missing or private. Without the right to list, both look the same.
fn is_hidden(error: &S3Error) -> bool {
    matches!(error.code, S3ErrorCode::NoSuchKey | S3ErrorCode::AccessDenied)
}
