//! `DELETE /bucket/key`: deletes a version, or hides the object behind a delete marker.

use cairn_objects::DeleteRequest;
use cairn_s3::S3Error;
use cairn_s3::operation::{DeleteObject, DeleteObjectOutput};
use cairn_types::s3::VersionSelector;

use super::Serve;
use crate::access::{AuthorisedBucket, DELETE, Effect, OnBucket, Right, retry_on_bucket_change};
use crate::buckets::Freshness;
use crate::request::{Body, ConditionValues, Exchange, Reply};
use crate::steps::preconditions::delete_conditions;

impl Serve for DeleteObject {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        OnBucket {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_version(DELETE, &self.key, self.version_id)],
            effect: Effect::ChangesObjects,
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
        let version_id = deleted.version.and_then(|version| bucket.bucket().shown_id(version.id()));
        Ok(DeleteObjectOutput { version_id, delete_marker: deleted.marker }.into())
    }
}
