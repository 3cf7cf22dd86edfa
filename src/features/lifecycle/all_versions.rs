//! Finds the versions that go because the latest version of their key is due: MinIO's `ExpiredObjectAllVersions` and
//! `DelMarkerExpiration`.
//!
//! # Invariants
//! Each removal names the latest version and its tags, so a write or a new tag saves the versions that are left. The
//! latest version goes last, so no older version ever becomes current.

use cairn_catalog::query::WalkedVersion;
use cairn_catalog::rows::Stamps;
use cairn_metadata::MetadataError;
use cairn_s3::lifecycle::Step;
use cairn_types::UnixMillis;

use crate::expiry::DueExpiry;
use crate::pages::read_again;
use crate::ruled_bucket::{RuledBucket, Verdict};

/// A key whose versions are all due.
pub(crate) struct DueKey {
    latest: WalkedVersion,
    step: Step,
}

impl RuledBucket<'_> {
    /// Returns the key of `versions`, if a rule removes all its versions. They are those of one key on one page.
    pub(crate) async fn due_key(
        &self,
        versions: &[WalkedVersion],
        now: UnixMillis,
    ) -> Result<Option<DueKey>, MetadataError> {
        let latest = if self.removes_all_versions() { self.latest_of(versions).await? } else { None };
        Ok(latest.and_then(|latest| Some(DueKey { step: self.verdict(&latest, now).all_versions?, latest })))
    }

    /// Returns the latest version of the key of `versions`. It can be on an earlier page.
    pub(crate) async fn latest_of(&self, versions: &[WalkedVersion]) -> Result<Option<WalkedVersion>, MetadataError> {
        let Some(first) = versions.first() else { return Ok(None) };
        match first.successor {
            None => Ok(Some(first.clone())),
            Some(_) => read_again(self.model.metadata(), self.bucket.id, &first.key, first.latest).await,
        }
    }
}

impl DueKey {
    /// Returns the verdict for one version of the key.
    pub(crate) fn verdict(&self, ruled: &RuledBucket<'_>, version: &WalkedVersion) -> Verdict {
        if ruled.awaits_replication(version) {
            Verdict { held: Some(self.step), ..Verdict::default() }
        } else {
            Verdict { due: Some(self.step), ..Verdict::default() }
        }
    }

    /// Returns the removals for the key's versions on one page, and the number of versions that are held back.
    pub(crate) fn removals(&self, ruled: &RuledBucket<'_>, versions: &[WalkedVersion]) -> (Vec<DueExpiry>, usize) {
        let older = versions.iter().filter(|version| version.successor.is_some());
        let (held, mut due): (Vec<_>, Vec<_>) = older.partition(|version| ruled.awaits_replication(version));
        // The key's earlier pages are gone by now, unless they had a version that is held back.
        if self.latest.versions == due.len() as u64 + 1 {
            due.push(&self.latest);
        }
        let removal = |version: &WalkedVersion| DueExpiry {
            version: version.clone(),
            at: self.step.at,
            stamps_of_latest: Some(stamps_of(&self.latest)),
        };
        (due.into_iter().map(removal).collect(), held.len())
    }
}

pub(crate) fn stamps_of(version: &WalkedVersion) -> Box<Stamps> {
    version.row.stamps.clone().unwrap_or_default()
}
