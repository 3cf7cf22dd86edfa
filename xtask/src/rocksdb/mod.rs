//! Chooses the RocksDB library that a build links (`docs/internals/building.md#rocksdb`).

mod own;
mod prebuilt;

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::architecture::Architecture;
use crate::command;
use crate::places::Places;

const CRATE: &str = "librocksdb-sys";
/// The variable that makes `librocksdb-sys` link a library instead of compiling one.
const LIBRARY_FOLDER: &str = "ROCKSDB_LIB_DIR";

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum RocksDb {
    /// The shared library of conda-forge, in this folder. A binary that links it runs only beside the user's cache.
    Prebuilt(PathBuf),
    /// Our own static library, or the library that the user has named in `ROCKSDB_LIB_DIR`.
    Own(Architecture),
}

impl RocksDb {
    /// Returns the library that costs the least time, and installs it if it is the prebuilt one. `ROCKSDB=own` in the
    /// environment rules that one out.
    pub(crate) fn quickest(places: &Places) -> Result<Self> {
        let own = Self::Own(Architecture::HOST);
        match env::var("ROCKSDB").unwrap_or_default().as_str() {
            "" if env::var_os(LIBRARY_FOLDER).is_none() => {}
            "" | "own" => return Ok(own),
            other => bail!("unknown choice ROCKSDB={other}: leave it out, or choose ROCKSDB=own"),
        }
        let version = locked_version(&places.checkout.join("Cargo.lock"))?;
        if let Some(folder) = prebuilt::installed(places, &version) {
            return Ok(Self::Prebuilt(folder));
        }
        // This also keeps a failed installation from being tried again at every start.
        if own::is_cached(places, &version) {
            return Ok(own);
        }
        Ok(prebuilt::install(places, &version).map(Self::Prebuilt).unwrap_or_else(|error| {
            println!("no prebuilt RocksDB, so it is compiled here: {error:#}");
            own
        }))
    }

    /// Returns a cargo command whose builds link this library.
    pub(crate) fn cargo(&self, places: &Places) -> Command {
        let mut cargo = command::cargo(places);
        match self {
            Self::Prebuilt(folder) => prebuilt::link(&mut cargo, folder),
            Self::Own(architecture) => drop(cargo.envs(own::environment(places, *architecture))),
        }
        cargo
    }

    /// Compiles the library if it is missing.
    pub(crate) fn ensure(&self, places: &Places) -> Result<()> {
        match self {
            Self::Prebuilt(_) => Ok(()),
            Self::Own(architecture) => own::ensure(places, *architecture),
        }
    }

    /// Runs cargo with `arguments`. If the library is missing, compiles it at the same time.
    pub(crate) fn build(&self, places: &Places, arguments: &[&str]) -> Result<()> {
        let mut cargo = self.cargo(places);
        cargo.args(arguments);
        match self {
            Self::Prebuilt(_) => command::run(&mut cargo),
            Self::Own(architecture) => own::ensure_during(places, *architecture, &mut cargo),
        }
    }
}

/// Returns the version of `librocksdb-sys` in a lock file, with its build metadata.
fn locked_version(lock: &Path) -> Result<String> {
    let text = fs::read_to_string(lock).with_context(|| format!("cannot read {}", lock.display()))?;
    let document: toml::Table = toml::from_str(&text).with_context(|| format!("cannot parse {}", lock.display()))?;
    let packages =
        document.get("package").and_then(toml::Value::as_array).context("the lock file lists no packages")?;
    let is_rocksdb = |package: &&toml::Value| package.get("name").and_then(toml::Value::as_str) == Some(CRATE);
    let version = packages.iter().find(is_rocksdb).and_then(|package| package.get("version")?.as_str());
    Ok(version.with_context(|| format!("the lock file does not list {CRATE}"))?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_comes_from_the_lock_file_with_its_build_metadata() {
        let directory = tempfile::tempdir().unwrap();
        let lock = directory.path().join("Cargo.lock");
        fs::write(&lock, "[[package]]\nname = \"a\"\nversion = \"1.0.0\"\n[[package]]\nname = \"librocksdb-sys\"\nversion = \"0.19.0+11.8.1\"\n")
            .unwrap();
        assert_eq!(locked_version(&lock).unwrap(), "0.19.0+11.8.1");
    }

    #[test]
    fn a_lock_file_without_rocksdb_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let lock = directory.path().join("Cargo.lock");
        fs::write(&lock, "[[package]]\nname = \"a\"\nversion = \"1.0.0\"\n").unwrap();
        assert!(locked_version(&lock).is_err());
    }
}
