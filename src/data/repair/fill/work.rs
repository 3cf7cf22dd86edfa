//! Tracks the places that a node has been told to fill, and their progress for the node's reports.

use std::collections::{BTreeMap, BTreeSet};

use cairn_erasure::BlobLayout;
use cairn_metadata::limits::STUCK_BLOBS_MAX;
use cairn_metadata::{FillReport, PlaceName, ReportCall, StuckBlob};
use cairn_runtime::Instant;
use parking_lot::Mutex;

use super::group_lists::GroupBlob;
use crate::limits::{FILL_RETRY, FILLS_AT_ONCE, RETRIES_AT_ONCE};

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
    /// Fragments may still be missing, for example because disks did not answer. The place is tried again.
    NotYet,
    /// The disk lacks only fragments that cannot be rebuilt, because their blobs have too few fragments left. The place
    /// is tried again.
    OnlyLostBlobsLeft,
    /// The attempt was stopped in favour of more endangered places, or its map was outdated. The place goes back into
    /// the queue.
    Interrupted,
}

/// State of a place that the root shard's leader has told this node to fill.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Waiting,
    /// A task works on the place.
    Active,
    /// A task is trying the place again, and has not restored a fragment in this attempt. The first restored fragment
    /// changes the state to `Active`.
    Retrying,
    /// The last attempt ended with [`Filled::NotYet`]. The next one begins at this time.
    Paused(Instant),
    /// The last attempt found no missing fragment. The variant holds the time of the next check. That check happens if
    /// the leader still lists the place, because the place may have lost another fragment.
    Whole(Instant),
}

/// The list of places to fill. Shared by the filling tasks and the reporting task.
#[derive(Default)]
pub(super) struct Work(Mutex<Content>);

#[derive(Default)]
struct Content {
    /// The places to fill, the most endangered first.
    order: Vec<PlaceName>,
    states: BTreeMap<PlaceName, State>,
    left: BTreeMap<PlaceName, Left>,
    /// Places whose last attempt ended with [`Filled::OnlyLostBlobsLeft`].
    only_lost: BTreeSet<PlaceName>,
    /// Number of attempts in a row that ended with [`Filled::Whole`].
    times_whole: BTreeMap<PlaceName, u64>,
    /// Bytes rebuilt since the process started.
    rebuilt_bytes: u64,
    /// For each place, the blobs that could not be rebuilt in the last attempt. All lists together have at most
    /// [`STUCK_BLOBS_MAX`] blobs.
    stuck: BTreeMap<PlaceName, Vec<StuckBlob>>,
}

impl Content {
    fn count(&self, wanted: State) -> usize {
        self.states.values().filter(|state| **state == wanted).count()
    }

    fn room_for_stuck(&self, place: PlaceName) -> usize {
        let others = self.stuck.iter().filter(|(other, _)| **other != place);
        STUCK_BLOBS_MAX - others.map(|(_, blobs)| blobs.len()).sum::<usize>()
    }
}

impl Work {
    /// Replaces the list of places to fill. A place that is no longer listed is forgotten: it is either whole or
    /// assigned to another disk.
    pub(super) fn set_places(&self, places: Vec<PlaceName>) {
        let mut content = self.0.lock();
        let known = std::mem::take(&mut content.states);
        content.states = places.iter().map(|place| (*place, *known.get(place).unwrap_or(&State::Waiting))).collect();
        content.left.retain(|place, _| places.contains(place));
        content.stuck.retain(|place, _| places.contains(place));
        content.times_whole.retain(|place, _| places.contains(place));
        content.only_lost.retain(|place| places.contains(place));
        content.order = places;
    }

    /// Returns the most urgent place that is due and has no task yet. Marks that place as taken. As long as some places
    /// wait for their first attempt, at most `RETRIES_AT_ONCE` tasks retry other places.
    pub(super) fn take(&self, now: Instant) -> Option<PlaceName> {
        let mut content = self.0.lock();
        let may_retry = content.count(State::Retrying) < RETRIES_AT_ONCE || content.count(State::Waiting) == 0;
        let is_due = |place: &&PlaceName| match content.states.get(place) {
            Some(State::Waiting) => true,
            Some(State::Paused(until) | State::Whole(until)) => may_retry && *until <= now,
            Some(State::Active | State::Retrying) | None => false,
        };
        let place = content.order.iter().find(is_due).copied()?;
        let state = if content.states[&place] == State::Waiting { State::Active } else { State::Retrying };
        content.states.insert(place, state);
        Some(place)
    }

    /// Returns whether the task that fills `place` should stop. The task should stop if it is needed for a more
    /// endangered place, or if `place` has been assigned to another disk.
    pub(super) fn must_give_way(&self, place: PlaceName, now: Instant) -> bool {
        let content = self.0.lock();
        // Pretend to hand out all `FILLS_AT_ONCE` tasks again, the most endangered place first, and see whether `place`
        // gets one. A place that is due for a retry gets a task only if the number of retries stays within
        // `RETRIES_AT_ONCE`.
        let mut free_retries = content.count(State::Retrying)..RETRIES_AT_ONCE;
        let has_work = |other: &&PlaceName| match content.states[*other] {
            State::Waiting | State::Active | State::Retrying => true,
            State::Paused(until) | State::Whole(until) => until <= now && free_retries.next().is_some(),
        };
        !content.order.iter().filter(has_work).take(FILLS_AT_ONCE).any(|other| *other == place)
    }

    /// Records the number and size of the fragments that a place lacks.
    pub(super) fn measured(&self, place: PlaceName, left: Left) {
        self.0.lock().left.insert(place, left);
    }

    /// Notes that a fragment was written and read back.
    pub(super) fn restored(&self, place: PlaceName, bytes: u64) {
        let mut content = self.0.lock();
        content.rebuilt_bytes += bytes;
        if let Some(state @ State::Retrying) = content.states.get_mut(&place) {
            *state = State::Active;
        }
        if let Some(left) = content.left.get_mut(&place) {
            *left = Left { blobs: left.blobs.saturating_sub(1), bytes: left.bytes.saturating_sub(bytes) };
        }
    }

    /// Returns how many stuck blobs (blobs that cannot be rebuilt) of `place` fit into a report.
    pub(super) fn room_for_stuck(&self, place: PlaceName) -> usize {
        self.0.lock().room_for_stuck(place)
    }

    /// Sets the list of blobs in `place` that cannot be rebuilt. Keeps only as many as fit into a report.
    pub(super) fn set_stuck(&self, place: PlaceName, mut blobs: Vec<StuckBlob>) {
        let mut content = self.0.lock();
        blobs.truncate(content.room_for_stuck(place));
        content.stuck.insert(place, blobs);
    }

    /// Ends the work on a place.
    pub(super) fn end(&self, place: PlaceName, filled: Filled, now: Instant) {
        let mut content = self.0.lock();
        let Some(state) = content.states.get_mut(&place) else { return };
        *state = match filled {
            Filled::Whole => State::Whole(now + FILL_RETRY),
            Filled::Interrupted => State::Waiting,
            Filled::NotYet | Filled::OnlyLostBlobsLeft => State::Paused(now + FILL_RETRY),
        };
        if filled == Filled::OnlyLostBlobsLeft {
            content.only_lost.insert(place);
        } else {
            content.only_lost.remove(&place);
        }
        if filled == Filled::Whole {
            content.left.remove(&place);
            *content.times_whole.entry(place).or_default() += 1;
        } else {
            content.times_whole.remove(&place);
        }
    }

    /// Returns the places in which more work changes nothing. Either the fragments that the place still lacks cannot be
    /// rebuilt, or two attempts in a row found the place whole. One such attempt is not enough. After a disk returns,
    /// gateways still avoid it for a moment, so the disk can miss the fragments of new blobs.
    pub(super) fn exhausted_places(&self) -> BTreeSet<PlaceName> {
        let content = self.0.lock();
        let stuck = content.only_lost.iter().copied();
        let whole = content.times_whole.iter().filter(|(_, times)| **times >= 2).map(|(place, _)| *place);
        stuck.chain(whole).filter(|place| content.states.get(place) != Some(&State::Active)).collect()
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
        report.stuck = content.stuck.values().flatten().cloned().collect();
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "any moment will do: nothing here waits")]
mod tests {
    use cairn_metadata::{PlaceName, ReportCall};
    use cairn_runtime::Instant;
    use cairn_types::{Epoch, GroupId};

    use super::{FILL_RETRY, Filled, STUCK_BLOBS_MAX, StuckBlob, Work};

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
    fn places_that_fail_again_and_again_leave_tasks_for_the_others() {
        let (work, now) = (Work::default(), Instant::now());
        work.set_places((1..=6).map(place).collect());
        (1..=4).for_each(|group| work.end(place(group), Filled::NotYet, now));
        let taken: Vec<_> = std::iter::from_fn(|| work.take(now + FILL_RETRY)).collect();
        assert_eq!(taken, [1, 2, 5, 6, 3, 4].map(place));
    }

    #[test]
    fn the_least_endangered_place_gives_way_to_a_more_endangered_one() {
        let (work, now) = (Work::default(), Instant::now());
        work.set_places((1..=4).map(place).collect());
        while work.take(now).is_some() {}
        work.set_places([9, 1, 2, 3, 4].map(place).into());
        assert_eq!([1, 2, 3, 4].map(|group| work.must_give_way(place(group), now)), [false, false, false, true]);
        work.end(place(4), Filled::Interrupted, now);
        assert_eq!([work.take(now), work.take(now)], [Some(place(9)), Some(place(4))]);
    }

    #[test]
    fn stuck_blobs_are_bounded_and_forgotten_with_their_place() {
        let (work, mut report) = (Work::default(), ReportCall::default());
        (1..=3).for_each(|group| work.set_stuck(place(group), vec![StuckBlob::default(); STUCK_BLOBS_MAX - 1]));
        work.write_to(&mut report);
        assert_eq!(report.stuck.len(), STUCK_BLOBS_MAX);
        work.set_places(vec![place(2)]);
        work.write_to(&mut report);
        assert_eq!(report.stuck.len(), 1);
    }

    #[test]
    fn a_place_is_exhausted_while_attempts_restore_nothing() {
        let (work, now) = (Work::default(), Instant::now());
        work.set_places(vec![place(1), place(2)]);
        work.set_stuck(place(1), vec![StuckBlob::default()]);
        work.end(place(1), Filled::NotYet, now);
        assert!(work.exhausted_places().is_empty(), "the other disks were only busy");
        // The place must count as exhausted even if the report has no room to list its stuck blobs.
        work.set_stuck(place(1), Vec::new());
        work.end(place(1), Filled::OnlyLostBlobsLeft, now);
        work.end(place(2), Filled::Whole, now);
        assert_eq!(work.exhausted_places(), [place(1)].into());
        work.end(place(2), Filled::Whole, now);
        work.restored(work.take(now + FILL_RETRY).unwrap(), 1);
        assert_eq!(work.exhausted_places(), [place(2)].into());
    }

    #[test]
    fn a_whole_place_that_is_named_again_is_checked_again() {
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

    #[test]
    fn an_endangered_place_interrupts_others_when_its_pause_is_over() {
        let (work, start) = (Work::default(), Instant::now());
        work.set_places((1..=5).map(place).collect());
        (2..=5).for_each(|group| work.end(place(group), Filled::NotYet, start));
        let now = start + FILL_RETRY;
        work.end(place(1), Filled::NotYet, now);
        while let Some(taken) = work.take(now) {
            work.restored(taken, 1);
        }
        let giving_way = |now| [2, 3, 4, 5].map(|group| work.must_give_way(place(group), now));
        assert_eq!(giving_way(now), [false; 4]);
        assert_eq!(giving_way(now + FILL_RETRY), [false, false, false, true]);
        work.end(place(5), Filled::Interrupted, now + FILL_RETRY);
        assert_eq!(work.take(now + FILL_RETRY), Some(place(1)));
    }
}
