//! The head of an object key: a summary of its versions.

use cairn_types::record::record;
use cairn_types::s3::{ETag, StorageClass};
use cairn_types::{CanonicalId, ConfigVersion, VersionOrder};

use super::checksum::ChecksumForm;
use super::import::MigrationId;
use super::large::LargeBody;
use super::version::{RestoreState, VersionKind, VersionRow};

record! {
    /// The properties of a key's latest version that appear in listings.
    #[derive(Eq)]
    pub struct HeadSummary {
        1 => pub kind: VersionKind,
        /// Size in bytes.
        2 => pub size: u64,
        3 => pub etag: ETag,
        4 => pub class: StorageClass,
        5 => pub owner: CanonicalId,
        /// Algorithms of the version's checksums.
        6 => pub checksums: Vec<ChecksumForm>,
        /// Whether the latest version is the null version.
        7 => pub null: bool,
        /// The temporary copy of an archived version.
        8 => pub restore: Option<Box<RestoreState>>,
        /// The migration that imported the latest version. Needs format 2.
        9 => pub migration: Option<MigrationId>,
        /// The mark of a hidden copy, as in `Imported`. Needs format 3.
        30 => pub hidden: Option<ConfigVersion>,
        /// Set if the latest version is the manifest of a large object. Needs format 3.
        31 => pub large: Option<Box<LargeBody>>,
    }
}

record! {
    /// The head of an object key. It exists as long as the key has any version. Object listings read only these rows.
    #[derive(Eq)]
    pub struct HeadRow {
        /// The latest version. Listings show `latest.time` as the last-modified time.
        1 => pub latest: VersionOrder,
        /// The null version (the one that a write without versioning replaces), if the key has one.
        2 => pub null: Option<VersionOrder>,
        /// Number of versions and delete markers.
        3 => pub versions: u64,
        /// The properties of the latest version that listings show.
        4 => pub summary: HeadSummary,
    }
}

impl HeadRow {
    /// Returns whether the latest version is a delete marker.
    pub fn is_marked(&self) -> bool {
        self.summary.kind == VersionKind::DeleteMarker
    }
}

impl HeadSummary {
    /// Summarizes a version.
    pub fn of(version: &VersionRow) -> Self {
        let form = |sum: &super::checksum::Checksum| ChecksumForm { algorithm: sum.algorithm, kind: sum.kind };
        Self {
            kind: version.kind,
            size: version.facts.size,
            etag: version.facts.etag.clone(),
            class: version.meta.class,
            owner: version.meta.owner.clone(),
            checksums: version.facts.checksums.iter().map(form).collect(),
            null: version.null,
            migration: version.migration(),
            hidden: version.hidden_under(),
            large: version.large().cloned().map(Box::new),
            restore: version.restore().cloned().map(Box::new),
            ..Self::default()
        }
    }
}
