//! Implements `cairn admin replication accept`.

use cairn_model::admin::{AdminError, Administrator, Done, Perform};
use cairn_replication::rules::Rules;
use cairn_replication::site::Acceptance;
use cairn_runtime::boxed;

use super::AcceptReplication;
use super::enable::other_address;
use crate::failover;
use crate::pairs::consent::{change_source, free_creation, list_source, owner_of, set_consent};
use crate::pairs::places::{Pair, named_bucket};
use crate::pairs::rules::change_rules;

impl Perform for AcceptReplication {
    type Answer = Done;

    fn about(&self) -> String {
        format!("{}: {}", self.route, if self.allow { "accepted" } else { "revoked" })
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Done, AdminError> {
        let model = &by.model;
        let bucket = named_bucket(model, &self.route.bucket).await?;
        let there = other_address(model, &bucket, &self.route).await?;
        let pair = Pair { here: &bucket.address, there: &there };
        if self.allow {
            let owner = owner_of(model, &there).await?;
            set_consent(model, pair, true).await?;
            list_source(model, pair, &owner, |_| Acceptance::Agreed).await?;
        } else {
            set_consent(model, pair, false).await?;
            // `Creator` means that the other region created this bucket. So assume that the other region also
            // added the rules that replicate back to `there`, and remove them. Remove the `Creator` entry only
            // afterwards. Otherwise a crash could leave a bucket that looks like the root account's own, but still
            // replicates to the other region.
            if bucket.sources().find(&there).is_some_and(|listed| listed.acceptance == Acceptance::Creator) {
                let remove = |rules: &mut Rules| {
                    rules.remove(&there);
                    Ok(())
                };
                change_rules(model, &bucket, remove).await?;
            }
            change_source(model, pair, |_, _| None).await?;
            failover::unpair_bucket(model, pair.here, pair.there).await?;
        }
        free_creation(model, pair).await?;
        Ok(Done {})
    }
}
