//! `cairn admin metadata convert` converts the metadata of a stopped cluster from format 0, and says how to go on.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use cairn_tls::Role;
use clap::{ArgMatches, Command};

use crate::cluster_key::{ClusterKeySource, cluster_key_argument, known_cluster_key};
use crate::format0::{self, NamedNode};
use crate::roles;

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
    let key = ClusterKeySource::of(matches)?.or_else(|| known_cluster_key(data));
    let key = key.context("the conversion needs the cluster key: name its file with --cluster-key-file")?;
    match roles::run_client(async |context| format0::convert(&context, data, &key).await)? {
        None => println!(
            "nothing to convert: the metadata has format 1 or later. If the cluster has no certificates yet, make them \
             with `cairn cluster cert init` and `cairn cluster cert issue`"
        ),
        Some(converted) => {
            println!("the metadata is converted to format 1, and is in {}", converted.directory.display());
            print!("{}", next_steps(&converted.directory, &converted.nodes));
        }
    }
    Ok(())
}

/// Returns the instructions for the first start. `nodes` begins with the node that has the metadata, in `directory`.
fn next_steps(directory: &Path, nodes: &[NamedNode]) -> String {
    let Some((first, others)) = nodes.split_first() else { return "start the server\n".to_owned() };
    let mut text = "\n1. The processes now know each other by certificates. Make them once:\n".to_owned();
    text += "     cairn cluster cert init\n";
    for role in [Role::Metadata, Role::Storage, Role::Gateway] {
        let names: Vec<&str> = nodes.iter().filter(|node| node.role == role).map(|node| node.name.as_str()).collect();
        if !names.is_empty() {
            text += &format!("     cairn cluster cert issue {role} {}\n", names.join(" "));
        }
    }
    text += "2. Copy each folder to its process, and name it in the setting `certificates`:\n";
    text.extend(
        nodes.iter().map(|node| format!("     certificates/{} for {} {}\n", node.name, node.role, node.address)),
    );
    text += &format!("3. Start all processes. {} needs {}.\n", first.name, directory.display());
    text += "   Any other metadata node needs an empty directory, or one that this command has seen.\n";
    text += "4. Give the metadata its other copies back, and then finish the upgrade:\n";
    let operator = format!("--metadata {} --certificates certificates/operator", first.address);
    for node in others.iter().filter(|node| node.role == Role::Metadata) {
        text += &format!("     cairn admin metadata add {} --endpoint GATEWAY_ADMIN_URL {operator}\n", node.address);
    }
    text + &format!("     cairn cluster upgrade finish {operator}\n")
}
