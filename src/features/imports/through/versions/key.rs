//! Lists the versions of one key as they will be when its plan is carried out. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use cairn_catalog::query::{ListedVersion, VersionPosition};
use cairn_catalog::rows::VersionRow;
use cairn_sources::Entry;
use cairn_types::{ObjectKey, VersionId, VersionOrder};

use crate::{Conflict, Fate, KeyPlan, KeySides, RowFate};

/// Says whether clients see the copies whose originals are gone.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Absent {
    Hidden,
    /// The migration is held.
    Shown,
}

/// Returns the versions, newest first. `describe` makes a row of the facts that the source's listing tells.
///
/// A version that is set aside or blocked is listed too. A read by id finds it, and a delete by id is refused. So an
/// erasure fails, and does not overlook the version.
pub(super) fn planned_versions(
    key: &ObjectKey,
    sides: &KeySides,
    plan: &KeyPlan,
    absent: Absent,
    describe: &dyn Fn(&Entry) -> VersionRow,
) -> Vec<ListedVersion> {
    let stays = |fate: RowFate| fate != RowFate::Replaced && (fate != RowFate::Remove || absent == Absent::Shown);
    let rows = sides.rows.iter().zip(&plan.rows).filter(|(_, fate)| stays(**fate));
    let mut versions: Vec<_> = rows.map(|(row, _)| listed_row(key, row)).collect();
    let stored_ids: BTreeSet<_> = versions.iter().map(|version| version.id().handle()).collect();
    let newest_stored = versions.first().map(|version| version.order);
    // The order of the nearest newer version.
    let mut ceiling = newest_stored.filter(|_| plan.is_claimed);
    // The version that a read finds if the key is unclaimed.
    let mut current = None;
    for (at, (entry, fate)) in sides.entries.iter().zip(&plan.entries).enumerate() {
        let order = match fate {
            Fate::Matched(row) => sides.rows[*row].order,
            Fate::Copy(placement) => {
                versions.push(placed(listed_row(key, &describe(entry)), placement.order, &placement.id));
                placement.order
            }
            Fate::Blocked | Fate::SetAside(_) => {
                let version = listed_row(key, &describe(entry));
                if stored_ids.contains(&version.id().handle()) {
                    continue;
                }
                let order = VersionOrder { index: (sides.entries.len() - at) as u64, ..version.order };
                let order = fit(order, ceiling, newest_stored);
                versions.push(ListedVersion { order, ..version });
                order
            }
            Fate::Overruled | Fate::LeftOut | Fate::Echo => continue,
        };
        ceiling = Some(ceiling.map_or(order, |ceiling| ceiling.min(order)));
        current.get_or_insert(order);
    }
    versions.sort_by_key(|version| Reverse(version.order));
    // A copy whose original is gone stays the latest version while clients see it.
    let is_edited =
        |(row, fate): &(&VersionRow, &RowFate)| **fate == RowFate::Blocked && row.has_tags_or_acl_of_client();
    let edited = sides.rows.iter().zip(&plan.rows).find(is_edited).map(|(row, _)| row.order);
    let latest = match plan.conflict {
        _ if plan.is_claimed => newest_stored,
        Some(Conflict::NoLatest) => None,
        _ if absent == Absent::Shown => current.max(newest_stored),
        _ => current.max(edited),
    };
    versions.iter_mut().for_each(|version| version.latest = Some(version.order) == latest);
    versions
}

/// Moves the time of a version without a copy below `ceiling`. The newest version has none, and moves above `floor`.
fn fit(order: VersionOrder, ceiling: Option<VersionOrder>, floor: Option<VersionOrder>) -> VersionOrder {
    let time = match (ceiling, floor) {
        (Some(ceiling), _) if order >= ceiling => ceiling.time.saturating_sub(1),
        (None, Some(floor)) if order <= floor => floor.time + 1,
        _ => order.time,
    };
    VersionOrder { time, ..order }
}

fn placed(version: ListedVersion, order: VersionOrder, id: &VersionId) -> ListedVersion {
    let foreign_id = if let VersionId::Foreign(id) = id { Some(id.clone()) } else { None };
    ListedVersion { order, null: *id == VersionId::Null, reserved_id: id.handle(), foreign_id, ..version }
}

pub(super) fn listed_row(key: &ObjectKey, row: &VersionRow) -> ListedVersion {
    ListedVersion {
        key: key.clone(),
        order: row.order,
        null: row.null,
        reserved_id: row.reserved_id,
        foreign_id: row.foreign_id.clone(),
        kind: row.kind,
        restore: row.restore().cloned().map(Box::new),
        facts: row.facts.clone(),
        class: row.meta.class,
        owner: row.meta.owner.clone(),
        ..ListedVersion::default()
    }
}

/// Returns the versions after a marker. As in a shard, a deleted id that tells no position begins the key again.
pub(super) fn after_marker(mut versions: Vec<ListedVersion>, marker: &VersionPosition) -> Vec<ListedVersion> {
    let named = versions.iter().find(|version| version.id().handle() == marker.order).map(|version| version.order);
    let spelled = marker.order.filter(|order| !order.is_reserved_id() && !order.is_foreign_handle());
    if let Some(passed) = named.or(spelled) {
        versions.retain(|version| version.order < passed);
    }
    versions
}
