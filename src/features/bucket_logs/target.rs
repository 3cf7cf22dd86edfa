//! Names log objects, and writes them into their target.

use bytes::Bytes;
use cairn_model::buckets::Bucket;
use cairn_model::delivery::{DeliveryOptions, DeliveryRequest};
use cairn_policy::LOGGING_SERVICE;
use cairn_runtime::Context;
use cairn_s3::encryption::RequestedEncryption;
use cairn_s3::logging::{KeyFormat, LogLayout, LoggingConfiguration, LoggingKind};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::record::record;
use cairn_types::{ObjectKey, UnixMillis};

use crate::{BucketLogs, LogError};

record! {
    /// The parts of a log object's key that the configuration leaves open.
    #[derive(Copy, Eq)]
    pub struct LogName without unknown {
        1 => pub delivered: UnixMillis,
        /// Keeps apart the objects of several processes and buckets.
        2 => pub random: u64,
        /// Time of the first line.
        3 => pub first_event: UnixMillis,
    }
}

impl LogName {
    /// Returns a name that sorts after this one, even if the clock has gone back.
    pub(crate) fn next(self, context: &Context, first_event: UnixMillis) -> Self {
        let delivered = context.clock.wall().max(UnixMillis(self.delivered.0 + 1));
        Self { delivered, random: context.entropy.u64() >> 16, first_event }
    }
}

/// Returns the number of the day in UTC.
pub(crate) fn day_of(time: UnixMillis) -> u64 {
    time.seconds() / (24 * 60 * 60)
}

/// The place to which the logs of `source` go.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) logs: &'a BucketLogs,
    pub(crate) source: &'a Bucket,
    pub(crate) configuration: &'a LoggingConfiguration,
}

impl<'a> Target<'a> {
    /// Checks that the target would take a log object now.
    pub(crate) async fn check(self) -> Result<(), LogError> {
        let request = self.request(LogName::default()).await?;
        self.logs.deliverer().check(&request).await.map(drop).map_err(|error| self.explain(&error))
    }

    /// Writes a log object, unless the target has it already.
    pub(crate) async fn write(self, name: LogName, lines: Bytes) -> Result<ObjectKey, LogError> {
        let request = self.request(name).await?;
        let delivered = self.logs.deliverer().deliver(&request, lines).await;
        let kind = if self.configuration.kind == LoggingKind::Journal { "journal" } else { "access" };
        let outcome = if delivered.is_ok() { "written" } else { "failed" };
        metrics::counter!("cairn_bucket_log_objects_total", "kind" => kind, "outcome" => outcome).increment(1);
        delivered.map(|_| request.key).map_err(|error| self.explain(&error))
    }

    /// Returns the key of a log object if the target has that object.
    pub(crate) async fn find(self, name: LogName) -> Result<Option<ObjectKey>, LogError> {
        let request = self.request(name).await?;
        Ok(self.logs.deliverer().is_delivered(&request).await?.then_some(request.key))
    }

    async fn request(self, name: LogName) -> Result<DeliveryRequest<'a>, S3Error> {
        let owner = self.logs.deliverer().owner_of(self.source).await?;
        let LoggingConfiguration { target, prefix, grants, key_format, layout, has_lent_right, .. } =
            self.configuration;
        let partition = |day: UnixMillis| {
            let (region, bucket) = (&self.logs.model().settings().region, self.source.access.name.as_str());
            format!("{owner}/{region}/{bucket}/{}/", day.to_string()[.."YYYY-MM-DD".len()].replace('-', "/"))
        };
        let start = match key_format.unwrap_or_default() {
            KeyFormat::Simple if *layout == LogLayout::Oss => self.source.access.name.as_str().to_owned(),
            KeyFormat::Simple => String::new(),
            KeyFormat::EventDay => partition(name.first_event),
            KeyFormat::DeliveryDay => partition(name.delivered),
        };
        let time = name.delivered.to_string()[.."YYYY-MM-DDThh:mm:ss".len()].replace(['T', ':'], "-");
        let key = format!("{prefix}{start}{time}-{:012X}{:012X}", name.delivered.0, name.random);
        Ok(DeliveryRequest {
            service: LOGGING_SERVICE,
            source: self.source,
            destination: target,
            expected_owner: Some(owner),
            key: ObjectKey::parse(key).map_err(|_| S3ErrorCode::KeyTooLongError)?,
            content_type: "text/plain",
            encryption: RequestedEncryption::default(),
            options: DeliveryOptions {
                right_for: Some(prefix),
                grants,
                keeps_existing: true,
                has_lent_right: *has_lent_right,
                cannot_wait: self.logs.waiting().is_stopping(),
            },
        })
    }

    fn explain(self, error: &S3Error) -> LogError {
        let code = match error.code {
            // A client would take this code for the end of the source.
            S3ErrorCode::NoSuchBucket => S3ErrorCode::InvalidTargetBucketForLogging,
            // Another region takes the target's writes, perhaps for good. That must not keep a journal from moving on.
            _ if error.headers().iter().any(|(name, _)| name == "retry-after") => {
                S3ErrorCode::InvalidTargetBucketForLogging
            }
            other => other,
        };
        let target = self.configuration.target.as_str();
        S3Error::with_message(code, format!("Logs cannot be delivered to {target}: {}", error.message)).into()
    }
}
