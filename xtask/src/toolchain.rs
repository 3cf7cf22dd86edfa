//! Finds or installs a Rust compiler that has the standard library of an architecture
//! (`docs/internals/building.md#another-architecture`).
//!
//! # Crash
//! Debian's Rust counts as installed once the script `rustc` exists. That script is renamed into place last.

use std::env;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::apt::Apt;
use crate::architecture::Architecture;
use crate::places::Places;
use crate::tree::make_empty;
use crate::{command, packages};

/// The Rust that Debian keeps up to date for its browsers. Its package `rustc` is too old.
const COMPILER: &str = "rustc-web";
const STANDARD_LIBRARY: &str = "libstd-rust-web-dev";

pub(crate) enum Toolchain {
    /// The `rustc` on the `PATH`, which rustup keeps at the version of `rust-toolchain.toml`. Holds its sysroot.
    Pinned(PathBuf),
    /// Debian's packages, unpacked in this folder of the user's cache.
    Debian(PathBuf),
}

impl Toolchain {
    /// Returns the toolchain that compiles for `architecture`, and installs it if necessary. `CROSS_RUST=debian` in the
    /// environment rules out rustup for another architecture than this machine's.
    pub(crate) fn ensure(places: &Places, architecture: Architecture) -> Result<Self> {
        let pinned = Self::pinned(places)?;
        match env::var("CROSS_RUST").unwrap_or_default().as_str() {
            _ if architecture == Architecture::HOST => return Ok(pinned),
            "" => {}
            "debian" => return Self::debian(places, architecture),
            other => bail!("unknown choice CROSS_RUST={other}: leave it out, or choose CROSS_RUST=debian"),
        }
        // Without the second condition, every build would wait for a download that has failed before.
        if !pinned.has(architecture) && !debians_folder(places, architecture).join("rustc").exists() {
            add_with_rustup(places, architecture);
        }
        if pinned.has(architecture) { Ok(pinned) } else { Self::debian(places, architecture) }
    }

    pub(crate) fn pinned(places: &Places) -> Result<Self> {
        let sysroot = command::text(Command::new("rustc").args(["--print", "sysroot"]).current_dir(&places.checkout))?;
        Ok(Self::Pinned(sysroot.trim().into()))
    }

    /// Returns Debian's Rust, and downloads it unless the cache has it.
    pub(crate) fn debian(places: &Places, architecture: Architecture) -> Result<Self> {
        let folder = debians_folder(places, architecture);
        fs::create_dir_all(&folder)?;
        let lock = File::create(folder.with_extension("lock"))?;
        lock.lock().context("cannot wait for another download of Debian's Rust")?;
        if !folder.join("rustc").exists() {
            println!("downloading Debian's Rust for {}, once per machine", architecture.name());
            let hint = format!("run `rustup target add {}`, or build on Debian", architecture.rust_target());
            unpack_debians(&folder, architecture).with_context(|| format!("cannot get Debian's Rust ({hint})"))?;
        }
        Ok(Self::Debian(folder))
    }

    pub(crate) fn has(&self, architecture: Architecture) -> bool {
        let sysroot = match self {
            Self::Pinned(sysroot) => sysroot.clone(),
            Self::Debian(folder) => folder.join("root/usr"),
        };
        sysroot.join("lib/rustlib").join(architecture.rust_target()).is_dir()
    }

    /// Returns the compiler's command.
    pub(crate) fn rustc(&self) -> PathBuf {
        match self {
            Self::Pinned(sysroot) => sysroot.join("bin/rustc"),
            Self::Debian(folder) => folder.join("rustc"),
        }
    }

    /// Makes the builds of `cargo` use this toolchain, also for build scripts and macros.
    pub(crate) fn select(&self, cargo: &mut Command) {
        if matches!(self, Self::Debian(_)) {
            cargo.env("RUSTC", self.rustc());
        }
    }

    /// Returns the file with the licences of the standard library, and the name that it gets in a package.
    pub(crate) fn licences(&self) -> (PathBuf, &'static str) {
        match self {
            Self::Pinned(sysroot) => {
                (sysroot.join("share/doc/rust/COPYRIGHT-library.html"), "rust-standard-library.html")
            }
            Self::Debian(folder) => {
                (folder.join(format!("root/usr/share/doc/{STANDARD_LIBRARY}/copyright")), "rust-standard-library.txt")
            }
        }
    }
}

fn debians_folder(places: &Places, architecture: Architecture) -> PathBuf {
    places.cache.join("rust").join(architecture.name())
}

fn add_with_rustup(places: &Places, architecture: Architecture) {
    let mut rustup = Command::new("rustup");
    rustup.args(["target", "add", architecture.rust_target()]).current_dir(&places.checkout);
    if let Err(error) = command::run(&mut rustup) {
        println!("rustup has no Rust for {}, so Debian's is used: {error:#}", architecture.name());
    }
}

/// Unpacks the compiler with the standard libraries of this machine and of `architecture`. Installing these packages
/// would need a second architecture in dpkg, and would remove Debian's packages `rustup` and `rustc`.
fn unpack_debians(folder: &Path, architecture: Architecture) -> Result<()> {
    make_empty(folder)?;
    let downloads = folder.join("downloads");
    let root = folder.join("root");
    let own = Apt::update(&downloads.join("own"), Architecture::HOST)?;
    let driver = own.dependency(STANDARD_LIBRARY, "libstd-rust")?;
    packages::ensure_package(&own.dependency(&driver, "libllvm")?)?;
    for package in [COMPILER, STANDARD_LIBRARY, &driver] {
        own.unpack(package, &root)?;
    }
    Apt::update(&downloads.join("other"), architecture)?.unpack(STANDARD_LIBRARY, &root)?;
    fs::remove_dir_all(downloads)?;

    let libraries = Architecture::HOST.gnu_target();
    let script = format!(
        "#!/bin/sh\nusr=$(dirname \"$0\")/root/usr\n\
         LD_LIBRARY_PATH=$usr/lib/{libraries} exec \"$usr/bin/rustc\" --sysroot \"$usr\" \"$@\"\n"
    );
    let unfinished = folder.join("rustc.unfinished");
    fs::write(&unfinished, script)?;
    fs::set_permissions(&unfinished, Permissions::from_mode(0o755))?;
    Ok(fs::rename(unfinished, folder.join("rustc"))?)
}
