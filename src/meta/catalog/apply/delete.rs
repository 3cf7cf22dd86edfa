//! Deletes keys and versions.

use super::conditions::{CurrentVersion, check_delete};
use super::draft::Draft;
use super::halt::Halt;
use super::key_edit::{KeyEdit, OldBody, find_by_id};
use super::lock::{Bypass, check_removable};
use super::publish::version_name;
use super::share::Share;
use super::tombstone;
use cairn_types::CanonicalId;
use cairn_types::planted::Bug;
use cairn_types::s3::VersionSelector;

use crate::command::{DeleteObject, KeyScope};
use crate::keys::version_key;
use crate::reply::Deleted;
use crate::rows::{FeedEvent, ObjectMeta, VersionKind, VersionRow, VersioningMode};
use crate::state::ReadError;

/// Deletes a key or one version. With versioning, a delete without a version id writes a delete marker. Removing a
/// version that does not exist succeeds and changes nothing.
pub(super) fn delete_object(draft: &mut Draft<'_>, command: &DeleteObject) -> Result<Deleted, Halt> {
    let mut share = Share::enter(draft, &command.scope)?;
    let mut edit = KeyEdit::read(draft, &command.scope, command.versioning)?;
    let deleted = match &command.target {
        VersionSelector::Latest => {
            check_delete(&command.conditions, edit.current())?;
            match edit.needs_marker(&share) {
                false => remove_null(draft, command, &mut share, &mut edit)?,
                true => mark(draft, command, &mut share, &mut edit)?,
            }
        }
        VersionSelector::Null | VersionSelector::Ordered(_) => {
            let version = find(draft, command, &edit)?;
            check_delete(&command.conditions, version.as_ref().and_then(CurrentVersion::version))?;
            match version {
                Some(version) => remove(draft, command, &mut share, &mut edit, &version)?,
                None => Deleted::default(),
            }
        }
    };
    if deleted.version.is_some() {
        edit.store(draft, &mut share)?;
        share.store(draft)?;
    } else if share.row.keeps_tombstones {
        note_absent(draft, command, &mut share, &edit)?;
        share.store(draft)?;
    }
    Ok(deleted)
}

/// Records the delete of a version that only the source of the bucket's migration may have.
fn note_absent(
    draft: &mut Draft<'_>,
    command: &DeleteObject,
    share: &mut Share,
    edit: &KeyEdit,
) -> Result<(), ReadError> {
    // A tombstone closes its key to new versions, which a mistyped id must not do. So a gateway copies a version before
    // it deletes the version by its id.
    let is_key_deleted = match command.target {
        VersionSelector::Latest => true,
        VersionSelector::Null => command.versioning == VersioningMode::Off,
        VersionSelector::Ordered(_) => false,
    };
    if is_key_deleted {
        tombstone::record(draft, share, &command.scope.key, None);
        let version = VersionRow { order: edit.next_order(draft), null: true, ..VersionRow::default() };
        share.feed(draft, &command.scope.key, &version, FeedEvent::Removed);
        edit.remember_removal(draft, share, &version)?;
    }
    Ok(())
}

/// Removes the null version (the version that a write without versioning creates), if there is one.
fn remove_null(
    draft: &mut Draft<'_>,
    command: &DeleteObject,
    share: &mut Share,
    edit: &mut KeyEdit,
) -> Result<Deleted, Halt> {
    match null_version(draft, command, edit)? {
        Some(version) => remove(draft, command, share, edit, &version),
        None => Ok(Deleted::default()),
    }
}

/// Removes a version, unless object lock (retention or a legal hold) protects it.
fn remove(
    draft: &mut Draft<'_>,
    command: &DeleteObject,
    share: &mut Share,
    edit: &mut KeyEdit,
    version: &VersionRow,
) -> Result<Deleted, Halt> {
    let bypass = if command.bypass_governance { Bypass::Governance } else { Bypass::No };
    if !Bug::LockIgnored.is_planted() {
        check_removable(version, draft.trusted_now, bypass)?;
    }
    edit.remove(draft, share, version, OldBody::Discard)?;
    Ok(Deleted { version: Some(version_name(version)), marker: version.is_marker(), ..Deleted::default() })
}

/// Writes a delete marker.
fn mark(draft: &mut Draft<'_>, command: &DeleteObject, share: &mut Share, edit: &mut KeyEdit) -> Result<Deleted, Halt> {
    let mut marker = marker(draft, edit, &command.scope, command.versioning, &command.owner);
    if !(Bug::MarkerLost.is_planted() && command.conditions.etag.is_some()) {
        edit.publish(draft, share, &mut marker, FeedEvent::Published, OldBody::Discard)?;
    }
    Ok(Deleted { version: Some(version_name(&marker)), marker: true, written: true, ..Deleted::default() })
}

/// Builds the row of a delete marker that is newer than all versions of the key. Writes nothing.
pub(super) fn marker(
    draft: &Draft<'_>,
    edit: &KeyEdit,
    scope: &KeyScope,
    versioning: VersioningMode,
    owner: &CanonicalId,
) -> VersionRow {
    VersionRow {
        order: edit.next_order(draft),
        null: versioning != VersioningMode::Enabled,
        kind: VersionKind::DeleteMarker,
        meta: ObjectMeta { owner: owner.clone(), ..ObjectMeta::default() },
        config_version: scope.config_version,
        ..VersionRow::default()
    }
}

/// Returns the version that the command addresses.
fn find(draft: &Draft<'_>, command: &DeleteObject, edit: &KeyEdit) -> Result<Option<VersionRow>, ReadError> {
    match &command.target {
        VersionSelector::Latest | VersionSelector::Null => null_version(draft, command, edit),
        VersionSelector::Ordered(id) => find_by_id(draft.state, &command.scope, *id),
    }
}

fn null_version(draft: &Draft<'_>, command: &DeleteObject, edit: &KeyEdit) -> Result<Option<VersionRow>, ReadError> {
    let order = edit.head.as_ref().and_then(|head| head.null);
    let key = |order| version_key(command.scope.bucket, &command.scope.key, order);
    order.map(|order| draft.required(&key(order))).transpose()
}
