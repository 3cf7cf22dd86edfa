//! `DELETE /bucket/key`: deletes a version, or hides the object behind a delete marker.

use cairn_objects::DeleteRequest;
use cairn_s3::S3Error;
use cairn_s3::operation::{DeleteObject, DeleteObjectOutput};
use cairn_types::s3::VersionSelector;

use super::Serve;
use crate::access::{AuthorisedBucket, DELETE, DecidedFirst, Right, ServedIn, retry_on_bucket_change};
use crate::buckets::Freshness;
use crate::request::{Body, ConditionSource, Exchange, Reply};
use crate::steps::preconditions::delete_conditions;

impl Serve for DeleteObject {
    type Access = DecidedFirst;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedFirst {
        DecidedFirst {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_version(DELETE, &self.key, self.version_id)],
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let bypass_governance = bucket.may_bypass(self.bypass, &self.key, self.version_id).await?;
        let request = DeleteRequest {
            key: self.key,
            target: VersionSelector::from(self.version_id),
            conditions: delete_conditions(self.conditions)?,
            bypass_governance,
            owner: exchange.writer(),
        };
        let objects = exchange.gateway.objects();
        let deleted = retry_on_bucket_change!(bucket, |view| objects.delete(&view, request.clone()))?;
        let version_id = deleted.version.and_then(|version| bucket.shown_id(version.id()));
        Ok(DeleteObjectOutput { version_id, delete_marker: deleted.marker }.into())
    }
}
