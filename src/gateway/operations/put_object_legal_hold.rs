//! `PutObjectLegalHold`: `PUT /b/k?legal-hold`

use cairn_catalog::command::VersionChange;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::lock::LegalHold;
use cairn_s3::operation::PutObjectLegalHold;
use cairn_s3::response::EmptyOk;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right};
use crate::buckets::Freshness;
use crate::request::{Body, BodyConditionValues, ConditionValues, Exchange, Reply};
use crate::steps::update_version::update_version;

impl Serve for PutObjectLegalHold {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InDocument(|document| BodyConditionValues {
        legal_hold: LegalHold::parse(document).ok(),
        ..BodyConditionValues::default()
    });

    fn access(&self) -> OnBucket {
        let rights = vec![Right::on_object(Action::PutObjectLegalHold, &self.object.key, self.object.version_id)];
        OnBucket {
            bucket: self.object.bucket.clone(),
            rights,
            effect: Effect::ChangesObjects,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        self.checksums.verify(body.document())?;
        let is_held = LegalHold::parse(body.document())? == LegalHold::On;
        update_version(bucket, &self.object, VersionChange::LegalHold(is_held)).await?;
        Ok(EmptyOk.into())
    }
}
