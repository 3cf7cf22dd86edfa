//! The server's side of `cairn admin collect`.

use std::collections::BTreeMap;

use cairn_repair::{CollectError, CollectionReport};
use cairn_runtime::{OnExit, boxed};
use cairn_types::ErrorKind;
use serde::{Deserialize, Serialize};

use super::{Procedure, ProcedureError, ProcessParts};
use crate::limits::COLLECT_WAIT_MAX;

/// Runs one pass of the garbage collector. The answer has a count for each kind of work, such as `fragments_deleted`.
#[derive(Serialize, Deserialize)]
pub struct CollectNow {}

impl Procedure for CollectNow {
    type Answer = BTreeMap<String, u64>;

    /// Accepts any body, because the procedure has no parameters.
    fn parse(_: &[u8]) -> serde_json::Result<Self> {
        Ok(Self {})
    }

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<Self::Answer, ProcedureError> {
        let (collector, deadline) = (parts.collector.clone(), parts.context.clock.now() + COLLECT_WAIT_MAX);
        // Collect in a separate task, so that the work finishes even if the client disconnects.
        let round = async move { collector.collect_once(deadline).await };
        let ended = parts.context.tasks.spawn("collect now", OnExit::Ignore, round).await;
        let collected = ended.map_err(|error| ProcedureError::new(ErrorKind::Unknown, error))?;
        if collected.failed.contains(&CollectError::UnfinishedRestore) {
            return Err(CollectError::UnfinishedRestore.into());
        }
        Ok(counts(&collected))
    }
}

fn counts(collected: &CollectionReport) -> BTreeMap<String, u64> {
    let counts = [
        ("rows_unrolled", collected.rows_unrolled),
        ("runs_collected", collected.runs),
        ("run_bytes", collected.run_bytes),
        ("fragments_deleted", collected.fragments_deleted),
        ("fragments_swept", collected.fragments_swept),
        ("orphans_deleted", collected.orphans_deleted),
        ("orphan_bytes", collected.orphan_bytes),
        ("late_fragments_noted", collected.cleared),
        ("runs_kept", collected.runs_kept),
        ("shards_awaiting_readers", collected.shards_awaiting_readers),
        ("disks_down", collected.disks_down.len() as u64),
        ("failures", collected.failures),
    ];
    counts.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
}
