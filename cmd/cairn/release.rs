//! The release of this binary, and the checks that keep it away from formats that it must not use.
//!
//! Each data directory has a file `format` with one line: a format number and a release that knows it, such as
//! `1 0.1.0`. A process reads this file before it opens anything else in the directory. The line never changes its
//! layout, because the oldest release must understand the file of the newest.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result};
use cairn_catalog::format::{FIRST_FORMAT, Release, first_release_of};
use cairn_catalog::rows::{FormatRow, ReleaseInfo};
use cairn_types::FormatNumber;

use crate::credentials;

const FORMAT_FILE: &str = "format";

/// Returns the release that this process acts as. An optimised build always acts as itself.
pub(crate) fn own() -> Release {
    #[cfg(debug_assertions)]
    match std::env::var("TEST_CAIRN_RELEASE").as_deref() {
        Ok("stand-in") => return Release::StandIn,
        Ok("stand-in-writing-early") => return Release::StandInWritingEarly,
        _ => {}
    }
    Release::Current
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WrongRelease {
    #[error(
        "the data has format {}, which release {running} does not know: install release {}. A finished upgrade cannot \
         be rolled back", .required.format, .required.name
    )]
    TooOld { running: String, required: ReleaseInfo },
    #[error(
        "the data has format {found}, and a cluster cannot skip from there to release {running}: install release \
         {next} first, and run `cairn cluster upgrade finish`"
    )]
    TooNew { running: String, found: FormatNumber, next: String },
}

/// Returns the release whose format every process must know. `root` is the format row of the root shard.
pub(crate) fn required_by(root: &FormatRow) -> ReleaseInfo {
    root.required.clone().or_else(|| first_release_of(FIRST_FORMAT)).expect("every release knows the first format")
}

/// Checks that a process of release `running` can join a cluster of many processes.
pub(crate) fn check_can_join(running: &ReleaseInfo, root: &FormatRow) -> Result<(), WrongRelease> {
    check_knows(running, &required_by(root))?;
    check_skips_nothing(running, root.format)
}

/// Checks that `running` knows the format of `required`.
pub(crate) fn check_knows(running: &ReleaseInfo, required: &ReleaseInfo) -> Result<(), WrongRelease> {
    if running.format < required.format {
        return Err(WrongRelease::TooOld { running: running.name.clone(), required: required.clone() });
    }
    Ok(())
}

/// Checks that `running` is at most one format ahead. Only neighbouring releases are made to work together.
pub(crate) fn check_skips_nothing(running: &ReleaseInfo, found: FormatNumber) -> Result<(), WrongRelease> {
    if running.format <= found.next() {
        return Ok(());
    }
    let next = first_release_of(found.next()).map_or_else(|| format!("with format {}", found.next()), |next| next.name);
    Err(WrongRelease::TooNew { running: running.name.clone(), found, next })
}

/// Checks that this binary knows the format of a data directory. Returns that format, if the directory has one.
pub(crate) fn check_directory(directory: &Path) -> Result<Option<FormatNumber>> {
    let Some(required) = read_mark(directory)? else { return Ok(None) };
    check_knows(&own().info(), &required).with_context(|| format!("cannot use {}", directory.display()))?;
    Ok(Some(required.format))
}

/// Durably marks a data directory, so that releases before `required` refuse it. Never lowers a readable mark, and
/// replaces an unreadable one.
pub(crate) fn mark_directory(directory: &Path, required: &ReleaseInfo) -> Result<()> {
    if read_mark(directory).ok().flatten().is_some_and(|mark| mark.format >= required.format) {
        return Ok(());
    }
    credentials::write_private(&directory.join(FORMAT_FILE), &format!("{} {}\n", required.format, required.name))
}

fn read_mark(directory: &Path) -> Result<Option<ReleaseInfo>> {
    let path = directory.join(FORMAT_FILE);
    let text = match std::fs::read_to_string(&path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => return Ok(None),
        text => text.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let mark = text.trim_end().split_once(' ');
    let mark = mark.and_then(|(number, name)| Some(ReleaseInfo::new(name, FormatNumber(number.parse().ok()?))));
    mark.map(Some).with_context(|| format!("{} is damaged: copy it from another data directory", path.display()))
}

#[cfg(test)]
mod tests {
    use super::{FormatNumber, FormatRow, ReleaseInfo, WrongRelease, check_can_join, check_directory, mark_directory};

    fn release(format: u32) -> ReleaseInfo {
        ReleaseInfo::new(format!("{format}.0"), FormatNumber(format))
    }

    #[test]
    fn a_cluster_admits_its_own_release_and_the_next() {
        let root = FormatRow { format: FormatNumber(5), required: Some(release(5)), ..FormatRow::default() };
        assert!(matches!(check_can_join(&release(4), &root), Err(WrongRelease::TooOld { .. })));
        assert_eq!(check_can_join(&release(5), &root), Ok(()));
        assert_eq!(check_can_join(&release(6), &root), Ok(()));
        assert!(matches!(check_can_join(&release(7), &root), Err(WrongRelease::TooNew { .. })));
        let finishing = FormatRow { required: Some(release(6)), ..root };
        assert!(matches!(check_can_join(&release(5), &finishing), Err(WrongRelease::TooOld { .. })));
    }

    #[test]
    fn a_damaged_mark_is_written_again() {
        let made = tempfile::tempdir().expect("made");
        std::fs::write(made.path().join("format"), "garbage").expect("written");
        assert!(!check_directory(made.path()).expect_err("damaged").is::<WrongRelease>());
        mark_directory(made.path(), &release(1)).expect("written");
        assert_eq!(check_directory(made.path()).expect("known"), Some(FormatNumber(1)));
    }

    #[test]
    fn the_mark_of_a_directory_only_rises_and_names_the_release_to_install() {
        let made = tempfile::tempdir().expect("made");
        let directory = made.path();
        assert_eq!(check_directory(directory).expect("unmarked"), None);
        mark_directory(directory, &release(1)).expect("written");
        assert_eq!(std::fs::read_to_string(directory.join("format")).expect("read"), "1 1.0\n");
        assert_eq!(check_directory(directory).expect("known"), Some(FormatNumber(1)));
        mark_directory(directory, &release(99)).expect("written");
        mark_directory(directory, &release(1)).expect("left alone");
        assert!(format!("{:#}", check_directory(directory).expect_err("unknown")).contains("install release 99.0"));
    }
}
