//! `POST /bucket/key?restore`: asks for a temporary copy of an archived version.

use std::time::Duration;

use cairn_catalog::reply::Restoring;
use cairn_catalog::rows::VersionRow;
use cairn_objects::KeepCopy;
use cairn_policy::Action;
use cairn_s3::lifecycle::Grammar;
use cairn_s3::limits::REPEATED_RESTORE_DAYS_MAX;
use cairn_s3::operation::{RestoreObject, RestoreObjectOutput};
use cairn_s3::restore::{RestorePeriod, not_archived};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::UnixMillis;
use cairn_types::s3::StorageClass;

use super::Serve;
use crate::access::{AdmittedReply, AuthorisedBucket, DecidedWhenFound, Right, ServedIn, WhenFound, retry_on_change};
use crate::limits::RESTORE_IN_PLACE_TIME;
use crate::request::{Body, ConditionSource, Exchange, catalog_failed};
use crate::steps::bucket_configuration::default_class::is_on_archive;
use crate::steps::format::require_lifecycle_format;
use crate::steps::manifest_contents::place_of_segments;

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
        let (key, version) = (&self.object.key, found.version());
        let day = exchange.gateway.model().settings().lifecycle_day;
        let request = self.request(body.document())?;
        let keep = match request.period {
            RestorePeriod::DaysToMidnight(days) => KeepCopy::AtLeast(day.saturating_mul(days)),
            RestorePeriod::Days(days) => KeepCopy::Exactly(day.saturating_mul(days)),
            RestorePeriod::OneMoreDay => {
                let end = version.restore().map_or(0, |copy| copy.expires.0);
                let left = Duration::from_millis(end.saturating_sub(bucket.now().0));
                // A copy that has got more days from an earlier request keeps them.
                KeepCopy::Exactly(left.saturating_add(day).min(day.saturating_mul(REPEATED_RESTORE_DAYS_MAX)).max(left))
            }
        };
        if version.meta.symlink_target.is_some() {
            let message = "The object is a symlink. Restore its target.";
            let error = S3Error::with_message(S3ErrorCode::InvalidObjectState, message);
            return Err(error.in_oss(S3ErrorCode::OperationNotSupported));
        }
        // A manifest that has reached an archive must come back like any object, or it would stay unreadable.
        if let Some(large) = version.large()
            && !version.body.tier().is_some_and(|place| place.archive)
        {
            let place = place_of_segments(bucket, key, large, found.is_latest()).await;
            let message = format!("The object is a large object. Restore its segments, {place}.");
            let error = S3Error::with_message(S3ErrorCode::InvalidObjectState, message);
            return Err(error.in_oss(S3ErrorCode::OperationNotSupported));
        }
        if !can_be_restored(exchange, version).await? {
            return Err(not_archived(version.meta.class));
        }
        let delay = found.check_readable().is_err().then(|| RESTORE_IN_PLACE_TIME.min(day));
        let is_first = version.restore().is_none_or(|state| state.is_void(bucket.now()));
        let has_started =
            match retry_on_change!(bucket, |view| bucket.objects().restore(&view, key, version.order, keep, delay))? {
                Restoring::Started => true,
                Restoring::Extended => is_first && self.starts_when_readable(),
                Restoring::InProgress => return Err(S3ErrorCode::RestoreAlreadyInProgress.into()),
                Restoring::Lost => {
                    let message = "The archive has lost the bytes of this version. Tell the administrator.";
                    return Err(S3Error::with_message(S3ErrorCode::InternalError, message));
                }
                Restoring::NotArchived if self.accepts_unmoved(version.meta.class) => false,
                Restoring::NotArchived => return Err(not_archived(version.meta.class)),
            };
        // This counts nothing for a version that was restored already.
        found.retrieval().count(found.size());
        bucket.bill_restore(version, end_of(keep, bucket.now()));
        let priority = self.shown_priority(request, version.meta.class);
        Ok(found.reply(RestoreObjectOutput { has_started, priority, version_id: bucket.shown_id(version.id()) }))
    }
}

/// Returns the end of a copy that is complete at `now`.
fn end_of(keep: KeepCopy, now: UnixMillis) -> UnixMillis {
    const DAY_MILLIS: u64 = 24 * 3_600_000;
    let (KeepCopy::AtLeast(time) | KeepCopy::Exactly(time)) = keep;
    let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let end = now.0.saturating_add(millis);
    let is_rounded = matches!(keep, KeepCopy::AtLeast(_)) && millis.is_multiple_of(DAY_MILLIS);
    UnixMillis(end.checked_next_multiple_of(DAY_MILLIS).filter(|_| is_rounded).unwrap_or(end))
}

/// Returns whether a client may take the version for archived. Clients see the class, and cannot know that the bytes
/// are too small for a tier, or have not moved yet.
async fn can_be_restored(exchange: &Exchange, version: &VersionRow) -> Result<bool, S3Error> {
    let class = version.meta.class;
    if matches!(class, StorageClass::Glacier | StorageClass::DeepArchive)
        || version.body.tier().is_some_and(|place| place.archive)
    {
        return Ok(true);
    }
    // MinIO restores from every tier, although its tiers are readable at once.
    if exchange.gateway.model().settings().lifecycle_grammar == Grammar::Minio {
        let map = exchange.gateway.objects().cluster_map().await.map_err(|error| catalog_failed(&error))?;
        return Ok(map.tier_of(class).is_some());
    }
    is_on_archive(exchange, class).await.map_err(|error| catalog_failed(&error))
}
