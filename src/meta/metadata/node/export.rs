//! Copies the rows of a shard for a backup. The node keeps a view (the rows as they were at one moment) and sends it in
//! pieces. The shard continues to apply commands meanwhile.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use cairn_catalog::keys::Table;
use cairn_catalog::rows::{ShareRow, ShareState};
use cairn_runtime::Instant;
use cairn_runtime::kv::{self, KvRead};
use cairn_types::ShardId;
use parking_lot::Mutex;

use super::Shard;
use super::restored_rows::{row, rows};
use crate::limits::{EXPORT_IDLE, EXPORTS_MAX};
use crate::service::{ExportAnswer, ExportCall, ExportStep, RowRecord, ServiceError};
use crate::state::SnapshotReader;

/// The open views, by backup id and shard.
#[derive(Default)]
pub(super) struct Exports(Mutex<BTreeMap<(u64, ShardId), Export>>);

struct Export {
    reader: SnapshotReader,
    next_piece: u64,
    last_used: Instant,
}

impl Exports {
    /// Performs one step of an export, such as opening the view or reading the next piece. A step that fails or is
    /// cancelled drops the view. The next read then fails too, so a backup cannot silently skip a piece.
    pub(super) async fn step(
        &self,
        shard: &Shard,
        call: ExportCall,
        deadline: Instant,
    ) -> Result<ExportAnswer, ServiceError> {
        let known = self.0.lock().remove(&(call.backup, call.shard));
        let mut answer = ExportAnswer::default();
        let (reader, next_piece) = match (&call.step, known) {
            (ExportStep::Open, _) => {
                shard.confirm_lead(deadline).await?;
                answer.node = shard.node();
                (SnapshotReader::open(Arc::clone(&shard.state)).await.map_err(unreadable)?, 0)
            }
            (ExportStep::CheckBuckets, Some(Export { reader, next_piece, .. })) => {
                shard.confirm_lead(deadline).await?;
                answer.has_sealed_bucket = has_sealed_bucket(shard, reader.view()).await.map_err(unreadable)?;
                (reader, next_piece)
            }
            (ExportStep::Read(piece), Some(Export { mut reader, next_piece, .. })) if *piece == next_piece => {
                let rows = reader.next().await.map_err(unreadable)?;
                answer.rows = rows.into_iter().map(|(key, value)| RowRecord { key, value }).collect();
                answer.is_last = reader.is_done();
                (reader, next_piece + 1)
            }
            _ => return Err(ServiceError::Invalid),
        };
        if !answer.is_last {
            self.keep(&call, Export { reader, next_piece, last_used: shard.clock().now() });
        }
        Ok(answer)
    }

    fn keep(&self, call: &ExportCall, export: Export) {
        let mut exports = self.0.lock();
        if exports.len() >= EXPORTS_MAX
            && let Some(oldest) = exports.iter().min_by_key(|(_, export)| export.last_used).map(|(name, _)| *name)
        {
            exports.remove(&oldest);
        }
        exports.insert((call.backup, call.shard), export);
    }

    pub(super) fn drop_idle(&self, now: Instant) {
        self.0.lock().retain(|_, export| now < export.last_used + EXPORT_IDLE);
    }
}

/// Returns whether a bucket has content in the view `earlier`, but is now deleted or being deleted. In that case the
/// shard's record of the bucket (`ShareRow`) is gone, or is *sealed* (closed to writes).
async fn has_sealed_bucket(shard: &Shard, earlier: Arc<dyn KvRead>) -> io::Result<bool> {
    let id = shard.id;
    kv::read(shard.state.parts.kv.as_ref(), move |present| {
        for (key, ShareRow { usage, .. }) in rows::<ShareRow>(earlier.as_ref(), Table::Share, id)? {
            if usage.versions + usage.markers + usage.uploads > 0
                && row::<ShareRow>(present, &key)?.is_none_or(|share| share.state == ShareState::Sealed)
            {
                return Ok(true);
            }
        }
        Ok(false)
    })
    .await?
}

fn unreadable(error: io::Error) -> ServiceError {
    tracing::error!(%error, "rows cannot be read for a backup");
    ServiceError::Corrupt
}
