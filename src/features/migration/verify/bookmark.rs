//! Remembers the progress within a key. Otherwise a key with a large body or a long history would never be done if
//! replicators restart often.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_imports::KeySides;
use cairn_types::record::{Record, record};
use cairn_types::{Digest128, VersionOrder};

use super::Verifier;
use crate::limits::VERSIONS_COMPARED_AT_ONCE;

record! {
    pub struct Bookmark {
        1 => pub key: Bytes,
        /// A hash of the source's versions and of their copies. With another hash, the bookmark is void.
        2 => pub versions: Digest128,
        /// So many of the source's newest versions need no further request, because they match or have no copy.
        3 => pub done: u64,
        /// The bytes that are equal at the beginning of the next bodies.
        4 => pub offsets: BTreeMap<VersionOrder, u64>,
    }
}

impl Bookmark {
    pub(super) fn note_offset(&mut self, place: VersionOrder, offset: u64) {
        if self.offsets.len() < VERSIONS_COMPARED_AT_ONCE || self.offsets.contains_key(&place) {
            self.offsets.insert(place, offset);
        }
    }
}

impl Verifier {
    /// Returns the progress within an unfinished key, for [`Self::resume`]. Empty if there is none.
    pub fn bookmark(&self, key: &[u8]) -> Bytes {
        let bookmarks = self.bookmarks.lock();
        bookmarks
            .get(key)
            .filter(|mark| mark.done > 0 || !mark.offsets.is_empty())
            .map(Record::encode)
            .unwrap_or_default()
    }

    pub fn resume(&self, bookmark: Bytes) {
        if let Some(mark) = Bookmark::decode(bookmark).ok().filter(|mark| !mark.key.is_empty()) {
            self.bookmarks.lock().insert(mark.key.clone(), mark);
        }
    }

    /// Returns [`Bookmark::done`], after discarding a bookmark that was made for other versions.
    pub(super) fn open_bookmark(&self, sides: &KeySides) -> u64 {
        let listed = sides
            .entries
            .iter()
            .map(|entry| format!("{} {} {:?} {:?}", entry.id(), entry.etag, entry.size, entry.modified));
        let copies = sides.rows.iter().filter(|row| row.imported.is_some()).map(|row| format!("{:?}", row.order));
        let versions = Digest128::of(0, listed.chain(copies).collect::<String>().as_bytes());
        self.with_bookmark(&sides.key, |mark| {
            if mark.versions != versions {
                *mark = Bookmark { key: sides.key.clone(), versions, ..Bookmark::default() };
            }
            mark.done
        })
    }

    pub(super) fn with_bookmark<T>(&self, key: &Bytes, edit: impl FnOnce(&mut Bookmark) -> T) -> T {
        edit(self.bookmarks.lock().entry(key.clone()).or_default())
    }
}
