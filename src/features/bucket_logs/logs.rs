//! The handle through which a process records, delivers and configures bucket logs.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::query::FindBucket;
use cairn_catalog::reply::Refusal;
use cairn_jobs::Job;
use cairn_metadata::{MetadataError, Route, set_bucket_document};
use cairn_model::Model;
use cairn_model::buckets::{Bucket, Logging};
use cairn_model::delivery::Deliverer;
use cairn_model::other_regions::OtherRegions;
use cairn_model::usage::bucket_label;
use cairn_runtime::{Clock, Instant, boxed};
use cairn_s3::logging::{DOCUMENT, LogLayout, LoggingConfiguration, LoggingKind};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::Record;
use cairn_types::{BucketId, ObjectKey};

use crate::LogError;
use crate::access::{self, TargetCheckJob, Waiting};
use crate::journal::{self, JournalJob, Trigger};
use crate::limits::{FLUSH_WAIT_MAX, SHARD_WAIT_MAX};
use crate::target::Target;
use crate::turns::Turns;

/// The bucket logs of one process. Clones are cheap and share all state.
#[derive(Clone)]
pub struct BucketLogs(Arc<Core>);

struct Core {
    model: Model,
    deliverer: Deliverer,
    waiting: Waiting,
    turns: Turns,
}

/// Says whether a flush writes a log object without lines.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WhenEmpty {
    Write,
    Skip,
}

impl BucketLogs {
    /// Access logs are delivered on time only after [`Self::start`].
    pub fn new(model: Model, regions: Arc<dyn OtherRegions>) -> Self {
        let deliverer = Deliverer::new(model.clone(), regions);
        Self(Arc::new(Core { model, deliverer, waiting: Waiting::default(), turns: Turns::default() }))
    }

    /// Returns the job of the oldest gateway that names buckets whose access logs cannot be delivered.
    pub fn target_check_job(&self) -> Arc<dyn Job> {
        Arc::new(TargetCheckJob(self.clone()))
    }

    /// Returns the job of replicators that writes journals.
    pub fn journal_job(&self) -> Arc<dyn Job> {
        Arc::new(JournalJob::new(self.clone()))
    }

    /// Returns the time from the first line of a log object to its delivery.
    pub fn interval(&self, configuration: &LoggingConfiguration) -> Duration {
        match configuration.roll_seconds {
            Some(seconds) => Duration::from_secs(seconds.into()),
            None => self.model().settings().bucket_log_interval,
        }
    }

    /// Replaces or ends the configuration of a bucket. If that is a change, first closes the open log object, and
    /// returns its key.
    ///
    /// # Errors
    /// `Refusal::ConfigurationChanged` if `bucket` is outdated; [`LogError::Refused`] for an unusable target.
    #[boxed]
    pub async fn configure(
        &self,
        bucket: &Arc<Bucket>,
        new: Option<LoggingConfiguration>,
    ) -> Result<Option<ObjectKey>, LogError> {
        if let Some(configuration) = &new {
            Target { logs: self, source: bucket, configuration }.check().await?;
        }
        let old = bucket.logging();
        let unchanged = old.filter(|old| Some(&old.configuration) == new.as_ref());
        // OSS's answer names no log object, so an empty one would serve nobody.
        let when_empty = match old.map(|old| old.configuration.layout) {
            Some(LogLayout::Oss) => WhenEmpty::Skip,
            Some(LogLayout::Aws) | None => WhenEmpty::Write,
        };
        let flushed = if unchanged.is_none() { self.flush_before_change(bucket, when_empty).await? } else { None };
        let journal = match (new.as_ref().map(|new| new.kind), old.and_then(|old| old.journal.clone())) {
            (Some(LoggingKind::Journal), None) => Some(journal::begin(self, bucket).await?),
            (Some(LoggingKind::Journal), running) => running,
            _ => None,
        };
        let ends_journal = bucket.has_journal() && journal.is_none();
        let modified = unchanged.map_or_else(|| self.clock().wall(), |old| old.modified);
        let command = SetBucketDocument {
            bucket: bucket.id,
            expected: bucket.config_version,
            sub_resource: DOCUMENT.to_owned(),
            document: new
                .map(|configuration| Logging { configuration, modified, journal, ..Logging::default() }.encode()),
            ..SetBucketDocument::default()
        };
        set_bucket_document(self.model().objects().session(), command, self.deadline()).await?;
        if ends_journal && let Err(error) = journal::remove_unused_reader(self, bucket.id).await {
            tracing::debug!(%error, bucket = label(bucket), "the reader of a journal is left for the job to remove");
        }
        Ok(flushed)
    }

    /// Delivers a journal up to now, or the lines of access logs in this process. Returns the last key.
    ///
    /// # Cancel safety
    /// Cancel-safe: the next delivery writes the same log object.
    #[boxed]
    pub async fn flush(&self, bucket: &Arc<Bucket>, when_empty: WhenEmpty) -> Result<Option<ObjectKey>, LogError> {
        let flush = async {
            match bucket.logging().map(|logging| logging.configuration.kind) {
                Some(LoggingKind::Journal) => journal::roll(self, bucket.id, Trigger::Now(when_empty)).await,
                Some(LoggingKind::Standard) => access::flush(self, bucket, when_empty).await,
                None => Ok(None),
            }
        };
        let message = "The bucket's logs are still being delivered. Try again.";
        let flushed = self.clock().within(FLUSH_WAIT_MAX, flush).await;
        flushed.map_err(|_| S3Error::with_message(S3ErrorCode::ServiceUnavailable, message))?
    }

    /// Works like [`Self::flush`], before a change that a broken target must not prevent.
    #[boxed]
    pub async fn flush_before_change(
        &self,
        bucket: &Arc<Bucket>,
        when_empty: WhenEmpty,
    ) -> Result<Option<ObjectKey>, LogError> {
        match self.flush(bucket, when_empty).await {
            // The lines of access logs stay in memory after the change, and get another attempt.
            Err(error) if matches!(error, LogError::Refused(_)) || !bucket.has_journal() => {
                tracing::warn!(%error, bucket = label(bucket), "the last logs before a change were not delivered");
                Ok(None)
            }
            other => other,
        }
    }

    /// Reads the present state of a bucket; `None` if it is deleted.
    pub(crate) async fn load(&self, bucket: BucketId) -> Result<Option<Arc<Bucket>>, MetadataError> {
        let query = FindBucket { bucket, ..FindBucket::default() };
        match self.model().metadata().query(Route::ROOT, query, self.deadline()).await {
            Ok(found) => Ok(Some(Arc::new(Bucket::of(*found)))),
            Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn model(&self) -> &Model {
        &self.0.model
    }

    pub(crate) fn deliverer(&self) -> &Deliverer {
        &self.0.deliverer
    }

    pub(crate) fn waiting(&self) -> &Waiting {
        &self.0.waiting
    }

    pub(crate) fn turns(&self) -> &Turns {
        &self.0.turns
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.model().context().clock
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.clock().now() + SHARD_WAIT_MAX
    }
}

/// Returns `NAME` or `NAMESPACE:NAME`.
pub(crate) fn label(bucket: &Bucket) -> String {
    bucket_label(&bucket.access.namespace, &bucket.access.name)
}
