//! Downloads Debian packages for any architecture, without installing them.
//!
//! apt uses this machine's package sources and checks their signatures. It gets a state folder of its own, so it needs
//! no root and leaves this machine's architectures and package lists as they are.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::architecture::Architecture;
use crate::command;
use crate::tree::{list, read};

/// The current package lists of one architecture.
pub(crate) struct Apt {
    state: PathBuf,
    archives: PathBuf,
}

impl Apt {
    /// Fetches the package lists into `folder`. The packages will be in its subfolder `packages`.
    pub(crate) fn update(folder: &Path, architecture: Architecture) -> Result<Self> {
        Self::update_with(folder, architecture, "")
    }

    /// Fetches the lists of source packages instead, from the same mirrors. Few machines have these switched on.
    pub(crate) fn update_sources(folder: &Path) -> Result<Self> {
        let mirrors = folder.join("mirrors");
        fs::create_dir_all(&mirrors)?;
        let mut files = list(Path::new("/etc/apt/sources.list.d")).unwrap_or_default();
        files.push("/etc/apt/sources.list".into());
        for (number, file) in files.iter().enumerate().filter(|(_, file)| file.is_file()) {
            if let Some(kind @ ("list" | "sources")) = file.extension().and_then(OsStr::to_str) {
                fs::write(mirrors.join(format!("{number}.{kind}")), for_sources(&String::from_utf8(read(file)?)?))?;
            }
        }
        let settings =
            format!("Dir::Etc::sourcelist \"/dev/null\";\nDir::Etc::sourceparts \"{}\";\n", mirrors.display());
        Self::update_with(folder, Architecture::HOST, &settings)
    }

    fn update_with(folder: &Path, architecture: Architecture, settings: &str) -> Result<Self> {
        let apt = Self { state: folder.join("apt"), archives: folder.join("packages") };
        fs::create_dir_all(apt.state.join("lists/partial"))?;
        fs::create_dir_all(&apt.archives)?;
        fs::write(apt.state.join("config"), config(&apt.state, architecture) + settings)?;
        command::run(apt.command("apt-get").args(["update", "--error-on=any"]))?;
        Ok(apt)
    }

    /// Downloads the files of a source package.
    pub(crate) fn download_source(&self, source: &Source<'_>) -> Result<()> {
        let wanted = format!("{}={}", source.name, source.version);
        let mut apt = self.command("apt-get");
        command::run(apt.args(["source", "--download-only", "--only-source", &wanted]).current_dir(&self.archives))
            .with_context(|| {
                format!("cannot get the sources {wanted}. If Debian has replaced them, run `make image` again")
            })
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

/// The source package that a package was built from.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Source<'a> {
    pub name: &'a str,
    pub version: &'a str,
}

impl<'a> Source<'a> {
    /// Reads a control file, whose field `Source` has only the parts that differ from the package: `bash (5.2.15-2)`.
    pub(crate) fn of(control: &'a str) -> Result<Self> {
        let source = field(control, "Source").or_else(|_| field(control, "Package"))?;
        Ok(match source.split_once(" (") {
            Some((name, version)) => Self { name, version: version.trim_end_matches(')') },
            None => Self { name: source, version: field(control, "Version")? },
        })
    }
}

/// Returns a field of a control file.
pub(crate) fn field<'a>(control: &'a str, name: &str) -> Result<&'a str> {
    let value = control.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    value.with_context(|| format!("a Debian package has no field {name}"))
}

/// Turns a list of mirrors, in either of apt's two formats, into one for source packages.
fn for_sources(mirrors: &str) -> String {
    let turned = |line: &str| match line.trim_start().split_once([' ', '\t']) {
        Some(("deb", rest)) => format!("deb-src {rest}\n"),
        Some(("Types:", _)) => "Types: deb-src\n".to_owned(),
        _ => format!("{line}\n"),
    };
    mirrors.lines().map(turned).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_formats_of_a_list_of_mirrors_are_turned_to_sources() {
        assert_eq!(for_sources("deb http://a b main\n# deb c\n"), "deb-src http://a b main\n# deb c\n");
        assert_eq!(for_sources("Types: deb\nURIs: http://a\n\n"), "Types: deb-src\nURIs: http://a\n\n");
    }
}
