//! `make bench`: runs the standard benchmarks against a release build. `cairn bench table` starts the server and prints
//! the table; this file only builds the binary and chooses a directory.

use std::fs;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result};

use crate::places::Places;
use crate::run::{Profile, binary};

/// Builds the binary and replaces this process with `cairn bench table`, with `arguments` added.
pub(crate) fn bench(places: &Places, arguments: &[String]) -> Result<()> {
    let binary = binary(places, Profile::Release)?;
    // Avoid /tmp: on many machines it is an in-memory file system, where syncs cost nothing and would distort the
    // results.
    let directory = places.cache.join("bench");
    fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
    let error = Command::new(&binary).args(["bench", "table", "--dir"]).arg(&directory).args(arguments).exec();
    Err(error).with_context(|| format!("cannot start {}", binary.display()))
}
