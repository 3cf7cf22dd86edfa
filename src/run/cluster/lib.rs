//! `cairn cluster`: creates clusters, and runs a cluster of many processes on this machine.

mod cert;
mod cert_directory;
mod contacts;
mod file;
mod init;
mod key_argument;
mod layout;
mod old_layout;
mod ports;
mod process;
mod up;
mod upgrade;

use std::path::PathBuf;

use anyhow::Result;
use clap::{Arg, ArgMatches, Command, value_parser};

pub use cert_directory::LIFETIME_DEFAULT;
pub use contacts::{Contacts, certificates_argument, metadata_argument};
pub use init::{InitRequest, Initialised, NewNodes, found_on, grow, initialise};
pub use key_argument::{cluster_key_argument, given_cluster_key};

pub fn command() -> Command {
    let directory = || {
        Arg::new("dir")
            .long("dir")
            .env("CAIRN_DIR")
            .value_name("DIRECTORY")
            .required(true)
            .value_parser(value_parser!(PathBuf))
            .help("directory of the cluster: configurations, data, logs and cluster.json")
    };
    let count = |name: &'static str, variable: &'static str, default: &'static str, help: &'static str| {
        Arg::new(name)
            .long(name)
            .env(variable)
            .default_value(default)
            .value_parser(value_parser!(u16).range(1..=64))
            .help(help)
    };
    Command::new("cluster")
        .about("Makes a cluster, or runs a cluster of many processes on this machine")
        .subcommand_required(true)
        .subcommand(
            Command::new("up")
                .about(
                    "Runs a cluster of many processes on 127.0.0.1, and makes it on the first start. Ctrl-C stops it",
                )
                .arg(directory())
                .arg(count("metadata", "CAIRN_METADATA_NODES", "3", "number of metadata nodes"))
                .arg(count("storage", "CAIRN_STORAGE_NODES", "6", "number of storage nodes"))
                .arg(count("gateways", "CAIRN_GATEWAYS", "2", "number of gateways"))
                .arg(
                    count("replicators", "CAIRN_REPLICATORS", "1", "number of replicators")
                        .value_parser(value_parser!(u16).range(0..=64)),
                )
                .arg(
                    Arg::new("zones")
                        .long("zones")
                        .env("CAIRN_ZONE_COUNT")
                        .value_name("COUNT")
                        .value_parser(value_parser!(u16).range(1..=64))
                        .help("divide the metadata nodes and the storage nodes of a new cluster into this many zones"),
                )
                .arg(
                    Arg::new("region")
                        .long("region")
                        .env("CAIRN_REGION")
                        .default_value("us-east-1")
                        .help("name of the region"),
                )
                .arg(
                    Arg::new("first-port")
                        .long("first-port")
                        .env("CAIRN_FIRST_PORT")
                        .value_name("PORT")
                        .value_parser(value_parser!(u16).range(1..))
                        .help("give a new cluster consecutive ports from this one on, instead of random free ports"),
                ),
        )
        .subcommand(
            Command::new("start")
                .about("Starts processes of a running cluster again, for example after you have killed them")
                .arg(directory())
                .arg(
                    Arg::new("name")
                        .value_name("NAME")
                        .required(true)
                        .num_args(1..)
                        .help("name of the process in cluster.json, such as storage-3"),
                ),
        )
        .subcommand(cert::command())
        .subcommand(init::command())
        .subcommand(init::grow_command())
        .subcommand(upgrade::command())
}

pub fn run(matches: &ArgMatches) -> Result<()> {
    let directory = |matches: &ArgMatches| matches.get_one::<PathBuf>("dir").expect("dir is required").clone();
    match matches.subcommand().expect("clap requires a subcommand") {
        ("up", matches) => up::up(&directory(matches), &layout::Shape::of(matches)),
        ("start", matches) => {
            let names: Vec<String> = matches.get_many("name").into_iter().flatten().cloned().collect();
            up::start(&directory(matches), &names)
        }
        ("cert", matches) => cert::run(matches),
        ("init", matches) => init::run(matches),
        ("grow", matches) => init::run_grow(matches),
        ("upgrade", matches) => upgrade::run(matches),
        (other, _) => unreachable!("clap knows no cluster {other}"),
    }
}
