//! `DELETE /bucket/key?uploadId`: ends a multipart upload and discards its parts.

use cairn_catalog::format::EVENTS_FORMAT;
use cairn_model::buckets::Freshness;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::AbortMultipartUpload;
use cairn_s3::response::NoContent;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::format::require_format;

impl Serve for AbortMultipartUpload {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_upload(Action::AbortMultipartUpload, &self.key, Some(self.upload_id))],
            // Uploads are not replicated, so only this region can abort them. That must still work after a failover
            // has moved the writes to another region.
            served_in: ServedIn::AnyRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        if self.initiated.is_some() {
            require_format(exchange, EVENTS_FORMAT, "The header x-amz-if-match-initiated-time").await?;
        }
        let objects = exchange.gateway.objects();
        retry_on_change!(bucket, |view| objects.abort_upload(&view, &self.key, self.upload_id, self.initiated))?;
        Ok(NoContent.into())
    }
}
