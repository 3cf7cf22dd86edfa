//! Makes a build link the distribution's static Zstandard library, instead of compiling the copy in `zstd-sys`.
//!
//! `zstd-sys` asks `pkg-config`, and links a library below `/usr` dynamically. Images and packages would then need that
//! library. So `pkg-config` is shown a folder in the user's cache, with a link to the static library.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use crate::command::is_installed;
use crate::places::Places;

/// If this variable is set, `zstd-sys` links the library that `pkg-config` finds.
pub(crate) const USE_PKG_CONFIG: &str = "ZSTD_SYS_USE_PKG_CONFIG";

const DESCRIPTION: &str = "Name: zstd\nDescription: Zstandard, static\nVersion: 1\nLibs: -L${pcfiledir} -lzstd\n";

/// Returns the distribution's static library, if it is installed together with `pkg-config`.
pub(crate) fn library() -> Option<PathBuf> {
    let library = PathBuf::from(format!("/usr/lib/{}-linux-gnu/libzstd.a", env::consts::ARCH));
    (library.is_file() && is_installed("pkg-config")).then_some(library)
}

/// Makes the builds of `cargo` link that library, unless the user has chosen one. Without it, they compile their own.
pub(crate) fn link(cargo: &mut Command, places: &Places) {
    let folder = places.cache.join("zstd");
    if env::var_os(USE_PKG_CONFIG).is_none() && library().is_some_and(|library| describe(&library, &folder).is_ok()) {
        cargo.env(USE_PKG_CONFIG, "1").env("PKG_CONFIG_PATH", folder);
    }
}

/// Fills a folder for `PKG_CONFIG_PATH`.
pub(crate) fn describe(library: &Path, folder: &Path) -> io::Result<()> {
    let description = folder.join("libzstd.pc");
    if fs::read(&description).is_ok_and(|text| text == DESCRIPTION.as_bytes()) {
        return Ok(());
    }
    fs::create_dir_all(folder)?;
    match symlink(library, folder.join("libzstd.a")) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => fs::write(description, DESCRIPTION),
    }
}
