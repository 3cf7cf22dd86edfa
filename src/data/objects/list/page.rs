//! Pages of listings.

use bytes::Bytes;
use cairn_catalog::query::{
    KeyState, KeyStatePage, ListPosition, ListedObject, ListedUpload, ListedVersion, ObjectPage, UploadPage,
    UploadPosition, VersionPage, VersionPosition,
};

#[derive(Clone, PartialEq, Debug)]
pub struct ListPage<T> {
    pub entries: Vec<T>,
    pub prefixes: Vec<Bytes>,
    /// Position after which the next page begins. `None` at the end of the listing.
    pub next: Option<ListPosition>,
}

pub(super) trait Listed {
    fn key(&self) -> &[u8];
    /// Returns the position right after this entry.
    fn after(&self) -> ListPosition;
}

/// The answer of one shard.
pub(super) struct ShardPage<T> {
    pub(super) entries: Vec<T>,
    pub(super) prefixes: Vec<Bytes>,
    /// Position from which the listing continues, in this shard or in the next one.
    pub(super) covered_to: ListPosition,
    /// Whether this shard has nothing more to list.
    pub(super) ended: bool,
    /// Key at which the next shard begins. `None` if the listing does not continue in another shard.
    pub(super) shard_end: Option<Bytes>,
}

impl ShardPage<ListedObject> {
    pub(super) fn of_objects(page: ObjectPage) -> Self {
        let ObjectPage { entries, prefixes, covered_to, ended, shard_end, .. } = page;
        Self { entries, prefixes, covered_to, ended, shard_end }
    }
}

impl ShardPage<ListedVersion> {
    pub(super) fn of_versions(page: VersionPage) -> Self {
        let VersionPage { entries, prefixes, covered_to, ended, shard_end, .. } = page;
        Self { entries, prefixes, covered_to, ended, shard_end }
    }
}

impl ShardPage<ListedUpload> {
    pub(super) fn of_uploads(page: UploadPage) -> Self {
        let UploadPage { entries, prefixes, covered_to, ended, shard_end, .. } = page;
        Self { entries, prefixes, covered_to, ended, shard_end }
    }
}

impl ShardPage<KeyState> {
    pub(super) fn of_key_states(page: KeyStatePage) -> Self {
        let KeyStatePage { entries, covered_to, ended, shard_end, .. } = page;
        Self { entries, prefixes: Vec::new(), covered_to, ended, shard_end }
    }
}

impl Listed for KeyState {
    fn key(&self) -> &[u8] {
        &self.name
    }

    fn after(&self) -> ListPosition {
        let name = self.name.clone();
        if self.is_prefix { ListPosition::AfterPrefix(name) } else { ListPosition::AfterKey(name) }
    }
}

impl Listed for ListedObject {
    fn key(&self) -> &[u8] {
        self.key.as_bytes()
    }

    fn after(&self) -> ListPosition {
        ListPosition::AfterKey(Bytes::copy_from_slice(self.key.as_bytes()))
    }
}

impl Listed for ListedVersion {
    fn key(&self) -> &[u8] {
        self.key.as_bytes()
    }

    fn after(&self) -> ListPosition {
        // Clients know the null version only by the id `null`, so its position has no `order`.
        let order = (!self.null).then_some(self.order);
        let key = Bytes::copy_from_slice(self.key.as_bytes());
        ListPosition::AfterVersion(VersionPosition { key, order, ..VersionPosition::default() })
    }
}

impl Listed for ListedUpload {
    fn key(&self) -> &[u8] {
        self.key.as_bytes()
    }

    fn after(&self) -> ListPosition {
        let key = Bytes::copy_from_slice(self.key.as_bytes());
        ListPosition::AfterUpload(UploadPosition { key, upload: self.upload, ..UploadPosition::default() })
    }
}

impl<T> ListPage<T> {
    pub(super) fn empty() -> Self {
        Self { entries: Vec::new(), prefixes: Vec::new(), next: None }
    }

    /// Returns the number of entries and common prefixes together.
    pub(super) fn count(&self) -> usize {
        self.entries.len() + self.prefixes.len()
    }

    /// Keeps the first `max` entries and prefixes. Sets `next` if any were removed.
    pub(super) fn cut(&mut self, max: usize)
    where
        T: Listed,
    {
        if self.count() <= max {
            return;
        }
        while self.count() > max {
            if self.ends_with_prefix() {
                self.prefixes.pop().map(drop)
            } else {
                self.entries.pop().map(drop)
            };
        }
        self.next = if self.ends_with_prefix() {
            self.prefixes.last().cloned().map(ListPosition::AfterPrefix)
        } else {
            self.entries.last().map(Listed::after)
        };
    }

    /// Returns whether the last item of the page is a common prefix. The last key cannot equal the last prefix, because
    /// a key that starts with a common prefix is never listed as an entry.
    fn ends_with_prefix(&self) -> bool
    where
        T: Listed,
    {
        match (self.entries.last(), self.prefixes.last()) {
            (Some(entry), Some(prefix)) => entry.key() < &prefix[..],
            (None, prefix) => prefix.is_some(),
            (Some(_), None) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::ObjectKey;

    use super::{Bytes, ListPage, ListPosition, ListedObject};

    fn page(keys: &[&str], prefixes: &[&str]) -> ListPage<ListedObject> {
        let entry = |key: &&str| ListedObject {
            key: ObjectKey::parse(key.as_bytes().to_vec()).unwrap(),
            ..ListedObject::default()
        };
        let prefix = |text: &&str| Bytes::copy_from_slice(text.as_bytes());
        ListPage {
            entries: keys.iter().map(entry).collect(),
            prefixes: prefixes.iter().map(prefix).collect(),
            next: None,
        }
    }

    #[test]
    fn a_page_is_cut_in_the_order_of_keys_and_prefixes_together() {
        let mut cut = page(&["a", "c", "e"], &["b/", "d/"]);
        cut.cut(5);
        assert_eq!(cut.next, None);
        cut.cut(4);
        assert_eq!((cut.entries.len(), cut.prefixes.len()), (2, 2));
        assert_eq!(cut.next, Some(ListPosition::AfterPrefix(Bytes::from_static(b"d/"))));
        cut.cut(3);
        assert_eq!(cut.next, Some(ListPosition::AfterKey(Bytes::from_static(b"c"))));
    }
}
