//! `GetObjectTagging`: `GET /b/k?tagging`

use cairn_s3::S3Error;
use cairn_s3::operation::{GetObjectTagging, GetObjectTaggingOutput};
use cairn_s3::tagging::TagSet;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnVersion, READ_TAGS, Right, Shown};
use crate::request::{Body, ConditionValues, Exchange};

impl Serve for GetObjectTagging {
    type Access = OnVersion;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnVersion {
        let rights = vec![Right::on_version(READ_TAGS, &self.object.key, self.object.version_id)];
        OnVersion { bucket: self.object.bucket.clone(), rights, effect: Effect::KeepsObjects }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Shown<Self::Output>, S3Error> {
        let found = bucket.find_version(&self.object).await?;
        let tags = TagSet::from_stored(found.version().meta.tags.clone());
        Ok(found.show(GetObjectTaggingOutput { tags, version_id: bucket.bucket().shown_id(found.version().id()) }))
    }
}
