//! `GET /bucket?stat`: counts the bucket's versions, uploads and bytes.

use cairn_catalog::rows::Usage;
use cairn_model::buckets::Freshness;
use cairn_model::usage::bucket_usage;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{GetBucketStat, GetBucketStatOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply, catalog_failed};

impl Serve for GetBucketStat {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::GetBucketStat)],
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
        let usage = bucket_usage(exchange.gateway.metadata(), bucket.id(), exchange.deadline).await;
        let Usage { bytes, part_bytes, versions, markers, uploads, .. } =
            usage.map_err(|error| catalog_failed(&error))?;
        Ok(GetBucketStatOutput { bytes, part_bytes, versions, markers, uploads }.into())
    }
}
