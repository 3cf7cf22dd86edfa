//! `cairn migrate start`.

use anyhow::{Context as _, Result, bail, ensure};
use cairn_admin::remote::ListRemotes;
use cairn_migration::admin::{PreviewStart, Selection, StartMigration};
use cairn_migration::settings::Effect;
use cairn_text::output::OutputFormat;
use clap::{Arg, ArgMatches, Command};

use super::batch::{Batch, Remarks};
use super::consent::{self, Consent};
use super::survey::{self, Candidate, Counting, Survey, start_of};
use super::{flag, limit_arguments, places, status, with_warnings};
use crate::admin::arguments::api_command;
use crate::admin::signed_client::{NoSuchOperation, SignedClient};

const UNKNOWN_EFFECTS: &str =
    "  this server does not tell the effects. An existing bucket gets the source's versioning and lock for good\n";

pub(super) fn command() -> Command {
    let about = "Creates the buckets and begins to copy. Clients of an S3 source can switch at once";
    let yes = consent::argument("do not ask. A script needs this to give an existing bucket object lock");
    with_all(api_command("start", about).args(places::arguments()).args(arguments()).arg(yes))
}

/// Returns the options that do not choose objects.
pub(super) fn arguments() -> Vec<Arg> {
    let write_back = flag("write-back", "also send the writes and deletes of clients to the source");
    let again = flag("again", "also start where a migration has finished. Keys that were deleted in Cairn come back");
    [write_back, again].into_iter().chain(limit_arguments()).collect()
}

/// Adds `--all` to a command that has the arguments of [`places`].
pub(super) fn with_all(command: Command) -> Command {
    let help = "every bucket of the remote SOURCE, which is optional with one remote. A bucket that cannot start does \
                not stop the others";
    command
        .mut_args(|argument| match argument.get_id() == "source" {
            true => argument.required(false).required_unless_present("all"),
            false => argument,
        })
        .arg(flag("all", help).conflicts_with_all(["target", "urls"]))
}

pub(super) fn order(matches: &ArgMatches, selection: Selection) -> StartMigration {
    StartMigration {
        selection,
        write_back: matches.get_flag("write-back"),
        again: matches.get_flag("again"),
        bytes_per_second: matches.get_one("bandwidth").copied(),
        requests_per_second: matches.get_one("requests").copied(),
        accept_effects: false,
    }
}

/// Returns the start that `--all` asks for.
pub(super) fn order_of_all(client: &SignedClient, matches: &ArgMatches) -> Result<StartMigration> {
    let source = match matches.get_one::<String>("source") {
        Some(source) => source.trim_end_matches('/').to_owned(),
        None => match &client.call(&ListRemotes {})?.remotes[..] {
            [only] => only.name.clone(),
            [] => bail!("there is no remote: `cairn migrate from URL` adds one, and starts all its buckets"),
            _ => bail!("name the remote: `cairn admin remote list` shows several"),
        },
    };
    ensure!(!source.is_empty() && !source.contains('/'), "--all takes the name of a remote, such as old");
    Ok(order(matches, Selection { source, ..places::options(matches)? }))
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let consent = Consent::of(matches);
    if matches.get_flag("all") {
        let start = order_of_all(client, matches)?;
        let candidates = Survey { client, start: &start, counting: Counting::Nothing, left_behind: &[] }.run()?;
        consent.confirm(&survey::effects(&candidates), "start")?;
        return start_each(client, &start, &candidates, consent).report(output, "not started");
    }
    let mut start = order(matches, places::selection(matches)?);
    if consent != Consent::Absent {
        let (effects, locks) = match effects_of(client, &start) {
            Err(error) if error.is::<NoSuchOperation>() => (UNKNOWN_EFFECTS.to_owned(), false),
            other => other?,
        };
        consent.confirm(&effects, "start")?;
        start.accept_effects = locks;
    }
    output.print(&with_warnings(client.call(&start)?), status::text)
}

/// Returns the lines about the lasting effects, and whether one of them is a lock.
fn effects_of(client: &SignedClient, start: &StartMigration) -> Result<(String, bool)> {
    let selection = &start.selection;
    if selection.names_all_buckets() {
        let source = selection.source.trim_end_matches('/').to_owned();
        let start = &StartMigration { selection: Selection { source, ..selection.clone() }, ..start.clone() };
        let candidates = Survey { client, start, counting: Counting::Nothing, left_behind: &[] }.run()?;
        let locks = candidates.iter().flat_map(|one| &one.effects).any(Effect::locks);
        return Ok((survey::effects(&candidates), locks));
    }
    let effects = client.call(&PreviewStart { start: start.clone(), among_all: false })?.effects;
    let target = selection.target.as_deref().or_else(|| Some(selection.source.split_once('/')?.1));
    let mut remarks = Remarks::default();
    remarks.add(target.context("name the target")?, effects.iter().map(|effect| effect.text.clone()));
    Ok((remarks.text("  ", 1), effects.iter().any(Effect::locks)))
}

/// Starts each bucket on its own. The consent covers only the locks that the operator has seen.
pub(super) fn start_each(
    client: &SignedClient,
    all: &StartMigration,
    candidates: &[Candidate],
    consent: Consent,
) -> Batch {
    let remote = &all.selection.source;
    let ready = candidates.iter().filter(|one| one.can_start());
    let buckets: Vec<_> = ready.map(|one| one.bucket.clone()).collect();
    let mut batch = Batch::order(&buckets, &|bucket| {
        let locks = candidates.iter().any(|one| one.bucket == *bucket && one.effects.iter().any(Effect::locks));
        client.call(&StartMigration { accept_effects: locks && consent != Consent::Absent, ..start_of(all, bucket) })
    });
    for failure in &mut batch.failures {
        *failure = survey::not_started(&format!("{remote}/{}", failure.bucket), &failure.reason);
    }
    batch.failures.extend(candidates.iter().filter_map(|one| one.failure(remote)));
    Batch { list: with_warnings(batch.list), ..batch }
}
