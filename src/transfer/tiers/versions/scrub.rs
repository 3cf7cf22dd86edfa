//! Reads a share of a tier's bytes each day, and marks the objects that are missing or changed.
//!
//! # Invariants
//! The progress and the spent budget are in the root shard, so a restart or another replicator repeats at most one
//! batch. Failed reads spend the budget too, because providers bill them.

use std::ops::Range;

use cairn_catalog::command::NoteTierScrub;
use cairn_catalog::format::TIER_SCRUB_FORMAT;
use cairn_catalog::query::{GetTiers, ListTierObjects};
use cairn_catalog::rows::{TierObjectRow, TierRow, TierScrub, TierState};
use cairn_metadata::Route;
use cairn_types::{TierObjectId, UnixMillis};
use futures::{StreamExt, stream};

use super::error::MoveError;
use super::rows::{Failures, TierWork};
use crate::Tier;
use crate::limits::{
    ARCHIVE_SCRUB_BUDGET_DEFAULT, CHECK_STEP_TIME, OBJECTS_AT_ONCE, SCRUB_BATCH_BYTES, SCRUB_BUDGET_DEFAULT,
    SCRUB_CHARGE_MIN, SCRUB_INTERVAL_DEFAULT_MILLIS,
};

const DAY_MILLIS: u64 = 86_400_000;

/// The settings of a tier's scrub, with their defaults.
#[derive(Clone, Copy, Debug)]
pub struct ScrubLimits {
    /// Bytes in a day; 0 for no scrub.
    pub budget: u64,
    pub interval_millis: u64,
}

/// The next rows of all shards, in the order of their ids.
struct NextRows {
    rows: Vec<TierObjectRow>,
    /// Whether the round ends with these rows.
    are_last: bool,
}

/// A range of one object's body.
struct Piece<'a> {
    row: &'a TierObjectRow,
    range: Range<u64>,
}

impl ScrubLimits {
    pub fn of(row: &TierRow) -> Self {
        let default = if row.archive { ARCHIVE_SCRUB_BUDGET_DEFAULT } else { SCRUB_BUDGET_DEFAULT };
        Self {
            budget: row.scrub_budget.unwrap_or(default),
            interval_millis: row.scrub_interval_millis.unwrap_or(SCRUB_INTERVAL_DEFAULT_MILLIS),
        }
    }

    /// Returns the progress from which to go on at `now`, or `None` if the scrub has to wait.
    fn resume(self, mut scrub: TierScrub, now: UnixMillis) -> Option<TierScrub> {
        // A time in the future comes from a wrong clock, and must not stop the scrub for years.
        if now.0.abs_diff(scrub.day_began.0) >= DAY_MILLIS {
            scrub = TierScrub { day_began: now, day_bytes: 0, ..scrub };
        }
        if scrub.next.is_none() && now.0.abs_diff(scrub.round_began.0) >= self.interval_millis {
            scrub = TierScrub { round_began: now, next: Some(TierObjectId::default()), round_bytes: 0, ..scrub };
        }
        (scrub.next.is_some() && scrub.day_bytes < self.budget).then_some(scrub)
    }

    /// Chooses the next reads, and moves `scrub` past them.
    fn plan<'a>(self, scrub: &mut TierScrub, next: &'a NextRows) -> Vec<Piece<'a>> {
        let spent_max = self.budget.min(scrub.day_bytes.saturating_add(SCRUB_BATCH_BYTES));
        let mut pieces = Vec::new();
        for row in &next.rows {
            let length = if row.state.is_used() { row.object.length } else { 0 };
            let start = if scrub.next == Some(row.object.id) { scrub.offset.min(length) } else { 0 };
            let mut end = length;
            // The loss of a marked object is known.
            if start < length && row.loss.is_none() {
                if scrub.day_bytes >= spent_max {
                    return pieces;
                }
                end = length.min(start.saturating_add(spent_max - scrub.day_bytes));
                scrub.day_bytes += SCRUB_CHARGE_MIN.max(end - start);
                pieces.push(Piece { row, range: start..end });
            }
            scrub.round_bytes = scrub.round_bytes.saturating_add(end - start);
            if end < length {
                scrub.next = Some(row.object.id);
                scrub.offset = end;
                return pieces;
            }
            scrub.next = Some(TierObjectId(u128::from_be_bytes(row.object.id.0).saturating_add(1).to_be_bytes()));
            scrub.offset = 0;
        }
        if next.are_last {
            scrub.next = None;
            scrub.offset = 0;
        }
        pieces
    }
}

impl TierWork<'_> {
    /// Reads batches for a minute at most, so that the job's pass can end.
    pub(super) async fn scrub(&self) -> Result<(), MoveError> {
        let clock = &self.mover.context.clock;
        let stop = clock.now() + CHECK_STEP_TIME;
        if self.mover.has_format(TIER_SCRUB_FORMAT).await? {
            while clock.now() < stop && self.scrub_batch().await? {}
        }
        Ok(())
    }

    /// Returns whether the round can go on at once.
    async fn scrub_batch(&self) -> Result<bool, MoveError> {
        let mover = self.mover;
        let tier = mover.store.get(self.tier).await?;
        let limits = ScrubLimits::of(tier.row());
        let list = mover.metadata().query(Route::ROOT, GetTiers, mover.deadline()).await?;
        let stored = list.scrub_of(self.tier).cloned().unwrap_or_default();
        let was_running = stored.next.is_some();
        let Some(before) =
            limits.resume(TierScrub { tier: self.tier.to_owned(), ..stored }, mover.context.clock.wall())
        else {
            return Ok(false);
        };
        let next = self.rows_to_scrub(&before, limits).await?;
        // A recall reads every byte anyway, and the chore `Reach` reports an outage.
        if (next.rows.is_empty() && !was_running)
            || tier.row().state == TierState::Recalling
            || self.is_a_past_state().await?
            || tier.reach().await.is_err()
        {
            return Ok(false);
        }
        let mut after = before.clone();
        let reads: Vec<_> =
            limits.plan(&mut after, &next).into_iter().map(|piece| self.scrub_piece(&tier, piece)).collect();
        let mut failures = Failures::default();
        for result in stream::iter(reads).buffer_unordered(OBJECTS_AT_ONCE).collect::<Vec<_>>().await {
            failures.note(result);
        }
        let read = failures.into_result();
        // An outage skips nothing. An object that the server alone refuses must not hold up the others.
        if read.is_err() && tier.reach().await.is_err() {
            let scrub = TierScrub { day_bytes: after.day_bytes, ..before };
            return self.store_scrub(scrub).await.map(|()| false);
        }
        let goes_on = after.next.is_some();
        if !goes_on {
            after.round_ended = Some(mover.context.clock.wall());
        }
        self.store_scrub(after).await?;
        read.map(|()| goes_on)
    }

    /// Returns whether the rows come from a backup or a copy. The tier may rightly lack their objects then.
    async fn is_a_past_state(&self) -> Result<bool, MoveError> {
        let doubts = self.mover.metadata().doubts(self.mover.deadline()).await?;
        Ok(doubts.is_rehearsal || doubts.has_unfinished_restore)
    }

    async fn store_scrub(&self, scrub: TierScrub) -> Result<(), MoveError> {
        self.mover.submit(Route::ROOT, NoteTierScrub { scrub, ..NoteTierScrub::default() }).await
    }

    /// Leaves out the objects that are younger than the interval, because each move reads its object back.
    async fn rows_to_scrub(&self, scrub: &TierScrub, limits: ScrubLimits) -> Result<NextRows, MoveError> {
        let first = u128::from_be_bytes(scrub.next.unwrap_or_default().0);
        let after = TierObjectId(first.saturating_sub(1).to_be_bytes());
        let youngest = UnixMillis(self.mover.context.clock.wall().0.saturating_sub(limits.interval_millis));
        let mut until = TierObjectId::new(youngest, u64::MAX);
        let mut next = NextRows { rows: Vec::new(), are_last: true };
        for shard in self.mover.shards().await? {
            let mut cursor = Some(ListTierObjects { after, until: Some(until), ..self.all_objects() });
            next.rows.extend(self.mover.next_rows(shard, &mut cursor).await?);
            if let Some(rest) = cursor {
                until = rest.after;
                next.are_last = false;
            }
        }
        next.rows.retain(|row| row.object.id <= until);
        next.rows.sort_by_key(|row| row.object.id);
        Ok(next)
    }

    async fn scrub_piece(&self, tier: &Tier, piece: Piece<'_>) -> Result<(), MoveError> {
        let Piece { row, range } = piece;
        let bytes = range.end - range.start;
        match tier.authenticate(row.object.id, row.object.length, range).await {
            Ok(()) => {
                metrics::counter!("cairn_tier_scrubbed_bytes_total").increment(bytes);
                self.pass.count("bytes scrubbed", bytes);
            }
            Err(error) if error.loss().is_none() => return Err(error.into()),
            // The version may have gone meanwhile, and its object with it.
            Err(error) => {
                if let Some(version) = self.mover.user_of(row).await? {
                    error.raise_alarm(&version.to_string());
                    self.mover.marks().set(row, &error).await?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::{TierObject, TierObjectRow, TierObjectState, TierScrub};
    use cairn_types::{MIB, TierObjectId, UnixMillis};

    use super::{DAY_MILLIS, NextRows, ScrubLimits};

    const LIMITS: ScrubLimits = ScrubLimits { budget: 4 * MIB, interval_millis: 30 * DAY_MILLIS };

    /// Runs the scrub of one day, and returns the number of each object that it reads, with the range in MiB.
    fn run_day(scrub: &mut TierScrub, day: u64, lengths: &[u64]) -> Vec<[u64; 3]> {
        let row = |(number, length): (u8, &u64)| TierObjectRow {
            object: TierObject { id: TierObjectId([number; 16]), length: *length, ..TierObject::default() },
            state: TierObjectState::Used,
            ..TierObjectRow::default()
        };
        let mut read = Vec::new();
        while let Some(resumed) = LIMITS.resume(scrub.clone(), UnixMillis(day * DAY_MILLIS)) {
            *scrub = resumed;
            let rows = (1..).zip(lengths).map(row).filter(|row| Some(row.object.id) >= scrub.next).collect();
            for piece in LIMITS.plan(scrub, &NextRows { rows, are_last: true }) {
                read.push([piece.row.object.id.0[0].into(), piece.range.start / MIB, piece.range.end / MIB]);
            }
        }
        read
    }

    #[test]
    fn an_object_above_the_budget_is_read_over_days_and_the_next_round_waits_for_the_interval() {
        let mut scrub = TierScrub::default();
        let lengths = [MIB, 8 * MIB, MIB];
        assert_eq!(run_day(&mut scrub, 100, &lengths), [[1, 0, 1], [2, 0, 3]]);
        assert!(run_day(&mut scrub, 100, &lengths).is_empty());
        assert_eq!(run_day(&mut scrub, 101, &lengths), [[2, 3, 7]]);
        assert_eq!(run_day(&mut scrub, 102, &lengths), [[2, 7, 8], [3, 0, 1]]);
        assert_eq!((scrub.next, scrub.round_bytes), (None, 10 * MIB));
        assert!(run_day(&mut scrub, 129, &lengths).is_empty());
        assert_eq!(run_day(&mut scrub, 130, &lengths), [[1, 0, 1], [2, 0, 3]]);
    }

    #[test]
    fn the_budget_bounds_the_requests_for_tiny_objects() {
        assert_eq!(run_day(&mut TierScrub::default(), 100, &[1; 200]).len(), 32);
    }

    #[test]
    fn a_clock_that_was_years_ahead_does_not_stop_the_scrub() {
        let mut scrub = TierScrub::default();
        assert_eq!(run_day(&mut scrub, 900, &[4 * MIB]), run_day(&mut scrub, 100, &[4 * MIB]));
    }
}
