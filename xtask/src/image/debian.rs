//! Downloads Debian packages and unpacks them in the user's cache. The container images take files from these packages.
//!
//! # Crash
//! The file `stamp` marks a complete download. It is written last, so an interrupted download is repeated.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::apt::{self, Apt};
use crate::architecture::Architecture;
use crate::command;
use crate::elf::{needed_libraries, require_versions};
use crate::places::Places;
use crate::tree::{Entry, Tree, list, make_empty, read};

pub(super) const PROGRAM_PACKAGES: &[&str] = &["base-files", "ca-certificates", "libc6", "libgcc-s1"];
pub(super) const SHELL_PACKAGES: &[&str] = &["bash", "busybox", "libtinfo6"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Download {
    /// Fetches the newest security updates.
    Always,
    IfMissing,
}

/// The unpacked packages of one architecture. Holds a file lock, so other processes that need these packages wait until
/// this value is dropped.
pub(super) struct Debian {
    pub architecture: Architecture,
    folder: PathBuf,
    _lock: File,
}

impl Debian {
    pub(super) fn open(places: &Places, architecture: Architecture, download: Download) -> Result<Self> {
        let release = fs::read_to_string("/etc/debian_version").context("images can only be built on Debian")?;
        let folder = places.cache.join("debian").join(architecture.name());
        fs::create_dir_all(&folder)?;
        let lock = File::create(folder.with_extension("lock"))?;
        lock.lock().context("cannot wait for another build of an image")?;
        let stamp = folder.join("stamp");
        let wanted = format!("{PROGRAM_PACKAGES:?} {SHELL_PACKAGES:?} {release}");
        let debian = Self { architecture, folder, _lock: lock };
        if download == Download::Always || !fs::read_to_string(&stamp).is_ok_and(|found| found == wanted) {
            let _ = fs::remove_file(&stamp);
            debian.download()?;
            fs::write(stamp, wanted)?;
        }
        Ok(debian)
    }

    /// Returns a folder for temporary files.
    pub(super) fn scratch(&self) -> PathBuf {
        self.folder.join("scratch")
    }

    /// Finds a file such as `bin/bash`. Depending on the release, packages have the file in `/` or in `/usr`.
    pub(super) fn file(&self, path: &str) -> Result<PathBuf> {
        let candidates = ["root/usr", "root"].map(|prefix| self.folder.join(prefix).join(path));
        candidates.into_iter().find(|file| file.exists()).with_context(|| format!("no package of the image has {path}"))
    }

    /// Adds the shared libraries that a program needs, directly or through other libraries. Fails if they are too old.
    pub(super) fn add_libraries(&self, tree: &mut Tree, program: &Path) -> Result<()> {
        let path_of = |name: &str| format!("lib/{}/{name}", self.architecture.gnu_target());
        require_versions(program, |name| self.file(&path_of(name)).ok())?;
        let mut waiting = needed_libraries(program)?;
        let mut added = BTreeSet::new();
        while let Some(name) = waiting.pop() {
            let path = path_of(&name);
            if added.insert(name) {
                let library = self.file(&path)?;
                tree.add(format!("usr/{path}"), Entry::Program(read(&library)?));
                waiting.extend(needed_libraries(&library)?);
            }
        }
        Ok(())
    }

    /// Adds the licences of packages. Also records their versions in `/var/lib/dpkg/status.d`, where vulnerability
    /// scanners look.
    pub(super) fn add_notices(&self, tree: &mut Tree, packages: &[&str]) -> Result<()> {
        for package in packages {
            let copyright = format!("share/doc/{package}/copyright");
            tree.add(format!("usr/{copyright}"), Entry::File(read(&self.file(&copyright)?)?));
            tree.add(format!("var/lib/dpkg/status.d/{package}"), Entry::File(self.description(package)?));
        }
        for name in ["Apache-2.0", "GPL-2", "GPL-3", "LGPL-2.1", "MPL-2.0"] {
            let text = format!("share/common-licenses/{name}");
            tree.add(format!("usr/{text}"), Entry::File(read(&self.file(&text)?)?));
        }
        Ok(())
    }

    /// Returns the certificates of the public certificate authorities, from Debian's package. This machine's own list
    /// is not used, because it may include private authorities.
    pub(super) fn authorities(&self) -> Result<Vec<u8>> {
        let files = list(&self.file("share/ca-certificates/mozilla")?)?;
        Ok(files.iter().map(|file| read(file)).collect::<Result<Vec<_>>>()?.join(&b'\n'))
    }

    /// Asks BusyBox for its commands. This runs BusyBox, so it works only for the architecture of this machine.
    pub(super) fn busybox_commands(&self) -> Result<Vec<String>> {
        let names = command::text(Command::new(self.file("bin/busybox")?).arg("--list"))?;
        Ok(names.lines().map(str::to_owned).collect())
    }

    fn download(&self) -> Result<()> {
        make_empty(&self.folder)?;
        fs::create_dir_all(self.scratch())?;
        let apt = Apt::update(&self.folder, self.architecture)?;
        let root = self.folder.join("root");
        for package in [PROGRAM_PACKAGES, SHELL_PACKAGES].concat() {
            apt.unpack(package, &root)?;
        }
        // The documentation folder of `libgcc-s1`, which has its licence, is a link into another package. That
        // package's name contains a version, such as gcc-12-base, so read the name from the link.
        let gcc_base = fs::read_link(root.join("usr/share/doc/libgcc-s1"))?;
        apt.unpack(&gcc_base.to_string_lossy(), &root)?;
        apt.close()
    }

    /// Returns the control file of each package.
    pub(super) fn descriptions(&self, packages: &[&str]) -> Result<Vec<String>> {
        packages.iter().map(|package| Ok(String::from_utf8(self.description(package)?)?)).collect()
    }

    fn description(&self, package: &str) -> Result<Vec<u8>> {
        let archive = apt::archive(&self.folder.join("packages"), package)?;
        command::output(Command::new("dpkg-deb").arg("--field").arg(archive))
    }
}
