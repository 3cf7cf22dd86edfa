//! Reads which shared libraries a program needs, and checks that a system's libraries are new enough for it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::command;

/// Returns a table of a program or library. `option` is that of `readelf`, such as `--dynamic`.
pub(crate) fn table(file: &Path, option: &str) -> Result<String> {
    command::text(Command::new("readelf").env("LC_ALL", "C").args(["--wide", option]).arg(file))
}

pub(crate) fn needed_libraries(program: &Path) -> Result<Vec<String>> {
    let table = table(program, "--dynamic")?;
    let names = table.lines().filter_map(|line| line.split_once("Shared library: [")?.1.strip_suffix(']'));
    Ok(names.map(str::to_owned).collect())
}

/// Refuses a binary that would run only beside this machine's build cache, or with its compiler's C++ library.
pub(crate) fn require_standalone(binary: &Path) -> Result<()> {
    let table = table(binary, "--dynamic")?;
    // The lines look like `0x1d (RUNPATH)  Library runpath: [/some/folder]`.
    let is_local =
        |line: &&str| ["(RPATH)", "(RUNPATH)", "[librocksdb", "[libstdc++"].iter().any(|mark| line.contains(mark));
    let needs: Vec<_> =
        table.lines().filter(is_local).filter_map(|line| Some(line.split_once(')')?.1.trim())).collect();
    ensure!(
        needs.is_empty(),
        "{} would not run on another machine ({}). Pack a binary without an rpath and with RocksDB and libstdc++ \
         linked in, as `make package` builds it",
        binary.display(),
        needs.join("; ")
    );
    Ok(())
}

/// Refuses a program that needs a version of symbols, such as `GLIBC_2.38`, which its library lacks. `find` returns the
/// file of a library on the system that will run the program. Libraries that it does not find are not checked.
pub(crate) fn require_versions(program: &Path, find: impl Fn(&str) -> Option<PathBuf>) -> Result<()> {
    let needs = table(program, "--version-info")?;
    let mut missing = Vec::new();
    for (library, versions) in needed_versions(&needs) {
        let Some(file) = find(library) else { continue };
        let offered = table(&file, "--version-info")?;
        let lacking = versions.into_iter().filter(|version| !defines(&offered, version));
        missing.extend(lacking.map(|version| format!("{version} of {library}")));
    }
    ensure!(
        missing.is_empty(),
        "the binary would not start, because the distribution's libraries lack {}. It was linked with newer libraries",
        missing.join(", ")
    );
    Ok(())
}

/// Returns each library with the versions without which the loader refuses the program.
fn needed_versions(table: &str) -> Vec<(&str, Vec<&str>)> {
    let mut libraries: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in table.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_, "Version:", _, "File:", library, ..] => libraries.push((library, Vec::new())),
            [_, "Name:", version, "Flags:", flags, ..] if flags != "WEAK" => {
                if let Some((_, versions)) = libraries.last_mut() {
                    versions.push(version);
                }
            }
            _ => {}
        }
    }
    libraries
}

fn defines(table: &str, version: &str) -> bool {
    table.lines().any(|line| line.contains(" Rev: ") && line.split_whitespace().last() == Some(version))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TABLE: &str = "\
Version definition section '.gnu.version_d' contains 3 entries:
  000000: Rev: 1  Flags: BASE  Index: 1  Cnt: 1  Name: libstdc++.so.6
  0x0038: Rev: 1  Flags: none  Index: 3  Cnt: 2  Name: GLIBCXX_3.4.30
  0x0054: Parent 1: GLIBCXX_3.4.29

Version needs section '.gnu.version_r' contains 2 entries:
  000000: Version: 1  File: libm.so.6  Cnt: 1
  0x0010:   Name: GLIBC_2.2.5  Flags: none  Version: 64
  0x0020: Version: 1  File: libc.so.6  Cnt: 2
  0x0030:   Name: GLIBC_2.39  Flags: WEAK  Version: 69
  0x0040:   Name: GLIBC_2.34  Flags: none  Version: 68
";

    #[test]
    fn a_weak_version_is_not_needed() {
        assert_eq!(needed_versions(TABLE), [("libm.so.6", vec!["GLIBC_2.2.5"]), ("libc.so.6", vec!["GLIBC_2.34"])]);
    }

    #[test]
    fn a_library_offers_only_the_versions_that_it_defines() {
        assert!(defines(TABLE, "GLIBCXX_3.4.30"));
        assert!(!defines(TABLE, "GLIBCXX_3.4.3") && !defines(TABLE, "GLIBC_2.34"));
    }
}
