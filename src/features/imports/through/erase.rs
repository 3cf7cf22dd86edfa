//! Lets a client that deletes all listed versions of a key erase the whole key.

use cairn_catalog::query::BodyRange;
use cairn_remotes::imported_id;
use cairn_runtime::boxed;
use cairn_types::{ObjectKey, VersionId};

use super::{Overlay, ThroughError, Urgency};
use crate::listed_as;

impl Overlay {
    /// Returns the id of the copy that was listed as `id` before it arrived, if the copy has got another id. The copy
    /// of a backup gets the id of its original, which no listing of the source shows.
    #[boxed]
    pub async fn renamed_copy(&self, key: &ObjectKey, id: &VersionId) -> Result<Option<VersionId>, ThroughError> {
        let body = BodyRange::Nothing;
        if !self.reads_source() || self.stored(key, Some(id.clone()).into(), &body).await?.is_some() {
            return Ok(None);
        }
        let rows = self.read_stretch(key, key).await?.take(key).rows;
        let mut copies = rows.iter().filter(|row| row.migration() == Some(self.migration.id));
        Ok(copies.find(|row| imported_id(&listed_as(row).id) == *id).map(|row| row.id()))
    }

    /// Returns the hidden copies of a key that has no listed version left, oldest first. No client can name them, so
    /// they go with the key's last version. Otherwise a hold or a `finish` that keeps them would bring the key back.
    ///
    /// Call this after the delete of the version `id`. If that delete has `removed` nothing, only a tombstone tells its
    /// repeat from a mistyped id. A key that the source has lost as a whole keeps its copies: the source may have been
    /// emptied, and the client has named only one version.
    #[boxed]
    pub async fn hidden_remains(
        &self,
        key: &ObjectKey,
        id: &VersionId,
        removed: bool,
    ) -> Result<Vec<VersionId>, ThroughError> {
        let body = BodyRange::Nothing;
        // This one lookup spares most deletes the key's whole history.
        let latest = self.stored(key, None.into(), &body).await?;
        if !matches!(latest, Some(found) if self.is_hidden(found.version()).await?) {
            return Ok(Vec::new());
        }
        let sides = self.read_stretch(key, key).await?.take(key);
        let is_meant = removed || sides.tombstones.iter().any(|tombstone| tombstone.id == id.handle());
        for row in &sides.rows {
            if !self.is_hidden(row).await? {
                return Ok(Vec::new());
            }
        }
        if !is_meant
            || self.may_be_lost(key).await?
            || !self.until_steady(|| self.listed_versions(key)).await?.is_empty()
        {
            return Ok(Vec::new());
        }
        Ok(sides.rows.iter().rev().map(|row| row.id()).collect())
    }

    /// Returns `false` if the source still has a version of the key. With a source that requests do not ask, only a pass
    /// hides copies, and that pass has decided about the hold.
    #[boxed]
    async fn may_be_lost(&self, key: &ObjectKey) -> Result<bool, ThroughError> {
        if !self.reads_source() || self.migration.is_suspended() {
            return Ok(self.reads_source());
        }
        Ok(self.importer(Urgency::Awaited).await?.read_key(key).await?.entries.is_empty())
    }
}
