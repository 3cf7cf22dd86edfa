//! Decides which time a member of a shard trusts. This file is pure; `trusted_time.rs` feeds it.
//!
//! The member carries an *expected* time forward with the boot clock, which nobody can set. A wall clock that is over
//! an hour ahead of the expected time is in doubt, and the expected time is used instead. A wall clock that is behind
//! deletes nothing early. The expected time does not follow it, so the clock's return is no jump. A wall clock that is
//! over a week behind is in doubt too, and the expected time dates new versions.

use std::time::Duration;

use cairn_catalog::limits::CLOCK_JUMP_MS;
use cairn_catalog::rows::ClockRow;
use cairn_types::UnixMillis;
use cairn_types::planted::Bug;

use crate::limits::{
    CLOCK_DOUBT_WAIT, CLOCK_FOLLOWS_ONE_IN, CLOCK_JUMP_LARGE, CLOCK_NOTE_INTERVAL, CLOCK_NOTE_POSTPONED_MAX,
    CLOCK_NOTE_STEP, DOWNTIME_TRUSTED_MAX,
};

const JUMP: i128 = CLOCK_JUMP_MS as i128;

/// The clocks of a machine at one moment.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub(super) wall: UnixMillis,
    /// Milliseconds on the boot clock.
    pub(super) since_boot: u64,
    /// Milliseconds that the member has run. Sleep does not count.
    pub(super) running: u64,
}

pub(super) struct ClockWatch {
    last: Reading,
    /// The comparison at the last reading.
    present: ClockRow,
    /// The shard's row, as far as this member knows.
    stored: Option<ClockRow>,
    /// `false` from a start until the clock first shows a plausible time. The expected time lacks the downtime so long.
    knows_downtime: bool,
}

impl ClockWatch {
    /// Begins without a stored time, and so trusts the clock.
    pub(super) fn new(reading: Reading) -> Self {
        Self { last: reading, present: ClockRow::agreeing(reading.wall), stored: None, knows_downtime: true }
    }

    pub(super) fn present(&self) -> &ClockRow {
        &self.present
    }

    pub(super) fn stored(&self) -> Option<&ClockRow> {
        self.stored.as_ref()
    }

    /// Compares the clocks anew.
    pub(super) fn look(&mut self, reading: Reading) {
        let passed = reading.since_boot.saturating_sub(self.last.since_boot);
        let lead_before = lead(&self.present);
        let row = &mut self.present;
        row.expected.0 = row.expected.0.saturating_add(passed);
        row.wall = reading.wall;
        row.waited_millis += reading.running.saturating_sub(self.last.running);
        if (lead(row) - lead_before).abs() > JUMP {
            row.waited_millis = 0;
        }
        if lead(row).abs() <= JUMP {
            let step = passed / CLOCK_FOLLOWS_ONE_IN;
            row.expected.0 = row.wall.0.clamp(row.expected.0.saturating_sub(step), row.expected.0.saturating_add(step));
        }
        self.last = reading;
        self.judge();
    }

    /// Trusts a clock that has differed for a day, if the difference is small or a time server vouches for the clock.
    /// This also lowers an expected time that was wrong from the beginning.
    pub(super) fn end_long_doubt(&mut self, is_synchronised: impl FnOnce() -> bool) {
        let has_waited = Duration::from_millis(self.present.waited_millis) >= CLOCK_DOUBT_WAIT;
        if has_waited && (lead(&self.present).abs() < millis(CLOCK_JUMP_LARGE) || is_synchronised()) {
            self.trust();
        }
    }

    /// Takes in the shard's row. A changed row comes from before the start, from another leader, or from an operator.
    pub(super) fn learn(&mut self, row: &ClockRow) {
        if self.stored.as_ref() == Some(row) {
            return;
        }
        let wall = self.present.wall;
        let gap = i128::from(wall.0) - i128::from(row.wall.0);
        let shares_doubt = row.skipped().is_some() && gap >= -JUMP;
        if shares_doubt && gap <= millis(DOWNTIME_TRUSTED_MAX) {
            let expected = UnixMillis(row.expected.0 + wall.0.saturating_sub(row.wall.0));
            self.present = ClockRow { expected, wall, ..row.clone() };
            self.knows_downtime = true;
        } else if shares_doubt || self.stored.is_none() || !self.knows_downtime {
            // A follower with a wrong clock comes here for every row, and so never ends its doubt by waiting.
            self.present = ClockRow { expected: row.expected, wall, ..ClockRow::default() };
            self.knows_downtime = false;
        } else if self.present.is_behind() && row.expected.0.abs_diff(wall.0) <= CLOCK_JUMP_MS {
            // An operator or another leader confirms this clock, so the expected time was wrong.
            self.trust();
        } else {
            self.present.expected = self.present.expected.max(row.expected);
        }
        self.stored = Some(row.clone());
        self.judge();
    }

    /// Returns the row that a leader must store now, if any.
    pub(super) fn due_note(&self) -> Option<ClockRow> {
        let present = &self.present;
        let is_outdated = |stored: &ClockRow| {
            Duration::from_millis(present.expected.0.abs_diff(stored.expected.0)) >= CLOCK_NOTE_INTERVAL
                || (lead(present) - lead(stored)).abs() >= millis(CLOCK_NOTE_STEP)
                || present.skipped().is_some() != stored.skipped().is_some()
        };
        self.stored.as_ref().is_none_or(is_outdated).then(|| present.clone())
    }

    /// Returns whether a note would only say that some time has passed. To the next start, the lack of such a note
    /// looks like a longer downtime, which can only add to its doubts.
    pub(super) fn is_note_routine(&self) -> bool {
        let present = &self.present;
        self.stored.as_ref().is_some_and(|stored| {
            Duration::from_millis(present.expected.0.abs_diff(stored.expected.0)) < CLOCK_NOTE_POSTPONED_MAX
                && (lead(present) - lead(stored)).abs() < millis(CLOCK_NOTE_STEP)
                && lead(present).abs().max(lead(stored).abs()) <= JUMP
        })
    }

    /// Notes that this member has stored `row` itself, so there is nothing to learn from it.
    pub(super) fn noted(&mut self, row: ClockRow) {
        self.stored = Some(row);
    }

    fn judge(&mut self) {
        let lead = lead(&self.present);
        let is_downtime = !self.knows_downtime && (-JUMP..=millis(DOWNTIME_TRUSTED_MAX)).contains(&lead);
        if is_downtime || Bug::ClockJumpTrusted.is_planted() {
            self.trust();
        } else if lead.abs() <= JUMP {
            self.present.waited_millis = 0;
        }
    }

    fn trust(&mut self) {
        self.present = ClockRow::agreeing(self.present.wall);
        self.knows_downtime = true;
    }
}

/// Returns by how many milliseconds the wall clock is ahead of the expected time. It is negative for a clock behind.
fn lead(row: &ClockRow) -> i128 {
    i128::from(row.wall.0) - i128::from(row.expected.0)
}

fn millis(duration: Duration) -> i128 {
    i128::try_from(duration.as_millis()).expect("the limits are small")
}

#[cfg(test)]
mod tests {
    use super::{ClockRow, ClockWatch, Reading, UnixMillis};

    const MINUTE: u64 = 60_000;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;
    const TODAY: u64 = 20_000 * DAY;

    struct Machine(ClockWatch);

    impl Machine {
        fn start(wall: u64, stored: Option<&ClockRow>) -> Self {
            let mut watch = ClockWatch::new(Reading { wall: UnixMillis(wall), since_boot: 0, running: 0 });
            stored.inspect(|row| watch.learn(row));
            Self(watch)
        }

        fn with_stored_today(wall: u64) -> Self {
            Self::start(wall, Some(&ClockRow::agreeing(UnixMillis(TODAY))))
        }

        fn wall(&self) -> u64 {
            self.0.last.wall.0
        }

        fn set(&mut self, wall: u64) {
            self.0.look(Reading { wall: UnixMillis(wall), ..self.0.last });
        }

        fn sleep(&mut self, time: u64) {
            let last = self.0.last;
            self.0.look(Reading { wall: UnixMillis(last.wall.0 + time), since_boot: last.since_boot + time, ..last });
        }

        fn run(&mut self, time: u64, is_synchronised: bool) {
            self.sleep(time);
            self.0.look(Reading { running: self.0.last.running + time, ..self.0.last });
            self.0.end_long_doubt(|| is_synchronised);
        }

        fn skipped(&self) -> u64 {
            self.wall() - self.0.present.trusted(self.0.last.wall).0
        }
    }

    #[test]
    fn the_trusted_time_runs_on_after_a_jump_until_the_clock_returns() {
        let mut machine = Machine::with_stored_today(TODAY);
        machine.set(TODAY + 700 * DAY);
        machine.run(5 * HOUR, false);
        assert_eq!(machine.0.present.trusted(UnixMillis(machine.wall())), UnixMillis(TODAY + 5 * HOUR));
        machine.set(TODAY + 5 * HOUR);
        assert_eq!(machine.skipped(), 0);
    }

    #[test]
    fn sleep_is_no_jump_and_does_not_end_a_doubt() {
        let mut machine = Machine::with_stored_today(TODAY);
        machine.sleep(90 * DAY);
        assert_eq!(machine.skipped(), 0);
        machine.set(machine.wall() + 2 * HOUR);
        machine.sleep(90 * DAY);
        machine.run(MINUTE, true);
        assert_eq!(machine.skipped(), 2 * HOUR);
    }

    #[test]
    fn quick_small_steps_add_up_and_daily_corrections_do_not() {
        for (pause, is_doubted) in [(MINUTE, true), (DAY, false)] {
            let mut machine = Machine::with_stored_today(TODAY);
            for _ in 0..10 {
                machine.run(pause, false);
                machine.set(machine.wall() + 40 * MINUTE);
                assert!(is_doubted || machine.skipped() == 0);
            }
            assert_eq!(machine.skipped() > 6 * HOUR, is_doubted);
        }
    }

    #[test]
    fn a_start_doubts_a_gap_of_over_a_week_and_only_with_a_stored_time() {
        assert_eq!(Machine::with_stored_today(TODAY + 7 * DAY).skipped(), 0);
        assert_eq!(Machine::with_stored_today(TODAY + 8 * DAY).skipped(), 8 * DAY);
        assert_eq!(Machine::start(TODAY + 800 * DAY, None).skipped(), 0);
    }

    #[test]
    fn a_machine_that_boots_with_a_wrong_clock_and_is_set_right_has_no_doubt() {
        for wrong in [0, TODAY + 700 * DAY] {
            let mut machine = Machine::with_stored_today(wrong);
            machine.run(2 * DAY, false);
            machine.set(TODAY + 5 * DAY);
            assert_eq!(machine.skipped(), 0);
            machine.set(TODAY + 6 * DAY);
            assert_eq!(machine.skipped(), DAY, "the downtime is excused once");
        }
    }

    #[test]
    fn a_clock_that_goes_back_and_returns_has_not_jumped() {
        let mut machine = Machine::with_stored_today(TODAY);
        machine.set(0);
        machine.run(HOUR, false);
        machine.set(TODAY + HOUR);
        assert_eq!(machine.skipped(), 0);
    }

    #[test]
    fn a_day_of_running_ends_the_doubt_about_a_small_or_synchronised_jump() {
        for (jump, is_synchronised, ends) in
            [(29 * DAY, false, true), (30 * DAY, false, false), (900 * DAY, true, true)]
        {
            let mut machine = Machine::with_stored_today(TODAY);
            machine.set(TODAY + jump);
            machine.run(DAY - MINUTE, is_synchronised);
            assert_eq!(machine.skipped(), jump);
            machine.run(MINUTE, is_synchronised);
            assert_eq!(machine.skipped() == 0, ends);
        }
    }

    #[test]
    fn a_second_jump_begins_the_day_again() {
        let mut machine = Machine::with_stored_today(TODAY);
        machine.set(TODAY + DAY);
        machine.run(23 * HOUR, false);
        machine.set(machine.wall() + DAY);
        machine.run(23 * HOUR, false);
        assert_eq!(machine.skipped(), 2 * DAY);
    }

    #[test]
    fn a_restart_keeps_the_doubt_and_the_time_that_was_waited() {
        let mut machine = Machine::with_stored_today(TODAY);
        machine.set(TODAY + 3 * DAY);
        machine.run(20 * HOUR, false);
        let row = machine.0.due_note().unwrap();
        // After a crash, the member first sees an older row, and then applies its log.
        let mut restarted = Machine::with_stored_today(machine.wall() + 9 * HOUR);
        restarted.0.learn(&row);
        restarted.run(3 * HOUR, false);
        assert_eq!(restarted.skipped(), 3 * DAY);
        restarted.run(HOUR, false);
        assert_eq!(restarted.skipped(), 0);
        assert_eq!(Machine::start(TODAY + DAY, Some(&row)).skipped(), 0, "the clock was set right meanwhile");
    }

    #[test]
    fn a_follower_remembers_its_own_jump_and_ignores_that_of_the_leader() {
        let mut wrong = Machine::with_stored_today(TODAY);
        let mut right = Machine::with_stored_today(TODAY);
        wrong.set(TODAY + 3 * DAY);
        wrong.run(HOUR, false);
        right.run(HOUR, false);
        wrong.0.learn(&right.0.due_note().unwrap());
        assert_eq!(wrong.skipped(), 3 * DAY);
        right.0.learn(&wrong.0.due_note().unwrap());
        assert_eq!(right.0.due_note(), Some(ClockRow::agreeing(UnixMillis(TODAY + HOUR))));
    }

    #[test]
    fn a_member_that_was_away_for_long_takes_the_time_from_the_leader() {
        let mut machine = Machine::with_stored_today(TODAY + 20 * DAY);
        machine.0.learn(&ClockRow::agreeing(UnixMillis(TODAY + 20 * DAY - 15 * MINUTE)));
        assert_eq!(machine.skipped(), 0);
    }

    #[test]
    fn an_accepted_time_ends_only_the_doubt_about_clocks_that_show_it() {
        for (accepted, skipped) in [(TODAY + 50 * DAY, 0), (TODAY + 10 * DAY, 40 * DAY)] {
            let mut machine = Machine::with_stored_today(TODAY);
            machine.set(TODAY + 50 * DAY);
            machine.0.learn(&ClockRow::agreeing(UnixMillis(accepted)));
            assert_eq!(machine.skipped(), skipped);
        }
    }

    #[test]
    fn only_the_note_of_a_steady_and_trusted_clock_is_routine_and_only_for_two_hours() {
        assert!(!Machine::start(TODAY, None).0.is_note_routine());
        let mut steady = Machine::with_stored_today(TODAY);
        steady.run(119 * MINUTE, false);
        assert!(steady.0.is_note_routine());
        steady.sleep(MINUTE);
        assert!(!steady.0.is_note_routine());

        for wall in [TODAY + 2 * MINUTE, TODAY - 2 * MINUTE] {
            let mut stepped = Machine::with_stored_today(TODAY);
            stepped.set(wall);
            assert!(!stepped.0.is_note_routine());
        }

        let mut doubted = Machine::with_stored_today(TODAY);
        doubted.set(TODAY + DAY);
        doubted.0.noted(doubted.0.due_note().unwrap());
        doubted.run(20 * MINUTE, false);
        assert!(!doubted.0.is_note_routine(), "a restart must keep the time that was waited");
    }

    #[test]
    fn a_steady_clock_is_stored_three_times_an_hour() {
        let mut machine = Machine::with_stored_today(TODAY);
        let mut notes = 0;
        for _ in 0..60 {
            machine.run(MINUTE, false);
            if let Some(row) = machine.0.due_note() {
                machine.0.noted(row);
                notes += 1;
            }
        }
        assert_eq!(notes, 3);
    }
}
