//! `PutObjectRetention`: `PUT /b/k?retention`

use cairn_catalog::command::{RetentionChange, VersionChange};
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::lock::{check_retention_date, parse_retention};
use cairn_s3::operation::PutObjectRetention;
use cairn_s3::response::EmptyOk;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right};
use crate::buckets::Freshness;
use crate::request::{Body, BodyConditionValues, ConditionValues, Exchange, Reply};
use crate::steps::update_version::update_version;

impl Serve for PutObjectRetention {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InDocument(|document| BodyConditionValues {
        retention: parse_retention(document).ok().flatten(),
        ..BodyConditionValues::default()
    });

    fn access(&self) -> OnBucket {
        let rights = vec![Right::on_object(Action::PutObjectRetention, &self.object.key, self.object.version_id)];
        OnBucket {
            bucket: self.object.bucket.clone(),
            rights,
            effect: Effect::ChangesObjects,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        self.checksums.verify(body.document())?;
        let retention = parse_retention(body.document())?;
        if let Some(retention) = retention {
            check_retention_date(retention, exchange.gateway.context().clock.wall())?;
        }
        let bypass_governance = bucket.may_bypass(self.bypass, &self.object.key, self.object.version_id).await?;
        let change = RetentionChange { retention, bypass_governance, ..RetentionChange::default() };
        update_version(bucket, &self.object, VersionChange::Retention(change)).await?;
        Ok(EmptyOk.into())
    }
}
