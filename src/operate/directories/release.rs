//! The release of this binary, and the checks that prevent the binary from using data in an incompatible format.
//!
//! Each data directory has a file `format` with one line: a format number and the name of a release that can read this
//! format, such as `1 0.1.0`. A process reads this file before it opens anything else in the directory. The layout of
//! the line never changes, because the oldest release must understand a file that the newest release wrote.
//!
//! No release is too new for a directory or a cluster. A process writes and sends what the format number allows, so it
//! works beside every release that knows that format.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result};
use cairn_catalog::format::{FIRST_FORMAT, Release, first_release_of};
use cairn_catalog::query::{MemberNode, OpenSessions};
use cairn_catalog::rows::{FormatRow, ReleaseInfo};
use cairn_metadata::NodeStatus;
use cairn_runtime::files;
use cairn_types::FormatNumber;

use crate::FORMAT_FILE;
use crate::credentials;

/// Returns the release of this process. Tests can set an environment variable so that a debug build acts as the next
/// release. An optimised build ignores that variable.
pub fn own() -> Release {
    #[cfg(debug_assertions)]
    match std::env::var("TEST_CAIRN_RELEASE").as_deref() {
        Ok("stand-in") => return Release::StandIn,
        Ok("stand-in-writing-early") => return Release::StandInWritingEarly,
        _ => {}
    }
    Release::Current
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum WrongRelease {
    #[error(
        "the data has format {}, which release {running} does not know: install release {}. A finished upgrade cannot \
         be rolled back", .required.format, .required.name
    )]
    TooOld { running: String, required: ReleaseInfo },
}

/// Returns the oldest release that the cluster still accepts. Every process must be able to read that release's format.
/// `root` is the format row of the root shard.
pub fn required_by(root: &FormatRow) -> ReleaseInfo {
    root.required.clone().or_else(|| first_release_of(FIRST_FORMAT)).expect("every release knows the first format")
}

/// Checks that a process of release `running` can join a cluster of many processes.
pub fn check_can_join(running: &ReleaseInfo, root: &FormatRow) -> Result<(), WrongRelease> {
    check_knows(running, &required_by(root))
}

/// Checks that `running` knows the format of `required`.
pub fn check_knows(running: &ReleaseInfo, required: &ReleaseInfo) -> Result<(), WrongRelease> {
    if running.format < required.format {
        return Err(WrongRelease::TooOld { running: running.name.clone(), required: required.clone() });
    }
    Ok(())
}

/// Checks that this binary knows the format of a data directory. Returns that format, if the directory has one.
pub fn check_directory(directory: &Path) -> Result<Option<FormatNumber>> {
    let Some(required) = read_mark(directory)? else { return Ok(None) };
    check_knows(&own().info(), &required).with_context(|| format!("cannot use {}", directory.display()))?;
    Ok(Some(required.format))
}

/// Durably writes the file `format` of a data directory, so that releases before `required` refuse the directory. Never
/// lowers the number in the file. Replaces a file that cannot be read.
pub fn mark_directory(directory: &Path, required: &ReleaseInfo) -> Result<()> {
    if read_mark(directory).ok().flatten().is_some_and(|mark| mark.format >= required.format) {
        return Ok(());
    }
    credentials::write_private(&directory.join(FORMAT_FILE), &format!("{} {}\n", required.format, required.name))
}

/// Returns the target release of the next `cairn cluster upgrade finish`: the newest one that runs, or that the cluster
/// requires already.
pub fn upgrade_target<'a>(root: &FormatRow, running: impl Iterator<Item = &'a ReleaseInfo>) -> ReleaseInfo {
    let required = required_by(root);
    let newer = running.filter(|release| release.format > required.format);
    newer.max_by_key(|release| release.format).cloned().unwrap_or(required)
}

/// Returns the release of each process that uses the node `member`. Several gateways may share one node name, so the
/// result has an entry for each of their sessions. For a metadata node, `answer` is the status that the node has just
/// sent. That status is preferred to the node's row, because the row stays out of date for some seconds after the node
/// starts.
pub fn running_on(member: &MemberNode, answer: Option<&NodeStatus>, open: &OpenSessions) -> Vec<ReleaseInfo> {
    if member.row.profile.has_role("gateway") {
        let own = open.sessions.iter().filter(|session| session.row.node == member.node);
        return own.map(|session| session.row.release.clone()).collect();
    }
    vec![answer.map_or(&member.row.profile.release, |answer| &answer.release).clone()]
}

/// Reads the file `format` of a data directory. Returns `None` if there is no such file.
fn read_mark(directory: &Path) -> Result<Option<ReleaseInfo>> {
    let path = directory.join(FORMAT_FILE);
    let text = match files::read_to_string(&path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => return Ok(None),
        text => text.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let mark = text.trim_end().split_once(' ');
    let mark = mark.and_then(|(number, name)| Some(ReleaseInfo::new(name, FormatNumber(number.parse().ok()?))));
    mark.map(Some).with_context(|| format!("{} is damaged: copy it from another data directory", path.display()))
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the tests prepare and inspect real files")]
mod tests {
    use super::{
        FormatNumber, FormatRow, ReleaseInfo, WrongRelease, check_can_join, check_directory, mark_directory,
        upgrade_target,
    };

    fn release(format: u32) -> ReleaseInfo {
        ReleaseInfo::new(format!("{format}.0"), FormatNumber(format))
    }

    #[test]
    fn a_cluster_admits_its_own_release_and_every_later_one() {
        let root = FormatRow { format: FormatNumber(5), required: Some(release(5)), ..FormatRow::default() };
        assert!(matches!(check_can_join(&release(4), &root), Err(WrongRelease::TooOld { .. })));
        assert_eq!(check_can_join(&release(5), &root), Ok(()));
        assert_eq!(check_can_join(&release(6), &root), Ok(()));
        assert_eq!(check_can_join(&release(7), &root), Ok(()));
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

    #[test]
    fn the_target_of_an_upgrade_is_the_newest_release_that_runs_or_is_required() {
        let root = FormatRow { format: FormatNumber(5), required: Some(release(6)), ..FormatRow::default() };
        assert_eq!(upgrade_target(&root, [release(7), release(8), release(6)].iter()), release(8));
        assert_eq!(upgrade_target(&root, [release(5)].iter()), release(6));
    }
}
