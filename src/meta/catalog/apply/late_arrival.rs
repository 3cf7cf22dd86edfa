//! Corrects the delete markers of a key on which lifecycle has acted while a version was still on its way here.
//!
//! # Invariants
//! The order of an arrival and an expiration does not decide whether the arriving version is current. A marker of
//! lifecycle never hides a version that is newer than the expired one. A version that a client has deleted stays
//! hidden, even if its marker came first and has expired as the key's only version.

use cairn_types::VersionOrder;

use super::decision::order_in;
use super::delete::marker;
use super::draft::Draft;
use super::halt::Halt;
use super::key_edit::{KeyEdit, OldBody};
use super::share::Share;
use crate::command::{ArrivalTerms, KeyScope, SenderAccess};
use crate::keys::{Table, object_prefix, removal_key, version_key};
use crate::limits::EXPIRED_MARKER_SEARCH_MAX;
use crate::rows::{FeedEvent, LifecycleCause, RemovalRow, VersionRow, VersioningMode};
use crate::state::{ReadError, decode_row};

/// Removes lifecycle's marker if it would wrongly hide the version `arriving`. Call this before the version is added.
pub(super) fn uncover(
    draft: &mut Draft<'_>,
    share: &mut Share,
    edit: &mut KeyEdit,
    scope: &KeyScope,
    arriving: VersionOrder,
) -> Result<(), ReadError> {
    match lifecycle_marker(draft, edit, scope)? {
        Some(marker) if marker.expired_up_to < Some(arriving) && arriving < marker.order => {
            remove_marker(draft, share, edit, &marker)
        }
        Some(_) | None => Ok(()),
    }
}

/// Hides a version that has just arrived as the latest, if a newer delete marker of its key has expired.
pub(super) fn cover(
    draft: &mut Draft<'_>,
    share: &mut Share,
    edit: &mut KeyEdit,
    scope: &KeyScope,
    arrived: &VersionRow,
) -> Result<(), Halt> {
    let is_current = edit.head.as_ref().is_some_and(|head| head.latest == arrived.order && !head.is_marked());
    if share.row.removals == 0 || !is_current {
        return Ok(());
    }
    let start = object_prefix(Table::Removal, scope.bucket, &scope.key);
    let (state, end) = (draft.state, removal_key(scope.bucket, &scope.key, arrived.order));
    for row in state.scan(&start[..]..&end[..]).take(EXPIRED_MARKER_SEARCH_MAX) {
        let (key, value) = row?;
        let removal: RemovalRow = decode_row(&key, value)?;
        if removal.expired && removal.marker {
            return add_marker(draft, share, edit, scope, arrived, order_in(&key)?);
        }
    }
    Ok(())
}

/// Hides the version that the arriving removal of `removed` has made current, if that version has expired at its
/// source. The client there could not see the version, so it did not mean to bring the version back.
pub(super) fn keep_expired_hidden(
    draft: &mut Draft<'_>,
    share: &mut Share,
    edit: &mut KeyEdit,
    scope: &KeyScope,
    removed: VersionOrder,
) -> Result<(), Halt> {
    let Some(head) = edit.head.as_ref().filter(|head| head.latest < removed && !head.is_marked()) else {
        return Ok(());
    };
    let current: VersionRow = draft.required(&version_key(scope.bucket, &scope.key, head.latest))?;
    // A replica that clients could read after the expiration must return when a later write or delete is undone.
    if current.replica.as_ref().is_some_and(|replica| replica.expired_at_source && !replica.stayed_current) {
        add_marker(draft, share, edit, scope, &current, current.order)?;
    }
    Ok(())
}

/// Applies the removal of the delete marker `order`, if that marker has expired here. A client has brought the key
/// back, so [`cover`] must hide nothing in the marker's name.
pub(super) fn remove_expired_marker(
    draft: &mut Draft<'_>,
    share: &mut Share,
    terms: &ArrivalTerms,
    order: VersionOrder,
) -> Result<(), ReadError> {
    let (scope, sender) = (&terms.scope, &terms.sender.source);
    let key = removal_key(scope.bucket, &scope.key, order);
    let is_senders = |row: &RemovalRow| match &row.source {
        Some(source) => source == sender,
        None => terms.access != SenderAccess::Replicas,
    };
    let Some(row) = draft.get::<RemovalRow>(&key)?.filter(|row| row.expired && row.marker && is_senders(row)) else {
        return Ok(());
    };
    draft.put(key, &RemovalRow { expired: false, sent_by: Some(sender.clone()), ..row });
    let mut edit = KeyEdit::read(draft, scope, terms.versioning)?;
    if let Some(marker) = lifecycle_marker(draft, &edit, scope)?.filter(|marker| marker.expired_up_to == Some(order)) {
        remove_marker(draft, share, &mut edit, &marker)?;
        edit.store(draft, share)?;
    }
    Ok(())
}

/// Returns the key's latest version, if it is a delete marker that lifecycle has written.
fn lifecycle_marker(draft: &Draft<'_>, edit: &KeyEdit, scope: &KeyScope) -> Result<Option<VersionRow>, ReadError> {
    let Some(head) = edit.head.as_ref().filter(|head| head.is_marked()) else { return Ok(None) };
    let marker: VersionRow = draft.required(&version_key(scope.bucket, &scope.key, head.latest))?;
    Ok(marker.expired_up_to.is_some().then_some(marker))
}

fn add_marker(
    draft: &mut Draft<'_>,
    share: &mut Share,
    edit: &mut KeyEdit,
    scope: &KeyScope,
    current: &VersionRow,
    expired: VersionOrder,
) -> Result<(), Halt> {
    let mut marker = marker(draft, edit, scope, VersioningMode::Enabled, &current.meta.owner);
    marker.order.time = marker.order.time.max(expired.time.saturating_add(1));
    marker.expired_up_to = Some(expired);
    share.cause = Some(LifecycleCause::Expiration);
    edit.publish(draft, share, &mut marker, FeedEvent::Published, OldBody::Discard)?;
    share.cause = None;
    Ok(())
}

fn remove_marker(
    draft: &mut Draft<'_>,
    share: &mut Share,
    edit: &mut KeyEdit,
    marker: &VersionRow,
) -> Result<(), ReadError> {
    share.cause = Some(LifecycleCause::Expiration);
    edit.remove(draft, share, marker, OldBody::Discard)?;
    share.cause = None;
    Ok(())
}
