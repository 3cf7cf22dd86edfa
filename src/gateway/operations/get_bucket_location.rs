//! `GET /bucket?location`: names the bucket's region.

use cairn_model::buckets::Freshness;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{GetBucketLocation, GetBucketLocationOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn};
use crate::request::{Body, ConditionSource, Exchange, Reply};

impl Serve for GetBucketLocation {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::GetBucketLocation)],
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
        Ok(GetBucketLocationOutput { region: bucket.configuration().region.clone() }.into())
    }
}
