//! `cairn admin root-key`: gives the root account a new key pair when the old one is lost.
//!
//! The command requires only the cluster key, not an access key. That is safe: anyone who has the cluster key and can
//! read the metadata could decrypt every secret anyway.

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cairn_cluster::{cluster_key_argument, given_cluster_key};
use cairn_directories::cluster_key::{known_cluster_key, unlock_cluster_key, with_lost_key_advice};
use cairn_directories::credentials;
use cairn_metadata::MetadataClient;
use cairn_model::ClusterKey;
use cairn_node::{register, root_key};
use cairn_runtime::Context;
use cairn_text::output::{OutputFormat, fields};
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command};

use super::arguments::{data, json_argument};

const WAIT_MAX: Duration = Duration::from_secs(30);

pub(super) fn data_argument() -> Arg {
    Arg::new("data")
        .long("data")
        .env("CAIRN_DATA")
        .action(ArgAction::Append)
        .help("data directories, as given to `cairn server`, which must be stopped")
}

pub(super) fn command() -> Command {
    Command::new("root-key")
        .about("Makes a new key pair for the root account and shows it. Needs the cluster key")
        .arg(data_argument())
        .arg(cairn_cluster::metadata_argument().required(false))
        .arg(cairn_cluster::certificates_argument().required(false))
        .arg(cluster_key_argument())
        .arg(json_argument())
}

/// Adds a new key pair to the root account and prints it. With `--data`, the command opens the metadata files itself,
/// so the server must be stopped. With `--metadata`, it asks running nodes.
pub(super) fn run(matches: &ArgMatches) -> Result<()> {
    let is_offline = is_offline(matches)?;
    let source = given_cluster_key(matches)?;
    let pair = credentials::generate(&cairn_runtime::production::system_entropy());
    let retired = cairn_process::run_client(async |context| {
        if !is_offline {
            let key = source
                .context("the cluster key is missing: name its file with --cluster-key-file")?
                .read(&context.entropy)?;
            let client = cairn_cluster::Contacts::of(matches)?.client(&context).await?;
            return give(&context, &client, &key, &pair).await;
        }
        let data = data(matches)?;
        let source = source.or_else(|| known_cluster_key(&data));
        let key = source.context("no directory contains the file cluster-key: name a copy with --cluster-key-file");
        let key = key.and_then(|key| key.read(&context.entropy)).map_err(with_lost_key_advice)?;
        let nodes = cairn_node::RunningMembers::default();
        let result = match cairn_node::open_metadata(&context, &data, &nodes).await {
            Ok(client) => give(&context, &client, &key, &pair).await,
            Err(error) => Err(error),
        };
        nodes.stop().await;
        result
    })?;
    retired.iter().for_each(|id| eprintln!("access key {id} no longer works: the root account had too many keys"));
    let output = if matches.get_flag("json") { OutputFormat::Json } else { OutputFormat::Text };
    let shown = serde_json::json!({ "access_key": pair.access_key, "secret_key": pair.secret_key });
    output.print(&shown, |_| fields(&[("access key", &pair.access_key), ("secret key", &pair.secret_key)]))
}

/// Returns whether the command uses `--data` instead of `--metadata`. A flag wins over an environment variable.
pub(super) fn is_offline(matches: &ArgMatches) -> Result<bool> {
    match (matches.value_source("data"), matches.value_source("metadata")) {
        (None, None) | (Some(ValueSource::CommandLine), Some(ValueSource::CommandLine)) => {
            bail!("give either --data for a stopped `cairn server`, or --metadata for running metadata nodes")
        }
        (None, _) | (_, Some(ValueSource::CommandLine)) => Ok(false),
        (Some(_), _) => Ok(true),
    }
}

/// Checks the cluster key, and adds `pair` to the root account. Returns the ids of the old access keys that had to be
/// retired to make room.
async fn give(
    context: &Context,
    client: &MetadataClient,
    key: &ClusterKey,
    pair: &credentials::RootPair,
) -> Result<Vec<String>> {
    let deadline = context.clock.now() + WAIT_MAX;
    unlock_cluster_key(&register::cluster(context, client, deadline).await?, key)?;
    root_key::give(context, client, key, pair, deadline).await
}

#[cfg(test)]
mod tests {
    use super::{command, is_offline};

    #[test]
    fn a_flag_wins_over_the_environment() {
        // `PATH` stands in for `CAIRN_DATA` and `CAIRN_METADATA`, because it is always set.
        let command = command().mut_arg("data", |data| data.env("PATH")).mut_arg("metadata", |nodes| nodes.env("PATH"));
        let choice = |line: &str| is_offline(&command.clone().get_matches_from(line.split(' '))).ok();
        assert_eq!(choice("root-key --metadata a:1"), Some(false));
        assert_eq!(choice("root-key --data d"), Some(true));
        assert_eq!(choice("root-key --data d --metadata a:1"), None);
    }
}
