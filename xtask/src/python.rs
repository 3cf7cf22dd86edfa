//! The Python virtual environments in the user's cache.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::command::run_quietly;
use crate::places::Places;

pub(crate) struct Environment {
    folder: PathBuf,
    requirements: PathBuf,
    checkout: PathBuf,
}

impl Environment {
    /// Returns the environment with pytest and the Python clients.
    pub(crate) fn of_tests(places: &Places) -> Self {
        Self {
            folder: places.cache.join("venv"),
            requirements: places.checkout.join("tests/clients/requirements.txt"),
            checkout: places.checkout.clone(),
        }
    }

    /// Returns the environment with ruff.
    pub(crate) fn of_checks(places: &Places) -> Self {
        Self {
            folder: places.cache.join("venv-check"),
            requirements: places.checkout.join("tests/clients/requirements-check.txt"),
            checkout: places.checkout.clone(),
        }
    }

    /// Returns the environment with DuckDB.
    pub(crate) fn of_benchmarks(places: &Places) -> Self {
        Self {
            folder: places.cache.join("venv-bench"),
            requirements: places.checkout.join("tests/clients/requirements-duckdb.txt"),
            checkout: places.checkout.clone(),
        }
    }

    /// Makes the environment. It keeps a copy of the requirements that were last installed. If that copy is still
    /// current, there is nothing to do.
    pub(crate) fn ensure(&self) -> Result<()> {
        let wanted = fs::read_to_string(&self.requirements);
        let wanted = wanted.with_context(|| format!("cannot read {}", self.requirements.display()))?;
        let stamp = self.folder.join("requirements.installed");
        if fs::read_to_string(&stamp).is_ok_and(|installed| installed == wanted) {
            return Ok(());
        }
        if !self.programs().join("pip").is_file() {
            run_quietly(Command::new("python3").args(["-m", "venv"]).arg(&self.folder))?;
        }
        let install = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-r"];
        run_quietly(self.python().args(install).arg(&self.requirements))?;
        fs::write(&stamp, wanted).with_context(|| format!("cannot write {}", stamp.display()))
    }

    pub(crate) fn programs(&self) -> PathBuf {
        self.folder.join("bin")
    }

    /// Returns a command that runs the environment's Python in the checkout.
    pub(crate) fn python(&self) -> Command {
        let mut python = Command::new(self.programs().join("python"));
        // Without this variable Python would write compiled files into the checkout.
        python.current_dir(&self.checkout).env("PYTHONDONTWRITEBYTECODE", "1");
        python
    }
}
