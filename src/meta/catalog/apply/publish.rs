//! Publishes the version that a PUT or a copy has written, which makes the version visible.
//!
//! # Invariants
//! One command checks the preconditions and writes the new version. If it replaces the null version (the one that a
//! write without versioning overwrites), it puts the old body on the garbage table. It also updates the usage counters,
//! the rows about missing fragments, and the change feed. All of this happens atomically, and at most once.

use super::body::{move_body, place_body};
use super::conditions::check_precondition;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::key_edit::{KeyEdit, OldBody};
use super::minimums;
use super::share::Share;
use super::stand_in;
use crate::command::{PublishVersion, ReplaceMetadata};
use crate::format::{LARGE_OBJECTS_FORMAT, OBJECT_KINDS_FORMAT};
use crate::keys::version_key;
use crate::reply::{Published, Refusal};
use crate::rows::{FeedEvent, VersionKind, VersionRow, VersioningMode};

/// Writes a version with a new body.
pub(super) fn publish_version(draft: &mut Draft<'_>, command: &PublishVersion) -> Result<Published, Halt> {
    let mut share = Share::enter(draft, &command.scope)?;
    let mut edit = KeyEdit::read(draft, &command.scope, command.versioning)?;
    check_precondition(&command.precondition, edit.current())?;
    let order = edit.next_order(draft);
    let mut version = VersionRow {
        order,
        null: command.versioning != VersioningMode::Enabled,
        kind: kind_of(draft, command)?,
        facts: command.facts.clone(),
        meta: command.meta.clone(),
        body: place_body(draft, &command.scope, &command.body, order)?,
        config_version: command.scope.config_version,
        ..VersionRow::default()
    };
    stand_in::add_field(draft, &mut version)?;
    edit.publish(draft, &mut share, &mut version, FeedEvent::Published, OldBody::Discard)?;
    edit.store(draft, &mut share)?;
    share.store(draft)?;
    Ok(version_name(&version))
}

fn kind_of(draft: &Draft<'_>, command: &PublishVersion) -> Result<VersionKind, Halt> {
    if command.meta.large.is_some() && draft.has_reached(LARGE_OBJECTS_FORMAT)? {
        return Ok(VersionKind::Manifest);
    }
    let kind = match &command.meta.symlink_target {
        Some(_) => VersionKind::Symlink,
        None if command.appendable => VersionKind::Appendable,
        None => return Ok(VersionKind::Object),
    };
    Ok(if draft.has_reached(OBJECT_KINDS_FORMAT)? { kind } else { VersionKind::Object })
}

/// Replaces the latest version with a version that has new metadata and the same body. Refuses unless `command.source`
/// is still both the latest version and the null version. Also refuses if versioning is enabled, because the old
/// version must then keep its body.
pub(super) fn replace_metadata(draft: &mut Draft<'_>, command: &ReplaceMetadata) -> Result<Published, Halt> {
    let scope = &command.scope;
    let mut share = Share::enter(draft, scope)?;
    let mut edit = KeyEdit::read(draft, scope, command.versioning)?;
    check_precondition(&command.precondition, edit.current())?;
    let replaceable = command.versioning != VersioningMode::Enabled
        && edit.head.as_ref().is_some_and(|head| {
            !head.is_marked() && head.latest == command.source && head.null == Some(command.source)
        });
    if !replaceable {
        return refuse(Refusal::SourceChanged);
    }
    let source: VersionRow = draft.required(&version_key(scope.bucket, &scope.key, command.source))?;
    // The bytes must leave the tier together with the class, so the gateway has to copy them.
    if source.body.tier().is_some() && source.meta.class != command.meta.class {
        return refuse(Refusal::SourceChanged);
    }
    let order = edit.next_order(draft);
    let body = move_body(draft, scope.bucket, &scope.key, &source, &scope.key, order)?;
    let stay = if source.meta.class == command.meta.class {
        minimums::continued_stay(draft, &source)
    } else {
        minimums::end_stay(draft, &mut share, &source)?;
        None
    };
    let mut version =
        VersionRow { order, meta: command.meta.clone(), body, config_version: scope.config_version, stay, ..source };
    version.restored_in_place = None;
    edit.publish(draft, &mut share, &mut version, FeedEvent::Changed, OldBody::Moved)?;
    edit.store(draft, &mut share)?;
    share.store(draft)?;
    Ok(version_name(&version))
}

/// Returns the fields that identify a version in a reply.
pub(super) fn version_name(version: &VersionRow) -> Published {
    Published {
        order: version.order,
        null: version.null,
        reserved_id: version.reserved_id,
        foreign_id: version.foreign_id.clone(),
        ..Published::default()
    }
}
