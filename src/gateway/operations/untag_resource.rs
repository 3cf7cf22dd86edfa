//! `DELETE /v20180820/tags/{arn}` of the S3 Control API: removes tags from a bucket.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::UntagResource;
use cairn_s3::response::NoContent;

use super::Serve;
use crate::access::{AuthorisedBucket, OnArn};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::bucket_configuration::tagging;

impl Serve for UntagResource {
    type Access = OnArn;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnArn {
        OnArn { bucket: self.bucket.clone(), action: Action::UntagResource }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        granted: &mut Option<AuthorisedBucket>,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let bucket = OnArn::bucket(granted)?;
        tagging::edit(exchange, bucket, |tags| tags.retain(|(key, _)| !self.keys.contains(key))).await?;
        Ok(NoContent.into())
    }
}
