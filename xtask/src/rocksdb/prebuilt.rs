//! Installs the shared RocksDB library of conda-forge into the user's cache. That takes seconds, where compiling takes
//! minutes.
//!
//! # Crash
//! The stamp is written last. An installation without a stamp is deleted and made again.

use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::LIBRARY_FOLDER;
use crate::command::{is_installed, run_quietly};
use crate::places::Places;

/// The programs that can install the library, the fastest first.
const INSTALLERS: [&str; 3] = ["micromamba", "mamba", "conda"];
/// Exists once the library has been seen to work on this machine.
const STAMP: &str = "works";
const PROBE: &str = "#include <rocksdb/c.h>\nint main(void) { return !rocksdb_options_create(); }\n";

/// Returns the folder of the library if it is installed. `crate_version` is that of `librocksdb-sys`.
pub(super) fn installed(places: &Places, crate_version: &str) -> Option<PathBuf> {
    let prefix = prefix(places, crate_version);
    prefix.join(STAMP).is_file().then(|| prefix.join("lib"))
}

/// Installs the library, and checks that a program can be linked with it and started. Returns its folder.
pub(super) fn install(places: &Places, crate_version: &str) -> Result<PathBuf> {
    let installer = INSTALLERS.into_iter().find(|name| is_installed(name));
    let installer = installer.context("none of micromamba, mamba and conda is on the PATH")?;
    let (prefix, version) = (prefix(places, crate_version), library_version(crate_version));
    fs::create_dir_all(places.cache.join("rocksdb"))?;
    // Two checkouts may start at the same time. The second one waits here, and then finds the library.
    let lock = File::create(places.cache.join("rocksdb/conda.lock"))?;
    lock.lock().context("cannot wait for another installation of RocksDB")?;
    if let Some(folder) = installed(places, crate_version) {
        return Ok(folder);
    }
    println!("installing RocksDB {version} from conda-forge with {installer}");
    let _ = fs::remove_dir_all(&prefix);
    let mut create = Command::new(installer);
    create.args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge", "--prefix"]);
    // The other variant of the package brings a second jemalloc.
    run_quietly(create.arg(&prefix).arg(format!("rocksdb={version}=*_default")))?;
    probe(&prefix).context("the library does not work on this machine")?;
    fs::write(prefix.join(STAMP), "")?;
    Ok(prefix.join("lib"))
}

/// Makes the builds of `cargo` link the library in `folder`, and makes their programs find it there.
pub(super) fn link(cargo: &mut Command, folder: &Path) {
    let mut flags = users_flags();
    if !flags.is_empty() {
        flags.push("\x1f");
    }
    flags.push("-Clink-arg=");
    flags.push(rpath(folder));
    cargo.env("CARGO_ENCODED_RUSTFLAGS", flags).env(LIBRARY_FOLDER, folder).env("CXXSTDLIB", "stdc++");
    cargo.env_remove("ROCKSDB_STATIC");
}

/// Returns the compiler flags of the user's environment, in the form of `CARGO_ENCODED_RUSTFLAGS`.
fn users_flags() -> OsString {
    env::var_os("CARGO_ENCODED_RUSTFLAGS").unwrap_or_else(|| {
        env::var("RUSTFLAGS").unwrap_or_default().split_whitespace().collect::<Vec<_>>().join("\x1f").into()
    })
}

fn rpath(folder: &Path) -> OsString {
    let mut flag = OsString::from("-Wl,-rpath,");
    flag.push(folder);
    flag
}

fn probe(prefix: &Path) -> Result<()> {
    let (source, program, folder) = (prefix.join("probe.c"), prefix.join("probe"), prefix.join("lib"));
    fs::write(&source, PROBE)?;
    let mut compiler = Command::new("cc");
    compiler.arg("-I").arg(prefix.join("include")).arg(&source).arg("-o").arg(&program);
    run_quietly(compiler.arg("-L").arg(&folder).arg(rpath(&folder)).arg("-lrocksdb"))?;
    run_quietly(&mut Command::new(program))
}

fn prefix(places: &Places, crate_version: &str) -> PathBuf {
    places.cache.join("rocksdb").join(format!("conda-{}", library_version(crate_version)))
}

/// Returns `11.8.1` for the crate version `0.19.0+11.8.1`.
fn library_version(crate_version: &str) -> &str {
    crate_version.split_once('+').map_or(crate_version, |(_, library)| library)
}
