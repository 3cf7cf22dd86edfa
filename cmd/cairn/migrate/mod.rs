//! `cairn migrate`: moves buckets in from another store, while their clients already use Cairn.

mod identities;
mod places;
mod plan;
mod status;
mod verify;
mod wait;

use anyhow::{Context as _, Result, bail};
use cairn_migration::admin::{
    CancelMigration, FinishMigration, LimitMigration, MigrationList, MigrationState, PauseMigration, ResumeMigration,
    ShowMigrations, StartMigration,
};
use cairn_migration::limits::BANDWIDTH_MIN;
use cairn_text::output::OutputFormat;
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command};

use crate::admin::arguments::{api_command, option, required};
use crate::admin::signed_client::SignedClient;
use crate::admin::{KEY_HELP, signed};

pub(crate) fn command() -> Command {
    let bucket = || Arg::new("bucket").value_name("BUCKET").help("NAME or NAMESPACE:NAME of the bucket in Cairn");
    let order = |verb, about| api_command(verb, about).arg(bucket().required(true));
    let start =
        api_command("start", "Creates the buckets and begins to copy. Clients of an S3 source can switch at once")
            .args(places::arguments())
            .arg(flag("write-back", "also send the writes and deletes of clients to the source"))
            .arg(flag("again", "also start where a migration has finished. Keys that were deleted in Cairn come back"))
            .args(limit_arguments());
    let status = api_command("status", "Shows progress, rate, time left and failures")
        .arg(bucket())
        .arg(flag("wait", "ask for a new pass, and wait for its end. Exit with status 1 if it needs an operator"));
    let set = order("set", "Changes the limits of a migration")
        .args(limit_arguments())
        .group(ArgGroup::new("limit").args(["bandwidth", "requests"]).multiple(true).required(true));
    let resume = order("resume", "Lets a paused, stopped or suspended migration go on")
        .arg(flag("allow-removals", "remove the copies that wait because the source has lost many keys"));
    let finish = order("finish", "Runs a last pass, verifies, and detaches the source if both sides are equal")
        .arg(flag("force", "detach the source in spite of findings"))
        .arg(option("report", "BUCKET[/PREFIX]", "place of the report [default: cairn-reports-ACCOUNT_ID]"));
    let cancel = order("cancel", "Detaches the source without a proof. The copies stay")
        .arg(flag("keep-write-back", "let writes and deletes in the bucket still reach the source"));
    Command::new("migrate")
        .about("Moves buckets in from another store, a folder or a list of URLs")
        .subcommand_required(true)
        .after_help(KEY_HELP)
        .subcommand(identities::command())
        .subcommand(plan::command())
        .subcommands([start, status, set])
        .subcommand(order("pause", "Stops the passes. Clients still read missing keys from the source"))
        .subcommands([resume, finish])
        .subcommand(verify::command())
        .subcommand(cancel)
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
        "identities" => identities::run(client, output, matches),
        "plan" => plan::run(client, output, matches),
        "verify" => verify::run(client, output, matches),
        "status" => show(client, output, matches),
        "finish" => finish(client, output, matches),
        _ => output.print(&with_warnings(give_order(client, verb, matches)?), status::text),
    })
}

fn give_order(client: &SignedClient, verb: &str, matches: &ArgMatches) -> Result<MigrationList> {
    let (bucket, limit) = (|| required(matches, "bucket").to_owned(), |name| matches.get_one::<u64>(name).copied());
    match verb {
        "start" => client.call(&StartMigration {
            selection: places::selection(matches)?,
            write_back: matches.get_flag("write-back"),
            again: matches.get_flag("again"),
            bytes_per_second: limit("bandwidth"),
            requests_per_second: limit("requests"),
        }),
        "set" => client.call(&LimitMigration {
            bucket: bucket(),
            bytes_per_second: limit("bandwidth"),
            requests_per_second: limit("requests"),
        }),
        "pause" => client.call(&PauseMigration { bucket: bucket() }),
        "resume" => {
            client.call(&ResumeMigration { bucket: bucket(), allow_removals: matches.get_flag("allow-removals") })
        }
        "cancel" => {
            client.call(&CancelMigration { bucket: bucket(), keep_write_back: matches.get_flag("keep-write-back") })
        }
        other => unreachable!("clap knows no migrate {other}"),
    }
}

fn show(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let list = client.call(&ShowMigrations { bucket: matches.get_one::<String>("bucket").cloned() })?;
    if !matches.get_flag("wait") {
        return output.print(&list, status::text);
    }
    let list = wait::for_pass(client, list)?;
    output.print(&list, status::text)?;
    match list.migrations.iter().find(|line| line.state.needs_resume() || line.state == MigrationState::Held) {
        Some(line) => bail!("the migration into {} is {}", line.bucket, status::state_word(line.state)),
        None => Ok(()),
    }
}

fn finish(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let (bucket, report) = (required(matches, "bucket").to_owned(), matches.get_one::<String>("report").cloned());
    let list = client.call(&FinishMigration { bucket, force: matches.get_flag("force"), report })?;
    for line in list.migrations.iter().filter(|line| !line.state.has_ended()) {
        eprintln!(
            "Ctrl-C ends only the waiting. `cairn migrate pause {}` gives the attempt up, and another `finish` begins \
             it anew.",
            line.bucket
        );
    }
    let mut list = wait::for_verdict(client, list)?;
    let is_written_back = match list.migrations.first_mut() {
        Some(line) if line.state == MigrationState::Finished => wait::for_write_back(client, line)?,
        _ => true,
    };
    let list = with_warnings(list);
    let line = list.migrations.first().context("the answer lacks the migration")?;
    let proof = line.proof.as_ref().map(|proof| format!("{}\n", verify::text(proof))).unwrap_or_default();
    output.print(&list, |list| proof + &status::text(list))?;
    match (line.state, &line.proof) {
        (MigrationState::Finished, _) if is_written_back => Ok(()),
        (MigrationState::Finished, _) => bail!(
            "the migration is finished, but changes in {0} have not been written back, so clients cannot return to \
             {1}. `cairn admin replication status {0}` says why. Mend that or disable the rule, and repeat `finish`",
            line.bucket,
            line.source
        ),
        (state, None) => bail!("the migration is {} and was not finished", status::state_word(state)),
        (_, Some(_)) => bail!("the sides differ, so the migration goes on: mend the findings, or use --force"),
    }
}

fn with_warnings(mut list: MigrationList) -> MigrationList {
    for line in &list.migrations {
        let (bucket, source) = (&line.bucket, line.source.split('/').take(2).collect::<Vec<_>>().join("/"));
        if line.write_back {
            list.notes.push(format!(
                "a delete in {bucket} also deletes at {source}: write-back goes on until \
                 `cairn admin replication disable {bucket} --to {source}`"
            ));
        }
        if line.state == MigrationState::Cancelled && line.complete_pass == 0 {
            list.notes.push(format!("{bucket}: no pass was complete, and the keys that have not arrived answer 404"));
        }
    }
    list
}
