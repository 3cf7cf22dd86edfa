//! The directories that the commands use: the checkout, the user's cache and the user's data.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

#[derive(Debug, Clone)]
pub(crate) struct Places {
    pub checkout: PathBuf,
    /// Contains only files that can be recreated: builds, the S3 clients for tests, downloads. All checkouts of a user
    /// share it.
    pub cache: PathBuf,
    /// cargo's target directory.
    pub target: PathBuf,
    home: PathBuf,
}

impl Places {
    /// Determines the directories from environment variables.
    pub(crate) fn find() -> Result<Self> {
        let home = PathBuf::from(env::var_os("HOME").context("HOME is not set")?);
        let cache = absolute("XDG_CACHE_HOME").unwrap_or_else(|| home.join(".cache")).join("cairn");
        let target = absolute("CARGO_TARGET_DIR").unwrap_or_else(|| cache.join("target"));
        // Read the variable at run time, not with `env!`. Checkouts share the target directory, so this `xtask` binary
        // might have been compiled in another checkout.
        let manifest = env::var_os("CARGO_MANIFEST_DIR").context("xtask was not started by cargo")?;
        let manifest = Path::new(&manifest);
        let checkout = manifest.parent().context("the folder of xtask has no parent")?.to_path_buf();
        Ok(Self { checkout, cache, target, home })
    }

    /// Returns the folder of cargo's downloads.
    pub(crate) fn cargo_home(&self) -> PathBuf {
        absolute("CARGO_HOME").unwrap_or_else(|| self.home.join(".cargo"))
    }

    /// Returns where `make run` stores objects: `CAIRN_DATA` or the user's data directory.
    pub(crate) fn data(&self) -> PathBuf {
        if let Some(data) = env::var_os("CAIRN_DATA").filter(|data| !data.is_empty()) {
            return PathBuf::from(data);
        }
        absolute("XDG_DATA_HOME").unwrap_or_else(|| self.home.join(".local/share")).join("cairn")
    }
}

/// Returns the path in an environment variable. Ignores empty and relative paths, which would point into the checkout.
fn absolute(variable: &str) -> Option<PathBuf> {
    env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute())
}
