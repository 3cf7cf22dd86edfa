//! Marks the copies whose originals have left the source of a migration. A hidden copy keeps its row and its bytes.
//!
//! Gateways decide whether clients see a marked copy. A shard passes over one only for a command with the configuration
//! version of the mark. So every change of the migration, such as `cancel`, voids all marks for the shards at once, and
//! a gateway renews the marks of a key before a write that depends on them.

use super::draft::Draft;
use super::halt::Halt;
use super::import::check_unlocked;
use super::key_edit::{KeyEdit, find_older};
use super::share::Share;
use crate::command::{HideImport, KeyScope};
use crate::keys::version_key;
use crate::reply::ImportOutcome;
use crate::rows::{HeadRow, HeadSummary, VersionRow, VersioningMode};
use crate::state::{CatalogRead, ReadError};

pub(super) fn hide(draft: &mut Draft<'_>, command: &HideImport) -> Result<ImportOutcome, Halt> {
    let scope = &command.scope;
    let share = Share::enter(draft, scope)?;
    let row_key = version_key(scope.bucket, &scope.key, command.order);
    let Some(mut version) = draft.get::<VersionRow>(&row_key)? else { return Ok(ImportOutcome::Missing) };
    let mark = command.hidden.then_some(scope.config_version);
    if version.hidden_under() == mark {
        return Ok(ImportOutcome::Unchanged);
    }
    if command.hidden {
        if version.migration() != Some(command.migration) || version.has_tags_or_acl_of_client() {
            return Ok(ImportOutcome::ClientWins);
        }
        check_unlocked(draft, &version)?;
    }
    if let Some(imported) = &mut version.imported {
        imported.hidden = mark;
    }
    draft.put(row_key, &version);
    store_head(draft, share, scope, &version)?;
    Ok(ImportOutcome::Changed)
}

fn store_head(draft: &mut Draft<'_>, mut share: Share, scope: &KeyScope, version: &VersionRow) -> Result<(), Halt> {
    let mut edit = KeyEdit::read_head(draft, scope, VersioningMode::Enabled)?;
    if let Some(head) = edit.head.as_mut().filter(|head| head.latest == version.order) {
        head.summary = HeadSummary::of(version);
    }
    edit.store(draft, &mut share)?;
    share.store(draft)?;
    Ok(())
}

/// Returns whether a command passes over the latest version of its key.
pub(super) fn skips_latest(scope: &KeyScope, head: &HeadRow) -> bool {
    head.summary.hidden == Some(scope.config_version)
}

/// Returns the newest version that a command does not pass over.
pub(super) fn latest_shown(
    state: &dyn CatalogRead,
    scope: &KeyScope,
    latest: VersionRow,
) -> Result<Option<VersionRow>, ReadError> {
    let mut next = Some(latest);
    while let Some(hidden) = next.take_if(|version| version.hidden_under() == Some(scope.config_version)) {
        next = find_older(state, &version_key(scope.bucket, &scope.key, hidden.order), scope.bucket, &scope.key)?;
    }
    Ok(next)
}
