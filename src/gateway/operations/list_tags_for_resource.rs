//! `GET /v20180820/tags/{arn}` of the S3 Control API: shows the tags of a bucket.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{ListTagsForResource, ListTagsForResourceOutput};
use cairn_s3::tagging::TagSet;

use super::Serve;
use crate::access::{AuthorisedBucket, OnArn};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::bucket_configuration::tagging;

impl Serve for ListTagsForResource {
    type Access = OnArn;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnArn {
        OnArn { bucket: self.bucket.clone(), action: Action::ListTagsForResource }
    }

    async fn serve(
        self,
        _: &Exchange,
        granted: &mut Option<AuthorisedBucket>,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let bucket = OnArn::bucket(granted)?;
        let tags = TagSet::from_stored(tagging::pairs(bucket.configuration())?);
        Ok(ListTagsForResourceOutput { tags }.into())
    }
}
