//! The requests and the attributes in which a restore differs from another migration. `plan/restore.rs` has its plan.

use cairn_catalog::rows::ObjectLock;
use cairn_runtime::boxed;
use cairn_sources::Entry;
use futures::future::try_join_all;

use crate::error::ImportError;
use crate::importer::Importer;
use crate::limits::HEADS_AT_ONCE;
use crate::plan::{Clues, KeyPlan, KeySides};

impl Importer {
    /// Reads the provenances that `clues` lacks, and plans the key with them. A version that refuses its HEAD fails the
    /// key, because the version could be the one that `--until` asks for.
    #[boxed]
    pub(crate) async fn plan_restore(&self, sides: &KeySides, mut clues: Clues) -> Result<KeyPlan, ImportError> {
        let mut questions = self.rules().restore_questions(sides);
        questions.retain(|at| !clues.provenances.contains_key(at));
        for group in questions.chunks(HEADS_AT_ONCE) {
            let heads = try_join_all(group.iter().map(|at| self.head(&sides.entries[*at]))).await?;
            for (at, head) in group.iter().zip(heads) {
                clues.provenances.extend(self.provenance_of(&sides.entries[*at], &head).map(|found| (*at, found)));
            }
        }
        clues.is_complete = true;
        Ok(self.rules().plan(sides, &clues))
    }

    /// Returns the part of an object's lock that its copy gets. A restore brings no lock into a bucket without object
    /// lock, and leaves out a retention that is only the default of the backup's bucket.
    pub(crate) fn lock_to_copy(&self, entry: &Entry, lock: ObjectLock) -> ObjectLock {
        let Some(restore) = &self.migration().restore else { return lock };
        if !self.bucket().settings.object_lock {
            return ObjectLock::default();
        }
        let default = restore.backup_retention.as_ref().zip(entry.modified);
        let is_default = |retention| default.is_some_and(|(default, stored)| default.explains(retention, stored));
        ObjectLock { retention: lock.retention.filter(|retention| !is_default(*retention)), ..lock }
    }
}
