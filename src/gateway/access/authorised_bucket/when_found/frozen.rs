//! Withholds the bytes of a version that needs a restore although they are at hand. Such a version is *frozen*.
//!
//! # Invariants
//! Only lookups for clients freeze a version, and no byte moves or is freed for it. So replication, healing and
//! migration read on. Each frozen version can be restored.

use cairn_catalog::format::ARCHIVE_STATES_FORMAT;
use cairn_catalog::rows::VersionRow;
use cairn_metadata::MetadataError;
use cairn_model::unfinished_upgrade;
use cairn_runtime::boxed;
use cairn_s3::S3Error;
use cairn_types::UnixMillis;

use super::{Admitted, AuthorisedBucket, WhenFound};
use crate::request::catalog_failed;
use crate::steps::bucket_configuration::default_class::is_on_archive;

impl AuthorisedBucket<WhenFound> {
    /// Takes a version of an archive class, and freezes it if the client needs a restore.
    #[boxed]
    pub(super) async fn freeze_unless_restored(&self, admitted: Admitted) -> Result<Admitted, S3Error> {
        let is_frozen = self.is_frozen(admitted.version()).await.map_err(|error| catalog_failed(&error))?;
        Ok(if is_frozen { Admitted { found: admitted.found.frozen(), ..admitted } } else { admitted })
    }

    async fn is_frozen(&self, version: &VersionRow) -> Result<bool, MetadataError> {
        if !lacks_restore(version, self.now()) {
            return Ok(false);
        }
        if version.body.tier().is_some_and(|place| place.archive) {
            return Ok(true);
        }
        let exchange = &self.exchange;
        let is_demanded = self.bucket.settings.demands_restores
            || (exchange.facts.head().archives_by_class() && is_on_archive(exchange, version.meta.class).await?);
        // An older format cannot store the restore that would end this state.
        Ok(is_demanded && unfinished_upgrade(exchange.gateway.model(), ARCHIVE_STATES_FORMAT).await?.is_none())
    }
}

/// Returns whether a version could be restored, and has no finished restore at `now`.
fn lacks_restore(version: &VersionRow, now: UnixMillis) -> bool {
    version.meta.symlink_target.is_none()
        && version.large().is_none()
        && version.restore().is_none_or(|state| state.is_void(now) || state.is_ongoing(now))
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::{RestoreState, VersionRow};
    use cairn_types::UnixMillis;

    use super::lacks_restore;

    #[test]
    fn a_restore_in_place_counts_from_its_completion_to_its_date() {
        let ready = Some(UnixMillis(10));
        let state = RestoreState { in_place: true, ready, expires: UnixMillis(20), ..RestoreState::default() };
        let version = VersionRow { restored_in_place: Some(Box::new(state)), ..VersionRow::default() };
        assert_eq!([9, 10, 19, 20].map(|now| lacks_restore(&version, UnixMillis(now))), [true, false, false, true]);
        assert!(lacks_restore(&VersionRow::default(), UnixMillis(15)));
    }
}
