//! The commands of `cairn admin metadata` that take a backup, and that check and finish a restore. The server's side of
//! these commands is in `src/operate/admin_listener/procedures/backup.rs`.

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::{IsTerminal as _, Read as _, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cairn_admin_listener::backup_file::MAGIC;
use cairn_admin_listener::{CheckRestore, FinishRestore, LostLine, ReadBackup, RestoreReport};
use cairn_text::output::{OutputFormat, fields, table};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};
use serde::Serialize;

use super::arguments::{api_command, lose_argument};
use super::outlook::Outlook;
use super::signed_client::SignedClient;

/// A backup alone restores nothing.
const CAVEATS: &str = "\
it has only the metadata and the smallest objects: the data of all other objects stays on the disks
it cannot be read without the cluster key: keep a copy of the file `cluster-key` in another place
";

pub(super) fn commands() -> [Command; 3] {
    let reclaim = Arg::new("reclaim").long("reclaim").action(ArgAction::SetTrue);
    let replace = Arg::new("replace").long("replace").action(ArgAction::SetTrue);
    [
        api_command("backup", "Copies all metadata into an encrypted file, while the cluster serves")
            .arg(file_argument().help("file to write, or - for the standard output"))
            .arg(replace.help("replace the file even if it is not a backup")),
        api_command(
            "check-restore",
            "After a restore or recovery: finds data that has moved, and names the lost objects and the standing rules",
        ),
        api_command("finish-restore", "Repeats check-restore, then lets Cairn delete the data that no object uses")
            .arg(lose_argument().value_name("OBJECTS").help("accept this number of lost objects"))
            .arg(reclaim.help("also take over each tier, link and place of backups that has seen a newer state")),
    ]
}

pub(super) fn file_argument() -> Arg {
    Arg::new("file").value_name("FILE").required(true).value_parser(value_parser!(PathBuf))
}

/// Returns the argument `FILE`; `None` for the standard input or output.
pub(super) fn file(matches: &ArgMatches) -> Option<&PathBuf> {
    matches.get_one::<PathBuf>("file").filter(|path| path.as_os_str() != "-")
}

pub(super) fn take(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let Some(path) = file(matches) else {
        ensure!(!std::io::stdout().is_terminal(), "a terminal would damage the backup: send the output to a file");
        let bytes = download(client, &mut std::io::stdout().lock())?;
        eprint!("{}", outcome(bytes));
        return Ok(());
    };
    let saved = save(client, path, matches.get_flag("replace"));
    let bytes = saved.with_context(|| format!("no backup was written to {}", path.display()))?;
    output.print(&serde_json::json!({ "bytes": bytes }), |_| outcome(bytes))
}

fn outcome(bytes: usize) -> String {
    format!("the backup is complete: {bytes} bytes\n{CAVEATS}")
}

/// Fails if `path` holds anything but a backup. An empty file is fine, because scripts make one with `mktemp`.
fn check_replaceable(path: &Path) -> Result<()> {
    let mut start = Vec::new();
    if path.try_exists()? {
        let read = File::open(path).and_then(|file| file.take(MAGIC.len() as u64).read_to_end(&mut start));
        read.context("the file exists, and cannot be read: choose another name, or add --replace")?;
    }
    ensure!(
        start.is_empty() || start == MAGIC,
        "the file exists, and is not a backup: choose another name, or add --replace"
    );
    Ok(())
}

/// Writes a backup to `path`. An older file there is replaced only by a complete and durable backup.
fn save(client: &SignedClient, path: &Path, replaces_any: bool) -> Result<usize> {
    let path = std::path::absolute(path)?;
    ensure!(
        path.symlink_metadata().ok().is_none_or(|old| old.is_file()),
        "the path exists, and is a link, folder or device: choose another file name"
    );
    if !replaces_any {
        check_replaceable(&path)?;
    }
    let mut partial = path.clone().into_os_string();
    partial.push(format!(".{:x}.partial", cairn_runtime::production::system_entropy().u64()));
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&partial)?;
    let saved = download(client, &mut file).and_then(|bytes| {
        file.sync_all()?;
        std::fs::rename(&partial, &path)?;
        File::open(path.parent().expect("the absolute path of a file has a parent"))?.sync_all()?;
        Ok(bytes)
    });
    saved.inspect_err(|_| drop(std::fs::remove_file(&partial)))
}

fn download(client: &SignedClient, to: &mut impl Write) -> Result<usize> {
    let (mut next, mut length) = (Some(ReadBackup::default()), 0);
    while let Some(request) = next {
        let answer = client.call(&request)?;
        let bytes = BASE64_STANDARD.decode(answer.base64)?;
        to.write_all(&bytes)?;
        (next, length) = (answer.next, length + bytes.len());
    }
    to.flush()?;
    Ok(length)
}

/// The answer of `check-restore`.
#[derive(Serialize)]
pub(super) struct Checked {
    #[serde(flatten)]
    report: RestoreReport,
    #[serde(flatten)]
    outlook: Outlook,
}

/// Compares the restored metadata with the fragments on the disks, and asks what follows the end of the restore. Prints
/// the answer and returns it.
pub(super) fn check(client: &SignedClient, output: OutputFormat) -> Result<Checked> {
    let (mut next, mut report) = (Some(CheckRestore::default()), RestoreReport::default());
    while let Some(request) = next {
        let step = client.call(&request).context("the check did not finish: run this command again")?;
        report.blobs += step.blobs;
        report.moved_fragments += step.moved_fragments;
        report.reencoded_blobs += step.reencoded_blobs;
        report.disks_down.extend(step.disks_down);
        report.lost.extend(step.lost);
        report.not_stored.extend(step.not_stored);
        report.store_failure = report.store_failure.or(step.store_failure);
        report.found_on_tiers += step.found_on_tiers;
        report.unchecked_tiers.extend(step.unchecked_tiers);
        next = step.next;
    }
    let checked = Checked { report, outlook: Outlook::ask(client)? };
    output.print(&checked, |checked| checked.outlook.text() + &text(&checked.report))?;
    Ok(checked)
}

/// Checks the restore again, then lets garbage collection resume. Fails if that would destroy the last copy of an
/// object, or if more objects are lost than `--lose` accepts.
pub(super) fn finish(client: &SignedClient, output: OutputFormat, matches: &ArgMatches) -> Result<()> {
    let Checked { report, outlook } = check(client, output)?;
    ensure!(
        report.not_stored.is_empty(),
        "finishing would delete the only copy of {} objects that are not stored again yet. Bring missing disks back, \
         add disks, or delete these objects",
        report.not_stored.len()
    );
    let lost = report.lost.len() as u64;
    ensure!(
        lost <= *matches.get_one::<u64>("lose").expect("it has a default"),
        "{lost} objects are lost. If a disk, a storage node or a tier is missing, bring it back. Otherwise accept the \
         loss with --lose {lost}"
    );
    let reclaims = matches.get_flag("reclaim");
    if reclaims {
        outlook.reclaim_before_the_end(client).context("the restore is not finished: run this command again")?;
    }
    if client.call(&FinishRestore {})?.was_under_way {
        eprintln!("the restore is finished: data that no object uses is deleted from now on");
    } else {
        eprintln!("no restore is under way, so there is nothing to finish");
        if reclaims {
            eprintln!("nothing was taken over: `cairn admin status` names each contest with its own command");
        }
    }
    if reclaims { outlook.reclaim_after_the_end(client) } else { Ok(()) }
}

fn text(report: &RestoreReport) -> String {
    let down: Vec<String> = report.disks_down.iter().map(ToString::to_string).collect();
    let counts = fields(&[
        ("blobs checked", &report.blobs.to_string()),
        ("fragments found on other disks", &report.moved_fragments.to_string()),
        ("blobs found in another encoding", &report.reencoded_blobs.to_string()),
        ("disks that do not answer", &if down.is_empty() { "none".to_owned() } else { down.join(", ") }),
        ("lost objects", &report.lost.len().to_string()),
    ]);
    let row = |lost: &LostLine| {
        let bucket = match lost.namespace.as_str() {
            "" => lost.bucket.clone(),
            namespace => format!("{} (namespace {namespace})", lost.bucket),
        };
        let version = lost.upload.as_ref().map(|id| format!("open upload {id}")).or_else(|| lost.version.clone());
        // Keys may contain characters that control the terminal.
        [bucket, version.unwrap_or_else(|| "renamed from".to_owned()), lost.key.escape_debug().to_string()]
    };
    let list =
        |objects: &BTreeSet<LostLine>| table(["BUCKET", "VERSION", "KEY"], &Vec::from_iter(objects.iter().map(row)));
    let mut sections = vec![counts];
    if report.found_on_tiers > 0 {
        sections.push(format!(
            "{} versions moved to a tier after the backup, and are readable again\n",
            report.found_on_tiers
        ));
    }
    for (tier, reason) in &report.unchecked_tiers {
        sections.push(format!(
            "tier {tier} was not checked completely, so the count of lost objects may be wrong: {reason}\n"
        ));
    }
    if !report.lost.is_empty() {
        sections.push(list(&report.lost));
    }
    if let Some(reason) = &report.store_failure {
        sections.push(format!("objects found, but not stored again: {reason}\n{}", list(&report.not_stored)));
    }
    sections.join("\n")
}
