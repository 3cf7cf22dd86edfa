//! Builds the binary of the previous release, for the tests of upgrades and of regions with different releases.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::command;
use crate::places::Places;
use crate::rocksdb::RocksDb;

/// The commit of release 0.2.0, which has format 2.
const COMMIT: &str = "7fe3a3b3";

/// The variable that names the binary to the Python tests. A user may set it to the path of a published binary.
pub(super) const VARIABLE: &str = "CAIRN_PREVIOUS_BIN";

/// Returns the path of the binary. Builds it only if the cache does not have it.
pub(super) fn ensure(places: &Places, rocksdb: &RocksDb) -> Result<PathBuf> {
    if let Some(given) = std::env::var_os(VARIABLE) {
        return Ok(given.into());
    }
    let folder = places.cache.join("releases").join(COMMIT);
    let binary = folder.join("cairn");
    if !binary.exists() {
        // An interrupted build goes on in this folder.
        let scratch = folder.join("build");
        unpack(places, &scratch)?;
        rocksdb.ensure(places)?;
        let mut cargo = rocksdb.cargo(places);
        cargo.current_dir(&scratch).env("CARGO_TARGET_DIR", scratch.join("target"));
        // The tests send this binary little data, so optimising it would cost more time than it saves.
        cargo.env("CARGO_PROFILE_DEV_OPT_LEVEL", "0").env("CARGO_PROFILE_DEV_DEBUG", "false");
        command::run(cargo.env("CARGO_INCREMENTAL", "0").args(["build", "--locked", "--package", "cairn"]))?;
        fs::rename(scratch.join("target/debug/cairn"), &binary)?;
        fs::remove_dir_all(&scratch)?;
    }
    Ok(binary)
}

/// Writes the files of the release's commit into `folder`.
fn unpack(places: &Places, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    let archive = folder.join("source.tar");
    let mut git = Command::new("git");
    command::run(git.current_dir(&places.checkout).args(["archive", COMMIT, "--output"]).arg(&archive)).with_context(
        || format!("the checkout lacks the previous release: run `git fetch --unshallow`, or set {VARIABLE}"),
    )?;
    command::run(Command::new("tar").current_dir(folder).arg("--extract").arg("--file").arg(&archive))
}
