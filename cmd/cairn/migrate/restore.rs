//! `cairn migrate restore`: brings objects back from a backup at another vendor, and waits for the proof.

use anyhow::{Context as _, Result, bail};
use cairn_migration::admin::{MigrationLine, MigrationState, RestoreBackup};
use cairn_migration::verify::Summary;
use cairn_text::output::{OutputFormat, printable, table};
use clap::{Arg, ArgMatches, Command};

use super::{limit_arguments, status, verify, wait};
use crate::admin::arguments::{account, account_argument, api_command, option, required};
use crate::admin::signed_client::SignedClient;

const NOTHING_RESTORED: &str = "NOTHING WAS RESTORED. The bucket has each key already, or the backup has it as deleted, \
                                or it was written after --until.\n";

pub(super) fn command() -> Command {
    api_command("restore", "Brings missing objects back from a backup. Copies no setting, and replaces no object")
        .args([
            Arg::new("source").value_name("BACKUP").required(true).help("REMOTE/BUCKET[/PREFIX] of the backup"),
            Arg::new("target")
                .value_name("TARGET")
                .help("BUCKET in Cairn, or BUCKET/PREFIX to replace the backup's prefix [default: the backup's name]"),
            option("until", "TIME", "restore the state at this time, such as 2024-05-01T10:00:00Z"),
            account_argument().help("name, e-mail address or id of the bucket's owner [default: your own]"),
        ])
        .args(limit_arguments())
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let mut started = client.call(&RestoreBackup {
        source: required(matches, "source").to_owned(),
        target: matches.get_one("target").cloned(),
        until: matches.get_one("until").cloned(),
        account: account(matches)?,
        bytes_per_second: matches.get_one("bandwidth").copied(),
        requests_per_second: matches.get_one("requests").copied(),
    })?;
    let notes = std::mem::take(&mut started.notes);
    let bucket = started.migrations.first().context("the answer lacks the restore")?.bucket.clone();
    for note in &notes {
        eprintln!("note: {}", printable(note));
    }
    eprintln!("Ctrl-C ends only the waiting. `cairn migrate cancel {bucket}` stops the restore.");
    let mut list = wait::for_verdict(client, started)?;
    list.notes = notes;
    let line = list.migrations.first().context("the answer lacks the restore")?;
    output.print(&list, |_| text(line))?;
    match (line.state, &line.proof) {
        (MigrationState::Finished, _) => Ok(()),
        (state, Some(proof)) if !state.has_ended() && !state.needs_resume() => bail!(
            "the restore has findings, so it stays open and the bucket's lifecycle rules rest. Mend the findings and \
             repeat this command, or run `cairn migrate finish {bucket} --accept s3://{}`",
            printable(&proof.report)
        ),
        (state, _) => bail!("the restore is {} and was not finished", status::state_word(state)),
    }
}

fn text(line: &MigrationLine) -> String {
    let proof = line.proof.as_ref().map(|proof| format!("{}\n", verify::text(proof))).unwrap_or_default();
    let source = printable(&line.source);
    let bucket = &line.bucket;
    let problem = line.problem.as_ref().map(|problem| format!("problem: {}\n", printable(problem))).unwrap_or_default();
    let is_idle = line.copied_versions == 0 && line.proof.as_ref().is_some_and(|proof| proof.matching == 0);
    let nothing = if is_idle && line.state == MigrationState::Finished { NOTHING_RESTORED } else { "" };
    format!("{proof}{problem}Restored {} versions from {source} into {bucket}.\n{nothing}", line.copied_versions)
}

/// Names the keys that a restore has left as they were, and says how to get the backup's objects. Returns an empty text
/// if there are none.
pub(super) fn kept_text(summary: &Summary) -> String {
    let Some(kept) = &summary.kept else { return String::new() };
    let rows: Vec<_> = kept.first.iter().cloned().map(<[String; 2]>::from).collect();
    let bucket = summary.bucket.split('/').next().unwrap_or_default();
    let prefix = printable(summary.source.splitn(3, '/').nth(2).unwrap_or_default());
    format!(
        "\nNOT RESTORED: {} keys differ from the backup, and were left as they are (`kept` in the report):\n{}\
         A restore replaces no object. To get the backup's objects, repeat it with another target, such as \
         {bucket}-restored or {bucket}/restored/{prefix}.\n",
        kept.count,
        table(["KEY", "REASON"], &rows)
    )
}
