//! `DELETE /bucket`: deletes an empty bucket.

use cairn_bucket_logs::WhenEmpty;
use cairn_metadata::delete_bucket;
use cairn_model::buckets::Freshness;
use cairn_model::usage::bucket_usage;
use cairn_policy::Action;
use cairn_s3::operation::DeleteBucket;
use cairn_s3::response::NoContent;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketId;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply, catalog_failed};
use crate::steps::bucket_configuration::logging::delivery_failed;

impl Serve for DeleteBucket {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::DeleteBucket)],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        if bucket.configuration().migration().is_some() {
            let message = "The bucket has a migration. Finish or cancel the migration first.";
            return Err(
                S3Error::with_message(S3ErrorCode::BucketNotEmpty, message).element("BucketName", self.bucket.as_str())
            );
        }
        // A repeated request ends a deletion that its gateway has abandoned, in either way.
        if !bucket.configuration().is_closing {
            let checked = require_empty(exchange, bucket.id()).await;
            checked.map_err(|error| error.element("BucketName", self.bucket.as_str()))?;
        }
        // A flush would refill a bucket that logs to itself.
        if bucket.configuration().logging().is_some_and(|logging| logging.configuration.target != self.bucket) {
            let logs = exchange.gateway.bucket_logs();
            logs.flush_before_change(bucket.configuration(), WhenEmpty::Skip).await.map_err(delivery_failed)?;
        }
        let session = exchange.gateway.objects().session();
        let prepared = cairn_events::rules::prepare_deletion(exchange.gateway.model(), bucket.configuration()).await;
        prepared.map_err(|error| catalog_failed(&error))?;
        if exchange.gateway.model().limiter().has_prices() {
            let recorded = cairn_model::usage::record_last_stays(session.client(), bucket.id()).await;
            recorded.map_err(|error| catalog_failed(&error).element("BucketName", self.bucket.as_str()))?;
        }
        let deleted = delete_bucket(session, bucket.id(), exchange.deadline).await;
        exchange.gateway.buckets().forget(bucket.qualified_name());
        deleted.map_err(|error| catalog_failed(&error).element("BucketName", self.bucket.as_str()))?;
        Ok(NoContent.into())
    }
}

/// Refuses a bucket with contents before anything changes. The deletion checks again, but until then it blocks the
/// bucket's configuration and replication, and it ends the uploads in each shard that is empty.
async fn require_empty(exchange: &Exchange, bucket: BucketId) -> Result<(), S3Error> {
    let usage = bucket_usage(exchange.gateway.metadata(), bucket, exchange.deadline).await;
    let usage = usage.map_err(|error| catalog_failed(&error))?;
    if usage.versions + usage.markers > 0 { Err(S3ErrorCode::BucketNotEmpty.into()) } else { Ok(()) }
}
