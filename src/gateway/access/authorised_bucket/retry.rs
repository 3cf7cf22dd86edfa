//! Repeats a call that a shard refused because the bucket or the object has changed.

use std::sync::Arc;

use cairn_metadata::record_configuration;
use cairn_objects::BucketRefusal;
use cairn_s3::{S3Error, S3ErrorCode};

use super::{AuthorisedBucket, can_publish_staged, look_up};
use crate::buckets::{Bucket, Moment};
use crate::limits::{BUCKET_ATTEMPTS_MAX, BUCKET_PAUSE};
use crate::request::{CallFailure, catalog_failed};

/// Usage: `retry_on_bucket_change!(bucket, |view| call)`. Runs `call`, which sends `view` (the bucket's id and
/// configuration version) to a shard. If the shard knows a newer configuration, authorises the request again and
/// repeats the call. The same happens if the object's version has changed since the access check.
///
/// A call that changes the bucket's configuration needs no view: `retry_on_bucket_change!(bucket, call)`.
///
/// This is a macro because `call` borrows the bucket, and the bucket is changed between two calls.
macro_rules! retry_on_bucket_change {
    ($bucket:expr, |$view:ident| $call:expr) => {
        loop {
            let $view = $bucket.view();
            match $call.await {
                Ok(value) => break Ok::<_, cairn_s3::S3Error>(value),
                Err(error) => {
                    if let Err(error) = $bucket.prepare_retry(error).await {
                        break Err(error);
                    }
                }
            }
        }
    };
    ($bucket:expr, $call:expr) => {
        $crate::access::retry_on_bucket_change!($bucket, |_view| $call)
    };
}
pub(crate) use retry_on_bucket_change;

impl AuthorisedBucket {
    /// Looks up the current bucket and authorises the request again. Operations call this before they refuse a request
    /// based on the cached configuration.
    ///
    /// # Errors
    /// `NoSuchBucket` or `AccessDenied`, if the bucket is gone or the request is no longer allowed.
    pub(crate) async fn reload_and_authorise(&mut self) -> Result<(), S3Error> {
        self.look_up_since(self.exchange.began).await?;
        self.authorise().await
    }

    /// Prepares another attempt after a failed call. Returns `Ok` if the caller should repeat the call.
    ///
    /// # Errors
    /// `error` itself, unless it was caused by a change of the bucket or of the object. `NoSuchBucket` or
    /// `AccessDenied`, if the bucket is gone or the request is no longer allowed. `OperationAborted` after
    /// `BUCKET_ATTEMPTS_MAX` attempts.
    pub(crate) async fn prepare_retry(&mut self, error: impl Into<CallFailure>) -> Result<(), S3Error> {
        match error.into() {
            CallFailure::Final(error) => Err(error),
            CallFailure::BucketChanged(refusal) => {
                self.look_up_after_refusal(refusal).await?;
                self.authorise().await
            }
            // The version was replaced. With `DecidedWhenFound` access, the new version cannot be checked until the
            // operation has found it, so give up here. CopyObject and PutObjectAcl catch `OperationAborted` and start
            // again from the lookup.
            CallFailure::VersionChanged if self.object_check.is_postponed() => {
                Err(S3ErrorCode::OperationAborted.into())
            }
            CallFailure::VersionChanged => {
                self.count_attempt()?;
                self.authorise().await
            }
        }
    }

    /// Looks the bucket up after a shard refused a call, and counts the attempt. A request that has already stored
    /// bytes (see `pin`) fails if the bucket was re-created or its encryption settings have changed.
    pub(super) async fn look_up_after_refusal(&mut self, refusal: BucketRefusal) -> Result<(), S3Error> {
        let before = Arc::clone(&self.bucket);
        self.look_up_since(self.found_at).await?;
        self.count_attempt()?;
        if before.id == self.bucket.id {
            self.announce_bucket_or_pause(refusal, &before).await?;
        }
        if self.is_pinned && !can_publish_staged(&before, &self.bucket) {
            // The client has to send its bytes again.
            return Err(S3ErrorCode::ServiceUnavailable.into());
        }
        Ok(())
    }

    fn count_attempt(&mut self) -> Result<(), S3Error> {
        self.attempts += 1;
        if self.attempts < BUCKET_ATTEMPTS_MAX { Ok(()) } else { Err(S3ErrorCode::OperationAborted.into()) }
    }

    /// Looks the bucket up. A cached entry is good enough if it was looked up at `since` or later. So if many object
    /// keys of one request need the new configuration, only the first waits for the root shard.
    pub(super) async fn look_up_since(&mut self, since: Moment) -> Result<(), S3Error> {
        self.bucket = look_up(&self.exchange, &self.name, since).await?;
        self.found_at = self.exchange.gateway.buckets().moment();
        self.is_fresh = true;
        Ok(())
    }

    /// Prepares a retry after a shard refused a call for a bucket that still exists. The first case that fits applies:
    /// - The bucket is being deleted: waits for `BUCKET_PAUSE`.
    /// - The shard does not know the bucket: tells all shards about it.
    /// - The lookup found no newer configuration: waits too, because an immediate retry would probably be refused.
    async fn announce_bucket_or_pause(&self, refusal: BucketRefusal, before: &Bucket) -> Result<(), S3Error> {
        let gateway = &self.exchange.gateway;
        let (id, config_version) = (self.bucket.id, self.bucket.config_version);
        if refusal == BucketRefusal::Unknown && !self.bucket.is_closing {
            // The creator crashed before every shard knew the bucket. Any gateway may finish the job.
            let recorded = record_configuration(gateway.objects().session(), id, self.exchange.deadline).await;
            return recorded.map(|_| ()).map_err(|error| catalog_failed(&error));
        }
        if before.config_version == config_version || self.bucket.is_closing {
            gateway.context().clock.sleep(BUCKET_PAUSE).await;
        }
        Ok(())
    }
}
