//! `cairn admin metadata restore` makes a new metadata member from a backup, in the directory of a stopped process.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;

use anyhow::{Context as _, Result, anyhow};
use cairn_admin_listener::backup_file::BackupReader;
use cairn_cluster::{cluster_key_argument, given_cluster_key};
use cairn_directories::cluster_key::known_cluster_key;
use cairn_node::restore::{RestoreOrder, restore};
use cairn_runtime::production::OpenDiskError;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::backup::{file, file_argument};

pub(super) fn command() -> Command {
    Command::new("restore")
        .about("Fills a stopped server or metadata node from a backup. All later changes are lost")
        .arg(file_argument().help("the backup, or - for the standard input"))
        .arg(cluster_key_argument())
        .arg(Arg::new("name").long("name").help("for a metadata node: the name in its certificate"))
        .arg(
            Arg::new("replace")
                .long("replace")
                .action(ArgAction::SetTrue)
                .help("move existing metadata aside instead of refusing"),
        )
}

pub(super) fn run(matches: &ArgMatches, data: &[PathBuf]) -> Result<()> {
    let source = given_cluster_key(matches)?.or_else(|| known_cluster_key(data));
    let source = source.context("a restore needs the cluster key: name its file with --cluster-key-file")?;
    let input: Box<dyn BufRead + Send> = match file(matches) {
        Some(path) => {
            Box::new(BufReader::new(File::open(path).with_context(|| format!("cannot open {}", path.display()))?))
        }
        None => Box::new(BufReader::new(std::io::stdin())),
    };
    let backup = BackupReader::open(input, &source.read(&cairn_runtime::production::system_entropy())?)?;
    let header = backup.header.clone();
    let process = if header.is_server { "the server" } else { "this node" };
    let order = RestoreOrder { data, name: matches.get_one("name"), replaces: matches.get_flag("replace") };
    let node = cairn_process::run_client(async |context| restore(&context, backup, &order).await);
    let node = node.map_err(|error| match error.downcast_ref() {
        Some(OpenDiskError::InUse { .. }) => anyhow!("{error:#}: stop {process} first"),
        _ => error,
    })?;
    println!("metadata member {} has the metadata of cluster {} as of {}", node.0, header.cluster, header.taken);
    println!("keys and certificates that were revoked after that time work again: revoke them again");
    let certificate = matches.get_one::<String>("name").map(|name| format!(" with the certificate of {name}"));
    println!("start {process}{}, then run `cairn admin metadata check-restore`", certificate.unwrap_or_default());
    Ok(())
}
