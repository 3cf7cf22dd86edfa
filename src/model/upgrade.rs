//! Tells the sender of a request that the request must wait for the end of an upgrade.

use cairn_catalog::query::GetMembers;
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::boxed;
use cairn_types::{FormatNumber, ShardId};

use crate::Model;
use crate::admin::{AdminError, Administrator};
use crate::limits::CATALOG_WAIT_MAX;

impl Administrator {
    /// Fails until the cluster has reached `format`. The message begins with `features`, such as "tiers".
    pub async fn require_format(&self, format: FormatNumber, features: &str) -> Result<(), AdminError> {
        let Some(advice) = unfinished_upgrade(&self.model, format).await? else { return Ok(()) };
        Err(AdminError::NeedsUpgrade(format!("{features} need a finished upgrade. {advice}")))
    }
}

/// Returns `None` if the cluster has reached `format`. Otherwise returns a sentence that says how to get there.
#[boxed]
pub async fn unfinished_upgrade(model: &Model, format: FormatNumber) -> Result<Option<String>, MetadataError> {
    let (metadata, clock) = (model.metadata(), &model.context().clock);
    let deadline = clock.now() + CATALOG_WAIT_MAX;
    // The root shard is raised last, so its format is that of the whole cluster.
    if metadata.format(ShardId::ROOT, deadline).await?.format >= format {
        return Ok(None);
    }
    let Some(finish_after) = model.settings().finish_upgrade_after else {
        return Ok(Some("Finish the upgrade with `cairn cluster upgrade finish`.".to_owned()));
    };
    let members = metadata.query(Route::ROOT, GetMembers, deadline).await?;
    // Only the server's own node has registered since the new release first started.
    let began = members.nodes.iter().map(|member| member.row.release_since).max().unwrap_or_default();
    let minutes = finish_after.saturating_sub(clock.wall().since(began)).as_secs().div_ceil(60);
    if minutes == 0 {
        return Ok(Some("The server is finishing its upgrade: try again in a minute.".to_owned()));
    }
    Ok(Some(format!(
        "The server finishes its upgrade in {} h {} min. To finish it now, restart the server with \
         `finish-upgrade-after=0s`.",
        minutes / 60,
        minutes % 60
    )))
}
