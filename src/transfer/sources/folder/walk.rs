//! Walks a tree of folders in the order of the keys' bytes.
//!
//! A folder sorts as its name with a slash, so `a.txt` comes before `a/b`. A file system lists names in any order. To
//! bound the memory, the walk keeps only the smallest names of a large folder, and later reads that folder again.

use std::collections::BinaryHeap;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::sync::Arc;

use bytes::Bytes;
use cairn_remotes::ListQuery;
use cairn_runtime::production::{FileKind, ForeignFile};

use super::{DENIED, descend, entry_of, is_gone, split, unreadable};
use crate::limits::FOLDER_PATH_BYTES_MAX;
use crate::source::Entry;

#[derive(Clone, Debug)]
pub struct FolderCursor {
    prefix: Bytes,
    after: Bytes,
    names_max: usize,
    /// The next step is at the end.
    steps: Vec<Step>,
}

#[derive(Clone, Default, Debug)]
struct Step {
    /// The path of a folder is empty, or ends with a slash.
    path: Bytes,
    /// For a folder that is read again: the last path that the earlier reading has kept.
    done: Bytes,
}

impl FolderCursor {
    pub(super) fn new(query: ListQuery<'_>, names_max: usize) -> Self {
        let [prefix, after] = [query.prefix.as_bytes(), query.after].map(Bytes::copy_from_slice);
        Self { prefix, after, names_max, steps: vec![Step::default()] }
    }

    pub(super) fn has_more(&self) -> bool {
        !self.steps.is_empty()
    }

    pub(super) fn next_page(&mut self, top: &Arc<ForeignFile>, max: usize) -> io::Result<Vec<Entry>> {
        let (mut page, mut open_path, mut open) = (Vec::new(), Vec::new(), Arc::clone(top));
        while page.len() < max
            && let Some(step) = self.steps.pop()
        {
            let (folder, name) = split(&step.path);
            let mut visit = || -> io::Result<Option<Entry>> {
                if folder.len() > FOLDER_PATH_BYTES_MAX {
                    return Ok(Some(unreadable(step.path.clone(), "the path is too long for a key")));
                }
                if folder != open_path {
                    (open, open_path) = (descend(top, folder)?, folder.to_vec());
                }
                if name.is_empty() {
                    return self.read_folder(&open, &step).map(|()| None);
                }
                Ok(Some(entry_of(step.path.clone(), open.status_of(name)?)))
            };
            let found = visit();
            // An entry can report only a path within the listing. Any other failure concerns the whole listing.
            let can_report = !step.path.is_empty() && step.done.is_empty() && step.path.starts_with(&self.prefix);
            let entry = match found {
                Err(error) if is_gone(&error) && !step.path.is_empty() => None,
                Err(error) if error.kind() == ErrorKind::PermissionDenied && can_report => {
                    Some(unreadable(step.path, DENIED))
                }
                found => found?,
            };
            page.extend(entry.filter(|entry| self.is_listed(&entry.key)));
        }
        Ok(page)
    }

    fn is_listed(&self, key: &[u8]) -> bool {
        key > &self.after[..] && key.starts_with(&self.prefix)
    }

    fn can_hold_listed_keys(&self, folder: &[u8]) -> bool {
        (folder > &self.after[..] || self.after.starts_with(folder))
            && (folder.starts_with(&self.prefix) || self.prefix.starts_with(folder))
    }

    /// Adds a step for each of the next names of a folder.
    fn read_folder(&mut self, folder: &ForeignFile, step: &Step) -> io::Result<()> {
        // Leave room for the folders further down.
        let room = (self.names_max.saturating_sub(self.steps.len()) / 2).max(1);
        let (mut smallest, mut has_more) = (BinaryHeap::new(), false);
        for entry in folder.entries()? {
            let (name, kind) = entry?;
            let mut path = [&step.path, name.as_bytes()].concat();
            path.extend((kind == FileKind::Folder).then_some(b'/'));
            let is_wanted =
                if kind == FileKind::Folder { self.can_hold_listed_keys(&path) } else { self.is_listed(&path) };
            if is_wanted && path > step.done {
                smallest.push(Bytes::from(path));
            }
            if smallest.len() > room {
                smallest.pop();
                has_more = true;
            }
        }
        let mut paths = smallest.into_sorted_vec();
        // A name that is replaced during the reading can appear twice.
        paths.dedup();
        self.steps
            .extend(paths.last().filter(|_| has_more).map(|last| Step { path: step.path.clone(), done: last.clone() }));
        self.steps.extend(paths.into_iter().rev().map(|path| Step { path, done: Bytes::new() }));
        Ok(())
    }
}
