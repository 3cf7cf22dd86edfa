//! Does everything that must happen before the first test: builds the binaries, and installs the tools meanwhile.
//!
//! Everything is built with cargo's profile `dev`. A second profile would double the time of the first build.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use cargo_metadata::Message;

use super::part::Part;
use super::previous_release;
use crate::architecture::Architecture;
use crate::places::Places;
use crate::rocksdb::RocksDb;
use crate::run::Profile;
use crate::stage::Stages;
use crate::{clients, command, compile, packages};

/// The packages and targets of all builds for tests. With another choice, cargo would choose other features and compile
/// the crates again.
/// The macro of `cairn-boxed` has no tests, and an empty test program would compile `syn` once more.
/// Only `make fuzz` builds `cairn-fuzz`.
pub(super) const TARGETS: [&str; 6] =
    ["--workspace", "--exclude=cairn-boxed", "--exclude=cairn-fuzz", "--lib", "--bins", "--tests"];

pub(super) struct Built {
    pub rocksdb: RocksDb,
    /// The parts whose tools could not be installed.
    pub without_tools: Vec<Part>,
    /// The binary of the previous release, if a part needs it.
    pub previous_release: Option<PathBuf>,
    /// Holds copies of the binaries, for this checkout alone. The target directory is shared, so another checkout could
    /// overwrite the originals while the tests run.
    folder: PathBuf,
}

impl Built {
    pub(super) fn binary_for(&self, part: Part) -> PathBuf {
        self.folder.join(match part {
            Part::Arm64 => "arm64/cairn",
            _ if part.packs_the_binary() => "self-contained/cairn",
            _ => "cairn",
        })
    }

    /// Returns the simulator's test program, if the part needs its checker.
    pub(super) fn checker_for(&self, part: Part) -> Option<PathBuf> {
        (part == Part::Histories).then(|| self.folder.join("sim"))
    }

    fn compile(&self, places: &Places, parts: &[Part], stages: &mut Stages) -> Result<()> {
        // The part `arm64` also needs this machine's binary, which opens the data that the emulated one has written.
        if parts.iter().any(|&part| part != Part::Rustdoc && !part.packs_the_binary()) {
            stages.run("build", || self.rocksdb.build(places, &[&["build"], &TARGETS[..]].concat()))?;
            copy(&places.target.join(Profile::Dev.folder()).join("cairn"), &self.binary_for(Part::Core))?;
        }
        if let Some(checker) = parts.iter().find_map(|&part| self.checker_for(part)) {
            copy(&self.simulator(places)?, &checker)?;
        }
        if parts.contains(&Part::Arm64) {
            let binary =
                stages.run("build for arm64", || compile::binary(places, Architecture::Arm64, Profile::Dev))?;
            copy(&binary, &self.binary_for(Part::Arm64))?;
        }
        if let Some(&part) = parts.iter().find(|part| part.packs_the_binary()) {
            let binary =
                stages.run("build for images", || compile::binary(places, Architecture::HOST, Profile::Dev))?;
            copy(&binary, &self.binary_for(part))?;
        }
        Ok(())
    }

    /// Returns the path of the simulator's test program. Its name has a hash, so this repeats the finished build, in
    /// which cargo only lists the files.
    fn simulator(&self, places: &Places) -> Result<PathBuf> {
        let mut cargo = self.rocksdb.cargo(places);
        let messages = command::output(cargo.args(["build", "--quiet", "--message-format=json"]).args(TARGETS))?;
        let program = Message::parse_stream(messages.as_slice()).find_map(|message| match message {
            Ok(Message::CompilerArtifact(artifact)) if artifact.target.name == "sim" => artifact.executable,
            _ => None,
        });
        Ok(program.context("cargo has built no test program with the name sim")?.into())
    }
}

pub(super) fn prepare(places: &Places, parts: &[Part], stages: &mut Stages) -> Result<Built> {
    ensure!(
        Architecture::HOST != Architecture::Arm64 || !parts.contains(&Part::Arm64),
        "the part arm64 emulates arm64 on an amd64 machine. On this machine, all other parts test arm64"
    );
    let rocksdb = stages.run("system packages", || {
        packages::ensure_build()?;
        packages::ensure_python(&places.checkout)?;
        RocksDb::quickest(places)
    })?;
    let checkout = places.checkout.to_string_lossy().replace('/', "-");
    let folder = places.cache.join("under-test").join(checkout.trim_start_matches('-'));
    let mut built = Built { rocksdb, without_tools: Vec::new(), previous_release: None, folder };
    built.without_tools = std::thread::scope(|scope| {
        let failed = scope.spawn(|| install_tools(places, parts));
        built.compile(places, parts, stages)?;
        stages.run("tools, beyond the build", || Ok(failed.join().expect("the installation prints its errors")))
    })?;
    if parts.iter().any(|part| part.runs_the_previous_release()) {
        let binary = stages.run("build the previous release", || previous_release::ensure(places, &built.rocksdb))?;
        built.previous_release = Some(binary);
    }
    Ok(built)
}

/// Installs the tools of each part, and returns the parts for which that has failed.
fn install_tools(places: &Places, parts: &[Part]) -> Vec<Part> {
    let has_failed = |part: &Part| {
        let name = part.name();
        clients::install(places, name)
            .inspect_err(|error| println!("error: tools of the part {name}: {error:#}"))
            .is_err()
    };
    parts.iter().copied().filter(|part| part.is_python()).filter(has_failed).collect()
}

fn copy(original: &Path, copy: &Path) -> Result<()> {
    fs::create_dir_all(copy.parent().context("the copy of the binary is in no folder")?)?;
    let unfinished = copy.with_extension("unfinished");
    fs::copy(original, &unfinished).with_context(|| format!("cannot copy {}", original.display()))?;
    Ok(fs::rename(&unfinished, copy)?)
}
