//! `cairn admin metadata restore` makes a new metadata member from a backup, in the directory of a stopped process.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow};
use cairn_admin_listener::backup_file::BackupReader;
use cairn_cluster::{cluster_key_argument, given_cluster_key};
use cairn_directories::cluster_key::known_cluster_key;
use cairn_model::ClusterKey;
use cairn_node::Rehearsal;
use cairn_node::restore::{RestoreOrder, Restored, find_backups, restore};
use cairn_runtime::production::OpenDiskError;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::backup::{file, file_argument};
use crate::rehearsal;

pub(super) fn command() -> Command {
    Command::new("restore")
        .about("Fills a stopped server or metadata node from a backup. All later changes are lost")
        .arg(file_argument().required(false).help(
            "the backup, a folder with automatic backups, or - for the standard input. By default the newest \
             automatic backup in the data directories",
        ))
        .arg(cluster_key_argument())
        .arg(Arg::new("name").long("name").help("for a metadata node: the name in its certificate"))
        .arg(
            Arg::new("replace")
                .long("replace")
                .action(ArgAction::SetTrue)
                .help("move existing metadata aside instead of refusing"),
        )
        .args([rehearsal::flag(), rehearsal::cloned_machine_flag()])
}

pub(super) fn run(matches: &ArgMatches, data: &[PathBuf]) -> Result<()> {
    let source = given_cluster_key(matches)?.or_else(|| known_cluster_key(data));
    let source = source.context("a restore needs the cluster key: name its file with --cluster-key-file")?;
    let key = source.read(&cairn_runtime::production::system_entropy())?;
    match file(matches) {
        Some(path) if !path.is_dir() => restore_from(open(path)?, &key, matches, data),
        None if matches.contains_id("file") => {
            restore_from(Box::new(BufReader::new(std::io::stdin())), &key, matches, data)
        }
        folder => restore_newest(folder.map(PathBuf::as_path), &key, matches, data),
    }
}

/// Restores the newest automatic backup, from any of its copies. An older backup loses more changes, so only the
/// operator chooses one.
fn restore_newest(folder: Option<&Path>, key: &ClusterKey, matches: &ArgMatches, data: &[PathBuf]) -> Result<()> {
    let found = cairn_process::run_client(async |_| find_backups(folder, data).await);
    let found = found.map_err(|error| with_advice(error, "the server or node"))?;
    let (copies, older): (Vec<_>, Vec<_>) = found.iter().partition(|path| path.file_name() == found[0].file_name());
    let mut outcome = Ok(());
    for path in copies {
        if let Err(error) = outcome {
            eprintln!("{error:#}");
        }
        println!("restoring {}", path.display());
        outcome = open(path).and_then(|input| restore_from(input, key, matches, data));
        if outcome.is_ok() {
            if folder.is_none() {
                println!("if the server has the setting `backup-to`, first look there for a newer backup");
            }
            return outcome;
        }
    }
    older.iter().for_each(|path| eprintln!("an older backup is {}", path.display()));
    outcome
}

fn open(path: &Path) -> Result<Box<dyn BufRead + Send>> {
    Ok(Box::new(BufReader::new(File::open(path).with_context(|| format!("cannot open {}", path.display()))?)))
}

fn with_advice(error: anyhow::Error, process: &str) -> anyhow::Error {
    match error.downcast_ref() {
        Some(OpenDiskError::InUse { .. }) => anyhow!("{error:#}: stop {process} first"),
        _ => error,
    }
}

fn restore_from(
    input: Box<dyn BufRead + Send>,
    key: &ClusterKey,
    matches: &ArgMatches,
    data: &[PathBuf],
) -> Result<()> {
    let backup = BackupReader::open(input, key)?;
    let header = backup.header.clone();
    let process = if header.is_server { "the server" } else { "this node" };
    let order = RestoreOrder {
        data,
        name: matches.get_one("name"),
        replaces: matches.get_flag("replace"),
        rehearsal: rehearsal::ordered(matches),
    };
    let restored = cairn_process::run_client(async |context| restore(&context, backup, &order).await);
    let Restored { node, is_rehearsal } = restored.map_err(|error| with_advice(error, process))?;
    println!("metadata member {} has the metadata of cluster {} as of {}", node.0, header.cluster, header.taken);
    println!("keys and certificates that were revoked after that time work again: revoke them again");
    if is_rehearsal {
        println!("{}", Rehearsal::WARNING);
    }
    let certificate = matches.get_one::<String>("name").map(|name| format!(" with the certificate of {name}"));
    println!("start {process}{}, then run `cairn admin metadata check-restore`", certificate.unwrap_or_default());
    Ok(())
}
