//! Changes the rows of a backup so that the cluster can continue from them.
//!
//! Gateways and disks might remember sessions, configurations and epochs that are newer than the backup. All of those
//! must count as outdated from now on.

use std::io;

use bytes::Bytes;
use cairn_catalog::keys::{
    Table, bucket_document_key, bucket_key, cluster_key, horizon_key, identity_document_key, map_key, node_key,
    prefix_range, shard_prefix,
};
use cairn_catalog::rows::{
    BucketDocumentRow, BucketRow, BucketState, ClusterRestore, ClusterRow, HorizonRow, IdentityDocumentRow,
    KMS_KEY_KIND, KmsKey, MapKind, MapRow, MigrationSwitches, NodeRow, Row, SOURCE_DOCUMENT, ShareRow, ShareState,
};
use cairn_placement::{ClusterMap, ShardMap};
use cairn_runtime::kv::{KvRead, KvWrite};
use cairn_types::planted::Bug;
use cairn_types::record::Record;
use cairn_types::{BucketId, ConfigVersion, DiskId, Epoch, NodeId, NodeState, SessionId, ShardId, UnixMillis};

use super::RestoredMember;
use super::renumber::{forget_replicators, new_recovery_mark};
use crate::limits::RESTORED_KEYS_KEPT;

/// The point from which a restored cluster continues.
#[derive(Clone)]
pub(super) struct NewStart {
    /// The log index at which all shards continue. Also the new value of all epochs and configuration versions.
    pub(super) number: u64,
    pub(super) node: NodeId,
    pub(super) member: RestoredMember,
    pub(super) backup_taken: UnixMillis,
    pub(super) now: UnixMillis,
}

impl NewStart {
    /// Returns the changes for one shard. `view` has the rows of all shards.
    pub(super) fn changes(&self, view: &dyn KvRead, shard: ShardId) -> io::Result<Vec<KvWrite>> {
        let mut writes = self.fence_all_sessions(shard);
        writes.push(new_recovery_mark(view, shard, self.now)?);
        if shard == ShardId::ROOT {
            writes.push(forget_replicators(view)?);
            self.replace_metadata_nodes(view, &mut writes)?;
            self.renew_maps(view, &mut writes)?;
            postpone_key_deletions(view, self.now, &mut writes)?;
            suspend_migrations(view, &mut writes)?;
            for (key, bucket) in rows::<BucketRow>(view, Table::Bucket, shard)? {
                writes.push(put(key, &BucketRow { config_version: ConfigVersion(self.number), ..bucket }));
            }
        } else {
            self.renew_shares(view, shard, &mut writes)?;
        }
        Ok(writes)
    }

    fn fence_all_sessions(&self, shard: ShardId) -> Vec<KvWrite> {
        let clear = |table| KvWrite::DeleteRange(prefix_range(shard_prefix(table, shard)));
        let mut writes = Vec::from([Table::Session, Table::Reply, Table::Lease].map(clear));
        writes.push(put(horizon_key(shard), &HorizonRow { horizon: SessionId(self.number) }));
        writes
    }

    fn replace_metadata_nodes(&self, view: &dyn KvRead, writes: &mut Vec<KvWrite>) -> io::Result<()> {
        for (key, node) in rows::<NodeRow>(view, Table::Node, ShardId::ROOT)? {
            if node.profile.has_role("metadata") {
                writes.push(put(key, &NodeRow { state: NodeState::Removed, ..node }));
            }
        }
        let Self { node, backup_taken, now, member: RestoredMember { profile, claim }, .. } = self.clone();
        writes.push(put(
            node_key(node),
            &NodeRow { claim, profile, registered: now, release_since: now, ..NodeRow::default() },
        ));
        let mut cluster = cluster_row(view)?;
        cluster.next_node = node.next();
        cluster.next_disk = cluster.next_disk.max(DiskId(node.0));
        cluster.restore = Some(ClusterRestore { backup_taken, node, ..ClusterRestore::default() });
        writes.push(put(cluster_key(), &cluster));
        Ok(())
    }

    fn renew_maps(&self, view: &dyn KvRead, writes: &mut Vec<KvWrite>) -> io::Result<()> {
        let (epoch, members) = (Epoch(self.number), vec![self.node]);
        let mut groups = ClusterMap { epoch, restored_epoch: epoch, ..map(view, MapKind::Groups)? };
        groups.groups.iter_mut().for_each(|group| group.epoch = epoch);
        let mut shards =
            ShardMap { epoch, root_members: members.clone(), hosts: members.clone(), ..map(view, MapKind::Shards)? };
        shards.shards.iter_mut().for_each(|shard| shard.members.clone_from(&members));
        for (kind, document) in [(MapKind::Groups, groups.encode()), (MapKind::Shards, shards.encode())] {
            writes.push(put(map_key(kind), &MapRow { epoch, document, ..MapRow::default() }));
        }
        Ok(())
    }

    /// Makes the shard's record of each bucket (`ShareRow`) agree with the root shard. They can differ, because the
    /// backup copied the root shard a moment later than the other shards. A missing `ShareRow` is left missing: the
    /// first request to its bucket creates it.
    fn renew_shares(&self, view: &dyn KvRead, shard: ShardId, writes: &mut Vec<KvWrite>) -> io::Result<()> {
        for (key, share) in rows::<ShareRow>(view, Table::Share, shard)? {
            let bucket = row::<BucketRow>(view, &bucket_key(bucket_of(&key)?))?;
            let state = match bucket.map(|bucket| bucket.state) {
                Some(BucketState::Active) => ShareState::Open,
                Some(BucketState::Deleting) => share.state,
                None => ShareState::Sealed,
            };
            writes.push(put(key, &ShareRow { config_version: ConfigVersion(self.number), state, ..share }));
        }
        Ok(())
    }
}

/// Postpones the scheduled deletions of KMS keys. An administrator might have cancelled a deletion with a change that
/// is lost, and needs time to cancel it again.
pub(super) fn postpone_key_deletions(view: &dyn KvRead, now: UnixMillis, writes: &mut Vec<KvWrite>) -> io::Result<()> {
    let earliest = UnixMillis(now.0 + RESTORED_KEYS_KEPT.as_millis() as u64);
    let prefix = identity_document_key(&cluster_row(view)?.root_account, KMS_KEY_KIND, "");
    for (key, row) in rows_with_prefix::<IdentityDocumentRow>(view, prefix.to_vec())? {
        let mut kms_key = KmsKey::from_value(row.document.clone()).map_err(io::Error::other)?;
        if kms_key.delete_at.is_some_and(|at| at < earliest) {
            kms_key.delete_at = Some(earliest);
            writes.push(put(key, &IdentityDocumentRow { document: kms_key.to_value(), ..row }));
        }
    }
    Ok(())
}

/// Suspends every migration until an administrator resumes or cancels it. A lost change may have finished the
/// migration, and its source may be empty by now. The caller must raise the configuration versions of all buckets.
///
/// This happens in every format. No shard reads the document, and release 0.2.0 sees a paused migration.
pub(super) fn suspend_migrations(view: &dyn KvRead, writes: &mut Vec<KvWrite>) -> io::Result<()> {
    if Bug::MigrationResumedByRestore.is_planted() {
        return Ok(());
    }
    for (key, _) in rows::<BucketRow>(view, Table::Bucket, ShardId::ROOT)? {
        let key = bucket_document_key(bucket_of(&key)?, SOURCE_DOCUMENT);
        let Some(stored) = row::<BucketDocumentRow>(view, &key)? else { continue };
        // A migration with an unreadable document does not run.
        let Ok(switches) = MigrationSwitches::decode(stored.document.clone()) else { continue };
        let document = MigrationSwitches { paused: true, restored: true, ..switches }.encode();
        writes.push(put(key, &BucketDocumentRow { document, ..stored }));
    }
    Ok(())
}

/// Returns the bucket of a row whose key ends with the bucket's id.
fn bucket_of(key: &[u8]) -> io::Result<BucketId> {
    let id = key.last_chunk().ok_or_else(|| io::Error::other("a row of a bucket has a key that is too short"))?;
    Ok(BucketId(u64::from_be_bytes(*id)))
}

fn put(key: Bytes, row: &impl Row) -> KvWrite {
    KvWrite::Put(key, row.to_value())
}

/// Reads a map. A cluster without disks has no map of groups yet, and gets an empty one.
fn map<M: Record>(view: &dyn KvRead, kind: MapKind) -> io::Result<M> {
    M::decode(row::<MapRow>(view, &map_key(kind))?.unwrap_or_default().document).map_err(io::Error::other)
}

pub(super) fn cluster_row(view: &dyn KvRead) -> io::Result<ClusterRow> {
    row(view, &cluster_key())?.ok_or_else(|| io::Error::other("the backup lacks the row that identifies the cluster"))
}

pub(super) fn row<R: Row>(view: &dyn KvRead, key: &[u8]) -> io::Result<Option<R>> {
    view.get(key)?.map(R::from_value).transpose().map_err(io::Error::other)
}

/// Reads all rows that a shard has in a table, with their keys.
pub(super) fn rows<R: Row>(view: &dyn KvRead, table: Table, shard: ShardId) -> io::Result<Vec<(Bytes, R)>> {
    rows_with_prefix(view, shard_prefix(table, shard))
}

fn rows_with_prefix<R: Row>(view: &dyn KvRead, prefix: Vec<u8>) -> io::Result<Vec<(Bytes, R)>> {
    let range = prefix_range(prefix);
    let decode = |(key, value)| Ok((key, R::from_value(value).map_err(io::Error::other)?));
    view.scan(&range.start..&range.end).map(|row| row.and_then(decode)).collect()
}
