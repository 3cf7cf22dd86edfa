//! The files of a journal: those that contain records, and the spares, which are kept for reuse.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cairn_runtime::disk::File;
use parking_lot::{Mutex, RwLock};

use crate::position::FileId;

/// A file whose header was verified.
pub(crate) struct OpenFile {
    pub(crate) id: FileId,
    /// The random number from the file's header, which seeds the file's digests.
    pub(crate) salt: u64,
    pub(crate) file: Arc<dyn File>,
    /// End of the durable bytes; nothing beyond it is read. `u64::MAX` once the file is sealed (finished).
    durable_end: AtomicU64,
}

impl OpenFile {
    /// Returns a file that will not be written any more.
    pub(crate) fn sealed(id: FileId, salt: u64, file: Arc<dyn File>) -> Self {
        Self { id, salt, file, durable_end: AtomicU64::new(u64::MAX) }
    }

    /// Returns a file that is still being written.
    pub(crate) fn growing(id: FileId, salt: u64, file: Arc<dyn File>, durable_end: u64) -> Self {
        Self { id, salt, file, durable_end: AtomicU64::new(durable_end) }
    }

    pub(crate) fn durable_end(&self) -> u64 {
        self.durable_end.load(Ordering::Acquire)
    }

    pub(crate) fn set_durable_end(&self, end: u64) {
        self.durable_end.store(end, Ordering::Release);
    }

    pub(crate) fn is_sealed(&self) -> bool {
        self.durable_end() == u64::MAX
    }
}

/// A file without records. Only the owner of this value may write, rename or remove the file.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Spare {
    /// The id in the spare's file name. A spare that was a journal file before keeps the id of that file. A newly
    /// created spare has the id of the journal file that it is meant to become.
    pub(crate) id: FileId,
    pub(crate) len: u64,
}

/// All files of a journal.
#[derive(Default)]
pub(crate) struct Files {
    known: RwLock<BTreeMap<FileId, Arc<OpenFile>>>,
    /// Lengths of the spare files that are not in use.
    spares: Mutex<BTreeMap<FileId, u64>>,
}

impl Files {
    pub(crate) fn add(&self, file: OpenFile) -> Arc<OpenFile> {
        let file = Arc::new(file);
        self.known.write().insert(file.id, Arc::clone(&file));
        file
    }

    pub(crate) fn get(&self, id: FileId) -> Option<Arc<OpenFile>> {
        self.known.read().get(&id).cloned()
    }

    pub(crate) fn remove(&self, id: FileId) {
        self.known.write().remove(&id);
    }

    /// Returns all files in the order of their ids.
    pub(crate) fn all(&self) -> Vec<Arc<OpenFile>> {
        self.known.read().values().cloned().collect()
    }

    pub(crate) fn put_spare(&self, spare: Spare) {
        self.spares.lock().insert(spare.id, spare.len);
    }

    /// Takes the longest spare. Disk space that was written before is faster to write than new space.
    pub(crate) fn take_spare(&self) -> Option<Spare> {
        let mut spares = self.spares.lock();
        let (id, len) = spares.iter().max_by_key(|(_, len)| **len).map(|(id, len)| (*id, *len))?;
        spares.remove(&id);
        Some(Spare { id, len })
    }

    /// Takes the shortest non-empty spare if there are too many non-empty spares. Their number must not exceed `max`.
    /// It must also not exceed the number of files with records, so that a small journal stays small.
    pub(crate) fn take_surplus_spare(&self, max: usize) -> Option<Spare> {
        let count = self.known.read().len();
        let mut spares = self.spares.lock();
        let long = spares.iter().filter(|(_, len)| **len > 0);
        if long.clone().count() <= max.min(count) {
            return None;
        }
        let (id, len) = long.min_by_key(|(_, len)| **len).map(|(id, len)| (*id, *len))?;
        spares.remove(&id);
        Some(Spare { id, len })
    }

    /// Returns whether `id` is greater than the id of every file with records. A spare with such an id must stay on
    /// disk. After a restart the journal derives the next id from the file names, so without that spare it could use an
    /// id twice.
    pub(crate) fn is_newest(&self, id: FileId) -> bool {
        self.known.read().last_key_value().is_none_or(|(newest, _)| id > *newest)
    }

    /// Returns the total length of the spare files that are not in use.
    pub(crate) fn spare_bytes(&self) -> u64 {
        self.spares.lock().values().sum()
    }
}

/// The name of a file in a journal's folder: `<id, 16 hexadecimal digits>.journal` or `.spare`, or `fence`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum FileName {
    /// A file with records.
    Journal(FileId),
    /// Allocated disk space without records. A spare that was a journal file before keeps the id of that file. A newly
    /// created spare has the id of the journal file that it is meant to become.
    Spare(FileId),
    /// The file that [`crate::fence`] writes after a failure.
    Fence,
}

impl FileName {
    /// Returns the path of the file within `folder`.
    pub(crate) fn in_folder(self, folder: &str) -> String {
        match self {
            Self::Journal(id) => format!("{folder}/{:016x}.journal", id.0),
            Self::Spare(id) => format!("{folder}/{:016x}.spare", id.0),
            Self::Fence => format!("{folder}/fence"),
        }
    }

    /// Parses a file name without its folder.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        if name == "fence" {
            return Some(Self::Fence);
        }
        let (digits, ending) = name.split_once('.')?;
        let is_digits = digits.len() == 16 && digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        let id = FileId(u64::from_str_radix(digits, 16).ok().filter(|_| is_digits)?);
        match ending {
            "journal" => Some(Self::Journal(id)),
            "spare" => Some(Self::Spare(id)),
            _ => None,
        }
    }
}
