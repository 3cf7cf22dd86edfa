//! Implements `cairn admin replication verify`, which compares a source bucket with its destination. A comparison
//! always runs in the cluster of its source, because only the source knows its rules and its undelivered changes. So if
//! the source is in another region, that region is asked to do the comparison.

use std::collections::BTreeSet;

use cairn_catalog::rows::BucketAddress;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_replication::compare::{Comparison, ComparisonOptions, Progress, Tally};
use cairn_replication::limits::UNEQUAL_VERSIONS_NAMED_MAX;
use cairn_replication::site::{LocalBucket, SiteError};
use cairn_runtime::boxed;

use super::coverage::{
    carried_owner_problem, enabled_destinations, excluded_keys, left_out_of, lost_originals, unfetched_objects,
    unfetched_objects_of,
};
use super::peer::{Task, ask};
use super::{Direction, ListDirections, ListedDirection, VerifyIdentities, VerifyReplication};
use crate::failover;
use crate::limits::BUCKET_CHANGE_ATTEMPTS_MAX;
use crate::pairs::places::{BucketReference, Pair, named_bucket};

fn destinations(bucket: &LocalBucket) -> Vec<BucketAddress> {
    bucket.routes.iter().map(|route| route.destination.clone()).collect()
}

/// Returns the buckets that might replicate to `bucket`: its accepted sources, and its own destinations, which
/// might replicate back.
pub(super) fn possible_sources(bucket: &LocalBucket) -> Vec<BucketAddress> {
    destinations(bucket).into_iter().chain(bucket.sources().sources.into_iter().map(|source| source.bucket)).collect()
}

impl Perform for ListDirections {
    type Answer = Vec<ListedDirection>;

    fn about(&self) -> String {
        self.routes.to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Vec<ListedDirection>, AdminError> {
        let model = &by.model;
        let bucket = named_bucket(model, &self.routes.bucket).await?;
        let here = BucketReference::of(model, &bucket.address).await?;
        let mut directions = Vec::new();
        for other in self.routes.among(model, possible_sources(&bucket)).await? {
            let there = BucketReference::of(model, &other).await?;
            if let Some(route) = bucket.route_to(&other) {
                let direction = Direction { source: here.clone(), destination: there.clone() };
                let unfetched = unfetched_objects(&bucket).filter(|_| route.write_back.is_none());
                let left_out = left_out_of(route).into_iter().chain(excluded_keys(&bucket)).chain(unfetched);
                let left_out = left_out.chain(lost_originals(model, &bucket, &other).await).collect();
                directions.push(ListedDirection { direction, left_out });
            }
            if is_within_reach(model, &other).await? {
                let direction = Direction { source: there, destination: here.clone() };
                let left_out = unfetched_objects_of(model, &other, &bucket).await?.into_iter().collect();
                directions.push(ListedDirection { direction, left_out });
            }
        }
        Ok(directions)
    }
}

/// Returns whether a bucket is in this cluster or in a region that is still linked.
async fn is_within_reach(model: &Model, address: &BucketAddress) -> Result<bool, AdminError> {
    let replication = model.replication();
    let region = replication.regions.find(address.cluster).await?;
    Ok(region.is_some() || address.cluster == replication.cluster)
}

impl Perform for VerifyReplication {
    type Answer = Option<Progress>;

    fn about(&self) -> String {
        let Direction { source, destination } = &self.direction;
        format!("{source} to {destination}{}", if self.options.repair { ", with repair" } else { "" })
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Option<Progress>, AdminError> {
        let source = self.direction.source.address(&by.model).await?;
        let destination = self.direction.destination.address(&by.model).await?;
        step_at_source(&by.model, &source, &destination, self.options, self.progress).await
    }
}

/// Runs a whole comparison of one source with one destination, and changes nothing. Either bucket may be in another
/// region. The result names no harmless differences.
pub(crate) async fn verify_direction(
    model: &Model,
    source: &BucketAddress,
    destination: &BucketAddress,
) -> Result<Tally, AdminError> {
    let (mut progress, mut differences) = (Progress::default(), Vec::new());
    while !progress.is_done {
        let next = step_at_source(model, source, destination, ComparisonOptions::default(), progress).await?;
        let no_rule = || format!("bucket '{}' has no rule that replicates to '{}'", source.name, destination.name);
        progress = next.ok_or_else(|| AdminError::Refused(no_rule()))?;
        differences.append(&mut progress.tally.differences);
        differences.retain(|difference| !difference.is_harmless);
        differences.truncate(UNEQUAL_VERSIONS_NAMED_MAX as usize);
    }
    Ok(Tally { differences, ..progress.tally })
}

async fn step_at_source(
    model: &Model,
    source: &BucketAddress,
    destination: &BucketAddress,
    options: ComparisonOptions,
    progress: Progress,
) -> Result<Option<Progress>, AdminError> {
    let cluster = model.replication().cluster;
    if source.cluster == cluster {
        step(model, Pair { here: source, there: destination }, Asker::Administrator, options, progress).await
    } else if destination.cluster == cluster {
        ask(model, Pair { here: destination, there: source }, Task::Compare { options, progress: Box::new(progress) })
            .await
    } else {
        Err(AdminError::Protected("one of the two buckets must be in this cluster"))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Asker {
    Administrator,
    OtherRegion,
}

/// Does one step of comparing `pair.here` with its replicas. Returns `None` if no rule has `pair.there` as its
/// destination.
pub(super) async fn step(
    model: &Model,
    pair: Pair<'_>,
    asker: Asker,
    options: ComparisonOptions,
    mut progress: Progress,
) -> Result<Option<Progress>, AdminError> {
    let mut attempts = 0;
    loop {
        let Some(mut comparison) = Comparison::start(model.replication(), pair.here, pair.there, options).await? else {
            return Ok(None);
        };
        if asker == Asker::OtherRegion {
            // A repair can fetch versions from the destination into the source. The destination's region must not be
            // able to cause that.
            comparison.never_fetch_back();
        }
        if options.repair && comparison.is_paused() {
            return Err(AdminError::Protected("a paused replication cannot be repaired: resume it first"));
        }
        attempts += 1;
        match comparison.step(&mut progress).await {
            Ok(()) => return Ok(Some(progress)),
            // The bucket's configuration or the list of replicators has changed. The next attempt reads both again.
            Err(SiteError::SourceChanged | SiteError::Replaced) if attempts < BUCKET_CHANGE_ATTEMPTS_MAX => {}
            Err(error) => return Err(error.into()),
        }
    }
}

impl Perform for VerifyIdentities {
    type Answer = Vec<String>;

    fn about(&self) -> String {
        self.routes.to_string()
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<Vec<String>, AdminError> {
        let model = &by.model;
        let bucket = named_bucket(model, &self.routes.bucket).await?;
        let mut regions = BTreeSet::new();
        for other in self.routes.among(model, possible_sources(&bucket)).await? {
            if other.cluster != bucket.address.cluster && is_within_reach(model, &other).await? {
                regions.insert(other.cluster);
            }
        }
        let mut differences = Vec::new();
        for region in regions {
            let mut found = failover::identity_differences(model, &bucket.row.owner, region).await?;
            if self.repair && !found.is_empty() {
                let repaired = failover::repair_identities(model, region).await;
                found = failover::identity_differences(model, &bucket.row.owner, region).await?;
                // The repair covers all carried accounts, so its error may be about another one.
                if !found.is_empty() {
                    found.extend(repaired.err().map(|error| error.to_string()));
                }
            }
            differences.extend(found);
            for there in self.routes.among(model, enabled_destinations(&bucket, region)).await? {
                differences.extend(carried_owner_problem(model, &bucket, &there).await?);
            }
        }
        Ok(differences)
    }
}
