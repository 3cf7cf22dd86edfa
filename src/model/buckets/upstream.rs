//! The bucket documents that name another store from which objects arrive (`docs/internals/formats/migration.md`).
//! They need format 2, and stay in their region.

use std::sync::Arc;

use bytes::Bytes;
pub use cairn_catalog::rows::{ENDED_MIGRATION_DOCUMENT, ORIGIN_DOCUMENT};
use cairn_catalog::rows::{MigrationId, SOURCE_DOCUMENT};
use cairn_sources::{SourceAddress, Versions};
use cairn_types::UnixMillis;
use cairn_types::record::{Record, record, record_enum};

use super::{Bucket, Unreadable};

record_enum! {
    /// The work of each phase can be interrupted and repeated.
    pub enum Phase {
        /// Some shards may keep no tombstones yet, so nothing is imported.
        1 => Starting,
        2 => Running,
        /// The last pass runs, and then the proof.
        3 => Finishing,
        /// Tombstones, arriving uploads and the job's places are removed.
        4 => Detaching,
        /// The migration has ended, and is back only for a `verify`.
        5 => Auditing,
    }
}

record_enum! {
    pub enum Ending {
        1 => Finished,
        2 => Cancelled,
    }
}

record_enum! {
    /// Says when a migration may give a bucket that existed before it object lock, or a default retention.
    pub enum LockConsent {
        /// The operator has accepted the source's lock as it was at the start.
        1 => AtStart,
        2 => Never,
    }
}

record! {
    /// Copies the keys with one prefix from a source into a bucket.
    pub struct Migration {
        1 => pub id: MigrationId,
        2 => pub source: SourceAddress,
        3 => pub source_prefix: String,
        /// Takes the place of `source_prefix` in each key.
        4 => pub prefix: String,
        /// Leaves out older versions.
        5 => pub since: Option<UnixMillis>,
        6 => pub latest_only: bool,
        7 => pub acls: bool,
        /// Whether a replication rule sends the changes of clients to the source.
        8 => pub write_back: bool,
        10 => pub bytes_per_second: Option<u64>,
        11 => pub requests_per_second: Option<u64>,
        12 => pub phase: Phase,
        /// Stops the passes. Gateways still read from the source.
        13 => pub paused: bool,
        14 => pub started: UnixMillis,
        /// Set from the phase `Detaching` on, together with `ended`.
        15 => pub ending: Option<Ending>,
        16 => pub ended: Option<UnixMillis>,
        /// The final counts, as the job encodes them.
        17 => pub outcome: Bytes,
        /// The start of the first migration that this one continues, or else its own.
        18 => pub first_started: UnixMillis,
        /// Set by a restore or a recovery, together with `paused` (`cairn_catalog::rows::MigrationSwitches`).
        19 => pub restored: bool,
        /// Set if the source is a backup. Needs format 3.
        50 => pub restore: Option<super::Restore>,
        /// The patterns of the keys that are left out, sorted. Needs format 3.
        65 => pub exclude: Vec<String>,
        /// Absent if the migration has created the bucket, and before format 3.
        75 => pub lock_consent: Option<LockConsent>,
    }
}

record! {
    /// A web server from which missing keys are read.
    pub struct Origin {
        /// Marks the copies.
        1 => pub id: MigrationId,
        2 => pub source: SourceAddress,
    }
}

impl Migration {
    /// Returns whether the phase lets versions be imported.
    pub fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Running | Phase::Finishing)
    }

    /// Returns whether the migration waits for `resume` or `cancel` after a restore. Nothing calls the source
    /// meanwhile. Release 0.2.0 clears only `paused` when it resumes.
    pub fn is_suspended(&self) -> bool {
        self.paused && self.restored
    }

    /// Lets the passes go on, also after a suspension.
    pub fn resume(&mut self) {
        self.paused = false;
        self.restored = false;
    }

    pub fn versions(&self) -> Versions {
        if self.source.is_s3() { Versions::All } else { Versions::Current }
    }

    /// Maps a key of the source to this bucket; `None` outside of the prefix. The result can be an invalid key.
    pub fn local_key(&self, source_key: &[u8]) -> Option<Bytes> {
        Some([self.prefix.as_bytes(), source_key.strip_prefix(self.source_prefix.as_bytes())?].concat().into())
    }

    /// Inverse of [`Self::local_key`].
    pub fn source_key(&self, local_key: &str) -> Option<String> {
        Some([&self.source_prefix, local_key.strip_prefix(&self.prefix)?].concat())
    }
}

impl Origin {
    /// Returns the migration whose rules the copies follow.
    pub fn as_migration(&self) -> Migration {
        Migration { id: self.id, source: self.source.clone(), phase: Phase::Running, ..Migration::default() }
    }
}

/// The stores behind a bucket.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Upstream {
    pub migration: Option<Arc<Migration>>,
    pub origin: Option<Origin>,
    /// Set if one of the documents cannot be read. A key that is missing here may then still exist.
    pub fault: Option<Unreadable>,
}

impl Upstream {
    /// Returns `None` for a bucket with neither document.
    pub(super) fn of(documents: &[(String, Bytes)]) -> Option<Box<Self>> {
        let mut found = Self::default();
        for (name, document) in documents {
            let read = match name.as_str() {
                SOURCE_DOCUMENT => Migration::decode(document.clone()).map(|read| found.migration = Some(read.into())),
                ORIGIN_DOCUMENT => Origin::decode(document.clone()).map(|read| found.origin = Some(read)),
                _ => Ok(()),
            };
            if let Err(error) = read {
                found.fault = Some(Unreadable::new("source", &error));
            }
        }
        (found != Self::default()).then(|| Box::new(found))
    }
}

impl Bucket {
    /// Returns the migration, in any phase.
    #[inline]
    pub fn migration(&self) -> Option<&Arc<Migration>> {
        self.upstream.as_ref()?.migration.as_ref()
    }

    #[inline]
    pub fn origin(&self) -> Option<&Origin> {
        self.upstream.as_ref()?.origin.as_ref()
    }

    /// Returns the last migration that has ended, if its document can be read.
    pub fn ended_migration(&self) -> Option<Migration> {
        Migration::decode(self.document(ENDED_MIGRATION_DOCUMENT)?.clone()).ok()
    }
}
