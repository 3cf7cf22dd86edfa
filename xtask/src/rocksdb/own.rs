//! Compiles RocksDB once per machine instead of once per profile and checkout. RocksDB takes as long to compile as all
//! of our own code.
//!
//! The sources come from the `librocksdb-sys` version in our lock file. Its 342 files mostly use the same headers, so
//! we combine the files into ten compilation units (a unity build). This cuts the build time to a quarter. The result
//! is a static library, called the archive here. It goes to the user's cache, and a build links it through
//! `ROCKSDB_LIB_DIR`. A stamp file next to the archive records the crate version and the `RECIPE` number.
//!
//! # Crash
//! The archive is renamed into place before the stamp is written, so a stamp never belongs to an incomplete archive.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::Instant;

use anyhow::{Context, Result};
use cargo_metadata::{Metadata, MetadataCommand};

use super::{CRATE, LIBRARY_FOLDER, locked_version};
use crate::architecture::Architecture;
use crate::places::Places;
use crate::{command, cpp_library};

const ARCHIVE: &str = "librocksdb.a";
/// Increase this number when the compiler flags or the units change, so that existing archives are built again.
const RECIPE: u32 = 3;
/// Number of compilation units. More units would recompile the shared headers more often. Fewer units would leave cores
/// idle at the end, and would need more than 1.3 GB of memory per unit.
const UNITS: usize = 10;

/// The macros that the build script of `librocksdb-sys` defines on Linux. `LZ4` belongs to the feature `lz4` of the
/// crate.
const DEFINITIONS: [&str; 11] = [
    "NDEBUG=1",
    "HAVE_ALIGNED_NEW",
    "HAVE_UINT128_EXTENSION",
    "LZ4=1",
    "OS_LINUX",
    "ROCKSDB_PLATFORM_POSIX",
    "ROCKSDB_LIB_IO_POSIX",
    "ROCKSDB_SCHED_GETCPU_PRESENT",
    "ROCKSDB_AUXV_GETAUXVAL_PRESENT",
    "ROCKSDB_FALLOCATE_PRESENT",
    "ROCKSDB_RANGESYNC_PRESENT",
];

/// Returns the compiler flag that selects the instruction set (`docs/internals/building.md#processors`).
fn processor_flag(architecture: Architecture) -> &'static str {
    match architecture {
        // On amd64, RocksDB uses every enabled instruction without checking that the processor has it. Many virtual
        // machines lack PCLMUL, so enable only SSE 4.2.
        Architecture::Amd64 => "-msse4.2",
        // On arm64, RocksDB asks the kernel whether the processor has these instructions. So the binary also runs on a
        // Raspberry Pi 4, which lacks `crypto`.
        Architecture::Arm64 => "-march=armv8-a+crc+crypto",
    }
}

/// Returns the folder of the archive. Each `RECIPE` number has its own folder, so that cargo links the binary again.
/// cargo notices a new path, but not a changed file at the same path.
fn folder(places: &Places, architecture: Architecture) -> PathBuf {
    places.cache.join("rocksdb").join(format!("{}-recipe-{RECIPE}", architecture.name()))
}

/// Returns the folder that the user has set in `ROCKSDB_LIB_DIR`. Returns `None` if the variable is unset. Also returns
/// `None` when compiling for another architecture, because we assume that the user's library was built for this
/// machine.
fn users_library(architecture: Architecture) -> Option<PathBuf> {
    std::env::var_os(LIBRARY_FOLDER).filter(|_| architecture == Architecture::HOST).map(PathBuf::from)
}

/// Returns the variables that make `librocksdb-sys` link the prebuilt archive instead of compiling RocksDB.
pub(super) fn environment(places: &Places, architecture: Architecture) -> Vec<(&'static str, PathBuf)> {
    if users_library(architecture).is_some() {
        return Vec::new();
    }
    vec![(LIBRARY_FOLDER, folder(places, architecture)), ("ROCKSDB_STATIC", "1".into()), ("CXXSTDLIB", "stdc++".into())]
}

/// Builds the archive unless the cache has the right version. Does nothing if `ROCKSDB_LIB_DIR` names another library.
pub(super) fn ensure(places: &Places, architecture: Architecture) -> Result<()> {
    missing_archive(places, architecture)?.map_or(Ok(()), |missing| missing.build(places))
}

/// Runs a build command of cargo. If the archive is missing, builds it at the same time.
pub(super) fn ensure_during(places: &Places, architecture: Architecture, cargo: &mut Command) -> Result<()> {
    let Some(missing) = missing_archive(places, architecture)? else { return command::run(cargo) };
    // The script `rustc-wrapper` makes cargo wait when it needs the archive. Without the script or `flock`, build the
    // archive first.
    if command::user_wraps_rustc() || !command::is_installed("flock") {
        missing.build(places)?;
        return command::run(cargo);
    }
    cargo.env("XTASK_ROCKSDB_LOCK", folder(places, architecture).join("lock"));
    std::thread::scope(|scope| {
        let archive = scope.spawn(|| missing.build(places));
        let compiled = command::run(cargo);
        archive.join().expect("the build returns its errors").and(compiled)
    })
}

/// An archive that this process must build. Holds a file lock, so other builds wait until this value is dropped.
struct MissingArchive {
    architecture: Architecture,
    stamp: String,
    _lock: File,
}

impl MissingArchive {
    fn build(self, places: &Places) -> Result<()> {
        println!("compiling RocksDB for {}, once per machine", self.architecture.name());
        publish(&build(places, self.architecture)?, &folder(places, self.architecture), &self.stamp)
    }
}

/// Returns the archive that this process must build. Returns `None` if the cached archive is up to date, or if the user
/// has named another library. First waits for any other process that is building the archive.
fn missing_archive(places: &Places, architecture: Architecture) -> Result<Option<MissingArchive>> {
    let directory = folder(places, architecture);
    if let Some(own) = users_library(architecture).filter(|own| *own != directory) {
        println!("using the RocksDB in {}", own.to_string_lossy());
        return Ok(None);
    }
    let stamp = stamp(&locked_version(&places.checkout.join("Cargo.lock"))?);
    fs::create_dir_all(&directory)?;
    // Two checkouts may start at the same time. The second one waits here, and then finds the archive.
    let lock = File::create(directory.join("lock"))?;
    lock.lock().context("cannot wait for another build of RocksDB")?;
    if is_built(&directory, &stamp) {
        return Ok(None);
    }
    // Delete the outdated archive now. Otherwise, if this build fails, cargo could use the archive of another version.
    let _ = fs::remove_file(directory.join(ARCHIVE));
    Ok(Some(MissingArchive { architecture, stamp, _lock: lock }))
}

/// Returns whether the cache has the archive of this version for this machine.
pub(super) fn is_cached(places: &Places, version: &str) -> bool {
    is_built(&folder(places, Architecture::HOST), &stamp(version))
}

fn stamp(version: &str) -> String {
    format!("{version} recipe {RECIPE}")
}

fn is_built(directory: &Path, stamp: &str) -> bool {
    let is_stamped = fs::read_to_string(directory.join("version")).is_ok_and(|found| found.trim() == stamp);
    is_stamped && directory.join(ARCHIVE).is_file()
}

fn publish(archive: &Path, directory: &Path, stamp: &str) -> Result<()> {
    fs::rename(archive, directory.join(ARCHIVE)).with_context(|| format!("cannot rename {}", archive.display()))?;
    fs::write(directory.join("version"), format!("{stamp}\n"))?;
    Ok(())
}

/// Compiles the units and packs them into an archive. Returns a temporary path, which the caller renames into place.
fn build(places: &Places, architecture: Architecture) -> Result<PathBuf> {
    let sources = Sources::find(places)?;
    let build_folder = folder(places, architecture).join("build");
    fs::create_dir_all(&build_folder)?;
    let units = sources.write_units(&build_folder)?;
    compile_all(&sources, &units, architecture)?;
    let archive = build_folder.join(ARCHIVE);
    let _ = fs::remove_file(&archive);
    let objects = units.iter().map(|unit| unit.with_extension("o"));
    command::run(Command::new(architecture.tool("ar")).arg("crs").arg(&archive).args(objects))?;
    let finished = folder(places, architecture).join("librocksdb.a.unfinished");
    fs::rename(&archive, &finished)?;
    fs::remove_dir_all(&build_folder)?;
    Ok(finished)
}

/// The folders where cargo keeps the C and C++ sources.
struct Sources {
    rocksdb: PathBuf,
    lz4: PathBuf,
}

impl Sources {
    fn find(places: &Places) -> Result<Self> {
        let mut command = MetadataCommand::new();
        command.current_dir(&places.checkout).other_options(["--locked".to_owned()]);
        let metadata = command.exec().context("cannot find the sources of RocksDB with cargo")?;
        Ok(Self { rocksdb: folder_of(&metadata, CRATE)?, lz4: folder_of(&metadata, "lz4-sys")?.join("liblz4/lib") })
    }

    /// Writes the compilation units. Each unit is a file that `#include`s a roughly equal share of the sources.
    fn write_units(&self, build_folder: &Path) -> Result<Vec<PathBuf>> {
        let list = self.rocksdb.join("rocksdb_lib_sources.txt");
        let list = fs::read_to_string(&list).with_context(|| format!("cannot read {}", list.display()))?;
        let mut sized = Vec::new();
        // The crate has its own `build_version.cc` beside the sources.
        for name in list.lines().map(str::trim).filter(|name| !name.is_empty() && *name != "util/build_version.cc") {
            sized.push((name, fs::metadata(self.rocksdb.join("rocksdb").join(name))?.len()));
        }
        sized.push(("build_version.cc", 0));
        let mut units = Vec::new();
        for (number, names) in shares(&sized, UNITS).into_iter().enumerate() {
            let unit = build_folder.join(format!("unit{number}.cc"));
            let text: String = names.iter().map(|name| format!("#include \"{name}\"\n")).collect();
            fs::write(&unit, text)?;
            units.push(unit);
        }
        Ok(units)
    }

    fn compiler(&self, unit: &Path, architecture: Architecture) -> Command {
        let mut compiler = cpp_library::compiler(architecture);
        compiler.args(["-std=c++20", "-O2", "-fPIC", "-ffunction-sections", "-fdata-sections", "-w"]);
        compiler.arg(processor_flag(architecture));
        // RocksDB's log messages contain the paths of its source files. Use a fixed prefix, so that the binary is the
        // same wherever cargo keeps the sources.
        compiler.arg(format!("-ffile-prefix-map={}=/librocksdb-sys", self.rocksdb.display()));
        compiler.args(["-include", "cstdint"]).args(DEFINITIONS.map(|definition| format!("-D{definition}")));
        let folders = [self.rocksdb.join("rocksdb/include"), self.rocksdb.join("rocksdb"), self.rocksdb.clone()];
        for folder in folders.iter().chain([&self.lz4]) {
            compiler.arg("-I").arg(folder);
        }
        compiler.arg("-c").arg(unit).arg("-o").arg(unit.with_extension("o"));
        compiler
    }
}

fn folder_of(metadata: &Metadata, name: &str) -> Result<PathBuf> {
    let package = metadata.packages.iter().find(|package| package.name.as_str() == name);
    let manifest = &package.with_context(|| format!("{name} is not among the dependencies"))?.manifest_path;
    let folder = manifest.parent().with_context(|| format!("{manifest} is in no folder"))?;
    Ok(folder.as_std_path().to_path_buf())
}

/// Splits a list of files into at most `count` consecutive groups of roughly equal total size.
fn shares<'a>(sized: &[(&'a str, u64)], count: usize) -> Vec<Vec<&'a str>> {
    let total = sized.iter().map(|(_, size)| size).sum::<u64>().max(1);
    let mut shares = vec![Vec::new(); count];
    let mut before = 0;
    for (name, size) in sized {
        let share = usize::try_from(before * count as u64 / total).unwrap_or(count).min(count - 1);
        shares[share].push(*name);
        before += size;
    }
    shares.retain(|share| !share.is_empty());
    shares
}

/// Compiles the units in parallel, one per core, and prints the progress after each unit.
fn compile_all(sources: &Sources, units: &[PathBuf], architecture: Architecture) -> Result<()> {
    let start = Instant::now();
    let waiting = Mutex::new(units.iter().collect::<VecDeque<_>>());
    let done = Mutex::new(0);
    let worker = || -> Result<()> {
        loop {
            let next = waiting.lock().expect("no worker panics while it takes a unit").pop_front();
            let Some(unit) = next else { return Ok(()) };
            command::run(&mut sources.compiler(unit, architecture))?;
            let mut done = done.lock().expect("no worker panics while it counts");
            *done += 1;
            println!("RocksDB: {done} of {} parts after {} s", units.len(), start.elapsed().as_secs());
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from).min(units.len());
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("a worker returns its errors"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_counts_only_with_the_stamp_of_its_version_and_recipe() {
        let directory = tempfile::tempdir().unwrap();
        let made = directory.path().join("made.a");
        fs::write(&made, "archive").unwrap();
        assert!(!is_built(directory.path(), "1 recipe 1"));
        publish(&made, directory.path(), "1 recipe 1").unwrap();
        assert!(is_built(directory.path(), "1 recipe 1"));
        assert!(!is_built(directory.path(), "1 recipe 2"));
    }

    #[test]
    fn every_source_is_in_one_unit_and_units_have_about_the_same_size() {
        let sized = [("a", 10), ("b", 10), ("c", 5), ("d", 5), ("e", 10), ("f", 0)];
        assert_eq!(shares(&sized, 4), [vec!["a"], vec!["b"], vec!["c", "d"], vec!["e", "f"]]);
        assert_eq!(shares(&[("a", 1)], 4), [vec!["a"]]);
    }
}
