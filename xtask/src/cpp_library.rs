//! The C++ standard library that the binary of an image or a package links.
//!
//! It is linked statically, because RocksDB needs the library of the compiler that built it, and that can be newer than
//! the distribution's.

use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

use anyhow::{Context, Result, ensure};

use crate::architecture::Architecture;
use crate::command;

pub(crate) const LICENCE: &str = "GPL-3.0-or-later WITH GCC-exception-3.1";
const ARCHIVE: &str = "libstdc++.a";

/// Returns the C++ compiler for `architecture`.
pub(crate) fn compiler(architecture: Architecture) -> Command {
    Command::new(match architecture == Architecture::HOST {
        true => env::var_os("CXX").unwrap_or_else(|| "c++".into()),
        false => OsString::from(architecture.tool("g++")),
    })
}

pub(crate) struct CppLibrary {
    architecture: Architecture,
    file: PathBuf,
    /// The version of the GCC that the library belongs to.
    pub version: String,
}

impl CppLibrary {
    pub(crate) fn of(architecture: Architecture) -> Result<Self> {
        let ask = |question: &str| command::text(compiler(architecture).arg(question));
        let file = PathBuf::from(ask(&format!("-print-file-name={ARCHIVE}"))?.trim());
        // A compiler that lacks the file prints only its name.
        ensure!(file.is_absolute(), "the C++ compiler for {} has no {ARCHIVE}", architecture.name());
        // Clang refuses this question. It takes the library from GCC's folder, whose name is the version.
        let folder = file.parent().and_then(Path::file_name).map(|name| name.to_string_lossy().into_owned());
        let version = ask("-dumpfullversion").ok().or(folder).context("the C++ library has no version")?;
        Ok(Self { architecture, file, version: version.trim().to_owned() })
    }

    /// Returns the flag that makes rustc link this library, through a link below `cache`.
    ///
    /// `librocksdb-sys` always asks for a shared library. But a linker takes the static one from a folder that has no
    /// other. The folder's name has the version, so that cargo builds again for another version of GCC.
    pub(crate) fn flag(&self, cache: &Path) -> Result<String> {
        let folder = cache.join("static/libstdc++").join(format!("{}-{}", self.version, self.architecture.name()));
        let link = folder.join(ARCHIVE);
        if fs::read_link(&link).ok().as_ref() != Some(&self.file) {
            let _ = fs::remove_file(&link);
            match fs::create_dir_all(&folder).and_then(|()| symlink(&self.file, &link)) {
                // Another checkout has just made the link.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                other => other.with_context(|| format!("cannot write to {}", folder.display()))?,
            }
        }
        Ok(format!("-Lnative={}", folder.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flag_leads_to_the_library_of_the_present_compiler() {
        let cache = tempfile::tempdir().unwrap();
        let flag = |file: &str, version: &str| {
            let library = CppLibrary { architecture: Architecture::HOST, file: file.into(), version: version.into() };
            let flag = library.flag(cache.path()).unwrap();
            let link = Path::new(flag.strip_prefix("-Lnative=").unwrap()).join(ARCHIVE);
            assert_eq!(fs::read_link(link).unwrap(), Path::new(file));
            flag
        };
        assert_eq!(flag("/one/libstdc++.a", "16.2.0"), flag("/other/libstdc++.a", "16.2.0"));
        assert_ne!(flag("/one/libstdc++.a", "16.2.0"), flag("/one/libstdc++.a", "16.3.0"));
    }
}
