//! `make test`: runs every test, and prints one last line with the total.
//!
//! Everything is built with cargo's profile `dev`: the unit tests, the simulator, and the binary for the client suites
//! (the tests in `tests/clients`). A second profile would double the time of the first build. The last line is printed
//! even if a stage before the tests fails.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

use crate::clients;
use crate::command::cargo;
use crate::packages;
use crate::places::Places;
use crate::rocksdb;
use crate::stage::stage;
use crate::tally::Tally;

/// The pytest mark of tests that kill processes and delete directories.
const FAULTS: &str = "faults";

/// The pytest mark of the Helm chart's tests. They run alone, because their local Kubernetes cluster keeps two cores
/// busy.
const KUBERNETES: &str = "kubernetes";

/// Installs missing tools, builds, and runs every test.
pub(crate) fn test(places: &Places) -> Result<()> {
    print_total(every_suite(places))
}

/// Runs the client suites only, without the fault tests. Takes the same options as `chaos_alone`.
pub(crate) fn clients_alone(places: &Places, arguments: &[String]) -> Result<()> {
    let mut options = pytest_options(arguments)?;
    options.extend(["-m".to_owned(), format!("not {FAULTS} and not {KUBERNETES}")]);
    print_total(client_suites(places, options))
}

/// Runs the fault tests only. `--scenario X` selects tests by name, `--seed N` sets the seed of random choices,
/// and `--form full` selects the long form of the load tests.
pub(crate) fn chaos_alone(places: &Places, arguments: &[String]) -> Result<()> {
    let mut options = pytest_options(arguments)?;
    options.extend(["-m".to_owned(), FAULTS.to_owned()]);
    print_total(client_suites(places, options))
}

/// Runs only the tests of the Helm chart, including the slow ones that `make test` skips.
pub(crate) fn kubernetes_alone(places: &Places) -> Result<()> {
    print_total(prepare(places).and_then(|binary| kubernetes_suites(places, &binary, &["--full-form"])))
}

/// Starts a local Kubernetes cluster like the one that the tests use, and opens a shell for working with it.
pub(crate) fn kubernetes_shell(places: &Places, arguments: &[String]) -> Result<()> {
    let binary = prepare(places)?;
    stage("kubernetes tools", || clients::ensure_kubernetes(places))?;
    clients::run_kubernetes_shell(places, &binary, arguments)
}

fn every_suite(places: &Places) -> Result<Tally> {
    let binary = prepare(places)?;
    let mut tally = stage("rust tests", || rust_tests(places, &binary))?;
    let others = ["-m".to_owned(), format!("not {KUBERNETES}")];
    tally += stage("client suites", || clients::run_suites(places, &binary, &others))?;
    tally += or_one_failure(kubernetes_suites(places, &binary, &[]));
    Ok(tally)
}

fn kubernetes_suites(places: &Places, binary: &Path, options: &[&str]) -> Result<Tally> {
    stage("kubernetes tools", || clients::ensure_kubernetes(places))?;
    let alone = ["--numprocesses", "0", "-m", KUBERNETES];
    let options: Vec<String> = alone.iter().chain(options).map(|&option| option.to_owned()).collect();
    stage("kubernetes", || clients::run_suites(places, binary, &options))
}

fn client_suites(places: &Places, options: Vec<String>) -> Result<Tally> {
    let binary = prepare(places)?;
    stage("client suites", || clients::run_suites(places, &binary, &options))
}

fn pytest_options(arguments: &[String]) -> Result<Vec<String>> {
    let mut options = Vec::new();
    let mut rest = arguments.iter();
    while let Some(flag) = rest.next() {
        let value = rest.next().with_context(|| format!("{flag} needs a value"))?;
        match (flag.as_str(), value.as_str()) {
            ("--scenario", names) => options.extend(["-k", names].map(str::to_owned)),
            ("--seed", seed) => options.extend(["--seed", seed].map(str::to_owned)),
            // Run one test at a time. These tests send requests at a fixed rate, and need the CPU to hold that rate.
            ("--form", "full") => options.extend(["--full-form", "--numprocesses", "0"].map(str::to_owned)),
            _ => bail!("unknown option {flag} {value}"),
        }
    }
    Ok(options)
}

/// Does everything that must happen before the first test. Returns the path of the tested binary.
fn prepare(places: &Places) -> Result<PathBuf> {
    stage("system packages", packages::ensure_build)?;
    stage("clients", || clients::ensure(places))?;
    stage("build", || build(places))
}

/// Builds everything for the tests. The packages and targets are the same as in `rust_tests`: otherwise cargo would
/// choose other features and build crates twice.
fn build(places: &Places) -> Result<PathBuf> {
    rocksdb::ensure_during(places, cargo(places).args(["build", "--workspace", "--all-targets"]))?;
    own_copy(places)
}

/// Copies the binary to a directory that only this checkout uses. The target directory is shared, so another checkout
/// could overwrite the original while the tests run.
fn own_copy(places: &Places) -> Result<PathBuf> {
    let built = places.target.join("debug/cairn");
    let name = places.checkout.to_string_lossy().replace('/', "-");
    let directory = places.cache.join("under-test").join(name.trim_start_matches('-'));
    std::fs::create_dir_all(&directory)?;
    let unfinished = directory.join("cairn.unfinished");
    std::fs::copy(&built, &unfinished).with_context(|| format!("cannot copy {}", built.display()))?;
    let binary = directory.join("cairn");
    std::fs::rename(&unfinished, &binary)?;
    Ok(binary)
}

fn rust_tests(places: &Places, binary: &Path) -> Result<Tally> {
    let mut tests = cargo(places);
    // Documentation tests are left out: there are none, and cargo would need half a minute to find that out.
    tests.args(["test", "--workspace", "--lib", "--bins", "--tests", "--no-fail-fast"]).env("CAIRN_BIN", binary);
    Tally::of(&mut tests, Tally::from_cargo)
}

/// Counts a stage that failed before its tests as one failure.
fn or_one_failure(outcome: Result<Tally>) -> Tally {
    outcome.unwrap_or_else(|error| {
        println!("error: {error:#}");
        Tally::ONE_FAILURE
    })
}

/// Prints the last line of the output, with the numbers of passed and failed tests. Fails if a test has failed, or if
/// none has passed.
fn print_total(outcome: Result<Tally>) -> Result<()> {
    let tally = or_one_failure(outcome);
    println!("{tally}");
    if tally.failed > 0 || tally.passed == 0 {
        bail!("tests failed");
    }
    Ok(())
}
