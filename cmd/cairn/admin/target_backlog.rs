//! `cairn admin target status` and `skip`: the events that wait for targets.

use anyhow::Result;
use cairn_events::backlog::{EventBacklog, EventBacklogs, HeldEvent, LostEvents, ShowBacklogs, SkipEvent};
use cairn_text::output::{OutputFormat, printable, table};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{api_command, name_argument, required};
use super::signed_client::SignedClient;

pub(super) fn commands() -> [Command; 2] {
    let name = || name_argument("name of the target, or NS: for the webhooks that rules name by URL");
    let status =
        api_command("status", "Shows the events that wait, are refused or are lost").arg(name().required(false));
    let whole = Arg::new("whole-backlog").long("whole-backlog").action(ArgAction::SetTrue);
    let skip = api_command("skip", "Drops an event that its target refuses, so that the later ones are sent")
        .arg(name())
        .arg(Arg::new("event").value_name("EVENT").required(true).help("id of the event, as `target status` shows it"))
        .arg(whole.help("also drop all other events of that bucket that wait for the target"));
    [status, skip]
}

pub(super) fn status(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    output.print(&client.call(&ShowBacklogs { name: matches.get_one::<String>("name").cloned() })?, text)
}

pub(super) fn skip(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let [name, event] = ["name", "event"].map(|argument| required(matches, argument).to_owned());
    let skipped = client.call(&SkipEvent { name, event, whole_backlog: matches.get_flag("whole-backlog") })?;
    output.print(&skipped, |skipped| format!("dropped changes: {}\n", skipped.changes))
}

fn text(all: &EventBacklogs) -> String {
    let row = |backlog: &EventBacklog| {
        let bucket = format!("{}{}", backlog.bucket, if backlog.bucket_deleted { " (deleted)" } else { "" });
        let oldest = backlog.oldest_change.clone().unwrap_or_else(|| "-".to_owned());
        [backlog.target.clone(), bucket, backlog.waiting_changes.to_string(), oldest]
    };
    let mut text = table(["TARGET", "BUCKET", "WAITING", "OLDEST"], &all.backlogs.iter().map(row).collect::<Vec<_>>());
    if all.left_out > 0 {
        text += &format!("and {} more\n", all.left_out);
    }
    for EventBacklog { target, bucket, held, lost, drops_events, paused, .. } in &all.backlogs {
        if *paused {
            text += &format!("\nThe events of {bucket} for {target} are paused: the bucket's account is disabled.\n");
        }
        if *drops_events {
            text += &format!(
                "\nThe events of {bucket} are dropped: {target} is removed, or closed to the bucket's account.\n"
            );
        }
        if let Some(LostEvents { changes, from, to }) = lost {
            text += &format!("\nUp to {changes} events of {bucket} for {target} are lost, from {from} to {to}.\n");
        }
        for HeldEvent { id, key, attempts, next_attempt, reason, .. } in held {
            text +=
                &format!("\n{target} has not taken the event of {bucket}/{}: {}\n", printable(key), printable(reason));
            text += &format!("  attempts: {attempts}, the next at {next_attempt}\n");
            text += &format!("  to drop it: cairn admin target skip {target} {id}\n");
        }
    }
    text
}
