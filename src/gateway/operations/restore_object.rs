//! `POST /bucket/key?restore`: asks for a temporary copy of an archived version.

use cairn_catalog::reply::Restoring;
use cairn_objects::KeepCopy;
use cairn_policy::Action;
use cairn_s3::operation::{RestoreObject, RestoreObjectOutput};
use cairn_s3::restore::{RestoreRequest, not_archived};
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use crate::access::{AdmittedReply, AuthorisedBucket, DecidedWhenFound, Right, ServedIn, WhenFound, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange};
use crate::steps::format::require_lifecycle_format;

impl Serve for RestoreObject {
    type Access = DecidedWhenFound;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedWhenFound {
        let rights = vec![Right::on_object(Action::RestoreObject, &self.object.key, self.object.version_id.clone())];
        // Each region has its own tiers, so a region that only serves reads must be able to restore too.
        DecidedWhenFound { bucket: self.object.bucket.clone(), rights, served_in: ServedIn::AnyRegion }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket<WhenFound>,
        body: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        require_lifecycle_format(exchange, "RestoreObject").await?;
        let found = bucket.find_stored(&self.object.key, self.object.version_id.as_ref()).await?;
        self.checksums.verify(body.document())?;
        let days = RestoreRequest::parse(body.document())?.days;
        let keep = KeepCopy::AtLeast(exchange.gateway.model().settings().lifecycle_day.saturating_mul(days));
        let (key, version) = (&self.object.key, found.version());
        let has_started =
            match retry_on_change!(bucket, |view| bucket.objects().restore(&view, key, version.order, keep))? {
                Restoring::Started => true,
                Restoring::Extended => false,
                Restoring::InProgress => return Err(S3ErrorCode::RestoreAlreadyInProgress.into()),
                Restoring::NotArchived => return Err(not_archived(version.meta.class)),
            };
        Ok(found.reply(RestoreObjectOutput { has_started, version_id: bucket.shown_id(version.id()) }))
    }
}
