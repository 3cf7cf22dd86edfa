//! `POST /bucket/key?append`: creates an appendable object, or adds bytes to it.

use cairn_catalog::format::OBJECT_KINDS_FORMAT;
use cairn_s3::S3Error;
use cairn_s3::operation::{AppendObject, AppendObjectOutput};

use super::Serve;
use super::put_object::append::{AppendTo, append};
use crate::access::{AuthorisedBucket, DecidedBeforeServing};
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::format::require_format;
use crate::steps::overwrite;

impl Serve for AppendObject {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        self.put.access()
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        require_format(exchange, OBJECT_KINDS_FORMAT, "AppendObject").await?;
        // No append replaces bytes. The header only tells a client that its new object exists already.
        if self.position == 0 {
            overwrite::check_early(bucket, &self.put.key, self.put.settings.overwrite).await?;
        }
        let appended = append(exchange, bucket, self.put, AppendTo::Appendable, self.position, body.into_payload());
        Ok(AppendObjectOutput(Box::pin(appended).await?).into())
    }
}
