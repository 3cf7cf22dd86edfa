//! Runs the client suites: the tests in `tests/clients`, which use real S3 clients. They run under pytest, in a Python
//! virtual environment in the user's cache directory. `tests/clients/install.py` installs the clients that are not
//! Python packages.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::command::run;
use crate::packages;
use crate::places::Places;
use crate::tally::Tally;

/// Number of pytest workers. More processes than cores are fine, because the tests wait most of the time.
const TEST_PROCESSES: &str = "3";

/// Installs every client that is missing.
pub(crate) fn ensure(places: &Places) -> Result<()> {
    packages::ensure_python()?;
    ensure_environment(places)?;
    run(python(places).arg("install.py"))
}

/// Installs Helm and, if this machine can run pods, the Kubernetes binaries.
pub(crate) fn ensure_kubernetes(places: &Places) -> Result<()> {
    run(python(places).args(["-m", "harness.kubernetes.tools"]))
}

pub(crate) fn run_kubernetes_shell(places: &Places, binary: &Path, arguments: &[String]) -> Result<()> {
    let mut shell = python(places);
    shell.args(["-m", "harness.kubernetes.shell"]).args(arguments);
    run(shell.env("CAIRN_BIN", binary).env("PATH", path_with_clients(places)?))
}

/// Runs the suites against a binary. `arguments` are passed on to pytest.
pub(crate) fn run_suites(places: &Places, binary: &Path, arguments: &[String]) -> Result<Tally> {
    let mut pytest = python(places);
    pytest.args(["-m", "pytest", "--numprocesses", TEST_PROCESSES, "--dist", "loadgroup"]).args(arguments);
    pytest.env("CAIRN_BIN", binary).env("PATH", path_with_clients(places)?).env("PYTHONUNBUFFERED", "1");
    Tally::of(&mut pytest, Tally::from_pytest)
}

/// Returns a command that runs the virtual environment's Python in `tests/clients`.
fn python(places: &Places) -> Command {
    let mut python = Command::new(places.venv().join("bin/python"));
    // Without this variable Python would write compiled files into the checkout.
    python.current_dir(folder(places)).env("PYTHONDONTWRITEBYTECODE", "1");
    python
}

fn folder(places: &Places) -> PathBuf {
    places.checkout.join("tests/clients")
}

fn path_with_clients(places: &Places) -> Result<OsString> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let first = std::iter::once(places.venv().join("bin"));
    std::env::join_paths(first.chain(std::env::split_paths(&path))).context("cannot join the search path")
}

/// Makes the virtual environment. The environment keeps a copy of the `requirements.txt` that was last installed. If
/// that copy is still current, there is nothing to do.
fn ensure_environment(places: &Places) -> Result<()> {
    let venv = places.venv();
    let requirements = folder(places).join("requirements.txt");
    let wanted =
        fs::read_to_string(&requirements).with_context(|| format!("cannot read {}", requirements.display()))?;
    let stamp = venv.join("requirements.installed");
    if fs::read_to_string(&stamp).is_ok_and(|installed| installed == wanted) {
        return Ok(());
    }
    if !venv.join("bin/python").is_file() {
        run(Command::new("python3").args(["-m", "venv"]).arg(&venv))?;
    }
    let mut pip = Command::new(venv.join("bin/python"));
    run(pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-r"]).arg(&requirements))?;
    fs::write(&stamp, wanted).with_context(|| format!("cannot write {}", stamp.display()))
}
