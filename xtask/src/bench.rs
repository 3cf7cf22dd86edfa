//! `make bench`: runs the standard benchmarks against a release build. `cairn bench` starts the servers and prints the
//! tables; this file only builds the binary and chooses a directory.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::places::Places;
use crate::run::{Profile, binary};

/// Builds the binary and prints the standard table, then that of healing. With `arguments`, prints only the standard
/// table and passes them on.
pub(crate) fn bench(places: &Places, arguments: &[String]) -> Result<()> {
    let binary = binary(places, Profile::Release)?;
    // Avoid /tmp: on many machines it is an in-memory file system, where syncs cost nothing and would distort the
    // results.
    let directory = places.cache.join("bench");
    fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
    let tables: &[&str] = if arguments.is_empty() { &["table", "healing"] } else { &["table"] };
    for table in tables {
        let status = Command::new(&binary).args(["bench", table, "--dir"]).arg(&directory).args(arguments).status();
        let status = status.with_context(|| format!("cannot start {}", binary.display()))?;
        ensure!(status.success(), "`cairn bench {table}` ended with {status}");
    }
    Ok(())
}
