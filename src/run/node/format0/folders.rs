//! Moves the new member into the place of the old members, and moves the old members back after a crash.
//!
//! # Crash
//! The new member is built in the folder `converting` of one directory. Then the folders of all old members are renamed
//! to `metadata-format-0` and `rows-format-0`, and the new ones are moved in. The conversion takes effect with the last
//! of these renames, which moves the new identity file into place.
//!
//! Before that rename, [`undo`] restores the old state. An interrupted conversion is never continued, because the old
//! release may have run in the meantime. After that rename, no old member is left that could take a write.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use cairn_directories::{CONVERTING, METADATA, ROWS};
use cairn_runtime::files::{self, FolderLock};
use cairn_types::ClusterId;

use super::old_cluster;

pub(super) const OLD_METADATA: &str = "metadata-format-0";
pub(super) const OLD_ROWS: &str = "rows-format-0";

/// A durable rename within a data directory.
struct Rename<'a> {
    directory: &'a Path,
    from: PathBuf,
    to: &'static str,
}

/// Locks the directories against a second conversion and against a restore, until the result is dropped.
pub(super) fn lock(directories: &[PathBuf]) -> Result<Vec<FolderLock>> {
    let (mut seen, mut locks) = (BTreeSet::new(), Vec::new());
    for directory in directories {
        let missing = || format!("cannot open {}: mount it, or correct the list of directories", directory.display());
        let is_new = seen.insert(directory.canonicalize().with_context(missing)?);
        ensure!(is_new, "{} is named twice: correct the list of directories", directory.display());
        files::open(directory).with_context(missing)?;
        let busy = || format!("cannot lock {}: is another conversion or a restore running?", directory.display());
        locks.push(files::try_lock(directory).with_context(busy)?);
    }
    Ok(locks)
}

/// Sets aside the members in `old`, and moves the new member into place. `target` is one of `old`.
pub(super) fn swap(old: &[PathBuf], target: &Path) -> Result<()> {
    old.iter().try_for_each(|directory| delete_old_folders(directory))?;
    renames_of_swap(old, target).iter().try_for_each(Rename::run)
}

/// The target comes last. Once its old member is gone, the old release finds no member, and so cannot start on the new
/// rows.
fn renames_of_swap<'a>(old: &'a [PathBuf], target: &'a Path) -> Vec<Rename<'a>> {
    let others = old.iter().map(PathBuf::as_path).filter(|directory| *directory != target);
    let move_in = |to| Rename { directory: target, from: Path::new(CONVERTING).join(to), to };
    others.chain([target]).flat_map(renames_to_set_aside).chain([ROWS, METADATA].map(move_in)).collect()
}

/// The identity file goes first, so that the old release never finds a member without its rows.
fn renames_to_set_aside(directory: &Path) -> Vec<Rename<'_>> {
    let present = [(METADATA, OLD_METADATA), (ROWS, OLD_ROWS)].into_iter();
    let present = present.filter(|(from, _)| files::exists(&directory.join(from)));
    present.map(|(from, to)| Rename { directory, from: from.into(), to }).collect()
}

/// Removes all traces of an unfinished conversion. None of the directories may hold a converted member.
pub(super) fn undo(directories: &[PathBuf]) -> Result<()> {
    // Without the folder `converting`, the old folders may be those of a finished conversion whose member is missing.
    if !directories.iter().any(|directory| files::exists(&directory.join(CONVERTING))) {
        return Ok(());
    }
    // A directory may have a member again: the old release replaces a member that it misses.
    for directory in directories.iter().filter(|one| has_old_folders(one) && old_cluster(one).is_none()) {
        for (from, to) in [(OLD_ROWS, ROWS), (OLD_METADATA, METADATA)] {
            if files::exists(&directory.join(from)) {
                delete(directory, to)?;
                Rename { directory, from: from.into(), to }.run()?;
            }
        }
    }
    directories.iter().try_for_each(|directory| finish(directory))
}

/// Deletes the folder `converting`.
pub(super) fn finish(directory: &Path) -> Result<()> {
    delete(directory, CONVERTING)
}

/// Cleans up after the conversion of `cluster` has taken effect: deletes `converting`, and sets aside the old members
/// that were missing during the conversion.
pub(super) fn tidy(directories: &[PathBuf], cluster: ClusterId) -> Result<()> {
    for directory in directories {
        if let Some(own) = old_cluster(directory) {
            ensure!(
                own == cluster,
                "{} has metadata of format 0 of another cluster, {own}: leave this directory out",
                directory.display()
            );
            delete_old_folders(directory)?;
            // Here the identity file goes last, so that the next start finishes the work after a crash.
            renames_to_set_aside(directory).iter().rev().try_for_each(Rename::run)?;
            tracing::info!(
                "the member of format 0 in {} missed the conversion, and was set aside",
                directory.display()
            );
        }
        finish(directory)?;
    }
    Ok(())
}

/// Returns whether a member of format 0 was set aside in a directory.
pub(super) fn has_old_folders(directory: &Path) -> bool {
    files::exists(&directory.join(OLD_METADATA))
}

/// Deletes a member that an earlier attempt has set aside, and that the old release has replaced since.
fn delete_old_folders(directory: &Path) -> Result<()> {
    if has_old_folders(directory) {
        delete(directory, OLD_ROWS)?;
        delete(directory, OLD_METADATA)?;
    }
    Ok(())
}

/// Durably deletes a folder, if it exists.
fn delete(directory: &Path, folder: &str) -> Result<()> {
    let path = directory.join(folder);
    if !files::exists(&path) {
        return Ok(());
    }
    let deleted = match files::remove_dir_all(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        deleted => deleted.and_then(|()| files::sync_names(directory)),
    };
    deleted.with_context(|| format!("cannot delete {}", path.display()))
}

impl Rename<'_> {
    fn run(&self) -> Result<()> {
        let (from, to) = (self.directory.join(&self.from), self.directory.join(self.to));
        let renamed = files::rename(&from, &to).and_then(|()| files::sync_names(self.directory));
        renamed.with_context(|| {
            format!("cannot rename {}: make the directory writable, or leave it out if its disk is bad", from.display())
        })
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the tests prepare and inspect real files")]
mod tests {
    use std::collections::BTreeMap;

    use super::{CONVERTING, METADATA, Path, PathBuf, ROWS, renames_of_swap, swap, undo};

    /// Makes the two folders of a member, each with a file that names it.
    fn make_member(directory: &Path, name: &str) {
        for folder in [METADATA, ROWS] {
            std::fs::create_dir_all(directory.join(folder)).unwrap();
            std::fs::write(directory.join(folder).join("name"), format!("{folder} of {name}")).unwrap();
        }
    }

    /// Returns the folders of all directories, each with the content of its file.
    fn contents(directories: &[PathBuf]) -> BTreeMap<PathBuf, Option<String>> {
        let folders = directories.iter().flat_map(|directory| std::fs::read_dir(directory).unwrap());
        let folders = folders.map(|entry| entry.unwrap().path());
        folders.map(|folder| (folder.clone(), std::fs::read_to_string(folder.join("name")).ok())).collect()
    }

    #[test]
    fn a_crash_before_the_last_rename_is_undone_and_the_swap_can_be_repeated() {
        // Two renames for each of three old members, and two for the new one.
        for done in 0..8 {
            let root = tempfile::tempdir().unwrap();
            let old = ["a", "b", "c"].map(|name| root.path().join(name));
            old.iter().for_each(|directory| make_member(directory, &directory.display().to_string()));
            let (before, target) = (contents(&old), &old[1]);
            make_member(&target.join(CONVERTING), "the new member");
            let renames = renames_of_swap(&old, target);
            assert_eq!(renames.len(), 8);
            renames[..done].iter().for_each(|rename| rename.run().unwrap());

            undo(&old).unwrap();
            assert_eq!(contents(&old), before, "after {done} renames");

            make_member(&target.join(CONVERTING), "the new member");
            swap(&old, target).unwrap();
            let after = contents(&old);
            assert_eq!(after[&target.join(ROWS)].as_deref(), Some("rows of the new member"));
            assert_eq!(after[&target.join(METADATA)].as_deref(), Some("metadata of the new member"));
            assert!(before.values().all(|content| after.values().any(|kept| kept == content)));
        }
    }
}
