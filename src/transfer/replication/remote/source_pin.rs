//! Finds the store to which a write-back must go. The documents of the migration name it.

use bytes::Bytes;
use cairn_catalog::rows::{ENDED_MIGRATION_DOCUMENT, MigrationId, SOURCE_DOCUMENT};
use cairn_remotes::StorePin;
use cairn_types::UnixMillis;
use cairn_types::record::{Record, record};

record! {
    /// Some fields of `Migration`, which `cairn-model` declares above this crate.
    pub struct PinnedMigration {
        1 => pub id: MigrationId,
        2 => pub source: PinnedSource,
        16 => pub ended: Option<UnixMillis>,
    }
}

record! {
    pub struct PinnedSource {
        1 => pub s3: PinnedAddress,
    }
}

record! {
    pub struct PinnedAddress {
        40 => pub pin: Option<StorePin>,
    }
}

/// Returns the pin of the present or the last migration, if that has the id `wanted`.
pub(super) fn pin_of(documents: &[(String, Bytes)], wanted: MigrationId) -> Option<StorePin> {
    let read = |document: &str| {
        let (_, bytes) = documents.iter().find(|(name, _)| name == document)?;
        PinnedMigration::decode(bytes.clone()).ok().filter(|migration| migration.id == wanted)
    };
    let migration = read(SOURCE_DOCUMENT).or_else(|| read(ENDED_MIGRATION_DOCUMENT))?;
    let mut pin = migration.source.s3.pin?;
    if migration.ended.is_some() {
        // No pass renews the pin any more. Only the rule against this cluster itself stays true for good.
        pin.wrong_endpoint.clear();
        pin.signs.server.clear();
    }
    Some(pin)
}
