//! Upgrade tests use a "stand-in": a build that acts as the next release. This file has the one field, one row and one
//! command that the stand-in adds (`docs/internals/testing.md#the-stand-in-release`).
//!
//! # Invariants
//! [`Release::Current`] behaves as if this file did not exist. The current release never writes the field. If a member
//! that runs the current release finds the new command in its log, it stops, as it does for any command that it cannot
//! decode.

use cairn_types::record::{Reader, Record, Writer};

use super::draft::Draft;
use super::halt::Halt;
use crate::format::{Release, STAND_IN_FORMAT};
use crate::keys::{Table, shard_prefix};
use crate::rows::VersionRow;
use crate::state::ReadError;

/// Tag of the new field. `VersionRow` does not declare it, so it is an unknown field for all other code.
const FIELD_TAG: u32 = 1_000;

/// Adds the new field to a version, once the shard's format allows it.
pub(super) fn add_field(draft: &Draft<'_>, version: &mut VersionRow) -> Result<(), ReadError> {
    let release = draft.shard.release;
    if release != Release::Current && (draft.has_reached(STAND_IN_FORMAT)? || writes_early(release)) {
        let mut field = Writer::default();
        field.varint_field(FIELD_TAG, draft.index.0);
        version.merge_fields(&mut Reader::new(field.into_bytes())).expect("a version keeps unknown fields");
    }
    Ok(())
}

/// Applies the new command, which writes the new row.
pub(super) fn write_row(draft: &mut Draft<'_>) -> Result<(), Halt> {
    draft.put(shard_prefix(Table::StandIn, draft.shard.shard).into(), &());
    Ok(())
}

fn writes_early(release: Release) -> bool {
    match release {
        Release::Current => false,
        #[cfg(debug_assertions)]
        Release::StandIn => false,
        #[cfg(debug_assertions)]
        Release::StandInWritingEarly => true,
    }
}
