//! `cairn migrate identities`.

use std::path::Path;

use anyhow::{Error, Result, ensure};
use cairn_admin::identity_import::{Export, IdentityLine, IdentityOutcome, ImportIdentity};
use cairn_admin::remote_identities::ImportRemoteIdentities;
use cairn_text::output::{OutputFormat, table};
use cairn_text::text_file;
use clap::{Arg, ArgAction, ArgMatches, Command};
use serde_json::json;

use crate::admin::arguments::{account, account_argument, api_command, option, required};
use crate::admin::signed_client::SignedClient;

pub(super) fn command() -> Command {
    api_command("identities", "Imports MinIO's users, groups, policies and service accounts, with their secrets").args(
        [
            Arg::new("folder")
                .value_name("DIR")
                .required_unless_present("remote")
                .help("the unpacked output of `mc admin cluster iam export`"),
            option("remote", "REMOTE", "ask this MinIO for the export, in place of DIR").conflicts_with("folder"),
            account_argument(),
            root_argument(),
            Arg::new("dry-run").long("dry-run").action(ArgAction::SetTrue).help("print the report, and change nothing"),
        ],
    )
}

pub(super) fn root_argument() -> Arg {
    option("root-user", "NAME", "MinIO's root user, to import its service accounts with rights for S3 only")
}

/// Returns the report, and a note if `--root-user` has no effect.
fn import_folder(client: &SignedClient, matches: &ArgMatches) -> Result<(Vec<IdentityLine>, Option<String>)> {
    let given = Path::new(required(matches, "folder"));
    ensure!(!given.is_file(), "{} is a file: unpack the export, and name its folder", given.display());
    let folder = Some(given.join("iam-assets")).filter(|inner| inner.is_dir()).unwrap_or_else(|| given.to_owned());
    let read = |file: &str| text_file::read(&folder.join(file)).map_err(|error| format!("{error:#}"));
    let export = Export::read(&read).map_err(Error::msg)?;
    let (account, dry_run) = (account(matches)?, matches.get_flag("dry-run"));
    let send = |identity| client.call(&ImportIdentity { account: account.clone(), identity, dry_run });
    let lines = export.import(matches.get_one::<String>("root-user").map(String::as_str), &send)?;
    let unused = matches.get_one::<String>("root-user").filter(|name| !export.needs_stand_in(name));
    let note = unused.map(|name| format!("--root-user {name} has no effect: no service account needs that parent.\n"));
    Ok((lines, note))
}

fn import_remote(client: &SignedClient, matches: &ArgMatches, remote: &str) -> Result<Vec<IdentityLine>> {
    let found = client.call(&ImportRemoteIdentities {
        remote: remote.to_owned(),
        account: account(matches)?,
        root_user: matches.get_one("root-user").cloned(),
        dry_run: matches.get_flag("dry-run"),
    })?;
    ensure!(found.is_minio, "the remote '{remote}' is no MinIO, so its users and keys cannot be read");
    Ok(found.identities)
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let (lines, note) = match matches.get_one::<String>("remote") {
        Some(remote) => (import_remote(client, matches, remote)?, None),
        None => import_folder(client, matches)?,
    };
    let dry_run = matches.get_flag("dry-run");
    let ending = if dry_run { "This was a dry run: nothing has changed.\n" } else { "" };
    output.print(&json!({"dry_run": dry_run, "identities": lines}), |_| {
        report(&lines) + note.as_deref().unwrap_or_default() + ending
    })?;
    let skipped = lines.iter().filter(|line| line.outcome == IdentityOutcome::Skipped).count();
    ensure!(skipped == 0, "skipped: {skipped} of {} identities. Fix the causes, and repeat the command", lines.len());
    Ok(())
}

fn report(lines: &[IdentityLine]) -> String {
    let row = |line: &IdentityLine| {
        let outcome = match line.outcome {
            IdentityOutcome::Created => "created",
            IdentityOutcome::Present => "present",
            IdentityOutcome::Disabled => "disabled",
            IdentityOutcome::Skipped => "skipped",
        };
        [line.kind.clone(), line.name.clone(), outcome.to_owned(), line.notes.join("; ")]
    };
    table(["KIND", "NAME", "OUTCOME", "NOTES"], &lines.iter().map(row).collect::<Vec<_>>())
}
