//! Prepares a change that depends on an object. The object is copied first, so that the shard decides as usual.

use std::sync::Arc;

use cairn_catalog::rows::VersioningMode;
use cairn_objects::ObjectError;
use cairn_runtime::boxed;
use cairn_types::s3::Precondition;
use cairn_types::{ObjectKey, VersionId};

use super::flights::Cargo;
use super::locate::{Attributes, InOutage, Located, Uncopied};
use super::{Lookup, Overlay, ThroughError, Urgency};
use crate::hidden::NO_PLACE;
use crate::limits::CHANGE_WAIT_MAX;
use crate::{Fate, RowFate};

/// Says what becomes of a change if its object is missing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum IfMissing {
    Fails,
    Proceeds,
}

impl Overlay {
    /// Copies the version that a read would find, and hides nothing.
    #[boxed]
    pub async fn prepare_read(&self, key: &ObjectKey, id: Option<VersionId>) -> Result<(), ThroughError> {
        let lookup = &Lookup::of_attributes(key, id);
        self.until_steady(|| async {
            let Located::AtSource(uncopied) = self.locate(lookup, InOutage::Fail).await? else { return Ok(()) };
            self.fetch(Cargo::Version(uncopied), CHANGE_WAIT_MAX).await.map(drop)
        })
        .await
    }

    /// Makes the shard find the version that a read would find.
    #[boxed]
    pub async fn prepare_change(
        &self,
        key: &ObjectKey,
        id: Option<VersionId>,
        if_missing: IfMissing,
    ) -> Result<(), ThroughError> {
        let lookup = &Lookup::of_attributes(key, id);
        self.until_steady(|| async {
            self.settle(lookup, self.locate(lookup, InOutage::Fail).await?, if_missing).await
        })
        .await
    }

    /// Prepares a conditional write. `If-None-Match: *` fails here, without a copy.
    #[boxed]
    pub async fn prepare_condition(&self, key: &ObjectKey, condition: &Precondition) -> Result<(), ThroughError> {
        let if_missing = match condition {
            Precondition::Unconditional => return Ok(()),
            Precondition::Absent | Precondition::Differs(_) => IfMissing::Proceeds,
            Precondition::Exists | Precondition::Matches(_) => IfMissing::Fails,
        };
        let lookup = &Lookup { attributes: Attributes::OfHead, ..Lookup::of_attributes(key, None) };
        self.until_steady(|| async {
            if *condition == Precondition::Absent {
                self.require_absent_at_source(key).await?;
            }
            match self.locate(lookup, InOutage::Fail).await? {
                Located::AtSource(found) if *condition == Precondition::Absent && !found.entry().is_marker() => {
                    Err(ObjectError::PreconditionFailed.into())
                }
                located => self.settle(lookup, located, if_missing).await,
            }
        })
        .await
    }

    /// Prepares the removal of a version, by a delete with its id or by a rename.
    ///
    /// The removal leaves a tombstone, and after that no import may become the key's latest version. So all versions
    /// are copied first. The next one alone would not do, because another request may remove it at the same time.
    /// The copies whose originals are gone are hidden too, or one of them would become the latest version for good.
    #[boxed]
    pub async fn prepare_removal(&self, key: &ObjectKey, id: VersionId) -> Result<(), ThroughError> {
        if self.bucket.settings.versioning == VersioningMode::Off || self.source_key(key).await.is_none() {
            return Ok(());
        }
        // A HEAD can hide a lock.
        let attributes = if self.bucket.settings.object_lock { Attributes::All } else { Attributes::OfHead };
        let lookup = &Lookup { attributes, ..Lookup::of_attributes(key, Some(id.clone())) };
        self.until_steady(|| async {
            self.settle(lookup, self.locate(lookup, InOutage::Fail).await?, IfMissing::Proceeds).await?;
            let target = self.stored(key, lookup.version_id.clone().into(), &lookup.body).await?;
            let leaves_tombstone =
                target.is_some_and(|found| found.version().null || found.version().imported.is_some());
            if leaves_tombstone { self.follow_history(key, &id).await } else { Ok(()) }
        })
        .await
    }

    #[boxed]
    async fn settle(&self, lookup: &Lookup, located: Located, if_missing: IfMissing) -> Result<(), ThroughError> {
        match located {
            Located::AtSource(uncopied) => {
                self.fetch(Cargo::Version(uncopied), CHANGE_WAIT_MAX).await?;
                // The flight can be older than this request, and the source may have changed since. Look again.
                Err(ThroughError::Changed)
            }
            Located::Missing if if_missing == IfMissing::Fails => Err(lookup.missing()),
            Located::Here(found) => self.align_marks(lookup, Some(&*found)).await,
            Located::Missing => self.align_marks(lookup, None).await,
        }
    }

    /// Gives the key the versions that it has at the source, before a client removes the version `target`.
    #[boxed]
    async fn follow_history(&self, key: &ObjectKey, target: &VersionId) -> Result<(), ThroughError> {
        let importer = self.importer(Urgency::Awaited).await?;
        let sides = importer.read_key(key).await?;
        let plan = importer.examine(&sides).await?;
        // The older versions of a hidden key cannot be copied, so the key would vanish with its latest version.
        if sides.entries.is_empty() && !plan.is_claimed && !importer.read_named_key(key, None).await?.entries.is_empty()
        {
            return Err(ThroughError::SetAside(NO_PLACE.to_owned()));
        }
        let Some(index) = plan.entries.iter().position(|fate| matches!(fate, Fate::Copy(_) | Fate::SetAside(_))) else {
            let mut rows = sides.rows.iter().zip(&plan.rows);
            let has_outdated = rows.any(|(row, fate)| *fate == RowFate::Remove && row.id() != *target);
            return if has_outdated { self.hide_copies(&importer, &sides).await } else { Ok(()) };
        };
        self.fetch(Cargo::History(Uncopied { key: key.clone(), sides: Arc::new(sides), index }), CHANGE_WAIT_MAX)
            .await?;
        Err(ThroughError::Changed)
    }
}
