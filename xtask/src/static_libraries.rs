//! Debian's static libraries that the binary of an image or a package links. The compiler and the list of components
//! both ask here, so the list names the library that was linked.
//!
//! Cargo copies such a library into its build of a crate, and does not notice when Debian replaces the file. So cargo
//! gets a path with the version of Debian's package in it, which changes with each upgrade.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use anyhow::{Context, Result};

use crate::architecture::Architecture;
use crate::{apt, command, packages, zstd};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Jemalloc,
    Zstandard,
}

pub(crate) struct StaticLibrary {
    pub kind: Kind,
    file: PathBuf,
    /// dpkg's description of the installed package.
    pub control: String,
}

impl StaticLibrary {
    /// Returns the libraries that a build for `architecture` takes from Debian.
    pub(crate) fn linked(architecture: Architecture) -> Result<Vec<Self>> {
        if architecture != Architecture::HOST || !command::is_installed("dpkg-query") {
            return Ok(Vec::new());
        }
        // Debian's jemalloc is built for pages of 4 KiB, and kernels for arm64 may have larger ones.
        let jemalloc = packages::jemalloc().filter(|_| architecture == Architecture::Amd64).map(|(_, file)| file);
        let zstandard = zstd::library().filter(|_| env::var_os(zstd::USE_PKG_CONFIG).is_none());
        let mut libraries = Vec::new();
        for (kind, package, file) in
            [(Kind::Jemalloc, "libjemalloc-dev", jemalloc), (Kind::Zstandard, "libzstd-dev", zstandard)]
        {
            let Some(file) = file else { continue };
            let package = format!("{package}:{}", architecture.name());
            let control = command::text(Command::new("dpkg-query").arg("--status").arg(package))?;
            libraries.push(Self { kind, file, control });
        }
        Ok(libraries)
    }

    /// Makes the builds of `cargo` link this version of the library, through a link below `cache`.
    pub(crate) fn link(&self, cargo: &mut Command, cache: &Path) -> Result<()> {
        // A colon would split `PKG_CONFIG_PATH`.
        let version = apt::field(&self.control, "Version")?.replace(':', "_");
        let folder = cache.join("static").join(apt::field(&self.control, "Package")?).join(version);
        let linked = match self.kind {
            Kind::Jemalloc => {
                let link = folder.join("libjemalloc_pic.a");
                cargo.env(packages::OWN_JEMALLOC, &link);
                fs::create_dir_all(&folder).and_then(|()| symlink(&self.file, link))
            }
            Kind::Zstandard => {
                cargo.env(zstd::USE_PKG_CONFIG, "1").env("PKG_CONFIG_PATH", &folder);
                zstd::describe(&self.file, &folder)
            }
        };
        match linked {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            other => other.with_context(|| format!("cannot write to {}", folder.display())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_sees_another_path_after_an_upgrade_of_the_package() {
        let cache = tempfile::tempdir().unwrap();
        let file = cache.path().join("library.a");
        fs::write(&file, "objects").unwrap();
        for (kind, variable) in [(Kind::Jemalloc, packages::OWN_JEMALLOC), (Kind::Zstandard, "PKG_CONFIG_PATH")] {
            let path = |version: &str| {
                let control = format!("Package: library-dev\nVersion: {version}\n");
                let mut cargo = Command::new("cargo");
                StaticLibrary { kind, file: file.clone(), control }.link(&mut cargo, cache.path()).unwrap();
                PathBuf::from(cargo.get_envs().find(|(name, _)| *name == variable).unwrap().1.unwrap())
            };
            assert!(path("1.5-1").exists());
            assert_eq!(path("1.5-1"), path("1.5-1"));
            assert_ne!(path("1.5-1"), path("1.5-1+deb12u1"));
        }
    }
}
