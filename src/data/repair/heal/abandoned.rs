//! Decides when a disk no longer needs its abandoned places (see [`AbandonedPlace`]).
//!
//! The shards have counted no blob in such a place. But a gateway that has not heard of the drain yet may still publish
//! one. After `MAP_AGE_MAX`, every gateway knows about the drain or publishes nothing. Only later counts prove that the
//! place stays empty.

use std::collections::{BTreeMap, BTreeSet};

use cairn_placement::limits::MAP_AGE_MAX;
use cairn_placement::{AbandonedPlace, ClusterMap};
use cairn_runtime::Instant;
use cairn_types::planted::Bug;

/// Since when the stored map shows each abandoned place on a draining disk. The healer keeps this value from one plan
/// to the next. A new leader begins to wait again.
#[derive(Default)]
pub(super) struct Abandoned(BTreeMap<AbandonedPlace, Instant>);

impl Abandoned {
    /// Notes the abandoned places of a map that is stored by `now`.
    pub(super) fn note(&mut self, map: &ClusterMap, places: &[AbandonedPlace], now: Instant) {
        let draining = places.iter().filter(|place| map.is_draining(place.disk));
        self.0 = draining.map(|place| (*place, self.0.get(place).copied().unwrap_or(now))).collect();
    }

    /// Returns those of `places` that their disks no longer need. The shards were asked for their counts at `counted`.
    pub(super) fn released(
        &self,
        map: &ClusterMap,
        places: &[AbandonedPlace],
        counted: Instant,
    ) -> BTreeSet<AbandonedPlace> {
        let is_released = |place: &&AbandonedPlace| {
            let is_known = self.0.get(*place).is_some_and(|since| *since + MAP_AGE_MAX <= counted);
            is_known || !map.is_draining(place.disk) || Bug::StagedBlobsIgnored.is_planted()
        };
        places.iter().filter(is_released).copied().collect()
    }
}
