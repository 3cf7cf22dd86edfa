//! Lets existing copies follow their source: updates their tags, ACL and lock.

use cairn_catalog::reply::ImportOutcome;
use cairn_catalog::rows::{ObjectLock, ObjectMeta, Stamps, VersionRow, VersionState};
use cairn_objects::{ArrivingBytes, ImportRequest};
use cairn_runtime::boxed;
use cairn_sources::{Entry, ObjectHead};
use cairn_types::ObjectKey;
use futures::future::join_all;

use crate::copy::SetAside;
use crate::describe::Tags;
use crate::error::ImportError;
use crate::importer::Importer;
use crate::limits::HEADS_AT_ONCE;
use crate::plan::{Fate, KeySides};

impl Importer {
    /// Reads the tags, ACL and lock of every copy again. A listing shows no change of these.
    #[boxed]
    pub async fn refresh(&self, sides: &KeySides) -> Result<Vec<SetAside>, ImportError> {
        let (mut copies, mut set_aside) = (Vec::new(), Vec::new());
        for (entry, fate) in sides.entries.iter().zip(self.plan(sides).entries) {
            if let Fate::Matched(row) = fate
                && self.is_s3()
                && !entry.is_marker()
            {
                copies.push((entry, &sides.rows[row]));
            }
        }
        for group in copies.chunks(HEADS_AT_ONCE) {
            let key = sides.object_key()?;
            let results = join_all(group.iter().map(|(entry, row)| self.read_again(&key, entry, row))).await;
            for ((entry, _), result) in group.iter().zip(results) {
                match result {
                    // The next listing shows the change.
                    Ok(_) | Err(ImportError::Changed) => {}
                    Err(ImportError::SetAside(reason)) => set_aside.push(SetAside::new(entry, reason)),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(set_aside)
    }

    /// Gives one copy the tags, ACL and lock of its original. Returns whether the copy has changed.
    #[boxed]
    pub(crate) async fn refresh_version(
        &self,
        key: &ObjectKey,
        entry: &Entry,
        row: &VersionRow,
        head: &ObjectHead,
    ) -> Result<bool, ImportError> {
        let has_own_tags = row.stamps.as_ref().is_some_and(|stamps| Stamps::is_by_client(stamps.tags));
        let tags = if row.meta.tags.is_empty() || has_own_tags { Tags::IfCounted } else { Tags::Always };
        self.update(key, row, self.describe(entry, head, tags).await?.meta).await
    }

    #[boxed]
    async fn read_again(&self, key: &ObjectKey, entry: &Entry, row: &VersionRow) -> Result<bool, ImportError> {
        let head = self.head(entry).await?;
        self.update(key, row, self.describe(entry, &head, Tags::Always).await?.meta).await
    }

    /// Sends a command if an attribute differs. The shard keeps the attributes that a client has changed.
    async fn update(&self, key: &ObjectKey, row: &VersionRow, wanted: ObjectMeta) -> Result<bool, ImportError> {
        let Some(imported) = row.imported.clone().filter(|_| self.rules().owns(row)) else { return Ok(false) };
        let acl = if self.migration().acls { wanted.acl } else { row.meta.acl.clone() };
        let lock = row.meta.lock.as_ref().filter(|lock| **lock != ObjectLock::default());
        if wanted.tags == row.meta.tags && acl == row.meta.acl && wanted.lock.as_ref() == lock {
            return Ok(false);
        }
        let mut state = VersionState::of(row.clone());
        (state.meta.tags, state.meta.acl, state.meta.lock) = (wanted.tags, acl, wanted.lock);
        let request = ImportRequest { key: key.clone(), state, imported: *imported, replaces: None, settles: None };
        let outcome = self.model().objects().import(&self.bucket().view(), request, ArrivingBytes::ChangeOnly).await?;
        Ok(outcome == ImportOutcome::Changed)
    }
}
