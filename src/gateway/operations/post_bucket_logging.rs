//! `POST /bucket?logging`: closes the open log object of a bucket, and delivers it.

use cairn_bucket_logs::WhenEmpty;
use cairn_model::buckets::Freshness;
use cairn_policy::Action;
use cairn_s3::logging::flushed_response;
use cairn_s3::operation::PostBucketLogging;
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::bucket_configuration::logging::delivery_failed;

impl Serve for PostBucketLogging {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::PutBucketLogging)],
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
        let flushed = exchange.gateway.bucket_logs().flush(bucket.configuration(), WhenEmpty::Write).await;
        let is_off = || S3Error::with_message(S3ErrorCode::InvalidRequest, "Logging is not enabled for this bucket.");
        let key = flushed.map_err(delivery_failed)?.ok_or_else(is_off)?;
        Ok(flushed_response("PostBucketLoggingOutput", &key).into())
    }
}
