//! The server's side of `cairn admin metadata reclaim-backups`.

use async_trait::async_trait;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use super::{Procedure, ProcedureError, ProcessParts};

/// The keeper of the backups, and of the place that `backup-to` names.
#[async_trait]
pub trait BackupPlaceOwner: Send + Sync {
    /// Returns the evidence that another cluster with this id has used the place. Changes nothing, so it also works
    /// during an unfinished restore.
    async fn other_user(&self) -> Result<Option<String>, ProcedureError>;

    /// Takes the place over, if another cluster has used it. Fails during an unfinished restore, and in a rehearsal.
    async fn reclaim(&self) -> Result<(), ProcedureError>;

    /// Notes for the status that a whole backup was handed out. A failure is only logged.
    async fn note_download(&self);
}

/// Takes the place of the backups over from another cluster with this id.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReclaimBackups {
    /// Without it, the request changes nothing, and only looks for another cluster.
    #[serde(default)]
    pub confirm: bool,
}

#[derive(Serialize, Deserialize)]
pub struct ReclaimedBackups {
    /// The evidence of the other cluster; `None` if there was nothing to take over.
    pub contest: Option<String>,
    pub reclaimed: bool,
}

impl ReclaimBackups {
    /// The consequences of a takeover, for the operator.
    pub const LOSS: &str = "The other cluster can then write no backups there, and this cluster will remove the old \
                            backups that both have inherited. The backups that the other cluster wrote itself stay";
}

impl Procedure for ReclaimBackups {
    type Answer = ReclaimedBackups;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<ReclaimedBackups, ProcedureError> {
        let contest = parts.backups.other_user().await?;
        let reclaimed = contest.is_some() && self.confirm;
        if reclaimed {
            parts.backups.reclaim().await?;
        }
        Ok(ReclaimedBackups { contest, reclaimed })
    }
}
