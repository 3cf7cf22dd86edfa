//! Turns the *generations* of Google Cloud Storage into versions.
//!
//! Google lists the generations of a key by their numbers, oldest first. It has no delete markers: a deleted key has
//! only generations that are not the latest.

use super::{Listed, ListedPage};

impl ListedPage {
    /// Without versioning, the live generation becomes the null version.
    pub(super) fn translate_generations(&mut self, has_versioning: bool) {
        let mut served = std::mem::take(&mut self.entries);
        for versions in served.chunk_by_mut(|one, other| one.key == other.key) {
            versions.reverse();
            versions.sort_by_key(|version| !version.is_latest);
            // A write between two pages shows two live generations.
            versions[1..].iter_mut().for_each(|older| older.is_latest = false);
            let newest = &mut versions[0];
            if !newest.is_latest {
                self.entries.push(marker_above(newest));
            } else if !has_versioning {
                newest.version_id = Some(String::new());
            }
            self.entries.extend_from_slice(versions);
        }
    }
}

fn marker_above(version: &Listed) -> Listed {
    Listed {
        key: version.key.clone(),
        version_id: version.version_id.as_ref().map(|generation| format!("{generation}-deleted")),
        is_latest: true,
        is_marker: true,
        modified: version.deleted.unwrap_or_default().max(version.modified),
        ..Listed::default()
    }
}
