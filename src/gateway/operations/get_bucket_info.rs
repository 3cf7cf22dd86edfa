//! `GET /bucket?bucketInfo`: sums up the bucket's settings.

use cairn_catalog::rows::VersioningMode;
use cairn_model::buckets::Freshness;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{BucketEntry, GetBucketInfo, GetBucketInfoOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Owners, Reply, unreadable_default};

impl Serve for GetBucketInfo {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::GetBucketInfo)],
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
        let bucket = bucket.configuration();
        let output = GetBucketInfoOutput {
            bucket: BucketEntry {
                name: self.bucket,
                created: bucket.created,
                region: bucket.region.clone(),
                default_class: bucket.settings.default_class,
                details: None,
            },
            endpoint: exchange.endpoint()?,
            owner: Owners::one(exchange, &bucket.access.owner).await,
            acl: bucket.access.exposure(),
            versioning: match bucket.settings.versioning {
                VersioningMode::Off => None,
                VersioningMode::Suspended => Some("Suspended"),
                VersioningMode::Enabled | VersioningMode::Excluded => Some("Enabled"),
            },
            encryption: bucket.encryption.as_ref().map_err(unreadable_default)?.default.clone(),
            public_access_block: bucket.access.public_access_block,
            is_replicated: bucket.has_replication_rules(),
            log_target: bucket
                .logging()
                .map(|set| (set.configuration.target.clone(), set.configuration.prefix.clone())),
        };
        Ok(output.into())
    }
}
