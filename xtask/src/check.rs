//! `make check`, which changes nothing, and `make fix`, the only command that edits sources.

use std::process::Command;

use anyhow::{Result, bail};

use crate::checks::{claims, dialect, documents, layers, licences, module_names};
use crate::command::{cargo, is_installed, run};
use crate::places::Places;
use crate::python::Environment;
use crate::rocksdb::RocksDb;
use crate::stage::Stages;
use crate::{packages, proto};

/// Without this feature, cargo skips the code of `tests/fuzz`.
const FUZZ_TARGETS: &str = "--features=cairn-fuzz/targets";

/// Runs every check, even after one has failed, so that one run shows everything that needs fixing.
pub(crate) fn check(places: &Places) -> Result<()> {
    packages::ensure_build()?;
    let mut stages = Stages::default();
    let failed: Vec<&str> = checks()
        .into_iter()
        .filter_map(|(name, check)| match stages.run(name, || check(places)) {
            Ok(()) => None,
            Err(error) => {
                eprintln!("error: {error:#}");
                Some(name)
            }
        })
        .collect();
    if !failed.is_empty() {
        bail!("these checks failed: {}", failed.join(", "));
    }
    println!("every check passed");
    Ok(())
}

type Check = fn(&Places) -> Result<()>;

/// Returns all checks, the quick ones first.
fn checks() -> [(&'static str, Check); 12] {
    [
        ("lock file", lock_file),
        ("layers", layers::check),
        ("dialect", dialect::check),
        ("module names", module_names::check),
        ("documents", documents::check),
        ("claims of S3 compatibility", claims::check),
        ("licences, bans, sources", dependencies),
        ("ruff", ruff),
        ("types of the console", console_types),
        ("lints and format of the console", console_lints),
        ("formatting", formatting),
        ("clippy", clippy),
    ]
}

fn lock_file(places: &Places) -> Result<()> {
    run(cargo(places)
        .args(["metadata", "--locked", "--format-version=1", "--quiet"])
        .stdout(std::process::Stdio::null()))
}

fn dependencies(places: &Places) -> Result<()> {
    licences::check(places)?;
    // cargo-deny takes many minutes to compile, so it is never installed here. If it is installed already, it runs too.
    if is_installed("cargo-deny") {
        run(cargo(places).args(["deny", "--offline", "check", "licenses", "bans", "sources"]))?;
    }
    Ok(())
}

fn formatting(places: &Places) -> Result<()> {
    run(cargo(places).args(["fmt", "--all", "--check"]))
}

/// Checks the lints and the format of the Python files that `ruff.toml` does not exclude.
fn ruff(places: &Places) -> Result<()> {
    run(ruff_command(places)?.args(["check", "--no-cache", "--quiet"]))?;
    run(ruff_command(places)?.args(["format", "--no-cache", "--quiet", "--check"]))
}

fn ruff_command(places: &Places) -> Result<Command> {
    let mut ruff = python(places)?;
    ruff.args(["-m", "ruff"]);
    Ok(ruff)
}

fn python(places: &Places) -> Result<Command> {
    packages::ensure_python(&places.checkout)?;
    let environment = Environment::of_checks(places);
    environment.ensure()?;
    Ok(environment.python())
}

fn console_types(places: &Places) -> Result<()> {
    run(console_tool(places, "tsc")?.args(["--project", "."]))
}

fn console_lints(places: &Places) -> Result<()> {
    run(console_tool(places, "biome")?.args(["ci", "--error-on-warnings"]))
}

/// Installs the tools of `src/operate/console/package.json` in the cache. Returns the command that runs one in
/// `src/operate/console`.
fn console_tool(places: &Places, name: &str) -> Result<Command> {
    run(python(places)?.args(["tests/clients/install.py", "check"]))?;
    let mut tool = Command::new(places.cache.join("npm-console/node_modules/.bin").join(name));
    tool.current_dir(places.checkout.join("src/operate/console"));
    Ok(tool)
}

/// Returns a cargo command that can run the build script of RocksDB's crate.
fn compiler(places: &Places) -> Result<Command> {
    let rocksdb = RocksDb::quickest(places)?;
    rocksdb.ensure(places)?;
    Ok(rocksdb.cargo(places))
}

fn clippy(places: &Places) -> Result<()> {
    run(compiler(places)?.args([
        "clippy",
        "--locked",
        "--workspace",
        "--all-targets",
        FUZZ_TARGETS,
        "--quiet",
        "--",
        "--deny",
        "warnings",
    ]))
}

/// Builds the documentation of all crates. Only `make test-all` does so.
pub(crate) fn documentation(places: &Places) -> Result<()> {
    let mut doc = compiler(places)?;
    doc.args(["doc", "--locked", "--keep-going", "--workspace", "--no-deps", "--document-private-items", "--quiet"]);
    run(doc.env("RUSTDOC", places.checkout.join("xtask/rustdoc-wrapper")).env("RUSTDOCFLAGS", "--deny warnings"))
}

/// Generates the code of `proto/`, formats the sources, and applies the automatic fixes of ruff, clippy and Biome.
pub(crate) fn fix(places: &Places) -> Result<()> {
    packages::ensure_build()?;
    proto::fix(places)?;
    run(ruff_command(places)?.args(["check", "--no-cache", "--fix", "--exit-zero"]))?;
    run(ruff_command(places)?.args(["format", "--no-cache"]))?;
    let mut clippy = compiler(places)?;
    run(clippy.args([
        "clippy",
        "--workspace",
        "--all-targets",
        FUZZ_TARGETS,
        "--fix",
        "--allow-dirty",
        "--allow-staged",
        "--quiet",
    ]))?;
    run(cargo(places).args(["fmt", "--all"]))?;
    // Biome comes last, because it fails on a lint that it cannot fix.
    run(console_tool(places, "biome")?.args(["check", "--write"]))
}
