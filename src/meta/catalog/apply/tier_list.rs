//! Changes the root shard's list of tiers.

use cairn_types::record::Record;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::check_name;
use crate::command::{DeleteTier, NoteTierScrub, PutTier, StampTier};
use crate::keys::tiers_key;
use crate::limits::{TIER_ROW_BYTES_MAX, TIER_STAMPS_MAX, TIERS_MAX};
use crate::reply::Refusal;
use crate::rows::{TierList, TierStamp, TierState};

pub(super) fn put(draft: &mut Draft<'_>, command: &PutTier) -> Result<u64, Halt> {
    check_name(&[&command.tier.name])?;
    let mut list = next_list(draft, command.list_version)?;
    list.tiers.retain(|tier| tier.name != command.tier.name);
    if list.tiers.len() >= TIERS_MAX || command.tier.encode().len() > TIER_ROW_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    let place = list.tiers.partition_point(|tier| tier.name < command.tier.name);
    list.tiers.insert(place, command.tier.clone());
    draft.put(tiers_key(), &list);
    Ok(list.version)
}

pub(super) fn delete(draft: &mut Draft<'_>, command: &DeleteTier) -> Result<(), Halt> {
    let mut list = next_list(draft, command.list_version)?;
    let Some(tier) = list.find(&command.name) else { return refuse(Refusal::NoSuchEntity) };
    if tier.state != TierState::Closed {
        return refuse(Refusal::EntityInUse);
    }
    list.tiers.retain(|tier| tier.name != command.name);
    list.scrubs.retain(|scrub| scrub.tier != command.name);
    draft.put(tiers_key(), &list);
    Ok(())
}

pub(super) fn note_scrub(draft: &mut Draft<'_>, command: &NoteTierScrub) -> Result<(), Halt> {
    let mut list: TierList = draft.get(&tiers_key())?.unwrap_or_default();
    if list.find(&command.scrub.tier).is_none() {
        return refuse(Refusal::NoSuchEntity);
    }
    if command.scrub.encode().len() > TIER_ROW_BYTES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    list.scrubs.retain(|scrub| scrub.tier != command.scrub.tier);
    list.scrubs.push(command.scrub.clone());
    draft.put(tiers_key(), &list);
    Ok(())
}

pub(super) fn stamp(draft: &mut Draft<'_>, command: &StampTier) -> Result<(), Halt> {
    let mut list: TierList = draft.get(&tiers_key())?.unwrap_or_default();
    if list.find(&command.name).is_none() {
        return refuse(Refusal::NoSuchEntity);
    }
    if ![command.before, Some(command.after)].contains(&list.stamp_of(&command.name)) {
        return refuse(Refusal::SourceChanged);
    }
    list.stamps.retain(|entry| entry.tier != command.name);
    if list.stamps.len() >= TIER_STAMPS_MAX
        && let Some(removed) = list.stamps.iter().position(|entry| list.find(&entry.tier).is_none())
    {
        list.stamps.remove(removed);
    }
    list.stamps.push(TierStamp { tier: command.name.clone(), stamp: command.after, ..TierStamp::default() });
    draft.put(tiers_key(), &list);
    Ok(())
}

/// Returns the list with its next version. Refuses unless its present version is `expected`.
fn next_list(draft: &Draft<'_>, expected: u64) -> Result<TierList, Halt> {
    let list: TierList = draft.get(&tiers_key())?.unwrap_or_default();
    if list.version != expected {
        return refuse(Refusal::VersionDiffers(list.version));
    }
    Ok(TierList { version: expected + 1, ..list })
}
