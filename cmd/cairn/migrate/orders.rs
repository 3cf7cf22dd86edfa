//! `cairn migrate set`, `pause`, `resume` and `cancel`, which answer at once.

use anyhow::Result;
use cairn_migration::admin::{
    CancelMigration, LimitMigration, MigrationLine, MigrationList, PauseMigration, ResumeMigration,
};
use cairn_text::output::OutputFormat;
use clap::{ArgGroup, ArgMatches, Command};

use super::batch::{self, Batch, Remarks, open_buckets};
use super::consent::{self, Consent};
use super::{flag, limit_arguments, order_command, places, status, with_warnings};
use crate::admin::arguments::required;
use crate::admin::signed_client::SignedClient;

pub(super) fn set_command() -> Command {
    let changes = ArgGroup::new("limit").args(["bandwidth", "requests", "exclude", "include"]);
    order_command("set", "Changes the limits of a migration, or the keys that it leaves out")
        .args(limit_arguments())
        .args(places::exclusion_arguments())
        .group(changes.multiple(true).required(true))
}

pub(super) fn pause_command() -> Command {
    order_command("pause", "Stops the passes. Clients still read missing keys from the source")
}

pub(super) fn resume_command() -> Command {
    order_command("resume", "Lets a paused, stopped, held or suspended migration go on")
        .arg(flag("allow-removals", "accept that the source has lost many keys, and hide their copies until `finish`"))
        .arg(flag("accept-source", "take the store that answers at the source's address now as the source"))
}

pub(super) fn cancel_command() -> Command {
    order_command("cancel", "Detaches the source without a proof. The copies stay")
        .arg(flag("keep-write-back", "let writes and deletes in the bucket still reach the source"))
        .arg(consent::argument("do not ask"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    if verb == "cancel" && Consent::of(matches) != Consent::Absent {
        Consent::of(matches).confirm(&effects_of_cancel(&batch::named(client, matches)?.migrations), "cancel")?;
    }
    let give = |bucket: &String| give(client, verb, matches, bucket.clone());
    if !matches.get_flag("all") {
        return output.print(&with_warnings(give(&required(matches, "bucket").to_owned())?), status::text);
    }
    let batch = Batch::order(&open_buckets(&batch::named(client, matches)?.migrations), &give);
    Batch { list: with_warnings(batch.list), ..batch }.report(output, &format!("`{verb}` has failed for"))
}

fn give(client: &SignedClient, verb: &str, matches: &ArgMatches, bucket: String) -> Result<MigrationList> {
    match verb {
        "set" => client.call(&LimitMigration {
            bucket,
            bytes_per_second: matches.get_one("bandwidth").copied(),
            requests_per_second: matches.get_one("requests").copied(),
            exclude: places::patterns(matches, "exclude"),
            include: places::patterns(matches, "include"),
        }),
        "pause" => client.call(&PauseMigration { bucket }),
        "resume" => client.call(&ResumeMigration {
            bucket,
            allow_removals: matches.get_flag("allow-removals"),
            accept_source: matches.get_flag("accept-source"),
        }),
        "cancel" => client.call(&CancelMigration { bucket, keep_write_back: matches.get_flag("keep-write-back") }),
        other => unreachable!("clap knows no migrate {other}"),
    }
}

fn effects_of_cancel(lines: &[MigrationLine]) -> String {
    let open: Vec<_> = lines.iter().filter(|line| line.ended.is_none()).collect();
    let mut remarks = Remarks::default();
    for line in &open {
        let effects = [
            Some(
                "the source is detached without a proof. Keys that have not arrived answer 404, and keys that clients \
                 delete from now on come back at another start"
                    .to_owned(),
            ),
            (line.complete_pass == 0).then(|| "no pass is complete, so keys are missing".to_owned()),
            (line.hidden.versions > 0)
                .then(|| format!("the hidden copies become ordinary objects: {}", status::hidden_amount(line.hidden))),
        ];
        remarks.add(&line.bucket, effects.into_iter().flatten());
    }
    remarks.text("  ", open.len())
}
