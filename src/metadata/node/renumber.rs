//! Advances the root shard's counters (ids, epochs and configuration versions) when one surviving member continues
//! alone after the other members were lost. Also gives each recovered shard a new *recovery mark*: when this number
//! changes, replication knows that the shard might have lost commands.
//!
//! The lost members may have allocated numbers that the survivor never saw, and these must not be reused. Shards and
//! gateways remember the newest version of each bucket configuration and map. They refuse or ignore older versions.
//! Nodes and disks also remember their ids, because each id is stored on the disk itself.

use std::io;

use cairn_catalog::keys::{Table, cluster_key, map_key, prefix_range, replicators_key, root_prefix, shard_key};
use cairn_catalog::rows::{BucketRow, ClusterRow, MapKind, MapRow, Row, ShardRow};
use cairn_placement::{ClusterMap, ShardMap};
use cairn_runtime::kv::{self, Kv, KvRead, KvWrite};
use cairn_types::record::Record;
use cairn_types::{ConfigVersion, DiskId, Epoch, NodeId, ShardId, UnixMillis};

use crate::limits::{RECOVERY_ID_GAP, RECOVERY_VERSION_GAP};

/// Returns the writes that advance each counter past any value that the lost members may have allocated.
pub(super) async fn raised_numbers(kv: &dyn Kv, shard: ShardId, now: UnixMillis) -> io::Result<Vec<KvWrite>> {
    kv::read(kv, move |view| {
        let mut writes = vec![new_recovery_mark(view, shard, now)?];
        if shard != ShardId::ROOT {
            return Ok(writes);
        }
        writes.push(forget_replicators());
        raise_ids(view, &mut writes)?;
        raise_configurations(view, &mut writes)?;
        raise_map(view, MapKind::Groups, &mut writes, |map: &mut ClusterMap, epoch| {
            map.epoch = epoch;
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
/// report of a replicator starts a new epoch, which is taken from the clock.
pub(super) fn forget_replicators() -> KvWrite {
    KvWrite::Delete(replicators_key())
}

fn raise_ids(view: &dyn KvRead, writes: &mut Vec<KvWrite>) -> io::Result<()> {
    let Some(value) = view.get(&cluster_key())? else { return Ok(()) };
    let mut row = ClusterRow::from_value(value).map_err(io::Error::other)?;
    row.next_node = NodeId(row.next_node.0 + RECOVERY_ID_GAP);
    row.next_disk = DiskId(row.next_disk.0 + RECOVERY_ID_GAP);
    writes.push(KvWrite::Put(cluster_key(), row.to_value()));
    Ok(())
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
