//! Moves the bytes of a version to a tier.
//!
//! # Invariants
//! The switch needs its intent, and the deletion of an object first ends the intent. So a mover that was given up
//! cannot make a version use a deleted object. The former bytes become garbage in the command that switches.

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::share::Share;
use super::tier_copy::{PlaceEdit, free_local_bytes, store_moved};
use super::{class_change, decision, tier_objects};
use crate::command::{AdoptTierObject, BeginTierMove, KeyScope, SwitchToTier, TierSwitch};
use crate::reply::Refusal;
use crate::rows::{BodyPlace, TierObjectRow, TierObjectState, TierPlace, VersionRow};
use crate::state::CatalogRead;

/// Notes the intent. The decision is checked here too, which saves an upload that the switch would refuse.
pub(super) fn begin<S: CatalogRead>(draft: &mut Draft<'_, S>, command: &BeginTierMove) -> Result<(), Halt> {
    let scope = &command.decision.scope;
    let share = Share::enter(draft, scope)?;
    let version = decision::require(draft, &share, &command.decision)?;
    if tier_objects::find(draft, &command.object)?.is_some() {
        return refuse(Refusal::IdTaken);
    }
    let row = TierObjectRow {
        object: command.object.clone(),
        state: TierObjectState::Intent,
        time: draft.now,
        bucket: scope.bucket,
        key: scope.key.clone(),
        order: version.order,
        session: draft.session,
        ..TierObjectRow::default()
    };
    Ok(tier_objects::replace(draft, &command.object, Some(row))?)
}

pub(super) fn switch<S: CatalogRead>(draft: &mut Draft<'_, S>, command: &SwitchToTier) -> Result<(), Halt> {
    let scope = &command.decision.scope;
    let share = Share::enter(draft, scope)?;
    let version = decision::require(draft, &share, &command.decision)?;
    let intent = tier_objects::find(draft, &command.switch.object)?.filter(|row| row.state == TierObjectState::Intent);
    if !intent.is_some_and(|row| row.bucket == scope.bucket && row.key == scope.key && row.order == version.order) {
        return refuse(Refusal::SourceChanged);
    }
    use_object(draft, share, scope, version, &command.switch)
}

pub(super) fn adopt<S: CatalogRead>(draft: &mut Draft<'_, S>, command: &AdoptTierObject) -> Result<(), Halt> {
    let PlaceEdit { share, version, .. } = PlaceEdit::read(draft, &command.scope, command.order)?;
    match tier_objects::find(draft, &command.switch.object)?.map(|row| row.state) {
        None | Some(TierObjectState::Intent | TierObjectState::Kept) => {
            use_object(draft, share, &command.scope, version, &command.switch)
        }
        Some(_) => refuse(Refusal::SourceChanged),
    }
}

fn use_object<S: CatalogRead>(
    draft: &mut Draft<'_, S>,
    mut share: Share,
    scope: &KeyScope,
    version: VersionRow,
    switch: &TierSwitch,
) -> Result<(), Halt> {
    let is_same_body = match (version.body.tier(), switch.from.tier()) {
        (Some(present), Some(read)) => present.object == read.object,
        _ => version.body == switch.from,
    };
    if !is_same_body {
        return refuse(Refusal::SourceChanged);
    }
    if !version.body.can_move_to_tier() || version.body.stored_length() != switch.object.length {
        return refuse(Refusal::OutOfBounds);
    }
    let (object, archive) = (switch.object.clone(), switch.archive);
    let place = match version.body.tier().filter(|place| archive && place.restore.is_some()) {
        // A restore survives the move from one archive to another.
        Some(place) => TierPlace { object, recalled: false, ..place.clone() },
        None => {
            free_local_bytes(draft, scope, &version)?;
            TierPlace { object, archive, upload: version.body.upload().cloned(), ..TierPlace::default() }
        }
    };
    if let Some(former) = version.body.tier() {
        tier_objects::mark_unused(draft, &former.object)?;
    }
    tier_objects::mark_used(draft, &place, scope.bucket, &scope.key, version.order)?;
    let moved = VersionRow { body: BodyPlace::Tier(Box::new(place)), ..version.clone() };
    if moved.meta.class == switch.class {
        store_moved(draft, &mut share, scope, &version, &moved)?;
    } else {
        share.subtract(&version)?;
        share.add(&moved);
        class_change::store(draft, &mut share, scope, moved, switch.class)?;
    }
    share.store(draft)?;
    Ok(())
}
