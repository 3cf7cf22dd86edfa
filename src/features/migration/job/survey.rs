//! Divides the source into key ranges, and counts it.
//!
//! A listing is about ten times as fast as a copy. So the *survey* runs ahead of the copies, and cuts a range off the
//! keys that it has seen whenever the replicators need one. The ends are real keys, so flat or skewed names do no harm.

use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::limits::JOB_PARTS_MAX;
use cairn_imports::progress::{Amount, Division, KeySpan, Mark};
use cairn_remotes::limits::PAGE_ENTRIES_MAX;
use cairn_runtime::select::{Either, select};

use super::Halt;
use super::turn::Turn;
use crate::limits::{CANDIDATES_MAX, CHECKPOINT_PAUSE, EARLY_RANGES_MAX, RANGE_WORK_MIN, WALKS_PER_TURN};
use crate::progress::{Progress, work_of};
use crate::walk::{SourceKeys, amount_of};

pub(super) async fn run(turn: Arc<Turn>, division: Division) -> Result<(), Halt> {
    match select(turn.ended(), Box::pin(survey(&turn, division))).await {
        Either::Left(()) => Ok(()),
        Either::Right(result) => result,
    }
}

async fn survey(turn: &Turn, mut division: Division) -> Result<(), Halt> {
    let (source, migration) = (turn.importer.source(), turn.importer.migration());
    let mut stored = division.clone();
    if !source.abilities().seeks {
        return store(turn, &mut stored, &Division { is_complete: true, ..division }, None).await;
    }
    let span = KeySpan { after: division.surveyed.as_ref().map(|mark| mark.key.clone()), last: None };
    let mut keys = SourceKeys::new(Arc::clone(source), Arc::clone(migration), span, PAGE_ENTRIES_MAX);
    let (wanted, mut due) = ((WALKS_PER_TURN + 1) * turn.view.crew.members, turn.clock().now());
    while let Some(sides) = keys.next().await? {
        count(&mut division, turn.relative(&sides.key), amount_of(migration, &sides.entries));
        if !keys.is_at_end_of_page() {
            continue;
        }
        for _ in turn.view.ledger().read().await?.open_ranges().len()..wanted {
            cut_early(&mut division, wanted);
        }
        if division.ends.len() > stored.ends.len() || turn.clock().now() >= due {
            store(turn, &mut stored, &division, None).await?;
            due = turn.clock().now() + CHECKPOINT_PAUSE;
            if turn.is_closing() {
                return Ok(());
            }
        }
    }
    cut_rest(&mut division);
    store(turn, &mut stored, &division, Some(surveyed(&division))).await
}

/// Replaces the division `stored`. The check keeps the ends of a range fixed, even after a write with a lost answer.
async fn store(turn: &Turn, stored: &mut Division, new: &Division, total: Option<Amount>) -> Result<(), Halt> {
    let old = std::mem::replace(stored, new.clone());
    let replace = |progress: &mut Progress| {
        if progress.control.division == old {
            (progress.control.division, progress.control.total) = (new.clone(), total.or(progress.control.total));
        }
    };
    let progress = turn.view.change_in(&turn.pass, &replace).await?;
    turn.wake.notify_one();
    if progress.control.division == *new { Ok(()) } else { Err(Halt::Overtaken) }
}

fn surveyed(division: &Division) -> Amount {
    division.surveyed.as_ref().map(|mark| mark.amount).unwrap_or_default()
}

/// Notes the next key of the source.
fn count(division: &mut Division, key: Bytes, amount: Amount) {
    let mark = Mark { key, amount: surveyed(division).plus(amount) };
    let before = division.candidates.last().or_else(|| division.ends.last()).map_or(0, |last| work_of(last.amount));
    if (work_of(mark.amount) - before) >> division.doublings >= RANGE_WORK_MIN {
        division.candidates.push(mark.clone());
    }
    if division.candidates.len() >= CANDIDATES_MAX {
        division.candidates = division.candidates.drain(..).skip(1).step_by(2).collect();
        division.doublings += 1;
    }
    division.surveyed = Some(mark);
}

/// Adds a range during the survey. It is so small that `wanted` such ranges leave half of the seen keys for later.
fn cut_early(division: &mut Division, wanted: usize) {
    if division.ends.len() < EARLY_RANGES_MAX {
        cut(division, division.candidates.len().div_ceil(2 * wanted));
    }
}

/// Divides the keys after the last range evenly among the remaining places.
fn cut_rest(division: &mut Division) {
    for ranges_left in (2..=usize::from(JOB_PARTS_MAX) - division.ends.len()).rev() {
        cut(division, division.candidates.len().div_ceil(ranges_left));
    }
    (division.candidates, division.is_complete) = (Vec::new(), true);
}

fn cut(division: &mut Division, candidates: usize) {
    division.ends.extend(division.candidates.drain(..candidates).next_back());
}

#[cfg(test)]
mod tests {
    use super::{Amount, CANDIDATES_MAX, Division, JOB_PARTS_MAX, count, cut_early, cut_rest};

    #[test]
    fn ranges_are_handed_out_during_the_survey_and_none_is_large() {
        for keys in [0, 1, 5_000, 300_000] {
            let mut division = Division::default();
            for number in 1..=keys {
                count(&mut division, format!("{number:09}").into(), Amount { versions: 1, bytes: 0 });
                // The copies have a tenth of the survey's speed.
                if number % 1_000 == 0 {
                    let open = division.ends.iter().filter(|end| end.amount.versions > number / 10).count();
                    (open..8).for_each(|_| cut_early(&mut division, 8));
                    assert!(division.ends.last().unwrap().amount.versions > number / 10, "the copies wait");
                }
                assert!(division.candidates.len() < CANDIDATES_MAX);
            }
            cut_rest(&mut division);
            assert!((1..=usize::from(JOB_PARTS_MAX)).contains(&division.ranges()));
            let ends = division.ends.iter().map(|end| end.amount.versions);
            let bounds: Vec<_> = [0].into_iter().chain(ends).chain([keys]).collect();
            assert!(bounds.windows(2).all(|pair| pair[1] - pair[0] <= (keys / 16).max(250)), "{bounds:?}");
        }
    }
}
