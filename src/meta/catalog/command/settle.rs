//! The command with which an operator ends the conflict of one key with the source of its migration. Needs format 3.

use cairn_types::record::record;
use cairn_types::{UnixMillis, VersionOrder};

use super::KeyScope;
use crate::rows::{MigrationId, SourceVersion, TombstoneRow, VersionRow};

record! {
    /// The facts about a key that change with each write, delete or change of attributes by a client.
    #[derive(Eq)]
    pub struct SeenKey {
        1 => pub latest: Option<VersionOrder>,
        /// The newest stamp of the latest version.
        2 => pub stamp: Option<VersionOrder>,
        /// The time in the tombstone of the null version.
        3 => pub deleted: Option<UnixMillis>,
    }
}

impl SeenKey {
    pub fn of(latest: Option<&VersionRow>, null_tombstone: Option<&TombstoneRow>) -> Self {
        let stamps = latest.and_then(|version| version.stamps.as_deref());
        Self {
            latest: latest.map(|version| version.order),
            stamp: stamps.map(|stamps| stamps.tags.max(stamps.acl).max(stamps.retention).max(stamps.legal_hold)),
            deleted: null_tombstone.map(|tombstone| tombstone.deleted),
            ..Self::default()
        }
    }
}

record! {
    /// Both sides of a key, as the operator has seen them.
    #[derive(Eq)]
    pub struct Settlement {
        1 => pub seen: SeenKey,
        /// The source's latest version. Empty if the source lacks the key.
        2 => pub against: SourceVersion,
    }
}

record! {
    /// Records an operator's choice, unless the key has changed since. Moves no bytes.
    pub struct SettleKey {
        1 => pub scope: KeyScope,
        2 => pub migration: MigrationId,
        3 => pub settlement: Settlement,
        /// The versions that stay, whatever the source has.
        4 => pub kept: Vec<VersionOrder>,
        /// The handles of the source's versions that get a tombstone.
        5 => pub declined: Vec<VersionOrder>,
        /// The same for the source's null version.
        6 => pub declines_null: bool,
        /// Makes the latest version count as a client's, and enters it into the feed.
        7 => pub claims_latest: bool,
        /// Gives the null version an ordinary id, so that the source's null version can arrive.
        8 => pub frees_null_id: bool,
        /// Removes the latest version if it is the null version, and its tombstone. Nothing else is done then.
        9 => pub discards_null: bool,
    }
}
