//! The rows and fields that a migration adds to a bucket. A *migration* copies versions from another store, its
//! *source*. They all need format 2.

use bytes::Bytes;
use cairn_types::record::{Record as _, record, record_enum};
use cairn_types::{ConfigVersion, UnixMillis, VersionOrder};

/// The name of the bucket document that describes an unfinished migration.
pub const SOURCE_DOCUMENT: &str = "source";

/// The same for a migration that was finished or cancelled.
pub const ENDED_MIGRATION_DOCUMENT: &str = "ended-migration";

/// The name of the bucket document that describes a web server from which missing keys are read.
pub const ORIGIN_DOCUMENT: &str = "origin";

record! {
    /// The fields of the document `source` that the layers below `cairn-model` need. That crate declares the whole
    /// record, `Migration`, and this one keeps the other fields as unknown ones.
    pub struct MigrationSwitches {
        13 => pub paused: bool,
        16 => pub ended: Option<UnixMillis>,
        19 => pub restored: bool,
    }
}

impl MigrationSwitches {
    /// Returns `None` if the bucket has no migration, or if its document cannot be read.
    pub fn of(documents: &[(String, Bytes)]) -> Option<Self> {
        let (_, document) = documents.iter().find(|(name, _)| name == SOURCE_DOCUMENT)?;
        Self::decode(document.clone()).ok()
    }

    pub fn is_suspended(&self) -> bool {
        self.paused && self.restored
    }
}

/// The kind of store from which a bucket takes objects. Such a bucket is incomplete by an unknown amount.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SourceKind {
    Migration,
    Origin,
}

impl SourceKind {
    pub const ALL: [Self; 2] = [Self::Migration, Self::Origin];

    /// Returns the source of a bucket. A migration that has ended is none, even during a later `verify`.
    pub fn of(documents: &[(String, Bytes)]) -> Option<Self> {
        let has = |wanted: &str| documents.iter().any(|(name, _)| name == wanted);
        if has(SOURCE_DOCUMENT) && MigrationSwitches::of(documents).is_none_or(|switches| switches.ended.is_none()) {
            return Some(Self::Migration);
        }
        has(ORIGIN_DOCUMENT).then_some(Self::Origin)
    }

    /// Says why the bucket and its replicas are incomplete. A linked region recognises this text in an announcement.
    pub fn cause(self) -> &'static str {
        match self {
            Self::Migration => "an unfinished migration may not have copied every object",
            Self::Origin => "an origin may have objects that no client has asked for",
        }
    }
}

record! {
    /// Tells the versions of one migration from all others. A migration changes and removes only its own versions.
    #[derive(Copy, Eq, PartialOrd, Ord, Hash)]
    pub struct MigrationId without unknown {
        1 => pub number: u64,
    }
}

record_enum! {
    /// Says how a body was checked while it was copied.
    pub enum Evidence {
        /// The source has offered nothing better than the length.
        1 => Size,
        /// The bytes have matched a checksum or an MD5 of the source.
        2 => Checksum,
    }
}

record! {
    /// A version as the listing of its source describes it.
    #[derive(Eq)]
    pub struct SourceVersion {
        /// Empty for a version without an id.
        1 => pub id: String,
        /// The ETag, or another text that changes with the bytes.
        2 => pub etag: String,
        3 => pub modified: UnixMillis,
    }
}

record! {
    /// Marks a version as a copy from another store.
    #[derive(Eq)]
    pub struct Imported {
        1 => pub migration: MigrationId,
        2 => pub evidence: Evidence,
        /// Set if the source lists the version with another id, ETag or time than it has here.
        3 => pub at_source: Option<SourceVersion>,
        /// The time at which a mirror rule made the copy. Lifecycle rules count from then.
        4 => pub fetched: Option<UnixMillis>,
        /// Set if the source no longer has the version: the bucket's configuration version at the time of the mark.
        /// Needs format 3.
        30 => pub hidden: Option<ConfigVersion>,
    }
}

record! {
    /// Remembers that a client has deleted a version during a migration, so that no import brings the version back.
    #[derive(Eq)]
    pub struct TombstoneRow {
        1 => pub deleted: UnixMillis,
        /// The handle of the version's id. Absent for the null version.
        2 => pub id: Option<VersionOrder>,
        /// Set if an operator has chosen the delete over this version of the source. Needs format 3.
        65 => pub settled: Option<SourceVersion>,
    }
}
