//! Waits for the replicators. The orders are stored, so Ctrl-C ends only the waiting.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, bail};
use cairn_migration::admin::{MigrationLine, MigrationList, MigrationState, ShowMigrations};
use cairn_replication::limits::STATUS_ROWS_MAX;
use cairn_replication::status::{RouteState, RouteStatus};

use super::status::brief;
use crate::admin::signed_client::SignedClient;

/// The pause between two looks is a twentieth of the time waited, within these bounds.
const LOOK_PAUSE_MIN: Duration = Duration::from_millis(100);
const LOOK_PAUSE_MAX: Duration = Duration::from_secs(5);

/// Shortest pause for each bucket, because one look reads the progress of them all.
const LOOK_PAUSE_PER_BUCKET: Duration = Duration::from_millis(20);

/// Time between two lines of progress.
pub(super) const PROGRESS_PAUSE: Duration = Duration::from_secs(5);

/// Time for which the status may be unreadable, as during a restart of the gateway.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// Waits until each migration has completed a later pass than its line shows, or cannot run one.
pub(super) fn for_pass(client: &SignedClient, lines: &mut [MigrationLine]) -> Result<()> {
    let before: BTreeMap<_, _> = lines.iter().map(|line| (line.bucket.clone(), line.pass)).collect();
    follow(client, lines, &|line, _| {
        line.complete_pass > before[&line.bucket] || line.state.has_ended() || line.state.needs_resume()
    })?;
    // A small bucket may have run into trouble during the hours that a large one took.
    if lines.len() > 1 {
        refresh(client, None, lines.iter_mut())?;
    }
    Ok(())
}

/// Waits until each `finish` or `verify` has ended, with or without a proof.
pub(super) fn for_verdict(client: &SignedClient, mut list: MigrationList) -> Result<MigrationList> {
    use MigrationState::{Detaching, Finishing, Verifying};
    follow(client, &mut list.migrations, &|line, _| !matches!(line.state, Finishing | Verifying | Detaching))?;
    Ok(list)
}

/// Waits until the earlier changes in the buckets of finished migrations have reached the source, or the write-back is
/// stuck. Returns the buckets with changes left. Clients may go on writing, so later changes do not count.
pub(super) fn for_write_back(client: &SignedClient, lines: &mut [MigrationLine]) -> Result<BTreeSet<String>> {
    let unwritten = RefCell::new(BTreeSet::new());
    follow(client, lines, &|line, waited| {
        let Some(status) = line.write_back_status.as_ref().filter(|_| line.state == MigrationState::Finished) else {
            // The rule was disabled before the wait, or during it with changes left.
            return true;
        };
        if has_written(status, waited) {
            unwritten.borrow_mut().remove(&line.bucket);
            return true;
        }
        unwritten.borrow_mut().insert(line.bucket.clone());
        !matches!(status.state, RouteState::CatchingUp | RouteState::Comparing | RouteState::Backfill)
    })?;
    Ok(unwritten.into_inner())
}

/// Returns whether all changes that are older than `age` have reached the source.
fn has_written(status: &RouteStatus, age: Duration) -> bool {
    match status.state {
        // A reason means that changes are missing from the queue, so that only the comparison finds them.
        RouteState::Comparing if status.reason.is_some() => false,
        RouteState::CatchingUp | RouteState::Comparing => {
            // Each delete is set aside for a moment. The lag covers the first such rows, but none from a comparison.
            let is_sampled = status.state == RouteState::CatchingUp && status.set_aside <= u64::from(STATUS_ROWS_MAX);
            let is_lag_known = status.set_aside == 0 || is_sampled && status.lag_seconds > 0.0;
            status.lag_versions == 0 || is_lag_known && status.lag_seconds < age.as_secs_f64()
        }
        RouteState::InStep | RouteState::Differs => true,
        RouteState::Paused | RouteState::Unreachable => status.catch_up_seconds == Some(0.0),
        RouteState::NoReplicator | RouteState::Failing | RouteState::Backfill => false,
    }
}

/// Waits until each migration has a proof.
pub(super) fn for_proof(client: &SignedClient, list: MigrationList) -> Result<MigrationList> {
    let list = for_verdict(client, list)?;
    match list.migrations.iter().find(|line| line.proof.is_none()) {
        Some(line) => bail!("the comparison has no result. {}", brief(line)),
        None => Ok(list),
    }
}

/// Updates each line until it `is_over` after the time waited, and shows the progress on standard error.
fn follow(
    client: &SignedClient,
    lines: &mut [MigrationLine],
    is_over: &dyn Fn(&MigrationLine, Duration) -> bool,
) -> Result<()> {
    let total = lines.len();
    let named = lines.first().filter(|_| total == 1).map(|line| line.bucket.clone());
    let mut pending: Vec<_> = lines.iter_mut().collect();
    let [mut waited, mut shown, mut answered] = [Duration::ZERO; 3];
    let mut has_explained = false;
    pending.retain(|line| !is_over(line, waited));
    while !pending.is_empty() {
        let pause_min = LOOK_PAUSE_MIN.max(LOOK_PAUSE_PER_BUCKET * u32::try_from(total).unwrap_or(u32::MAX));
        let pause = (waited / 20).max(pause_min).min(LOOK_PAUSE_MAX);
        cairn_process::run_client(async |context| {
            context.clock.sleep(pause).await;
            Ok(())
        })?;
        waited += pause;
        let problems = |lines: &[&mut MigrationLine]| lines.iter().filter(|line| line.problem.is_some()).count();
        let problems_before = problems(&pending);
        let refreshed = refresh(client, named.clone(), pending.iter_mut().map(|line| &mut **line));
        // The command's answer shows the lines that are over.
        pending.retain(|line| !is_over(line, waited));
        if pending.is_empty() {
            break;
        }
        let said = match refreshed {
            Ok(()) => {
                answered = waited;
                progress(&pending, total)
            }
            Err(error) if waited - answered < SILENCE_MAX => format!("cannot read the status: {error}"),
            Err(error) => return Err(error.context("the order is stored, but its state cannot be read")),
        };
        if waited - shown >= PROGRESS_PAUSE || problems(&pending) > problems_before {
            eprintln!("{said}");
            shown = waited;
            if problems(&pending) > 0 && !std::mem::replace(&mut has_explained, true) {
                eprintln!("Cairn keeps trying, and this command waits. Ctrl-C ends only the waiting.");
            }
        }
    }
    Ok(())
}

/// Reads the state of `lines` in one call. `named` is their bucket if there is only one.
fn refresh<'a>(
    client: &SignedClient,
    named: Option<String>,
    lines: impl Iterator<Item = &'a mut MigrationLine>,
) -> Result<()> {
    let present = client.call(&ShowMigrations { bucket: named })?.migrations;
    let mut present: BTreeMap<_, _> = present.into_iter().map(|line| (line.bucket.clone(), line)).collect();
    for line in lines {
        *line = present.remove(&line.bucket).unwrap_or_else(|| MigrationLine {
            state: MigrationState::Cancelled,
            problem: Some("the bucket was deleted".to_owned()),
            proof: None,
            ..line.clone()
        });
    }
    Ok(())
}

/// Names the bucket that has a problem, or else the one with the most time left.
fn progress(pending: &[&mut MigrationLine], total: usize) -> String {
    let slowest = pending.iter().max_by_key(|line| (line.problem.is_some(), line.seconds_left));
    let slowest = slowest.map(|line| brief(line)).unwrap_or_default();
    if total == 1 { slowest } else { format!("{} of {total} buckets are done. {slowest}", total - pending.len()) }
}
