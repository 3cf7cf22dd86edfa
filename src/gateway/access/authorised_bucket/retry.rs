//! Repeats a call that a shard refused because the bucket or the object has changed.

use std::sync::Arc;

use cairn_metadata::record_configuration;
use cairn_model::buckets::{Bucket, Moment};
use cairn_objects::BucketRefusal;
use cairn_s3::{S3Error, S3ErrorCode};

use super::{AuthorisedBucket, ObjectCheck, Pin, look_up};
use crate::limits::{BUCKET_ATTEMPTS_MAX, BUCKET_PAUSE};
use crate::request::{CallFailure, catalog_failed};

/// Makes a call to a shard, and repeats the call while the shard answers that the bucket or the object has changed.
///
/// Usage: `retry_on_change!(bucket, |view| call)`. Each attempt gets a new `view` of the bucket, to send to the
/// shard. Between two attempts, `prepare_retry` reloads the bucket and checks access again. A call that needs no view
/// can use the short form `retry_on_change!(bucket, call)`.
///
/// This is a macro because a closure would borrow the bucket while `prepare_retry` changes it.
macro_rules! retry_on_change {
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
        $crate::access::retry_on_change!($bucket, |_view| $call)
    };
}
pub(crate) use retry_on_change;

impl<C: ObjectCheck> AuthorisedBucket<C> {
    /// Reloads the bucket and checks access again.
    ///
    /// # Errors
    /// `NoSuchBucket` or `AccessDenied`, if the bucket is gone or the request is no longer allowed.
    pub(crate) async fn reload_and_authorise(&mut self) -> Result<(), S3Error> {
        self.reload().await?;
        C::check_all_rights(self).await
    }

    /// Checks access again, after the request itself has changed an object on which the last check relied.
    pub(crate) async fn authorise_again(&mut self) -> Result<(), S3Error> {
        self.exchange.renew_deadline();
        self.checked.clear();
        C::check_all_rights(self).await
    }

    /// Checks that the caller still exists and still has its rights. Call it between storing bytes and publishing them.
    /// Returns whether the rights were decided again.
    pub(crate) async fn confirm_caller(&mut self) -> Result<bool, S3Error> {
        let mut has_changed = self.exchange.renew_caller(Some(&self.bucket.access.owner)).await?;
        // No shard notices a new public access block of the account.
        let current = self.exchange.gateway.model().accounts().apply_to(Arc::clone(&self.bucket)).await;
        let current = current.map_err(|error| catalog_failed(&error))?;
        has_changed |= !Arc::ptr_eq(&current, &self.bucket);
        self.bucket = current;
        if has_changed {
            Box::pin(C::check_all_rights(self)).await?;
        }
        Ok(has_changed)
    }

    /// Runs `check` on the bucket's configuration. If a cached configuration fails the check, reloads the bucket and
    /// runs `check` again.
    pub(crate) async fn check_configuration(
        &mut self,
        check: impl Fn(&Bucket) -> Result<(), S3Error>,
    ) -> Result<(), S3Error> {
        while let Err(refusal) = check(&self.bucket) {
            self.refuse_or_reload(refusal).await?;
        }
        Ok(())
    }

    /// Returns `refusal` if the bucket's configuration is up to date. Otherwise reloads the bucket and returns `Ok`, so
    /// that the caller repeats its check. A refused request never reaches a shard, so no shard could notice that the
    /// configuration is outdated.
    pub(crate) async fn refuse_or_reload(&mut self, refusal: S3Error) -> Result<(), S3Error> {
        if self.is_fresh { Err(refusal) } else { Box::pin(self.reload_and_authorise()).await }
    }

    /// Prepares another attempt after a failed call to a shard. Returns `Ok` if the call should be repeated.
    ///
    /// # Errors
    /// - `error` itself, if another attempt would fail in the same way.
    /// - `NoSuchBucket` or `AccessDenied`, if the bucket is gone or the request is no longer allowed.
    /// - `OperationAborted` after `BUCKET_ATTEMPTS_MAX` attempts.
    pub(crate) async fn prepare_retry(&mut self, error: impl Into<CallFailure>) -> Result<(), S3Error> {
        self.checked.clear();
        if self.pin != Pin::Free || self.bucket.upstream.is_some() || self.bucket.has_mirror_rules() {
            // Storing bytes or asking a source can take far longer than the deadline allows.
            self.exchange.renew_deadline();
        }
        match error.into() {
            CallFailure::Final(error) => Err(error),
            CallFailure::Refused(refusal) => Box::pin(self.refuse_unless_outdated(refusal)).await,
            CallFailure::BucketChanged(refusal) => {
                self.catch_up_with_shard(refusal).await?;
                C::check_all_rights(self).await
            }
            CallFailure::VersionChanged => C::handle_replaced_object(self).await,
        }
    }

    /// Returns `refusal`, unless the gateway has a cached configuration that turns out to be outdated.
    async fn refuse_unless_outdated(&mut self, refusal: S3Error) -> Result<(), S3Error> {
        if self.is_fresh || !refusal.code.status().is_client_error() {
            return Err(refusal);
        }
        let before = (self.bucket.id, self.bucket.config_version);
        self.reload().await?;
        if before == (self.bucket.id, self.bucket.config_version) {
            return Err(refusal);
        }
        C::check_all_rights(self).await
    }

    /// Prepares to do the whole request again, if it has failed because the bucket's id, encryption or default class
    /// has changed. This is for requests without a body. Returns any other `error`.
    pub(crate) async fn prepare_restart(&mut self, error: S3Error) -> Result<(), S3Error> {
        if self.pin != Pin::Broken {
            return Err(error);
        }
        self.pin = Pin::Free;
        self.checked.clear();
        self.count_attempt()?;
        self.look_up_since(self.found_at).await?;
        C::check_all_rights(self).await
    }

    /// Gets a configuration that includes every change acknowledged before the request began. Does not check access.
    pub(super) async fn reload(&mut self) -> Result<(), S3Error> {
        self.look_up_since(self.exchange.began).await
    }

    /// Reloads the bucket after a shard refused a call, and counts the attempt. Then pauses or completes a half-created
    /// bucket, if the shard would refuse again. Does not check access.
    pub(super) async fn catch_up_with_shard(&mut self, refusal: BucketRefusal) -> Result<(), S3Error> {
        let before = Arc::clone(&self.bucket);
        self.look_up_since(self.found_at).await?;
        if matches!(refusal, BucketRefusal::Stale(of_shard) if self.bucket.config_version < of_shard) {
            // The cache has seen only the first of several changes. No refusal may rest on that state.
            self.look_up_since(self.found_at).await?;
        }
        self.count_attempt()?;
        let was_re_created = before.id != self.bucket.id;
        if !was_re_created {
            self.announce_bucket_or_pause(refusal, &before).await?;
        }
        Ok(())
    }

    pub(super) fn count_attempt(&mut self) -> Result<(), S3Error> {
        self.attempts += 1;
        if self.attempts < BUCKET_ATTEMPTS_MAX { Ok(()) } else { Err(S3ErrorCode::OperationAborted.into()) }
    }

    /// Looks the bucket up. Uses the gateway's cache if the cached entry was fetched at the moment `since` or later.
    ///
    /// # Errors
    /// `ServiceUnavailable` if the request has stored bytes that can no longer be published (see `pin`).
    async fn look_up_since(&mut self, since: Moment) -> Result<(), S3Error> {
        let found = look_up(&self.exchange, &self.name, since).await?;
        if self.pin != Pin::Free && !can_publish_staged(&self.bucket, &found) {
            self.pin = Pin::Broken;
            return Err(S3ErrorCode::ServiceUnavailable.into());
        }
        self.bucket = found;
        self.found_at = self.exchange.gateway.buckets().moment();
        self.is_fresh = true;
        Ok(())
    }

    /// Prepares a retry when a reload alone is not enough. `before` is the configuration that the shard refused.
    async fn announce_bucket_or_pause(&self, refusal: BucketRefusal, before: &Bucket) -> Result<(), S3Error> {
        let clock = &self.exchange.gateway.context().clock;
        if self.bucket.is_closing {
            // A `DeleteBucket` is in progress. Give it time to succeed or fail.
            clock.sleep(BUCKET_PAUSE).await;
        } else if refusal == BucketRefusal::Unknown {
            // The shard does not know the bucket, because `CreateBucket` crashed halfway. Tell every shard now.
            let told = record_configuration(self.objects().session(), self.bucket.id, self.exchange.deadline).await;
            told.map_err(|error| catalog_failed(&error))?;
        } else if self.bucket.config_version == before.config_version {
            // The reload found nothing newer, so an immediate retry would be refused again.
            clock.sleep(BUCKET_PAUSE).await;
        }
        Ok(())
    }
}

/// Returns whether staged (already stored) bytes can still be published after the bucket changed from `before` to
/// `now`. The bytes depend on the bucket's id, its encryption settings and its default class.
fn can_publish_staged(before: &Bucket, now: &Bucket) -> bool {
    before.id == now.id
        && before.encryption == now.encryption
        && before.settings.default_class == now.settings.default_class
}
