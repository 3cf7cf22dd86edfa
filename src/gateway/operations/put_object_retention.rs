//! `PUT /bucket/key?retention`: changes a version's retention.

use cairn_catalog::command::{RetentionChange, VersionChange};
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::lock::{check_retention_date, parse_retention};
use cairn_s3::operation::PutObjectRetention;
use cairn_s3::response::EmptyOk;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedFirst, Right, ServedIn};
use crate::buckets::Freshness;
use crate::request::{Body, ConditionOverrides, ConditionSource, Exchange, Reply};
use crate::steps::update_version::update_version;

impl Serve for PutObjectRetention {
    type Access = DecidedFirst;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InDocument(|document| ConditionOverrides {
        retention: parse_retention(document).ok().flatten(),
        ..ConditionOverrides::default()
    });

    fn access(&self) -> DecidedFirst {
        let rights = vec![Right::on_object(Action::PutObjectRetention, &self.object.key, self.object.version_id)];
        DecidedFirst {
            bucket: self.object.bucket.clone(),
            rights,
            served_in: ServedIn::WritingRegion,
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
