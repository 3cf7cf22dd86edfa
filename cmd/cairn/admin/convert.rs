//! `cairn admin metadata convert` converts the metadata of a stopped cluster from format 0, and says how to go on.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use cairn_cluster::{cluster_key_argument, given_cluster_key};
use cairn_directories::cluster_key::known_cluster_key;
use cairn_node::format0;
use clap::{ArgMatches, Command};

pub(super) fn command() -> Command {
    Command::new("convert")
        .about("Converts the metadata of a stopped cluster from format 0, which came before release 0.1.0")
        .long_about(
            "Converts the metadata of a stopped cluster from format 0, which came before release 0.1.0. Name the \
             directory of each metadata node with --data. The first one gets the converted metadata. `cairn server` \
             and `cairn cluster up` need no command: they convert their data when they start",
        )
        .arg(cluster_key_argument())
}

pub(super) fn run(matches: &ArgMatches, data: &[PathBuf]) -> Result<()> {
    let key = given_cluster_key(matches)?.or_else(|| known_cluster_key(data));
    let key = key.context("the conversion needs the cluster key: name its file with --cluster-key-file")?;
    let converted = cairn_process::run_client(async |context| format0::convert(&context, data, &key, &[]).await)?;
    converted.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    let directory = converted.directory.display();
    match converted.steps {
        Some(steps) if converted.is_new => {
            print!("the metadata is converted to format 1, and is in {directory}\n{steps}")
        }
        Some(steps) => print!(
            "nothing to convert: the metadata was converted before, and is in {directory}. Take the steps that are \
             still open:\n{steps}"
        ),
        None => println!("nothing to convert: the metadata in {directory} has format 1 or later"),
    }
    Ok(())
}
