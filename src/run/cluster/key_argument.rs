//! How a command is told the cluster key.

use std::path::PathBuf;

use anyhow::{Result, bail};
use cairn_directories::cluster_key::ClusterKeySource;
use cairn_directories::credentials::Secret;
use clap::{Arg, ArgMatches, value_parser};

/// The argument `--cluster-key-file` of commands.
pub fn cluster_key_argument() -> Arg {
    Arg::new("cluster-key-file")
        .long("cluster-key-file")
        .env("CAIRN_CLUSTER_KEY_FILE")
        .value_parser(value_parser!(PathBuf))
        .help("file of the cluster key. CAIRN_CLUSTER_KEY may contain the key itself instead")
}

/// Returns the source given in the arguments or the environment, or `None` if there is none.
pub fn given_cluster_key(matches: &ArgMatches) -> Result<Option<ClusterKeySource>> {
    match (matches.get_one::<PathBuf>("cluster-key-file"), std::env::var("CAIRN_CLUSTER_KEY").ok()) {
        (Some(_), Some(_)) => bail!(
            "--cluster-key-file (or CAIRN_CLUSTER_KEY_FILE) and CAIRN_CLUSTER_KEY are both set: remove one of them"
        ),
        (Some(file), None) => Ok(Some(ClusterKeySource::File(file.clone()))),
        (None, Some(key)) => Ok(Some(ClusterKeySource::Value(Secret(key)))),
        (None, None) => Ok(None),
    }
}
