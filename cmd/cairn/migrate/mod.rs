//! `cairn migrate`: moves buckets in from another store, while their clients already use Cairn.

mod address;
mod batch;
mod consent;
mod finish;
mod from;
mod identities;
mod keys;
mod late_writes;
mod orders;
mod places;
mod plan;
mod restore;
mod settle;
mod show;
mod start;
pub(crate) mod status;
mod survey;
mod unmoved;
mod verdicts;
mod verify;
mod wait;
mod write_back;

use anyhow::Result;
use cairn_migration::admin::{MigrationLine, MigrationList, MigrationState};
use cairn_migration::limits::BANDWIDTH_MIN;
use clap::{Arg, ArgAction, ArgMatches, Command};

use crate::admin::arguments::{api_command, option};
use crate::admin::{KEY_HELP, signed};

const STEPS_HELP: &str = "\
Three commands move a whole S3 server:
  cairn migrate from URL
  cairn migrate status --wait
  cairn migrate finish --all";

pub(crate) fn command() -> Command {
    Command::new("migrate")
        .about("Moves buckets in from another store, a folder or a list of URLs")
        .subcommand_required(true)
        .after_help(format!("{STEPS_HELP}\n\n{KEY_HELP}"))
        .subcommands([from::command(), show::command(), finish::command()])
        .subcommands([identities::command(), start::with_all(plan::command()), start::command()])
        .subcommands([orders::set_command(), orders::pause_command(), orders::resume_command()])
        .subcommand(batch::with_all(verify::command()))
        .subcommand(settle::command())
        .subcommand(keys::command())
        .subcommand(orders::cancel_command())
        .subcommand(restore::command())
        .subcommand(write_back::command())
}

fn bucket_argument() -> Arg {
    Arg::new("bucket").value_name("BUCKET").help("NAME or NAMESPACE:NAME of the bucket in Cairn")
}

/// Returns a command for one bucket, or for all.
fn order_command(verb: &'static str, about: &'static str) -> Command {
    batch::with_all(api_command(verb, about).arg(bucket_argument().required(true)))
}

fn flag(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).action(ArgAction::SetTrue).help(help)
}

/// Both limits take `none`, which the API spells 0.
fn limit_arguments() -> [Arg; 2] {
    let bytes = |text: &str| if text == "none" { Ok(0) } else { cairn_config::size(text, BANDWIDTH_MIN, u64::MAX) };
    let requests = |text: &str| match text {
        "none" => Ok(0),
        _ => text.parse::<u64>().ok().filter(|rate| *rate > 0).ok_or("give a number above 0, or `none`"),
    };
    [
        option("bandwidth", "SIZE", "bytes per second for each bucket, such as 100MiB, or `none`").value_parser(bytes),
        option("requests", "NUMBER", "requests per second for each bucket, or `none`").value_parser(requests),
    ]
}

pub(crate) fn run(matches: &ArgMatches) -> Result<()> {
    let (verb, matches) = matches.subcommand().expect("clap requires a subcommand");
    signed(matches, |client, output| match verb {
        "from" => from::run(client, output, matches),
        "status" => show::run(client, output, matches),
        "finish" => finish::run(client, output, matches),
        "identities" => identities::run(client, output, matches),
        "plan" if matches.get_flag("all") => survey::plan_all(client, output, &start::order_of_all(client, matches)?),
        "plan" => plan::run(client, output, matches),
        "start" => start::run(client, output, matches),
        "verify" if matches.get_flag("all") => verdicts::verify_all(client, output, matches),
        "verify" => verify::run(client, output, matches),
        "keys" => keys::run(client, output, matches),
        "settle" => settle::run(client, output, matches),
        "restore" => restore::run(client, output, matches),
        "write-back" => write_back::run(client, output, matches),
        _ => orders::run(client, output, verb, matches),
    })
}

/// A restore finishes by itself, and its remote is a backup that stays.
fn is_restore(line: &MigrationLine) -> bool {
    line.options.iter().any(|option| option == "restore")
}

fn with_warnings(mut list: MigrationList) -> MigrationList {
    let is_one = list.migrations.len() == 1;
    for line in &list.migrations {
        let (bucket, source) = (&line.bucket, line.source.split('/').take(2).collect::<Vec<_>>().join("/"));
        list.notes.extend(line.write_back.then(|| match is_one {
            true => format!(
                "a delete in {bucket} also deletes at {source}: write-back goes on until \
                 `cairn admin replication disable {bucket} --to {source}`"
            ),
            false => format!(
                "{bucket}: a delete in Cairn also deletes at the source: write-back goes on until \
                 `cairn admin replication disable BUCKET --to REMOTE/BUCKET`"
            ),
        }));
        if line.state == MigrationState::Cancelled && line.complete_pass == 0 {
            list.notes.push(format!("{bucket}: no pass was complete, and the keys that have not arrived answer 404"));
        }
    }
    list
}
