//! `cairn kubernetes`: the steps that the Helm chart in `deploy/helm/cairn` runs in its pods. They are commands of this
//! binary because the image has no shell.

mod api;
mod join;
mod prepare;
mod setup;

use std::path::{Path, PathBuf};

use anyhow::Result;
use cairn_runtime::production::stop_requested;
use clap::{Arg, ArgMatches, Command, value_parser};

pub fn command() -> Command {
    Command::new("kubernetes")
        .about("Steps that the Helm chart runs in its pods")
        .subcommand_required(true)
        .subcommand(Command::new("idle").about("Keeps a pod running without its node, for repairs on its volumes"))
        .subcommands([setup::command(), prepare::command(), join::command()])
}

pub fn run(matches: &ArgMatches) -> Result<()> {
    match matches.subcommand().expect("clap requires a subcommand") {
        ("setup", matches) => setup::run(matches),
        ("prepare", matches) => prepare::run(matches),
        ("join", matches) => join::run(matches),
        ("idle", _) => cairn_process::run_client(async |_| Ok(stop_requested().await?)),
        (other, _) => unreachable!("clap knows no kubernetes {other}"),
    }
}

fn option(name: &'static str, help: &'static str) -> Arg {
    Arg::new(name).long(name).help(help)
}

fn directory_option(name: &'static str, default: &'static str, help: &'static str) -> Arg {
    option(name, help).value_name("DIRECTORY").default_value(default).value_parser(value_parser!(PathBuf))
}

fn value<'a, T: Clone + Send + Sync + 'static>(matches: &'a ArgMatches, name: &str) -> &'a T {
    matches.get_one(name).expect("the argument is required or has a default")
}

fn read(path: &Path) -> Result<String> {
    cairn_text::text_file::read(path)
}
