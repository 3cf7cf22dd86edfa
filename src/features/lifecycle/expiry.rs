//! Expires versions. If a client has changed one meanwhile, reads it and decides again.

use cairn_catalog::query::WalkedVersion;
use cairn_catalog::reply::ActionOutcome;
use cairn_metadata::DeletionPermit;
use cairn_objects::limits::ACTION_TRIES_MAX;
use cairn_types::UnixMillis;

use crate::pages::read_again;
use crate::ruled_bucket::RuledBucket;
use crate::turn::{Interruption, Turns};

pub(crate) struct DueExpiry {
    pub(crate) version: WalkedVersion,
    pub(crate) at: UnixMillis,
}

impl Turns<'_> {
    /// Returns whether the shard has refused an expiration that is still due.
    pub(crate) async fn expire(
        &self,
        permit: &DeletionPermit,
        ruled: &RuledBucket<'_>,
        mut due: Vec<DueExpiry>,
    ) -> Result<bool, Interruption> {
        let mut was_early = false;
        for _ in 0..ACTION_TRIES_MAX {
            if due.is_empty() {
                break;
            }
            let decisions = due.iter().map(|due| ruled.decision(&due.version, due.at)).collect();
            let owner = &ruled.bucket.access.owner;
            let outcomes = self.model.objects().expire(permit, &ruled.ruled_view, owner, decisions).await?;
            let mut versions: Vec<_> = due.iter().map(|due| &due.version).collect();
            self.count(&outcomes);
            self.log_versions(ruled.bucket, &versions, &outcomes);
            was_early |= outcomes.contains(&ActionOutcome::NotDue);
            let mut outcomes = outcomes.into_iter();
            versions.retain(|_| outcomes.next() == Some(ActionOutcome::Changed));
            let again = self.due_expiries(ruled, &versions, permit.now()).await?;
            due = again;
        }
        Ok(was_early || !due.is_empty())
    }

    /// Reads `versions` again, and returns those that are to expire at `now`.
    pub(crate) async fn due_expiries(
        &self,
        ruled: &RuledBucket<'_>,
        versions: &[&WalkedVersion],
        now: UnixMillis,
    ) -> Result<Vec<DueExpiry>, Interruption> {
        let mut due = Vec::new();
        for known in versions {
            let found = read_again(self.model.metadata(), ruled.bucket.id, &known.key, known.row.order).await?;
            let Some(version) = found else { continue };
            let step = ruled.verdict(&version, now).expiry();
            due.extend(step.map(|step| DueExpiry { version, at: step.at }));
        }
        Ok(due)
    }
}
