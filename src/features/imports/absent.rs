//! Deals with the copies whose originals have left the source: hides them, shows them again, or frees them.
//!
//! # Invariants
//! Only [`Importer::free`] and [`Importer::free_markers`] destroy a copy, and only the end of `finish` calls them.

use cairn_catalog::format::HIDDEN_COPIES_FORMAT;
use cairn_catalog::reply::ImportOutcome;
use cairn_catalog::rows::VersionRow;
use cairn_metadata::DeletionPermit;
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_remotes::Volume;
use cairn_runtime::boxed;
use cairn_sources::{Entry, ObjectName, SourceError};
use cairn_types::planted::Bug;
use cairn_types::{FormatNumber, ObjectKey, ShardId};

use crate::error::ImportError;
use crate::importer::Importer;
use crate::plan::{Fate, KeyPlan, KeySides, RowFate, listed_as};

/// Compares the marks of one key's copies with the source's listing.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Absence {
    /// The copies that the listing lacks, marked or not.
    pub volume: Volume,
    /// Whether one of them has no mark yet.
    pub needs_mark: bool,
    /// Whether one of them has the mark.
    pub has_mark: bool,
    /// The number of newest rows that are delete markers which the source has removed to bring its object back.
    pub undone_markers: usize,
    /// Whether a marked copy must be shown again.
    pub has_returned: bool,
}

impl Absence {
    pub fn of(sides: &KeySides, plan: &KeyPlan) -> Self {
        let mut absence = Self::default();
        for (row, fate) in sides.rows.iter().zip(&plan.rows) {
            absence.has_returned |= has_returned(row, *fate);
            if *fate == RowFate::Remove {
                absence.needs_mark |= !row.is_marked_hidden();
                absence.has_mark |= row.is_marked_hidden();
                absence.volume = absence.volume.plus(Volume { keys: 0, versions: 1, bytes: row.facts.size });
                absence.volume.keys = 1;
            }
        }
        if sides.object_at_source().is_some() && matches!(plan.entries.first(), Some(Fate::Matched(_) | Fate::Copy(_)))
        {
            let rows = sides.rows.iter().zip(&plan.rows);
            absence.undone_markers =
                rows.take_while(|(row, fate)| row.is_marker() && **fate == RowFate::Remove).count();
        }
        absence
    }

    /// Returns the part of `volume` that is no loss, because its removal at the source has undone a delete.
    pub fn undone(self) -> Volume {
        let versions = self.undone_markers as u64;
        Volume { keys: u64::from(versions > 0 && versions == self.volume.versions), versions, bytes: 0 }
    }
}

fn has_returned(row: &VersionRow, fate: RowFate) -> bool {
    row.is_marked_hidden() && matches!(fate, RowFate::Matched | RowFate::Blocked | RowFate::Kept)
}

impl Importer {
    /// Returns whether the cluster's format has the marks. In the middle of an upgrade, it has none.
    #[boxed]
    pub async fn can_hide(&self) -> Result<bool, ImportError> {
        self.has_reached(HIDDEN_COPIES_FORMAT).await
    }

    pub(crate) async fn has_reached(&self, format: FormatNumber) -> Result<bool, ImportError> {
        let deadline = self.model().context().clock.now() + CATALOG_CALL_MAX;
        Ok(self.model().metadata().format(ShardId::ROOT, deadline).await?.format >= format)
    }

    /// Marks the copies whose originals are gone, and returns their number.
    #[boxed]
    pub async fn hide(&self, sides: &KeySides) -> Result<u64, ImportError> {
        if !Absence::of(sides, &self.plan(sides)).needs_mark || !self.can_hide().await? {
            return Ok(0);
        }
        let key = sides.object_key()?;
        let mut hidden = 0;
        for row in self.confirmed_absent(&key, &|row| !row.is_marked_hidden()).await? {
            hidden += u64::from(self.set_mark(&key, &row, true).await? == ImportOutcome::Changed);
        }
        if Bug::AbsentCopyDestroyed.is_planted() {
            let deadline = self.model().context().clock.now() + CATALOG_CALL_MAX;
            if let Ok(permit) = self.model().metadata().permit_deletion(deadline).await {
                self.free(&permit, sides).await?;
            }
        }
        Ok(hidden)
    }

    /// Removes the mark from each copy that the source lists again, or that a conflict or an exclusion keeps.
    #[boxed]
    pub async fn reveal(&self, sides: &KeySides) -> Result<(), ImportError> {
        let plan = self.plan(sides);
        if !Absence::of(sides, &plan).has_returned {
            return Ok(());
        }
        let key = sides.object_key()?;
        // The listing can be older than the mark, and no later read of a claimed key asks the source.
        let sides = if plan.is_claimed { &self.read_key(&key).await? } else { sides };
        for (row, fate) in sides.rows.iter().zip(self.plan(sides).rows) {
            if has_returned(row, fate) {
                self.set_mark(&key, row, false).await?;
            }
        }
        Ok(())
    }

    /// Destroys the hidden copies that the source still lacks, and returns their number.
    #[boxed]
    pub async fn free(&self, permit: &DeletionPermit, sides: &KeySides) -> Result<u64, ImportError> {
        if self.plan(sides).removals() == 0 {
            return Ok(0);
        }
        let needs_mark = self.can_hide().await?;
        self.destroy(permit, sides, &|row| row.is_marked_hidden() || !needs_mark).await
    }

    /// Destroys only the delete markers that would cover an object of the source, and returns their number.
    #[boxed]
    pub async fn free_markers(&self, permit: &DeletionPermit, sides: &KeySides) -> Result<u64, ImportError> {
        let markers = &sides.rows[..Absence::of(sides, &self.plan(sides)).undone_markers];
        self.destroy(permit, sides, &|row| markers.iter().any(|marker| marker.order == row.order)).await
    }

    async fn destroy(
        &self,
        permit: &DeletionPermit,
        sides: &KeySides,
        is_wanted: &(dyn Fn(&VersionRow) -> bool + Sync),
    ) -> Result<u64, ImportError> {
        let key = sides.object_key()?;
        let view = self.bucket().view();
        let mut freed = 0;
        for row in self.confirmed_absent(&key, is_wanted).await? {
            let removal = self.model().objects().remove_import(permit, &view, &key, row.order, self.migration().id);
            freed += u64::from(removal.await? == ImportOutcome::Removed);
        }
        Ok(freed)
    }

    /// Returns the wanted copies whose originals are gone, oldest first, so that an old version never becomes the latest
    /// on its way out. A new listing shows that the source's bucket still exists. It is also the only witness for a
    /// delete marker, which HEAD calls missing in any case.
    #[boxed]
    pub async fn confirmed_absent(
        &self,
        key: &ObjectKey,
        is_wanted: &(dyn Fn(&VersionRow) -> bool + Sync),
    ) -> Result<Vec<VersionRow>, ImportError> {
        let sides = self.read_key(key).await?;
        let plan = self.examine(&sides).await?;
        let mut absent = Vec::new();
        for (row, fate) in sides.rows.iter().zip(plan.rows).rev() {
            if fate != RowFate::Remove || !is_wanted(row) {
                continue;
            }
            // A listing that hides one version proves nothing about the delete markers above it.
            if !self.is_gone(key, row, &sides.entries).await? {
                break;
            }
            absent.push(row.clone());
        }
        Ok(absent)
    }

    async fn set_mark(&self, key: &ObjectKey, row: &VersionRow, hidden: bool) -> Result<ImportOutcome, ImportError> {
        let view = self.bucket().view();
        Ok(self.model().objects().hide_import(&view, key, row.order, self.migration().id, hidden).await?)
    }

    async fn is_gone(&self, key: &ObjectKey, row: &VersionRow, entries: &[Entry]) -> Result<bool, ImportError> {
        let Some(key) = self.migration().source_key(key.as_str()) else { return Ok(false) };
        let listed = listed_as(row);
        // Only a store with versions is sure to know the id `null`.
        let has_ids = !listed.id.is_empty() || entries.iter().any(|entry| !entry.id().is_empty());
        let is_flat = self.migration().latest_only && !self.rules().is_versioned;
        // A key that the listing hides can have a delete marker above its null version.
        if !has_ids && entries.is_empty() && self.is_s3() && self.rules().is_versioned {
            match self.source().head(ObjectName { key: &key, version_id: Some("") }).await {
                Ok(_) => return Ok(false),
                Err(error) if error.is_outage() => return Err(error.into()),
                Err(_) => {}
            }
        }
        match self
            .source()
            .head(ObjectName { key: &key, version_id: (has_ids && !is_flat).then_some(&listed.id) })
            .await
        {
            Err(SourceError::Missing) => Ok(true),
            // The listing makes up the markers of a store that has none, and the store can refuse their ids.
            Err(SourceError::Refused(_)) => Ok(row.is_marker()),
            Err(error) => Err(error.into()),
            // Another null version has taken its place, and its copy has got another id.
            Ok(_) => Ok(!row.null && listed.id.is_empty() && entries.iter().any(|entry| entry.id().is_empty())),
        }
    }
}
