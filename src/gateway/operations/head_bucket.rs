//! `HEAD /bucket`: tells whether the bucket exists, and names its region.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{HeadBucket, HeadBucketOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right};
use crate::buckets::Freshness;
use crate::request::{Body, ConditionValues, Exchange, Reply};

impl Serve for HeadBucket {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        OnBucket {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListBucket)],
            effect: Effect::KeepsObjects,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        Ok(HeadBucketOutput { bucket: self.bucket, region: bucket.bucket().region.clone() }.into())
    }
}
