//! `cairn migrate settle`: ends conflicts by taking one side.

use anyhow::{Context as _, Result, ensure};
use cairn_migration::admin::{KeyInConflict, ListConflicts, RunMigration, SettleConflict, Take};
use cairn_migration::limits::NAMED_CONFLICTS_MAX;
use cairn_text::output::{OutputFormat, printable};
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command};
use serde::Serialize;

use crate::admin::arguments::{api_command, ask_for, option, required};
use crate::admin::signed_client::SignedClient;

/// Conflicts that one command holds in memory, at about 300 bytes each.
const CONFLICTS_MAX: usize = 100_000;

#[derive(Serialize)]
struct Outcome {
    key: String,
    effect: String,
    destroys: bool,
    settled: bool,
    obstacle: Option<String>,
}

#[derive(Serialize)]
struct Outcomes {
    conflicts: Vec<Outcome>,
    /// Whether the bucket may have more conflicts than one command takes.
    has_more: bool,
}

pub(super) fn command() -> Command {
    let flag = |name: &'static str, help: &'static str| Arg::new(name).long(name).action(ArgAction::SetTrue).help(help);
    api_command("settle", "Ends the conflicts of keys by taking the source's side or Cairn's")
        .args([
            Arg::new("bucket")
                .value_name("BUCKET")
                .required(true)
                .help("NAME or NAMESPACE:NAME of the bucket in Cairn"),
            Arg::new("key").value_name("KEY").num_args(1..).help("key in that bucket"),
            flag("all", "settle all conflicts of the bucket"),
            option("take", "SIDE", "the side that counts").value_parser(["source", "cairn"]).required(true),
            flag("dry-run", "only list the conflicts and the effects"),
            flag("yes", "do not ask before the only copy of an object is overwritten or deleted"),
        ])
        .group(ArgGroup::new("keys").args(["key", "all"]).required(true))
        .override_usage("cairn migrate settle [OPTIONS] <BUCKET> <KEY...|--all> --take <SIDE>")
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let bucket = required(matches, "bucket");
    let take = if required(matches, "take") == "source" { Take::Source } else { Take::Cairn };
    let mut keys: Vec<String> = matches.get_many("key").into_iter().flatten().cloned().collect();
    keys.sort();
    keys.dedup();
    let (conflicts, has_more) = find(client, bucket, take, &keys)?;
    let is_dry = matches.get_flag("dry-run");
    if !is_dry && !matches.get_flag("yes") {
        confirm(&conflicts)?;
    }
    let mut all = Outcomes { conflicts: Vec::new(), has_more };
    let mut outage = None;
    for KeyInConflict { key, state, effect, destroys } in conflicts {
        let mut outcome = Outcome { key: key.clone(), effect, destroys, settled: false, obstacle: None };
        if !is_dry {
            match client.call(&SettleConflict { bucket: bucket.to_owned(), take, key, state }) {
                Ok(answer) => (outcome.settled, outcome.obstacle) = (answer.obstacle.is_none(), answer.obstacle),
                Err(error) => {
                    outage = Some(error.context(format!("stopped at the key '{}'", printable(&outcome.key))));
                    break;
                }
            }
        }
        all.conflicts.push(outcome);
    }
    output.print(&all, text)?;
    outage.map_or(Ok(()), Err)?;
    if all.conflicts.iter().any(|outcome| outcome.settled) {
        // The status counts conflicts by pass.
        client.call(&RunMigration { bucket: bucket.to_owned() }).context("cannot ask for a new pass")?;
    }
    let failed = all.conflicts.iter().filter(|outcome| outcome.obstacle.is_some()).count();
    ensure!(failed == 0, "{failed} of {} conflicts are not settled", all.conflicts.len());
    ensure!(is_dry || !has_more, "one command settles {CONFLICTS_MAX} conflicts: repeat it for the others");
    Ok(())
}

/// Returns the conflicts of `keys`, or else of the whole bucket, and whether there may be more.
fn find(client: &SignedClient, bucket: &str, take: Take, keys: &[String]) -> Result<(Vec<KeyInConflict>, bool)> {
    let list = |keys: &[String], after| {
        client.call(&ListConflicts { bucket: bucket.to_owned(), take, keys: keys.to_vec(), after })
    };
    let mut conflicts = Vec::new();
    for some in keys.chunks(NAMED_CONFLICTS_MAX) {
        conflicts.extend(list(some, None)?.conflicts);
    }
    if !keys.is_empty() {
        return Ok((conflicts, false));
    }
    let mut after = None;
    loop {
        let page = list(&[], after)?;
        conflicts.extend(page.conflicts);
        match &page.next {
            Some(key) if conflicts.len() < CONFLICTS_MAX => {
                eprintln!("{} conflicts up to the key '{}'", conflicts.len(), printable(key));
            }
            next => return Ok((conflicts, next.is_some())),
        }
        after = page.next;
    }
}

fn confirm(conflicts: &[KeyInConflict]) -> Result<()> {
    let losses: Vec<_> = conflicts.iter().filter(|conflict| conflict.destroys).collect();
    if losses.is_empty() {
        return Ok(());
    }
    eprintln!("This cannot be undone, because these objects have no versioning:");
    for conflict in &losses {
        eprintln!("  {}: {}", printable(&conflict.key), conflict.effect);
    }
    ask_for("yes", "go on")
}

fn text(all: &Outcomes) -> String {
    let line = |outcome: &Outcome| {
        let key = printable(&outcome.key);
        match &outcome.obstacle {
            Some(obstacle) => format!("{key}: NOT SETTLED: {}\n", printable(obstacle)),
            None => format!("{key}: {}\n", outcome.effect),
        }
    };
    let lines: String = all.conflicts.iter().map(line).collect();
    let settled = all.conflicts.iter().filter(|outcome| outcome.settled).count();
    format!("{lines}{settled} of {} conflicts settled\n", all.conflicts.len())
}
