//! `make run`: builds the binary and runs a whole cluster in one process, with S3 on 127.0.0.1:9000.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::packages;
use crate::places::Places;
use crate::rocksdb::RocksDb;

/// Replaces this process with `cairn server`, so that Ctrl-C reaches the server directly. `arguments` are passed on to
/// the server.
pub(crate) fn run(places: &Places, arguments: &[String]) -> Result<()> {
    packages::ensure_build()?;
    let binary = binary(places, &RocksDb::quickest(places)?, Profile::Quick)?;
    let data = places.data();
    fs::create_dir_all(&data).with_context(|| format!("cannot create {}", data.display()))?;
    let disks = format!("{}/disk{{1...6}}", data.display());
    let error = Command::new(&binary).args(["server", "--data", &disks]).args(arguments).exec();
    Err(error).with_context(|| format!("cannot start {}", binary.display()))
}

/// The cargo profile: a faster binary takes longer to compile.
#[derive(Clone, Copy)]
pub(crate) enum Profile {
    /// Lightly optimised, with assertions. The tests use it.
    Dev,
    /// Optimised, but without the slow optimisations of a release.
    Quick,
    Release,
}

impl Profile {
    pub(crate) fn parse(name: &str) -> Result<Self> {
        let known = [Self::Quick, Self::Release].into_iter().find(|profile| profile.name() == name);
        known.with_context(|| format!("unknown profile {name:?}: choose release or quick"))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Dev => "dev",
            Self::Quick => "quick",
            Self::Release => "release",
        }
    }

    /// Returns the name of the profile's folder in the target directory.
    pub(crate) fn folder(self) -> &'static str {
        match self {
            Self::Dev => "debug",
            Self::Quick | Self::Release => self.name(),
        }
    }
}

/// Builds the binary. Returns its path.
pub(crate) fn binary(places: &Places, rocksdb: &RocksDb, profile: Profile) -> Result<PathBuf> {
    let binary = places.target.join(profile.folder()).join("cairn");
    if !binary.is_file() {
        println!("compiling Cairn for the first time (this takes some minutes; later starts take seconds)");
    }
    rocksdb.build(places, &["build", "--profile", profile.name(), "--package", "cairn"])?;
    Ok(binary)
}
