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

use super::{VERSION, components};
use crate::architecture::Architecture;
use crate::command;
use crate::places::Places;
use crate::run::Profile;
use crate::tree::read;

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
        Self { places, architecture, profile, commit: clean_commit(places).ok() }
    }

    /// Writes the record of a finished file. `debian` has the control file of each Debian package with files in it.
    pub(crate) fn record(&self, file: &Path, debian: &[String]) -> Result<()> {
        let mut components = components::of_binary(self.places, self.architecture)?;
        for control in debian {
            components.push(components::debian_package(control)?);
        }
        let is_unchanged = clean_commit(self.places).ok() == self.commit;
        let variables: Vec<_> = LIBRARY_VARIABLES.into_iter().filter(|name| std::env::var_os(name).is_some()).collect();
        let record = json!({
            "sha256": sha256(&read(file)?),
            "version": VERSION,
            "architecture": self.architecture.name(),
            "commit": self.commit.as_ref().filter(|_| is_unchanged),
            "profile": self.profile.map(Profile::name),
            "library_variables": variables,
            "components": components,
        });
        let path = path_of_record(file);
        fs::write(&path, format!("{record:#}\n")).with_context(|| format!("cannot write {}", path.display()))
    }
}

/// The build that a release must consist of.
pub(super) struct Expected {
    pub commit: String,
    profile: Profile,
}

/// A file that fits its record.
pub(super) struct Built {
    pub bytes: Vec<u8>,
    pub components: Value,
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
        Ok(Self { commit, profile })
    }

    /// Reads a file that `make TARGET` has built, and checks it against its record.
    pub(super) fn read(&self, file: &Path, architecture: Architecture, target: &str) -> Result<Built> {
        self.read_checked(file, architecture).with_context(|| {
            format!("cannot publish {} (build it with `make {target} ARCH={}`)", file.display(), architecture.name())
        })
    }

    fn read_checked(&self, file: &Path, architecture: Architecture) -> Result<Built> {
        ensure!(file.is_file(), "it is missing");
        let bytes = read(file)?;
        let mut record: Value =
            serde_json::from_slice(&read(&path_of_record(file))?).context("its record is damaged")?;
        ensure!(record["sha256"] == sha256(&bytes), "it has changed since its record was written");
        self.check(&record, architecture)?;
        Ok(Built { bytes, components: record["components"].take() })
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
        let variables = &record["library_variables"];
        ensure!(*variables == json!([]), "it was built with {variables}, so its libraries are unknown");
        ensure!(record["components"].as_array().is_some_and(|list| !list.is_empty()), "its record is damaged");
        Ok(())
    }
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
