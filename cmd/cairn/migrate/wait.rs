//! Waits for the replicators. The orders are stored, so Ctrl-C ends only the waiting.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cairn_migration::admin::{MigrationLine, MigrationList, MigrationState, RunMigration, ShowMigrations};
use cairn_replication::status::{RouteState, RouteStatus};

use super::status::brief;
use crate::admin::signed_client::SignedClient;

/// The pause between two looks is a twentieth of the time waited, within these bounds.
const LOOK_PAUSE_MIN: Duration = Duration::from_millis(100);
const LOOK_PAUSE_MAX: Duration = Duration::from_secs(5);

/// Time between two lines of progress.
const PROGRESS_PAUSE: Duration = Duration::from_secs(5);

/// Time for which the status may be unreadable, as during a restart of the gateway.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// Asks for a new pass of each migration, and waits until it is complete or cannot run.
pub(super) fn for_pass(client: &SignedClient, mut list: MigrationList) -> Result<MigrationList> {
    for line in list.migrations.iter_mut().filter(|line| !line.state.has_ended()) {
        *line = only(client.call(&RunMigration { bucket: line.bucket.clone() })?)?;
    }
    for line in &mut list.migrations {
        let before = line.pass;
        follow(client, line, &|line, _| {
            line.complete_pass > before || line.state.has_ended() || line.state.needs_resume()
        })?;
    }
    Ok(list)
}

/// Waits until a `finish` or a `verify` has ended, with or without a proof.
pub(super) fn for_verdict(client: &SignedClient, mut list: MigrationList) -> Result<MigrationList> {
    use MigrationState::{Detaching, Finishing, Verifying};
    for line in &mut list.migrations {
        follow(client, line, &|line, _| !matches!(line.state, Finishing | Verifying | Detaching))?;
    }
    Ok(list)
}

/// Waits until the earlier changes in a finished migration's bucket have reached the source, or the write-back is
/// stuck. Returns whether they have. Clients may go on writing, so later changes do not count.
pub(super) fn for_write_back(client: &SignedClient, line: &mut MigrationLine) -> Result<bool> {
    let is_written = Cell::new(true);
    follow(client, line, &|line, waited| {
        let Some(status) = &line.write_back_status else {
            // The rule was disabled before the wait, or during it with changes left.
            return true;
        };
        is_written.set(has_written(status, waited));
        is_written.get()
            || !matches!(status.state, RouteState::CatchingUp | RouteState::Comparing | RouteState::Backfill)
    })?;
    Ok(is_written.get())
}

/// Returns whether all changes that are older than `age` have reached the source.
fn has_written(status: &RouteStatus, age: Duration) -> bool {
    match status.state {
        // A reason means that changes are missing from the queue, so that only the comparison finds them.
        RouteState::Comparing if status.reason.is_some() => false,
        RouteState::CatchingUp | RouteState::Comparing => {
            status.lag_versions == 0 || status.set_aside == 0 && status.lag_seconds < age.as_secs_f64()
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

/// Updates `line` until it `is_over` after the time waited, and shows the progress on standard error.
fn follow(
    client: &SignedClient,
    line: &mut MigrationLine,
    is_over: &dyn Fn(&MigrationLine, Duration) -> bool,
) -> Result<()> {
    let [mut waited, mut shown, mut answered] = [Duration::ZERO; 3];
    while !is_over(line, waited) {
        let pause = (waited / 20).clamp(LOOK_PAUSE_MIN, LOOK_PAUSE_MAX);
        cairn_process::run_client(async |context| {
            context.clock.sleep(pause).await;
            Ok(())
        })?;
        waited += pause;
        let had_problem = line.problem.is_some();
        let said = match client.call(&ShowMigrations { bucket: Some(line.bucket.clone()) }) {
            Ok(list) => {
                (*line, answered) = (only(list)?, waited);
                brief(line)
            }
            Err(error) if waited - answered < SILENCE_MAX => format!("cannot read the status: {error}"),
            Err(error) => return Err(error.context("the order is stored, but its state cannot be read")),
        };
        if waited - shown >= PROGRESS_PAUSE || line.problem.is_some() && !had_problem {
            eprintln!("{said}");
            shown = waited;
        }
    }
    Ok(())
}

fn only(list: MigrationList) -> Result<MigrationLine> {
    list.migrations.into_iter().next().context("the bucket was deleted")
}
