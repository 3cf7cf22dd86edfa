//! `cairn migrate status`.

use anyhow::{Result, bail};
use cairn_migration::admin::{MigrationLine, MigrationList, MigrationState, RunMigration};
use cairn_replication::status::RouteState;
use cairn_text::output::OutputFormat;
use clap::{ArgMatches, Command};

use super::batch::{self, Batch, open_buckets};
use super::status::{self, state_word};
use super::{bucket_argument, flag, is_restore, wait};
use crate::admin::arguments::api_command;
use crate::admin::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let wait = "ask for a new pass, and wait for its end. Exit with status 1 if it needs an operator, also for keys \
                that are set aside or in conflict";
    let command = api_command("status", "Shows progress, rate, time left and failures");
    batch::with_all(command.args([bucket_argument(), flag("wait", wait)]))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let list = batch::named(client, matches)?;
    if !matches.get_flag("wait") {
        return output.print(&list, status::text);
    }
    let MigrationList { migrations: lines, notes } = list;
    let mut batch =
        Batch::order(&open_buckets(&lines), &|bucket| client.call(&RunMigration { bucket: bucket.clone() }));
    let named = matches.get_one::<String>("bucket");
    if let Some(refusal) = batch.failures.first().filter(|_| named.is_some()) {
        bail!("{}", refusal.reason);
    }
    let proving =
        lines.iter().filter(|line| matches!(line.state, MigrationState::Finishing | MigrationState::Verifying));
    let proving: Vec<_> = proving.map(|line| line.bucket.clone()).collect();
    wait::for_pass(client, &mut batch.list.migrations)?;
    batch.complete(lines);
    batch.list.notes = notes;
    batch.judge(|line| need(line).or_else(|| failed_proof(line).filter(|_| proving.contains(&line.bucket))));
    if named.is_some() {
        output.print(&batch.list, status::text)?;
        return batch.failures.first().map_or(Ok(()), |failure| bail!("{}", failure.reason));
    }
    batch.report(output, "these migrations need you")?;
    if batch.list.migrations.iter().any(|line| !line.state.has_ended() && !is_restore(line)) {
        eprintln!("Once nobody writes to the source any more, run: cairn migrate finish --all");
    }
    Ok(())
}

/// Says that a `finish` or `verify` has ended with findings, or with hidden copies that need a choice.
fn failed_proof(line: &MigrationLine) -> Option<String> {
    let proof = line.proof.as_ref().filter(|proof| !proof.may_finish() || line.needs_hidden_choice)?;
    let bucket = &line.bucket;
    let report = &proof.report;
    (!line.state.has_ended()).then(|| {
        format!(
            "the proof of {bucket} has not passed: see s3://{report}. `cairn migrate finish {bucket}` says what to do"
        )
    })
}

/// Says what the operator has to do; `None` if the migration needs nobody.
fn need(line: &MigrationLine) -> Option<String> {
    let MigrationLine { bucket, state, set_aside, conflicts, .. } = line;
    if state.needs_resume() || *state == MigrationState::Held {
        let advice = line.problem.clone().unwrap_or_else(|| format!("run `cairn migrate resume {bucket}`"));
        return Some(format!("the migration into {bucket} is {}: {advice}", state_word(*state)));
    }
    if line.write_back_status.as_ref().is_some_and(|status| status.is_held || status.state == RouteState::Failing) {
        return line.problem.clone();
    }
    let needs = [
        (*set_aside > 0).then(|| {
            format!(
                "keys that are set aside: {set_aside}. Mend the cause at the source, or leave them out with `cairn \
                 migrate set {bucket} --exclude PATTERN`"
            )
        }),
        (*conflicts > 0).then(|| {
            format!(
                "keys that are in conflict: {conflicts}. Choose a side with `cairn migrate settle {bucket} KEY \
                 --take source` or `--take cairn`"
            )
        }),
    ];
    let needs = needs.into_iter().flatten().reduce(|one, other| format!("{one}. It also has {other}"))?;
    (!state.has_ended())
        .then(|| format!("the migration into {bucket} has {needs}. `cairn migrate status {bucket}` names the keys"))
}
