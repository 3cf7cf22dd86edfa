//! `DELETE /bucket/key?uploadId`: ends a multipart upload and discards its parts.

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::AbortMultipartUpload;
use cairn_s3::response::NoContent;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right, retry_on_bucket_change};
use crate::buckets::Freshness;
use crate::request::{Body, ConditionValues, Exchange, Reply};

impl Serve for AbortMultipartUpload {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        OnBucket {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_upload(Action::AbortMultipartUpload, &self.key, Some(self.upload_id))],
            // Uploads are not replicated, so a region that has handed a bucket over must be able to abort its own.
            effect: Effect::KeepsObjects,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let objects = exchange.gateway.objects();
        retry_on_bucket_change!(bucket, |view| objects.abort_upload(&view, &self.key, self.upload_id))?;
        Ok(NoContent.into())
    }
}
