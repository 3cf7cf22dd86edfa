//! `DELETE /bucket`: deletes an empty bucket.

use cairn_metadata::delete_bucket;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::DeleteBucket;
use cairn_s3::response::NoContent;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right};
use crate::buckets::Freshness;
use crate::request::{Body, ConditionValues, Exchange, Reply, catalog_failed};

impl Serve for DeleteBucket {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        OnBucket {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::DeleteBucket)],
            effect: Effect::KeepsObjects,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let session = exchange.gateway.objects().session();
        let deleted = delete_bucket(session, bucket.bucket().id, exchange.deadline).await;
        exchange.gateway.buckets().forget(bucket.qualified_name());
        deleted.map_err(|error| catalog_failed(&error).element("BucketName", self.bucket.as_str()))?;
        Ok(NoContent.into())
    }
}
