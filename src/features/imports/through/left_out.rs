//! Protects the keys that a migration leaves out from the conditional writes that its write-back would pass on.

use cairn_objects::ObjectError;
use cairn_runtime::boxed;
use cairn_types::ObjectKey;

use super::{Overlay, ThroughError, Urgency};
use crate::Fate;

impl Overlay {
    /// Fails `If-None-Match: *` if the write would reach an object at the source that no read here finds.
    #[boxed]
    pub(super) async fn require_absent_at_source(&self, key: &ObjectKey) -> Result<(), ThroughError> {
        let migration = &self.migration;
        let may_be_left_out = migration.since.is_some() || migration.excludes(key.as_bytes());
        if !migration.write_back || !may_be_left_out || migration.source_key(key.as_str()).is_none() {
            return Ok(());
        }
        let importer = self.importer(Urgency::Awaited).await?;
        let sides = importer.read_named_key(key, None).await?;
        let plan = importer.plan(&sides);
        let is_left_out = plan.entries.first() == Some(&Fate::LeftOut) && !sides.entries[0].is_marker();
        if is_left_out && !plan.is_claimed { Err(ObjectError::PreconditionFailed.into()) } else { Ok(()) }
    }
}
