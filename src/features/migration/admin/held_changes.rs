//! `migration/write-back`: sends or drops the changes that a write-back holds.

use cairn_catalog::format::WRITE_BACK_BRAKE_FORMAT;
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_replication::remote::{HeldOrder, settle_held};
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use super::status::{MigrationList, named};

/// Covers the changes that clients have made so far. The migration may have ended.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SettleWriteBack {
    pub bucket: String,
    /// `send` or `drop`.
    pub held: HeldOrder,
}

impl Perform for SettleWriteBack {
    type Answer = MigrationList;

    fn about(&self) -> String {
        let verb = match self.held {
            HeldOrder::Send => "sent",
            HeldOrder::Drop => "dropped",
        };
        format!("{}, with held changes {verb}", Entity::Bucket(self.bucket.clone()))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        by.require_format(WRITE_BACK_BRAKE_FORMAT, "holds of a write-back").await?;
        let attached = named(by, &self.bucket).await?;
        let changes = settle_held(by.model.replication(), attached.bucket.id, self.held).await;
        let changes = changes.map_err(|error| AdminError::Refused(format!("{error}: repeat the command")))?;
        let mut list = MigrationList::read(by, &attached).await?;
        list.notes.push(match self.held {
            _ if changes == 0 => "no change was held".to_owned(),
            HeldOrder::Send => format!("{changes} held changes go to the source"),
            HeldOrder::Drop => format!(
                "{changes} held changes are dropped. They stay in force in {}, and the source keeps its objects",
                attached.name()
            ),
        });
        Ok(list)
    }
}
