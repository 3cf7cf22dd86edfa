//! Advances the root shard's counters (ids, epochs and configuration versions) when one surviving member continues
//! alone after the other members were lost. Also gives each recovered shard a new *recovery mark*: when this number
//! changes, replication knows that the shard might have lost commands.
//!
//! The lost members may have allocated numbers that the survivor never saw, and these must not be reused. Shards and
//! gateways remember the newest version of each bucket configuration and map. They refuse or ignore older versions.
//! Nodes and disks also remember their ids, because each id is stored on the disk itself.
//!
//! The survivor may lack newer objects and moves, just as a backup does. So a recovery counts as an unfinished restore:
//! no fragment is deleted until an operator has checked the disks.

use std::io;

use cairn_catalog::keys::{Table, cluster_key, map_key, prefix_range, replicators_key, root_prefix, shard_key};
use cairn_catalog::rows::{BucketRow, ClusterRestore, ClusterRow, MapKind, MapRow, ReplicatorRoster, Row, ShardRow};
use cairn_placement::{ClusterMap, ShardMap};
use cairn_runtime::kv::{self, Kv, KvRead, KvWrite};
use cairn_types::record::Record;
use cairn_types::{ConfigVersion, DiskId, Epoch, NodeId, ShardId, UnixMillis};

use super::restored_rows::{postpone_key_deletions, suspend_migrations};
use crate::limits::{RECOVERY_ID_GAP, RECOVERY_VERSION_GAP};

/// The times that a recovery writes into the rows.
#[derive(Clone, Copy)]
pub(super) struct RecoveryTimes {
    pub(super) now: UnixMillis,
    /// Changes after this time may be lost. `None` if the time is unknown.
    pub(super) last_change: Option<UnixMillis>,
}

/// Returns the writes that advance each counter past any value that the lost members may have allocated. In the root
/// shard, the writes also stop all deletions.
pub(super) async fn recovery_writes(kv: &dyn Kv, shard: ShardId, times: RecoveryTimes) -> io::Result<Vec<KvWrite>> {
    kv::read(kv, move |view| {
        let mut writes = vec![new_recovery_mark(view, shard, times.now)?];
        if shard != ShardId::ROOT {
            return Ok(writes);
        }
        writes.push(forget_replicators(view)?);
        renew_cluster_row(view, times, &mut writes)?;
        raise_configurations(view, &mut writes)?;
        suspend_migrations(view, &mut writes)?;
        raise_map(view, MapKind::Groups, &mut writes, |map: &mut ClusterMap, epoch| {
            (map.epoch, map.restored_epoch) = (epoch, epoch);
            // A disk refuses fragments with an outdated group epoch, and it may have seen a newer epoch than the
            // survivor has.
            map.groups.iter_mut().for_each(|group| group.epoch = Epoch(group.epoch.0 + RECOVERY_VERSION_GAP));
        })?;
        raise_map(view, MapKind::Shards, &mut writes, |map: &mut ShardMap, epoch| map.epoch = epoch)?;
        Ok(writes)
    })
    .await?
}

/// Returns the write that raises a shard's recovery mark to at least the present time. A simple counter would not
/// be enough. It could repeat a mark that only the lost members knew, or the mark of an earlier restore of the same
/// backup.
pub(super) fn new_recovery_mark(view: &dyn KvRead, shard: ShardId, now: UnixMillis) -> io::Result<KvWrite> {
    let row = view.get(&shard_key(shard))?.map(ShardRow::from_value).transpose().map_err(io::Error::other)?;
    let mut row = row.unwrap_or_default();
    row.recovery_mark = now.0.max(row.recovery_mark + 1);
    Ok(KvWrite::Put(shard_key(shard), row.to_value()))
}

/// Returns the write that empties the list of running replicators. Destinations might already have seen a higher epoch
/// than that of the recovered list. They would then refuse every replicated version. With an empty list, the next
/// report of a replicator starts a new epoch, which is taken from the clock. The old epoch stays as a lower bound,
/// because it may come from a clock that was ahead.
pub(super) fn forget_replicators(view: &dyn KvRead) -> io::Result<KvWrite> {
    let old = view.get(&replicators_key())?.map(ReplicatorRoster::from_value).transpose().map_err(io::Error::other)?;
    let Some(old) = old else { return Ok(KvWrite::Delete(replicators_key())) };
    let empty = ReplicatorRoster { epoch: old.epoch + 1, members: Vec::new(), ..old };
    Ok(KvWrite::Put(replicators_key(), empty.to_value()))
}

/// Raises the next ids, and begins an unfinished restore.
fn renew_cluster_row(view: &dyn KvRead, times: RecoveryTimes, writes: &mut Vec<KvWrite>) -> io::Result<()> {
    let Some(value) = view.get(&cluster_key())? else { return Ok(()) };
    let mut row = ClusterRow::from_value(value).map_err(io::Error::other)?;
    row.next_node = NodeId(row.next_node.0 + RECOVERY_ID_GAP);
    row.next_disk = DiskId(row.next_disk.0 + RECOVERY_ID_GAP);
    // An unfinished restore or recovery keeps its time: it is the earlier one. A repeated recovery also finds an empty
    // log, and so knows no time itself.
    let backup_taken = row.unfinished_restore().map(|earlier| earlier.backup_taken).or(times.last_change);
    // Keep `node`, which excludes all metadata nodes with lower ids. A recovery gives its members up one by one.
    let earlier = row.restore.unwrap_or_default();
    row.restore =
        Some(ClusterRestore { backup_taken: backup_taken.unwrap_or_default(), is_finished: false, ..earlier });
    writes.push(KvWrite::Put(cluster_key(), row.to_value()));
    postpone_key_deletions(view, times.now, writes)
}

fn raise_configurations(view: &dyn KvRead, writes: &mut Vec<KvWrite>) -> io::Result<()> {
    let buckets = prefix_range(root_prefix(Table::Bucket));
    for row in view.scan(&buckets.start..&buckets.end) {
        let (key, value) = row?;
        let mut row = BucketRow::from_value(value).map_err(io::Error::other)?;
        row.config_version = ConfigVersion(row.config_version.0 + RECOVERY_VERSION_GAP);
        writes.push(KvWrite::Put(key, row.to_value()));
    }
    Ok(())
}

/// Raises the epoch of a map. The epoch is stored twice: in the map's row and in the map itself.
fn raise_map<M: Record>(
    view: &dyn KvRead,
    kind: MapKind,
    writes: &mut Vec<KvWrite>,
    set_epoch: impl FnOnce(&mut M, Epoch),
) -> io::Result<()> {
    let Some(value) = view.get(&map_key(kind))? else { return Ok(()) };
    let mut row = MapRow::from_value(value).map_err(io::Error::other)?;
    let mut map = M::decode(row.document).map_err(io::Error::other)?;
    row.epoch = Epoch(row.epoch.0 + RECOVERY_VERSION_GAP);
    set_epoch(&mut map, row.epoch);
    row.document = map.encode();
    writes.push(KvWrite::Put(map_key(kind), row.to_value()));
    Ok(())
}
