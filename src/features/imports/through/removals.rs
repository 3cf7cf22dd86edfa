//! Makes the shard pass over the outdated copies that stand in the way of a client's write. Reads mark nothing.
//!
//! The source may have been emptied by mistake, and a write can replace the copy that it passes over. So a gateway hides
//! only a limited number of keys between two passes, and none while the operator has yet to decide.

use cairn_catalog::query::{BodyRange, LookupTarget};
use cairn_catalog::rows::VersionRow;
use cairn_metadata::NoPermit;
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_objects::{ObjectError, OpenVersion};
use cairn_runtime::boxed;
use cairn_types::ObjectKey;

use super::{Lookup, Overlay, ThroughError, Urgency};
use crate::limits::{GATEWAY_REMOVALS_MAX, GATEWAY_REMOVALS_PERCENT_MAX};
use crate::progress::Control;
use crate::{Absence, Importer, KeySides};

/// Counts the keys of which this gateway has hidden copies since the end of a pass.
#[derive(Default)]
pub(super) struct Removals {
    complete_pass: u64,
    keys: u64,
}

impl Overlay {
    /// Sets the marks of a key so that the shard finds `shown`, the version that a read finds.
    #[boxed]
    pub(super) async fn align_marks(&self, lookup: &Lookup, shown: Option<&OpenVersion>) -> Result<(), ThroughError> {
        let key = &lookup.key;
        if let Some(row) = shown.map(OpenVersion::version).filter(|row| row.is_marked_hidden()) {
            self.set_mark(key, row, false).await?;
        }
        if lookup.version_id.is_some() || shown.is_some_and(OpenVersion::is_latest) {
            return Ok(());
        }
        let id = Some(self.migration.id);
        let latest = self.stored(key, LookupTarget::Latest, &BodyRange::Nothing).await?;
        if latest.is_none_or(|found| found.version().migration() != id) {
            return Ok(());
        }
        let floor = shown.map(|found| found.version().order);
        let is_end = |row: &VersionRow| row.migration() != id || Some(row.order) <= floor;
        let (above, _) = self.rows_until(key, &is_end).await?;
        for row in above.iter().rev() {
            if row.hidden_under().is_some_and(|version| version != self.bucket.config_version) {
                self.set_mark(key, row, true).await?;
            }
        }
        if above.iter().any(|row| !row.is_marked_hidden()) && self.source_key(key).await.is_some() {
            let importer = self.importer(Urgency::Awaited).await?;
            self.hide_copies(&importer, &importer.read_key(key).await?).await?;
        }
        Ok(())
    }

    #[boxed]
    pub(super) async fn hide_copies(&self, importer: &Importer, sides: &KeySides) -> Result<(), ThroughError> {
        if !Absence::of(sides, &importer.plan(sides)).needs_mark {
            return Ok(());
        }
        let deadline = self.clock().now() + CATALOG_CALL_MAX;
        self.shared.model.metadata().permit_deletion(deadline).await.map_err(|refusal| match refusal {
            NoPermit::Doubt(_) => ThroughError::RemovalHeld,
            NoPermit::Unknown(error) => ObjectError::from(error).into(),
        })?;
        if !importer.can_hide().await? {
            return Err(ThroughError::RemovalHeld);
        }
        self.count_removal(&self.control().await?)?;
        if importer.hide(sides).await? == 0 {
            let mut removals = self.link.removals.lock();
            removals.keys = removals.keys.saturating_sub(1);
        }
        Ok(())
    }

    async fn set_mark(&self, key: &ObjectKey, row: &VersionRow, hidden: bool) -> Result<(), ObjectError> {
        self.objects().hide_import(&self.bucket.view(), key, row.order, self.migration.id, hidden).await.map(drop)
    }

    fn count_removal(&self, control: &Control) -> Result<(), ThroughError> {
        let keys_max = GATEWAY_REMOVALS_MAX.max(control.findings.present * GATEWAY_REMOVALS_PERCENT_MAX / 100);
        let mut removals = self.link.removals.lock();
        if removals.complete_pass != control.complete_pass {
            *removals = Removals { complete_pass: control.complete_pass, keys: 0 };
        }
        if control.holds_all_removals || control.held_removals > 0 || removals.keys >= keys_max {
            return Err(ThroughError::RemovalHeld);
        }
        removals.keys += 1;
        Ok(())
    }
}
