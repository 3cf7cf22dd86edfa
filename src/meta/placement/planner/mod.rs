//! Plans moves of places between disks, either to empty a disk or to even out the disks' fill levels.
//!
//! The planner only proposes moves. [`ClusterMap::move_places`](crate::ClusterMap::move_places) applies them to the
//! map. Planning again with the changed map finds nothing more to do.
//!
//! # Rules
//! A disk that receives a place is active, takes writes and has room. Its failure domain has no other fragment of the
//! group, not even an old copy that is still needed (P1 in docs/internals/invariants.md). A group fills at most
//! [`filling_max`](crate::PlacementGroup::filling_max) places at the same time. A place moves only to a disk with the
//! label of its group.

mod cover;
mod disks;
mod evacuate;
mod rebalance;

pub use evacuate::{AbandonedPlace, Evacuation, StuckPlace, StuckReason, evacuate};
pub use rebalance::rebalance;

use crate::limits::FILLED_MAX;

/// The load that a disk reports. The planner moves places only to disks that have reported.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskLoad {
    pub capacity_bytes: u64,
    /// Bytes that fragments take, including garbage that has not been deleted yet.
    pub used_bytes: u64,
    /// `false` for a disk that is full, has had a failed sync (fenced), or whose writes hang (stalled).
    pub takes_writes: bool,
}

impl DiskLoad {
    /// Returns how many more bytes the planner would move onto the disk.
    pub fn room_bytes(&self) -> u64 {
        let usable = (self.capacity_bytes as f64 * FILLED_MAX) as u64;
        if self.takes_writes { usable.saturating_sub(self.used_bytes) } else { 0 }
    }
}
