//! Implements `cairn admin replication accept`.

use cairn_catalog::rows::BucketAddress;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, Done, Perform};
use cairn_replication::rules::Rules;
use cairn_replication::site::{Acceptance, LocalBucket};
use cairn_runtime::boxed;
use cairn_types::ClusterId;

use super::enable::other_address;
use super::verify::possible_sources;
use super::{AcceptReplication, RouteChoice};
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
        let there = match source_in_removed_region(model, &bucket, &self.route).await? {
            Some(source) if !self.allow => source,
            _ => other_address(model, &bucket, &self.route).await?,
        };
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

/// Returns the one source of `bucket` that `route` names by the cluster id of a region that is no longer linked.
async fn source_in_removed_region(
    model: &Model,
    bucket: &LocalBucket,
    route: &RouteChoice,
) -> Result<Option<BucketAddress>, AdminError> {
    if route.region.as_deref().and_then(ClusterId::parse).is_none() {
        return Ok(None);
    }
    let other_bucket = Some(route.other_bucket.clone().unwrap_or_else(|| bucket.address.name.clone()));
    let mut found = RouteChoice { other_bucket, ..route.clone() }.among(model, possible_sources(bucket)).await?;
    Ok(found.pop().filter(|_| found.is_empty()))
}
