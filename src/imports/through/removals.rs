//! Removes the outdated copies that stand in the way of a client's write. Reads remove nothing.
//!
//! The source may have been emptied by mistake. So a gateway removes no more between two passes than a pass would
//! without the operator, and nothing while a pass waits for the operator.

use cairn_metadata::NoPermit;
use cairn_objects::ObjectError;
use cairn_objects::limits::CATALOG_CALL_MAX;
use cairn_runtime::boxed;

use super::{Overlay, ThroughError};
use crate::limits::{GATEWAY_REMOVALS_MAX, GATEWAY_REMOVALS_PERCENT_MAX};
use crate::progress::Control;
use crate::{Importer, KeySides};

/// Counts the keys from which this gateway has removed copies since the end of a pass.
#[derive(Default)]
pub(super) struct Removals {
    complete_pass: u64,
    keys: u64,
}

impl Overlay {
    #[boxed]
    pub(super) async fn remove_copies(&self, importer: &Importer, sides: &KeySides) -> Result<(), ThroughError> {
        if importer.plan(sides).removals() == 0 {
            return Ok(());
        }
        let deadline = self.clock().now() + CATALOG_CALL_MAX;
        let permit = self.shared.model.metadata().permit_deletion(deadline).await.map_err(|refusal| match refusal {
            NoPermit::Doubt(_) => ThroughError::RemovalHeld,
            NoPermit::Unknown(error) => ObjectError::from(error).into(),
        })?;
        self.count_removal(&self.control().await?)?;
        if importer.remove(&permit, sides).await? == 0 {
            let mut removals = self.link.removals.lock();
            removals.keys = removals.keys.saturating_sub(1);
        }
        Ok(())
    }

    fn count_removal(&self, control: &Control) -> Result<(), ThroughError> {
        let keys_max = GATEWAY_REMOVALS_MAX.max(control.findings.present * GATEWAY_REMOVALS_PERCENT_MAX / 100);
        let mut removals = self.link.removals.lock();
        if removals.complete_pass != control.complete_pass {
            *removals = Removals { complete_pass: control.complete_pass, keys: 0 };
        }
        if control.holds_all_removals || control.held_removals > 0 || removals.keys >= keys_max {
            return Err(ThroughError::RemovalHeld);
        }
        removals.keys += 1;
        Ok(())
    }
}
