//! Chooses the `VersionOrder` of each copy.
//!
//! The time is the source's. Each millisecond has about 2^30 *slots*, which keep the source's order among equal times.
//! The index is 2^56 + slot * 2^32 + a hash of the entry. So it lies above every Raft index, and below the handles of
//! ids. The same listing gives the same orders, so a restart finds the parts of a large version again.

use std::cmp::Ordering;

use cairn_catalog::limits::IMPORT_AHEAD_MAX_MS;
use cairn_sources::{Entry, ObjectHead};
use cairn_types::record::Record;
use cairn_types::{Digest128, RegionNumber, UnixMillis, VersionId, VersionOrder};

use super::identity::{source_version, substitute};
use super::{Fate, Placement, Planner};
use crate::error::IN_THE_FUTURE;

const INDEX_MIN: u64 = 1 << 56;
const SLOTS: u128 = ((1 << 62) - INDEX_MIN as u128) >> 32;
/// Slots between neighbours. The rest stays free for versions that show up later.
const STEP: u128 = 1_024;

const _: () = assert!(cairn_remotes::limits::KEY_VERSIONS_MAX as u128 * STEP < SLOTS / 2);

/// An entry that has a copy, or gets one.
#[derive(Default)]
struct Link {
    entry: usize,
    /// The order of an existing copy.
    fixed: Option<VersionOrder>,
    time: u64,
    /// The number of older links with the same time.
    rank: u128,
    /// The nearest older copy that exists.
    floor: Option<VersionOrder>,
    /// The number of new copies between `floor` and this one.
    below: u128,
}

impl Planner<'_> {
    /// Places the copies from the newest down, each below the one before, and all below the versions of clients.
    pub(super) fn place_copies(&mut self) {
        let region = self.rules.region;
        let mut ceiling = self.sides.rows.iter().rfind(|row| !self.rules.owns(row)).map(|row| row.order);
        for link in self.chain(ceiling) {
            let replaced = self.replaced_by(link.entry).filter(|_| ceiling.is_none());
            let fate = &mut self.plan.entries[link.entry];
            let Fate::Copy(new) = fate else {
                ceiling = ceiling.into_iter().chain(link.fixed).min();
                continue;
            };
            let hash = hash_of(&self.sides.entries[link.entry]);
            let free = link.free_position(ceiling, region).map(|position| order_at(position, region, hash));
            let order = match new.id {
                // An id that a Cairn has chosen is the order itself.
                VersionId::Ordered(own) if !own.is_reserved_id() => {
                    if link.floor < Some(own) && ceiling.is_none_or(|ceiling| own < ceiling) {
                        Some(own)
                    } else {
                        new.id = substitute(&new.id);
                        free
                    }
                }
                _ => free,
            };
            match order {
                None => *fate = Fate::SetAside("the source has changed the order of the key's versions".to_owned()),
                Some(order) if order.time > self.rules.now.0 + IMPORT_AHEAD_MAX_MS => {
                    *fate = Fate::SetAside(IN_THE_FUTURE.to_owned())
                }
                Some(order) => (new.order, new.floor, ceiling) = (order, replaced, Some(order)),
            }
        }
    }

    /// Returns the links, newest first. A time that contradicts this order is lowered.
    fn chain(&self, ceiling: Option<VersionOrder>) -> Vec<Link> {
        let mut time = ceiling.map_or(u64::MAX, |ceiling| ceiling.time.saturating_sub(1));
        let mut chain = Vec::new();
        for (entry, fate) in self.plan.entries.iter().enumerate() {
            let (order, exists) = match fate {
                Fate::Matched(row) if self.rules.owns(&self.sides.rows[*row]) => (self.sides.rows[*row].order, true),
                Fate::Copy(new) => (new.order, false),
                _ => continue,
            };
            time = time.min(order.time);
            chain.push(Link { entry, fixed: exists.then_some(order), time, ..Link::default() });
        }
        for older in (1..chain.len()).rev() {
            let Link { fixed, time, rank, floor, below, .. } = chain[older];
            let link = &mut chain[older - 1];
            link.rank = if link.time == time { rank + 1 } else { 0 };
            (link.floor, link.below) = if fixed.is_some() { (fixed, 0) } else { (floor, below + 1) };
        }
        if let (Some(latest), None) = (chain.first_mut(), ceiling) {
            latest.floor = latest.floor.max(self.replaced_by(latest.entry));
        }
        chain
    }

    /// Returns the null version that a copy replaces here, but that a replica keeps. There, the higher order wins.
    fn replaced_by(&self, entry: usize) -> Option<VersionOrder> {
        let is_null = matches!(&self.plan.entries[entry], Fate::Copy(new) if new.id == VersionId::Null);
        if !is_null || !self.rules.is_versioned {
            return None;
        }
        self.sides.rows.iter().find(|row| row.null).map(|row| row.order)
    }
}

impl Link {
    /// Returns the position that is nearest to the link's time and rank, and that leaves room for the links below.
    fn free_position(&self, ceiling: Option<VersionOrder>, region: RegionNumber) -> Option<u128> {
        let low = self.floor.map_or(0, |order| position_of(order, region));
        let high = ceiling.map_or(u128::MAX, |order| position_of(order, region));
        let step = STEP.min(high.checked_sub(low)? / (self.below + 2));
        let wanted = u128::from(self.time) * SLOTS + SLOTS / 2 + self.rank * STEP;
        (step > 0).then(|| wanted.clamp(low + (self.below + 1) * step, high - step))
    }
}

impl Placement {
    /// Dates the only version of a key by the source's answer, because the listing has told nothing about it.
    pub(crate) fn date_by(&mut self, head: &ObjectHead, time: UnixMillis) {
        self.order.time = time.0.max(self.floor.map_or(0, |floor| floor.time + 1));
        self.order.index ^= u64::from(Digest128::of(head.size.unwrap_or(0), head.etag.as_bytes()).0 as u32);
    }

    /// Puts a copy from an origin above the deleted copies with the same time, whose orders a replica remembers.
    pub(crate) fn rank_by(&mut self, fetched: UnixMillis) {
        self.order.index = (self.order.index & !u64::from(u32::MAX)) + fetched.0;
        self.is_ranked_by_fetch = true;
    }
}

/// Counts the slots since 1970. A higher position always means a higher order.
fn position_of(order: VersionOrder, region: RegionNumber) -> u128 {
    let slot = match order.region.cmp(&region) {
        Ordering::Less => 0,
        Ordering::Equal => u128::from(order.index.saturating_sub(INDEX_MIN) >> 32),
        Ordering::Greater => SLOTS,
    };
    u128::from(order.time) * SLOTS + slot.min(SLOTS - 1)
}

fn order_at(position: u128, region: RegionNumber, hash: u32) -> VersionOrder {
    let index = INDEX_MIN + (((position % SLOTS) as u64) << 32) + u64::from(hash);
    VersionOrder { time: (position / SLOTS) as u64, region, index }
}

/// Returns an order with the time `time`, for a version that needs no place between others.
pub(super) fn order_of(entry: &Entry, time: u64, region: RegionNumber) -> VersionOrder {
    order_at(u128::from(time) * SLOTS + SLOTS / 2, region, hash_of(entry))
}

fn hash_of(entry: &Entry) -> u32 {
    let md5 = entry.md5.map(|md5| md5.0).unwrap_or_default();
    Digest128::of(entry.size.unwrap_or(0), &[&source_version(entry).encode()[..], &md5].concat()).0 as u32
}
