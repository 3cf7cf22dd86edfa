//! The record of a build: a file `NAME.build.json` beside each package and each archive of an image. It says which
//! sources, profile and components went into that file. `make publish` may run on another machine, and trusts only
//! files whose record fits its checkout.
//!
//! The record stands beside the file, so that the bytes of an image do not depend on git.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::components;
use crate::architecture::Architecture;
use crate::places::Places;
use crate::run::Profile;
use crate::tree::read;
use crate::{VERSION, command};

/// Each of these variables links a library of the user's choice, which the list of components cannot name.
const LIBRARY_VARIABLES: [&str; 3] = ["JEMALLOC_OVERRIDE", "ROCKSDB_LIB_DIR", "ZSTD_SYS_USE_PKG_CONFIG"];

/// A build whose files get records.
pub(crate) struct Build<'a> {
    places: &'a Places,
    architecture: Architecture,
    /// `None` for a binary that somebody else has compiled.
    profile: Option<Profile>,
    commit: Option<String>,
}

impl<'a> Build<'a> {
    /// Notes the state of the checkout. Call it before the compiler reads the sources.
    pub(crate) fn begin(places: &'a Places, architecture: Architecture, profile: Option<Profile>) -> Self {
        let commit = clean_commit(places).inspect_err(|reason| {
            eprintln!("note: `make publish` will refuse this build, because {reason:#}");
        });
        Self { places, architecture, profile, commit: commit.ok() }
    }

    /// Writes the record of a finished file. `debian` has the control file of each Debian package with files in it.
    pub(crate) fn record(&self, file: &Path, debian: &[String]) -> Result<()> {
        let mut components = components::of_binary(self.places, self.architecture)?;
        let debian = debian.iter().map(|control| components::debian_package(control)).collect::<Result<Vec<_>>>()?;
        components.extend(debian.clone());
        let is_unchanged = clean_commit(self.places).ok() == self.commit;
        let variables: Vec<_> = LIBRARY_VARIABLES.into_iter().filter(|name| std::env::var_os(name).is_some()).collect();
        let record = json!({
            "version": VERSION,
            "architecture": self.architecture.name(),
            "commit": self.commit.as_ref().filter(|_| is_unchanged),
            "profile": self.profile.map(Profile::name),
            "library_variables": variables,
            "rust": components::rust_version(self.places, self.architecture)?,
            "components": components,
            "debian_packages": debian,
        });
        write_record(file, record)
    }
}

/// The build that a release must consist of.
pub(super) struct Expected {
    pub commit: String,
    profile: Profile,
    /// The version in `rust-toolchain.toml`.
    rust: String,
}

/// A file that fits its record.
pub(super) struct Built {
    pub bytes: Vec<u8>,
    pub record: Value,
}

impl Expected {
    /// Expects a build of the checkout's commit. Fails if the version's git tag belongs to another commit.
    pub(super) fn of(places: &Places, profile: Profile) -> Result<Self> {
        let commit = clean_commit(places)?;
        let tag = format!("v{VERSION}");
        let is_tagged = !git(places, &["tag", "--list", &tag])?.is_empty();
        ensure!(
            !is_tagged || git(places, &["rev-parse", &format!("refs/tags/{tag}^{{commit}}")])? == commit,
            "the tag {tag} belongs to another commit. Check out that tag, or raise the version in Cargo.toml"
        );
        Ok(Self { commit, profile, rust: pinned_rust(places)? })
    }

    /// Reads a file that `make TARGET` has built, and checks it against its record.
    pub(super) fn read(&self, file: &Path, architecture: Architecture, target: &str) -> Result<Built> {
        self.read_checked(file, architecture).with_context(|| {
            format!("cannot publish {} (build it with `make {target} ARCH={}`)", file.display(), architecture.name())
        })
    }

    fn read_checked(&self, file: &Path, architecture: Architecture) -> Result<Built> {
        let built = read_recorded(file)?;
        self.check(&built.record, architecture)?;
        Ok(built)
    }

    fn check(&self, record: &Value, architecture: Architecture) -> Result<()> {
        ensure!(!record["profile"].is_null(), "its binary was compiled elsewhere");
        ensure!(!record["commit"].is_null(), "its sources were not those of a commit");
        for (field, wanted) in [
            ("version", VERSION),
            ("architecture", architecture.name()),
            ("commit", &self.commit),
            ("profile", self.profile.name()),
        ] {
            ensure!(record[field] == wanted, "it has the {field} {}, not {wanted:?}", record[field]);
        }
        // The tests run with the pinned Rust. Only a rehearsal may have another one, such as Debian's.
        ensure!(
            record["rust"] == self.rust || !matches!(self.profile, Profile::Release),
            "it was compiled with Rust {}, not {:?}. Run `rustup target add {}`",
            record["rust"],
            self.rust,
            architecture.rust_target()
        );
        let variables = &record["library_variables"];
        ensure!(*variables == json!([]), "it was built with {variables}, so its libraries are unknown");
        ensure!(record["components"].as_array().is_some_and(|list| !list.is_empty()), "its record is damaged");
        Ok(())
    }
}

/// Adds the checksum of a file to `record`, and writes it beside the file.
pub(super) fn write_record(file: &Path, mut record: Value) -> Result<()> {
    record["sha256"] = sha256(&read(file)?).into();
    let path = path_of_record(file);
    fs::write(&path, format!("{record:#}\n")).with_context(|| format!("cannot write {}", path.display()))
}

/// Reads a file and its record, and compares the checksum.
pub(super) fn read_recorded(file: &Path) -> Result<Built> {
    ensure!(file.is_file(), "it is missing");
    let bytes = read(file)?;
    let record: Value = serde_json::from_slice(&read(&path_of_record(file))?).context("its record is damaged")?;
    ensure!(record["sha256"] == sha256(&bytes), "it has changed since its record was written");
    Ok(Built { bytes, record })
}

fn pinned_rust(places: &Places) -> Result<String> {
    let file = String::from_utf8(read(&places.checkout.join("rust-toolchain.toml"))?)?;
    let settings: toml::Table = toml::from_str(&file)?;
    let version = settings.get("toolchain").and_then(|toolchain| toolchain.get("channel")?.as_str());
    Ok(version.context("rust-toolchain.toml names no version")?.to_owned())
}

pub(super) fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

fn path_of_record(file: &Path) -> PathBuf {
    file.with_added_extension("build.json")
}

/// Returns the commit of the checkout. Fails if a file differs from it, or is new.
fn clean_commit(places: &Places) -> Result<String> {
    ensure!(places.checkout.join(".git").exists(), "{} is not a checkout of git", places.checkout.display());
    let changes = git(places, &["--no-optional-locks", "status", "--porcelain", "--untracked-files=normal"])?;
    ensure!(changes.is_empty(), "the checkout has changes that are not committed:\n{changes}");
    git(places, &["rev-parse", "HEAD"])
}

fn git(places: &Places, arguments: &[&str]) -> Result<String> {
    let said = command::text(Command::new("git").current_dir(&places.checkout).args(arguments))?;
    Ok(said.trim_end().to_owned())
}
