//! `make bench`: runs the standard benchmarks against a release build. `cairn bench` starts the servers and prints the
//! tables; this file only builds the binary and chooses a directory.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::architecture::Architecture;
use crate::places::Places;
use crate::python::Environment;
use crate::rocksdb::RocksDb;
use crate::run::{Profile, binary};
use crate::{clients, packages};

/// The library of releases. The prebuilt one computes its checksums in software.
const ROCKSDB: RocksDb = RocksDb::Own(Architecture::HOST);

/// Builds the binary and runs all benchmarks. If there are `arguments`, runs only `cairn bench table`, with these
/// arguments.
pub(crate) fn bench(places: &Places, arguments: &[String]) -> Result<()> {
    packages::ensure_build()?;
    let binary = binary(places, &ROCKSDB, Profile::Release)?;
    // Avoid /tmp: on many machines it is an in-memory file system, where syncs cost nothing and would distort the
    // results.
    let directory = places.cache.join("bench");
    fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
    measure(&binary, "table", &directory, arguments)?;
    if !arguments.is_empty() {
        return Ok(());
    }
    measure(&binary, "healing", &directory, &[])?;
    measure(&binary, "replication", &directory, &[])?;
    measure(&binary, "lifecycle", &directory, &[])?;
    measure(&binary, "logs", &directory, &[])?;
    measure(&binary, "select", &directory, &["--python".to_owned(), python_with_duckdb(places)?])?;
    measure(&binary, "tenants", &directory, &[])?;
    measure(&binary, "events", &directory, &[])?;
    measure(&binary, "website", &directory, &[])?;
    packages::ensure_vips()?;
    measure(&binary, "oss", &directory, &[])?;
    measure(&binary, "delays", &directory, &[])?;
    measure(&binary, "identity", &directory, &[])?;
    clients::measure(places, &binary, "console", &directory)?;
    clients::measure(places, &binary, "migration", &directory)?;
    let without_tls = binary_without_tls(places, &binary)?.display().to_string();
    measure(&binary, "tls", &directory, &["--binary-without-tls".to_owned(), without_tls])
}

fn measure(binary: &Path, table: &str, directory: &Path, arguments: &[String]) -> Result<()> {
    let status = Command::new(binary).args(["bench", table, "--dir"]).arg(directory).args(arguments).status();
    let status = status.with_context(|| format!("cannot start {}", binary.display()))?;
    ensure!(status.success(), "`cairn bench {table}` ended with {status}");
    Ok(())
}

fn python_with_duckdb(places: &Places) -> Result<String> {
    packages::ensure_python()?;
    let environment = Environment::of_benchmarks(places);
    environment.ensure()?;
    Ok(environment.programs().join("python").display().to_string())
}

/// Builds a second binary, without TLS between processes, and returns its path.
fn binary_without_tls(places: &Places, release: &Path) -> Result<PathBuf> {
    let build = ["build", "--release", "--package", "cairn", "--features", "measure-without-tls"];
    ROCKSDB.build(places, &build)?;
    // cargo has replaced the normal binary. Copy the new one away, and let cargo put the normal one back.
    let copy = release.with_file_name("cairn-without-tls");
    let copied = fs::copy(release, &copy).with_context(|| format!("cannot write {}", copy.display()));
    binary(places, &ROCKSDB, Profile::Release)?;
    copied.map(|_| copy)
}
