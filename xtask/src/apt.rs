//! Downloads Debian packages for any architecture, without installing them.
//!
//! apt uses this machine's package sources and checks their signatures. It gets a state folder of its own, so it needs
//! no root and leaves this machine's architectures and package lists as they are.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::architecture::Architecture;
use crate::command;
use crate::tree::list;

/// The current package lists of one architecture.
pub(crate) struct Apt {
    state: PathBuf,
    archives: PathBuf,
}

impl Apt {
    /// Fetches the package lists into `folder`. The packages will be in its subfolder `packages`.
    pub(crate) fn update(folder: &Path, architecture: Architecture) -> Result<Self> {
        let apt = Self { state: folder.join("apt"), archives: folder.join("packages") };
        fs::create_dir_all(apt.state.join("lists/partial"))?;
        fs::create_dir_all(&apt.archives)?;
        fs::write(apt.state.join("config"), config(&apt.state, architecture))?;
        command::run(apt.command("apt-get").args(["update", "--error-on=any"]))?;
        Ok(apt)
    }

    /// Downloads a package, and returns the path of its archive.
    pub(crate) fn download(&self, package: &str) -> Result<PathBuf> {
        command::run(self.command("apt-get").args(["download", package]).current_dir(&self.archives))?;
        archive(&self.archives, package)
    }

    /// Downloads a package, and adds its files to the folder `root`.
    pub(crate) fn unpack(&self, package: &str, root: &Path) -> Result<()> {
        command::run(Command::new("dpkg-deb").arg("--extract").arg(self.download(package)?).arg(root))
    }

    /// Returns the package that `package` depends on and whose name begins with `prefix`. Such a name has a version in
    /// it, such as `libllvm22`.
    pub(crate) fn dependency(&self, package: &str, prefix: &str) -> Result<String> {
        let said = command::text(self.command("apt-cache").env("LC_ALL", "C").args(["depends", package]))?;
        let mut names = said.lines().filter_map(|line| line.trim().strip_prefix("Depends: "));
        let name = names.find(|name| name.starts_with(prefix));
        Ok(name.with_context(|| format!("the package {package} does not depend on {prefix}…"))?.to_owned())
    }

    /// Deletes the package lists, and keeps the packages.
    pub(crate) fn close(self) -> Result<()> {
        Ok(fs::remove_dir_all(self.state)?)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.args(["-qq", "--config-file"]).arg(self.state.join("config"));
        command
    }
}

/// Finds the archive of a package in a folder.
pub(crate) fn archive(folder: &Path, package: &str) -> Result<PathBuf> {
    let prefix = format!("{package}_");
    let is_wanted = |path: &PathBuf| path.file_name().unwrap_or_default().to_string_lossy().starts_with(&prefix);
    list(folder)?.into_iter().find(is_wanted).with_context(|| format!("apt did not download {package}"))
}

/// Returns settings that keep apt away from this machine's own package lists and hooks.
fn config(state: &Path, architecture: Architecture) -> String {
    let state = state.display();
    let architecture = architecture.name();
    format!(
        r#"
#clear APT::Update;
#clear APT::Architectures;
APT::Architecture "{architecture}";
APT::Architectures {{ "{architecture}"; }};
Acquire::Languages "none";
Dir::Cache "{state}";
Dir::State "{state}";
Dir::State::status "/dev/null";
"#
    )
}
