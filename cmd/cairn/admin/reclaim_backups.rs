//! `cairn admin metadata reclaim-backups` takes the place of the backups over from another cluster with this id.

use anyhow::Result;
use cairn_admin_listener::ReclaimBackups;
use cairn_text::output::{OutputFormat, print_text, printable};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{api_command, ask_for};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    api_command("reclaim-backups", "Takes the place of the backups over from a copy of this cluster, and asks first")
        .arg(Arg::new("yes").long("yes").action(ArgAction::SetTrue).help("do not ask, for scripts"))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let found = client.call(&ReclaimBackups { confirm: false })?;
    let Some(contest) = &found.contest else {
        return output.print(&found, |_| "no other cluster has used the place of the backups\n".to_owned());
    };
    let losses = format!(
        "Another cluster with this cluster's id has used the place of the backups: {}.\n{}.\n",
        printable(contest),
        ReclaimBackups::LOSS
    );
    match output {
        OutputFormat::Text => print_text(&losses)?,
        OutputFormat::Json => eprint!("{losses}"),
    }
    if !matches.get_flag("yes") {
        ask_for("reclaim", "take the place of the backups")?;
    }
    output.print(&client.call(&ReclaimBackups { confirm: true })?, |_| {
        "the place of the backups belongs to this cluster. To get a backup now, run `cairn admin job run backup`\n"
            .to_owned()
    })
}
