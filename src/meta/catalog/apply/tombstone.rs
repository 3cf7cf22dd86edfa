//! Tombstones: they remember the deletes of clients until the bucket's migration ends.

use cairn_types::planted::Bug;
use cairn_types::{BucketId, ObjectKey, VersionOrder};

use super::draft::Draft;
use super::halt::Halt;
use super::share::{Share, check_share};
use crate::command::{KeepTombstones, KeyScope};
use crate::keys::{Table, object_prefix, object_range, prefix_range, share_key, tombstone_key};
use crate::rows::{ShareRow, TombstoneRow, VersionRow};
use crate::state::{CatalogRead, ReadError};

pub(super) fn keep(draft: &mut Draft<'_>, command: &KeepTombstones) -> Result<(), Halt> {
    let (bucket, config_version) = (command.scope.bucket, command.scope.config_version);
    let key = share_key(draft.shard.shard, bucket);
    let row = check_share(draft.get(&key)?, bucket, config_version)?;
    let is_repeated_start = command.keep && row.keeps_tombstones;
    if !command.leaves_rows && !is_repeated_start {
        delete_all(draft, bucket, &row);
    }
    let has_old_tombstones = command.leaves_rows && !command.keep;
    draft.put(key, &ShareRow { config_version, keeps_tombstones: command.keep, has_old_tombstones, ..row });
    Ok(())
}

pub(super) fn delete_all(draft: &mut Draft<'_>, bucket: BucketId, share: &ShareRow) {
    if share.keeps_tombstones || share.has_old_tombstones {
        draft.delete_range(object_range(Table::Tombstone, &draft.shard.range.clone().within(bucket)));
    }
}

/// Notes a client's delete of the version with the handle `id`, whether that version has arrived or not.
pub(super) fn record(draft: &mut Draft<'_>, share: &Share, key: &ObjectKey, id: Option<VersionOrder>) {
    if share.row.keeps_tombstones && share.migration.is_none() && !Bug::DeletedKeyImported.is_planted() {
        let row = TombstoneRow { deleted: draft.now, id, ..TombstoneRow::default() };
        draft.put(tombstone_key(share.bucket, key, id), &row);
    }
}

/// Notes the removal of a version. A client that removes a version which was written here only undoes that write, so
/// the source's versions count again. The null version is the exception, because it has replaced the source's.
pub(super) fn record_removal(draft: &mut Draft<'_>, share: &Share, key: &ObjectKey, version: &VersionRow) {
    if version.null || version.imported.is_some() {
        record(draft, share, key, version.id().handle());
    }
}

pub(super) fn key_has_any(state: &dyn CatalogRead, scope: &KeyScope) -> Result<bool, ReadError> {
    let range = prefix_range(object_prefix(Table::Tombstone, scope.bucket, &scope.key));
    Ok(state.scan(&range.start[..]..&range.end[..]).next().transpose()?.is_some())
}
