//! Tracks the places that a node has been told to fill, and their progress for the node's reports.

use std::collections::BTreeMap;

use cairn_erasure::BlobLayout;
use cairn_metadata::{FillReport, PlaceName, ReportCall, StuckBlob};
use cairn_runtime::Instant;
use cairn_types::BlobId;
use parking_lot::Mutex;

use super::group_lists::GroupBlob;
use crate::limits::FILL_RETRY;

/// Fragments that a disk still lacks in one place.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Left {
    pub(super) blobs: u64,
    /// Payload bytes of the fragments.
    pub(super) bytes: u64,
}

impl Left {
    pub(super) fn add(&mut self, blob: &GroupBlob) {
        self.blobs += 1;
        let layout = BlobLayout::new(blob.geometry, blob.blob_bytes);
        self.bytes += layout.map_or(0, |layout| layout.payload_len() as u64);
    }
}

/// Result of filling a place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Filled {
    /// The disk has all fragments of the place.
    Whole,
    /// Fragments may still be missing, because disks did not answer, or blobs cannot be rebuilt. The place is tried
    /// again.
    NotYet,
}

/// State of a place that the root's leader has told this node to fill.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Waiting,
    /// A task works on the place.
    Active,
    /// The last attempt left the place incomplete. The next attempt may begin at this time.
    Paused(Instant),
    /// The last attempt found no missing fragment. If the leader still lists the place at this time, the place is
    /// checked again, because it may have lost another fragment.
    Whole(Instant),
}

/// The list of places to fill. Shared by the filling tasks and the reporting task.
#[derive(Default)]
pub(super) struct Work(Mutex<Content>);

#[derive(Default)]
struct Content {
    /// The most endangered places first.
    order: Vec<PlaceName>,
    states: BTreeMap<PlaceName, State>,
    left: BTreeMap<PlaceName, Left>,
    /// Bytes rebuilt since the process started.
    rebuilt_bytes: u64,
    stuck: BTreeMap<BlobId, StuckBlob>,
}

impl Work {
    /// Replaces the list of places to fill. A place that is no longer listed is forgotten: it is either whole or
    /// assigned to another disk.
    pub(super) fn set_places(&self, places: Vec<PlaceName>) {
        let mut content = self.0.lock();
        let known = std::mem::take(&mut content.states);
        content.states = places.iter().map(|place| (*place, *known.get(place).unwrap_or(&State::Waiting))).collect();
        content.left.retain(|place, _| places.contains(place));
        if places.is_empty() {
            content.stuck.clear();
        }
        content.order = places;
    }

    /// Returns the most urgent place that nobody works on, and marks it as taken.
    pub(super) fn take(&self, now: Instant) -> Option<PlaceName> {
        let mut content = self.0.lock();
        let is_due = |place: &&PlaceName| match content.states.get(place) {
            Some(State::Waiting) => true,
            Some(State::Paused(until) | State::Whole(until)) => *until <= now,
            Some(State::Active) | None => false,
        };
        let place = content.order.iter().find(is_due).copied()?;
        content.states.insert(place, State::Active);
        Some(place)
    }

    /// Records how many fragments and bytes a place still lacks.
    pub(super) fn measured(&self, place: PlaceName, left: Left) {
        self.0.lock().left.insert(place, left);
    }

    /// Notes that a fragment was written and read back.
    pub(super) fn restored(&self, place: PlaceName, blob: BlobId, bytes: u64) {
        let mut content = self.0.lock();
        content.rebuilt_bytes += bytes;
        content.stuck.remove(&blob);
        if let Some(left) = content.left.get_mut(&place) {
            *left = Left { blobs: left.blobs.saturating_sub(1), bytes: left.bytes.saturating_sub(bytes) };
        }
    }

    /// Notes that a blob cannot be rebuilt now.
    pub(super) fn stuck(&self, blob: StuckBlob) {
        self.0.lock().stuck.insert(blob.blob, blob);
    }

    /// Ends the work on a place.
    pub(super) fn end(&self, place: PlaceName, filled: Filled, now: Instant) {
        let mut content = self.0.lock();
        let Some(state) = content.states.get_mut(&place) else { return };
        *state = match filled {
            Filled::Whole => State::Whole(now + FILL_RETRY),
            Filled::NotYet => State::Paused(now + FILL_RETRY),
        };
        if filled == Filled::Whole {
            content.left.remove(&place);
        }
    }

    /// Writes the state of all places into a report.
    pub(super) fn write_to(&self, report: &mut ReportCall) {
        let content = self.0.lock();
        let filling = content.left.iter().map(|(place, left)| FillReport {
            place: *place,
            left_blobs: left.blobs,
            left_bytes: left.bytes,
            ..FillReport::default()
        });
        report.filling = filling.collect();
        report.whole =
            content.order.iter().copied().filter(|place| matches!(content.states[place], State::Whole(_))).collect();
        report.rebuilt_bytes = content.rebuilt_bytes;
        report.stuck = content.stuck.values().cloned().collect();
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "any moment will do: nothing here waits")]
mod tests {
    use cairn_metadata::{PlaceName, ReportCall};
    use cairn_runtime::Instant;
    use cairn_types::{Epoch, GroupId};

    use super::{FILL_RETRY, Filled, Work};

    fn place(group: u32) -> PlaceName {
        PlaceName { group: GroupId(group), index: 2, since: Epoch(5) }
    }

    fn whole(work: &Work) -> Vec<PlaceName> {
        let mut report = ReportCall::default();
        work.write_to(&mut report);
        report.whole
    }

    #[test]
    fn the_most_endangered_place_comes_first_and_a_failed_one_waits() {
        let (work, now) = (Work::default(), Instant::now());
        work.set_places(vec![place(3), place(1)]);
        assert_eq!([work.take(now), work.take(now), work.take(now)], [Some(place(3)), Some(place(1)), None]);
        work.end(place(3), Filled::NotYet, now);
        work.end(place(1), Filled::Whole, now);
        assert_eq!(work.take(now), None);
        assert_eq!(work.take(now + FILL_RETRY), Some(place(3)));
        assert_eq!(whole(&work), [place(1)]);
    }

    #[test]
    fn a_whole_place_is_checked_again_if_the_leader_still_lists_it() {
        let (work, now) = (Work::default(), Instant::now());
        work.set_places(vec![place(1)]);
        assert_eq!(work.take(now), Some(place(1)));
        work.end(place(1), Filled::Whole, now);
        work.set_places(vec![place(1)]);
        assert_eq!(work.take(now), None, "the leader may not know yet that the place is whole");
        assert_eq!(work.take(now + FILL_RETRY), Some(place(1)), "a blob has lost its fragment meanwhile");
    }

    #[test]
    fn a_result_from_an_earlier_assignment_of_the_same_place_is_ignored() {
        let (work, now) = (Work::default(), Instant::now());
        work.set_places(vec![place(1)]);
        assert_eq!(work.take(now), Some(place(1)));
        let later = PlaceName { since: Epoch(6), ..place(1) };
        work.set_places(vec![later]);
        work.end(place(1), Filled::Whole, now);
        assert!(whole(&work).is_empty(), "the place was reassigned in epoch 6");
        assert_eq!(work.take(now), Some(later));
    }
}
