//! `GetObjectRetention`: `GET /b/k?retention`

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::lock::no_retention;
use cairn_s3::operation::{GetObjectRetention, GetObjectRetentionOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnVersion, Right, Shown};
use crate::request::{Body, ConditionValues, Exchange, object_lock_off};

impl Serve for GetObjectRetention {
    type Access = OnVersion;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnVersion {
        let rights = vec![Right::on_object(Action::GetObjectRetention, &self.object.key, self.object.version_id)];
        OnVersion { bucket: self.object.bucket.clone(), rights, effect: Effect::KeepsObjects }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Shown<Self::Output>, S3Error> {
        let found = bucket.find_version(&self.object).await?;
        if !bucket.bucket().settings.object_lock {
            return Err(object_lock_off());
        }
        let retention = found.version().meta.lock.as_ref().and_then(|lock| lock.retention).ok_or_else(no_retention)?;
        Ok(found.show(GetObjectRetentionOutput { retention }))
    }
}
