//! `HEAD /bucket`: tells whether the bucket exists, and names its region.

use cairn_model::buckets::Freshness;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{HeadBucket, HeadBucketOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply};

impl Serve for HeadBucket {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListBucket)],
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        Ok(HeadBucketOutput { bucket: self.bucket, region: bucket.configuration().region.clone() }.into())
    }
}
