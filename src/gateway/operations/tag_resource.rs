//! `POST /v20180820/tags/{arn}` of the S3 Control API: adds tags to a bucket, or changes their values.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::TagResource;
use cairn_s3::response::NoContent;

use super::Serve;
use crate::access::{AuthorisedBucket, OnArn};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::bucket_configuration::tagging;

impl Serve for TagResource {
    type Access = OnArn;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> OnArn {
        OnArn { bucket: self.bucket.clone(), action: Action::TagResource }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        granted: &mut Option<AuthorisedBucket>,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let bucket = OnArn::bucket(granted)?;
        let added = Self::parse_tags(body.document())?;
        tagging::edit(exchange, bucket, |tags| merge(tags, added.pairs())).await?;
        Ok(NoContent.into())
    }
}

fn merge(tags: &mut Vec<(String, String)>, added: &[(String, String)]) {
    for (key, value) in added {
        match tags.iter_mut().find(|(known, _)| known == key) {
            Some((_, old_value)) => old_value.clone_from(value),
            None => tags.push((key.clone(), value.clone())),
        }
    }
}
