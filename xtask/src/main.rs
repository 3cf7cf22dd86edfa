//! The commands behind the Makefile. Each file here is one command or one check.
//!
//! # Invariants
//! `check` writes nothing into the checkout, and only `fix` edits sources. Everything that is downloaded or built goes
//! to the user's cache ([`places`]), never into the checkout.

mod apt;
mod architecture;
mod bench;
mod check;
mod checks;
mod clients;
mod command;
mod compile;
mod cpp_library;
mod elf;
mod emulator;
mod fuzz;
mod image;
mod licences;
mod package;
mod packages;
mod places;
mod proto;
mod publish;
mod python;
mod rocksdb;
mod run;
mod seed;
mod simulate;
mod stage;
mod static_libraries;
mod tally;
mod test;
mod toolchain;
mod tree;
mod zstd;

use std::process::ExitCode;

use anyhow::{Result, bail};

use crate::architecture::Architecture;
use crate::places::Places;
use crate::rocksdb::RocksDb;

/// All crates of the workspace have the same version.
const VERSION: &str = env!("CARGO_PKG_VERSION");

const USAGE: &str = "\
usage: xtask COMMAND, for example: xtask sim --seed 7
  run [ARGS]                       build and run a whole cluster in one process; ARGS go to `cairn server`
  test                             install missing tools, run the tests that CI runs
  test-all [--only PART,…]         run every test, or some parts of them; takes the options of chaos
  check                            check formatting, lints, layers, licences, documentation; changes nothing
  fix                              fix formatting and lints, generate the code of proto/
  sim [--seed N]                   run the simulator with one seed
  sim-meta [--seed N]              run one seed twice, compare the logs
  s3                               run the client suites only; takes the options of chaos
  screenshots                      save pictures of every page of the console
  hadoop                           run DistCp and Spark against Cairn
  kubernetes                       run the tests of the chart, also the slow ones
  kubernetes-shell [NODES]         start a Kubernetes on this machine, and open a shell in it
  chaos [--scenario X] [--seed N]  run the fault tests, on real processes; `--form full` runs their long form
  soak [--seed N]                  run all features under load and faults, and check that nothing grows
  fuzz [--target X,…] [ARGS]       fuzz the parsers, each for `--seconds N`; `--input FILE` repeats one input
  bench [--parts PART,…] [ARGS]    run the benchmarks, or some; takes --profile; ARGS go to one part, or `table`
  image [--arch A] [--profile P]   build the container images
  package [--arch A] [--profile P] build a .tar.gz and a .deb; `--binary FILE` packs a binary that exists already
  pack ARCH BINARY FOLDER          make the images from a binary that exists already
  sources [--arch A]               download Debian's source packages of the images, for a release
  publish --to REPOSITORY          push the built images, write the files of a release; takes --tag, --source, --profile
  rocksdb                          build RocksDB into the user's cache, unless it is there
  deps                             run the layer check only";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match dispatch(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn dispatch(arguments: &[String]) -> Result<()> {
    let places = Places::find()?;
    let (command, rest) = match arguments.split_first() {
        Some((command, rest)) => (command.as_str(), rest),
        None => bail!("the command is missing\n{USAGE}"),
    };
    match command {
        "run" => run::run(&places, rest),
        "test" => test::test(&places, rest),
        "test-all" => test::test_all(&places, rest),
        "check" => check::check(&places),
        "fix" => check::fix(&places),
        "sim" => simulate::one_seed(&places, rest),
        "sim-meta" => simulate::same_seed_twice(&places, rest),
        "s3" => test::clients_alone(&places, rest),
        "screenshots" => test::screenshots(&places),
        "hadoop" => test::hadoop(&places),
        "soak" => test::soak(&places, rest),
        "kubernetes" => test::kubernetes_alone(&places),
        "kubernetes-shell" => test::kubernetes_shell(&places, rest),
        "chaos" => test::chaos_alone(&places, rest),
        "fuzz" => fuzz::fuzz(&places, rest),
        "bench" => bench::bench(&places, rest),
        "image" => image::build(&places, rest),
        "package" => package::build(&places, rest),
        "pack" => image::pack(&places, rest),
        "sources" => image::sources::build(&places, rest),
        "publish" => publish::publish(&places, rest),
        "rocksdb" => RocksDb::Own(Architecture::HOST).ensure(&places),
        "deps" => checks::layers::check(&places),
        "help" | "--help" | "-h" => {
            println!("{USAGE}");
            Ok(())
        }
        unknown => bail!("unknown command {unknown:?}\n{USAGE}"),
    }
}
