//! `cairn admin clock`: shows and ends the doubt about a clock that has jumped.

use anyhow::Result;
use cairn_admin::clock::{AcceptClock, ClockState, ShowClock};
use cairn_text::output::{OutputFormat, fields};
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{api_command, ask_for};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let yes = Arg::new("yes").long("yes").action(ArgAction::SetTrue).help("do not ask, for scripts");
    Command::new("clock").about("Deals with a clock that has jumped ahead").subcommand_required(true).subcommands([
        api_command("status", "Shows whether a clock has jumped, and the time that deletion by date uses"),
        api_command("accept", "Declares the clock right, so that everything that is due by it is deleted").arg(yes),
    ])
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let state = client.call(&ShowClock {})?;
    if verb == "status" || state.jump.is_none() {
        return output.print(&state, text);
    }
    if !matches.get_flag("yes") {
        eprintln!("{}", text(&state));
        eprintln!(
            "If you accept, it is {}. Retentions up to that time end, and everything that is due is deleted for good.",
            state.time
        );
        ask_for("accept", "declare that time right")?;
    }
    output.print(&client.call(&AcceptClock {})?, text)
}

fn text(state: &ClockState) -> String {
    let Some(jump) = &state.jump else { return fields(&[("time", &state.time), ("state", "trusted")]) };
    let hours = jump.skipped_seconds / 3_600;
    let skipped = match hours {
        0 => "nothing: the clock has gone back".to_owned(),
        _ => format!("{} days {} hours", hours / 24, hours % 24),
    };
    let condition = if jump.needs_time_server { ", if the kernel calls the clock synchronised" } else { "" };
    let end = format!("after {} more hours of running{condition}", jump.wait_seconds.div_ceil(3_600));
    let shards: Vec<_> = jump.shards.iter().map(ToString::to_string).collect();
    fields(&[
        ("time", &state.time),
        ("state", "in doubt"),
        ("doubted time", &jump.time),
        ("trusted time", &jump.trusted_time),
        ("skipped", &skipped),
        ("shards", &shards.join(", ")),
        ("ends by itself", &end),
    ])
}
