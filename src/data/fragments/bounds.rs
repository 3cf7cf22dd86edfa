//! Raises a disk's *bounds*. These are the lowest blob number that the disk accepts from each session (the session's
//! *floor*), and the lowest epoch that it accepts for each placement group. Each call returns only when the new bounds
//! are durable.

use cairn_types::{Epoch, GroupId, SessionId};

use crate::error::WriteError;
use crate::lead::Bounds;
use crate::limits::BOUNDS_ENTRIES_MAX;
use crate::store::FragmentStore;

/// The lowest blob number that a disk accepts from a session. A *sweep* is a search of the disk for orphans (fragments
/// that nothing references). The sweep sets this floor first, and the disk then refuses new fragments below it. So no
/// orphan below the floor can arrive after the sweep has begun.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SweptFloor {
    pub session: SessionId,
    /// The lowest blob number that is still accepted; `u64::MAX` for a fenced session.
    pub floor: u64,
}

impl FragmentStore {
    /// Makes the disk refuse every fragment whose blob number is below its session's floor, even after a restart. The
    /// disk may have accepted such fragments earlier. When this method returns, [`FragmentStore::list`] shows all of
    /// them. So a sweep that begins now misses none.
    ///
    /// If a session's id is below `horizon` and the disk stores no floor for the session, all its fragments are
    /// refused. This avoids storing a floor for every old session.
    pub async fn raise_floors(&self, horizon: SessionId, floors: &[SweptFloor]) -> Result<(), WriteError> {
        self.raise(|bounds| raise_floors(bounds, horizon, floors)).await
    }

    /// Sets the minimum epoch of each given group. Fragments with an older epoch are refused from now on, even after a
    /// restart.
    pub async fn raise_epochs(&self, epochs: &[(GroupId, Epoch)]) -> Result<(), WriteError> {
        self.raise(|bounds| {
            let before = bounds.epochs.clone();
            for (group, epoch) in epochs {
                let known = bounds.epochs.entry(*group).or_default();
                *known = (*known).max(*epoch);
            }
            bounds.epochs != before
        })
        .await
    }

    /// Returns the lowest blob number that the disk accepts from `session`.
    pub fn swept_floor(&self, session: SessionId) -> u64 {
        self.index.tables(|tables| {
            let bounds = &tables.bounds.bounds;
            let default_floor = if session < bounds.horizon { u64::MAX } else { 0 };
            bounds.floors.get(&session).copied().unwrap_or(default_floor)
        })
    }

    async fn raise(&self, change: impl FnOnce(&mut Bounds) -> bool) -> Result<(), WriteError> {
        let indexed = self.index.tables(|tables| tables.bounds.bounds.sequence);
        match self.pipeline.raise(indexed, change)? {
            Some(completion) => completion.await.unwrap_or(Err(WriteError::Closed)),
            None => Ok(()),
        }
    }
}

fn raise_floors(bounds: &mut Bounds, horizon: SessionId, floors: &[SweptFloor]) -> bool {
    let before = (bounds.horizon, bounds.floors.clone());
    bounds.horizon = bounds.horizon.max(horizon);
    for floor in floors {
        let known = bounds.floors.entry(floor.session).or_default();
        *known = (*known).max(floor.floor);
    }
    // For a session below the horizon, a missing floor means the same as a floor of `u64::MAX`. So remove such floors.
    let horizon = bounds.horizon;
    bounds.floors.retain(|session, floor| *session >= horizon || *floor < u64::MAX);
    debug_assert!(bounds.floors.len() <= BOUNDS_ENTRIES_MAX, "the root shard limits the number of sessions");
    before != (bounds.horizon, bounds.floors.clone())
}
