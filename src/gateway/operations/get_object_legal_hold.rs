//! `GetObjectLegalHold`: `GET /b/k?legal-hold`

use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::lock::{LegalHold, no_retention};
use cairn_s3::operation::{GetObjectLegalHold, GetObjectLegalHoldOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnVersion, Right, Shown};
use crate::request::{Body, ConditionValues, Exchange, object_lock_off};

impl Serve for GetObjectLegalHold {
    type Access = OnVersion;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnVersion {
        let rights = vec![Right::on_object(Action::GetObjectLegalHold, &self.object.key, self.object.version_id)];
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
        let lock = found.version().meta.lock.as_ref().ok_or_else(no_retention)?;
        let legal_hold = if lock.legal_hold { LegalHold::On } else { LegalHold::Off };
        Ok(found.show(GetObjectLegalHoldOutput { legal_hold }))
    }
}
