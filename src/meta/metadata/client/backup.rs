//! Makes a backup of all shards while they keep serving requests (docs/internals/formats/backup.md).
//!
//! # Invariants
//! Each shard is copied from one *view*: a frozen state of its rows, which includes every command that was acknowledged
//! before the backup began. The view of the root shard is taken last. So it has every placement group, encryption key
//! and bucket that the other views refer to, unless one was deleted in between.
//!
//! A deletion could make the views disagree: a data shard's view has objects of a bucket, but the bucket is emptied and
//! deleted before the root shard's view is taken. So the backup checks whether the deletion of a bucket has begun. If
//! it has, all views are taken again.

use std::sync::Arc;

use cairn_runtime::{Instant, boxed};
use cairn_types::record::record;
use cairn_types::{ClusterId, NodeId, ShardId, UnixMillis};
use futures::future::{join_all, try_join_all};

use super::{MetadataClient, nothing_happened};
use crate::error::MetadataError;
use crate::limits::BACKUP_ATTEMPTS_MAX;
use crate::service::{ExportAnswer, ExportCall, ExportStep, MetadataService, RowRecord, ServiceError};

record! {
    /// The first block of a backup.
    pub struct BackupHeader {
        /// A random number that identifies this backup.
        1 => pub id: u64,
        2 => pub cluster: ClusterId,
        /// The backup has every change that was acknowledged before this time.
        3 => pub taken: UnixMillis,
        4 => pub sources: Vec<BackupSource>,
        /// Whether the cluster is a `cairn server`.
        5 => pub is_server: bool,
        /// Whether the cluster is a rehearsal. A cluster that is restored from this backup is one too.
        6 => pub is_rehearsal: bool,
    }
}

record! {
    /// A shard, and the node that it is copied from.
    #[derive(Copy, Eq)]
    pub struct BackupSource without unknown {
        1 => pub shard: ShardId,
        2 => pub node: NodeId,
    }
}

record! {
    /// Some rows of one shard.
    pub struct BackupPiece {
        /// The `id` from the `BackupHeader` of this backup.
        1 => pub backup: u64,
        2 => pub shard: ShardId,
        /// The number of this piece within its shard, counted from 0.
        3 => pub number: u64,
        4 => pub rows: Vec<RowRecord>,
        /// Whether this is the last piece of the shard.
        5 => pub is_last: bool,
    }
}

impl MetadataClient {
    /// Takes a view of every shard, from which [`MetadataClient::backup_piece`] reads.
    #[boxed]
    pub async fn begin_backup(&self, deadline: Instant) -> Result<BackupHeader, MetadataError> {
        let no_cluster = MetadataError::Unavailable { shard: ShardId::ROOT };
        let cluster = self.cluster_row(deadline).await?.ok_or(no_cluster)?.cluster;
        let is_rehearsal = self.is_rehearsal(deadline).await?;
        let map = self.refresh_shard_map(deadline).await?;
        let (id, taken) = (self.context().entropy.u64(), self.context().clock.wall());
        for _ in 0..BACKUP_ATTEMPTS_MAX {
            let mut sources =
                try_join_all(map.shards.iter().map(|shard| self.open_view(id, shard.id, deadline))).await?;
            let root = self.open_view(id, ShardId::ROOT, deadline).await?;
            let check = |source| self.export(id, source, ExportStep::CheckBuckets, deadline);
            let checks = join_all(sources.iter().copied().map(check)).await;
            if checks.into_iter().all(|check| check.is_ok_and(|answer| !answer.has_sealed_bucket)) {
                sources.insert(0, root);
                return Ok(BackupHeader { id, cluster, taken, sources, is_rehearsal, ..BackupHeader::default() });
            }
        }
        Err(MetadataError::Busy { shard: ShardId::ROOT })
    }

    /// Reads the next piece of a shard. After a failure, the backup must begin again.
    pub async fn backup_piece(
        &self,
        backup: u64,
        source: BackupSource,
        number: u64,
        deadline: Instant,
    ) -> Result<BackupPiece, ServiceError> {
        let ExportAnswer { rows, is_last, .. } =
            self.export(backup, source, ExportStep::Read(number), deadline).await?;
        Ok(BackupPiece { backup, shard: source.shard, number, rows, is_last, ..BackupPiece::default() })
    }

    async fn open_view(&self, backup: u64, shard: ShardId, deadline: Instant) -> Result<BackupSource, MetadataError> {
        let open = |service: Arc<dyn MetadataService>, until| async move {
            let step = ExportStep::Open;
            service.export(ExportCall { backup, shard, step, ..ExportCall::default() }, until).await
        };
        let opened = self.call(shard, deadline, open).await.map_err(nothing_happened)?;
        Ok(BackupSource { shard, node: opened.value.node })
    }

    async fn export(
        &self,
        backup: u64,
        source: BackupSource,
        step: ExportStep,
        deadline: Instant,
    ) -> Result<ExportAnswer, ServiceError> {
        let service = self.directory().get(source.node).ok_or(ServiceError::Unreachable)?;
        service.export(ExportCall { backup, shard: source.shard, step, ..ExportCall::default() }, deadline).await
    }
}
