//! Shows and changes the *routes* of a bucket. A route is the replication from the bucket to one destination. This file
//! implements the `cairn admin replication` commands `status`, `failures`, `pause`, `resume`, `resync` and `disable`.

use std::collections::BTreeSet;

use cairn_catalog::command::{OpenGap, SetAsideChange};
use cairn_catalog::query::{Exported, ListSetAside};
use cairn_catalog::rows::{BucketAddress, GapCause, SetAsideReason, VersionName};
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator, LISTED_MAX, Perform};
use cairn_replication::limits::DESTINATION_WAIT_MAX;
use cairn_replication::remote::{abort_unneeded_uploads, remote_of};
use cairn_replication::rules::Rules;
use cairn_replication::site::{LocalBucket, SiteError};
use cairn_replication::status::{RouteState, route_status};
use cairn_runtime::boxed;
use cairn_types::{BucketId, ConfigVersion, VersionId, VersionOrder};

use super::enable::withdraw_consent;
use super::remote::{drop_outdated_proof, options_of};
use super::{
    ChangeReplication, FailurePosition, ListReplicationFailures, ReplicationFailure, ReplicationFailureList,
    RouteAction, RouteInfo, RouteList, ShowReplication,
};
use crate::failover;
use crate::pairs::places::{BucketReference, Pair, deadline, existing_bucket, named_bucket};
use crate::pairs::rules::change_rules;

impl Perform for ShowReplication {
    type Answer = RouteList;

    fn about(&self) -> String {
        format!("bucket '{}'", self.bucket.as_deref().unwrap_or("*"))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<RouteList, AdminError> {
        let model = &by.model;
        if let Some(name) = &self.bucket {
            return routes_of(model, &*named_bucket(model, name).await?).await;
        }
        let mut list = RouteList::default();
        for id in buckets_with_readers(model).await?.into_iter().filter(|id| Some(id.0) > self.after) {
            if let Some(bucket) = model.replication().bucket_by_id(id).await? {
                list.routes.extend(routes_of(model, &bucket).await?.routes);
            }
            if list.routes.len() >= LISTED_MAX as usize {
                return Ok(RouteList { next: Some(id.0), ..list });
            }
        }
        Ok(list)
    }
}

/// Returns the buckets whose feed (list of changes) has a reader. A feed has one reader for each destination.
async fn buckets_with_readers(model: &Model) -> Result<BTreeSet<BucketId>, AdminError> {
    let mut buckets = BTreeSet::new();
    for shard in model.metadata().data_shards(deadline(model)).await? {
        let readers = model.metadata().readers_in(shard, None, deadline(model)).await;
        buckets.extend(readers.map_err(AdminError::Catalog)?.iter().map(|reader| reader.bucket));
    }
    Ok(buckets)
}

async fn routes_of(model: &Model, bucket: &LocalBucket) -> Result<RouteList, AdminError> {
    let source = BucketReference::of(model, &bucket.address).await?;
    let mut routes = Vec::new();
    for route in &bucket.routes {
        let mut status = route_status(model.replication(), bucket, route).await.map_err(AdminError::Catalog)?;
        if matches!(status.state, RouteState::Comparing | RouteState::CatchingUp | RouteState::InStep)
            && let Err(SiteError::Waits(doubt)) = model.replication().sites.require_no_doubt(&route.destination).await
        {
            // A comparison follows the end of a restore, and the reclaim of a link.
            status.state = RouteState::Comparing;
            status.reason = Some(format!("changes wait, because {doubt}"));
        }
        let mut options = None;
        if route.remote().is_some() {
            options = options_of(&Rules::of_documents(&bucket.documents).unwrap_or_default(), &route.destination);
            drop_outdated_proof(&mut status);
        }
        let destination = BucketReference::of(model, &route.destination).await?;
        routes.push(RouteInfo { source: source.clone(), destination, options, status });
    }
    Ok(RouteList { routes, ..RouteList::default() })
}

impl Perform for ChangeReplication {
    type Answer = RouteList;

    fn about(&self) -> String {
        format!("{}: {:?}", self.routes, self.action)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<RouteList, AdminError> {
        let model = &by.model;
        let bucket = named_bucket(model, &self.routes.bucket).await?;
        let rules = Rules::of_documents(&bucket.documents).map_err(|error| AdminError::Refused(error.to_string()))?;
        let destinations: Vec<BucketAddress> = rules.rules.into_iter().map(|rule| rule.destination).collect();
        let chosen = self.routes.among(model, destinations).await?;
        if chosen.is_empty() {
            return Err(self.routes.not_found());
        }
        let mut still_paired = Vec::new();
        for destination in &chosen {
            act(model, &bucket, destination, self.action, &mut still_paired).await?;
        }
        let cluster = (!still_paired.is_empty()).then(|| bucket.address.cluster.to_string());
        Ok(RouteList {
            still_paired,
            cluster,
            ..routes_of(model, &*existing_bucket(model, &bucket.address).await?).await?
        })
    }
}

async fn act(
    model: &Model,
    bucket: &LocalBucket,
    destination: &BucketAddress,
    action: RouteAction,
    still_paired: &mut Vec<BucketReference>,
) -> Result<(), AdminError> {
    let edit = |rules: &mut Rules| {
        match action {
            RouteAction::Pause => rules.paused.extend([destination.clone()]),
            RouteAction::Resume => rules.paused.retain(|paused| paused != destination),
            RouteAction::Disable => rules.remove(destination),
            RouteAction::Resync => {}
        }
        Ok(())
    };
    match action {
        RouteAction::Pause | RouteAction::Resume => change_rules(model, bucket, edit).await,
        RouteAction::Disable if remote_of(destination).is_some() => {
            change_rules(model, bucket, edit).await?;
            // If the remote does not answer, the janitor aborts the uploads later.
            let _ =
                model.context().clock.within(DESTINATION_WAIT_MAX, abort_unneeded_uploads(model.replication())).await;
            Ok(())
        }
        RouteAction::Disable => {
            // First withdraw the destination's permission to ask for rules, and end the pairing of the two buckets for
            // failover. Remove the rule last: without the rule, an interrupted command could not be repeated.
            withdraw_consent(model, Pair { here: &bucket.address, there: destination }).await?;
            let is_told = failover::unpair_bucket(model, &bucket.address, destination).await?;
            change_rules(model, bucket, edit).await?;
            // Unpair a second time: until the rule was removed, the other region could have paired the buckets again.
            let is_told_again = failover::unpair_bucket(model, &bucket.address, destination).await?;
            if !(is_told && is_told_again) {
                still_paired.push(BucketReference::of(model, destination).await?);
            }
            Ok(())
        }
        RouteAction::Resync => {
            let Some(route) = bucket.route_to(destination) else { return Ok(()) };
            let (bucket, reader) = (bucket.view.id, route.reader);
            // A *gap* marks the feed's reader as having missed changes. The replicator then compares both buckets.
            let gap = OpenGap { bucket, reader, cause: GapCause::Resync, after_config: ConfigVersion::default() };
            model.metadata().open_gap(gap, deadline(model)).await.map_err(AdminError::Catalog)
        }
    }
}

impl Perform for ListReplicationFailures {
    type Answer = ReplicationFailureList;

    fn about(&self) -> String {
        self.routes.to_string()
    }

    /// Returns one page of set-aside changes, starting at `self.after`. These are changes that the replicator retries
    /// separately, because they were slow or refused. Each shard has one feed reader for each destination. A page
    /// covers only one reader: the next one that has set-aside changes.
    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ReplicationFailureList, AdminError> {
        let (model, start) = (&by.model, self.after.unwrap_or_default());
        let bucket = named_bucket(model, &self.routes.bucket).await?;
        let destinations: Vec<_> = bucket.routes.iter().map(|route| route.destination.clone()).collect();
        let chosen = self.routes.among(model, destinations).await?;
        if chosen.is_empty() {
            return Err(self.routes.not_found());
        }
        let readers = model.metadata().readers_of(bucket.view.id, deadline(model)).await;
        let mut readers = readers.map_err(AdminError::Catalog)?;
        readers.retain(|(shard, reader)| {
            let is_ahead = (u64::from(shard.0), reader.id.0) >= (start.shard, start.reader);
            is_ahead && reader.row.set_aside > 0 && chosen.contains(&reader.row.destination)
        });
        readers.sort_by_key(|(shard, reader)| (*shard, reader.id));
        let mut positions = readers.iter().map(|(shard, reader)| FailurePosition {
            shard: u64::from(shard.0),
            reader: reader.id.0,
            after: Vec::new(),
        });
        let (Some((shard, reader)), Some(first)) = (readers.first(), positions.next()) else {
            return Ok(ReplicationFailureList::default());
        };
        let after = if (first.shard, first.reader) == (start.shard, start.reader) { start.after } else { Vec::new() };
        let query = ListSetAside { bucket: bucket.view.id, reader: reader.id, after: after.into(), max: LISTED_MAX };
        let page = model.metadata().set_aside(*shard, query, deadline(model)).await?;
        let next = page.next.map(|after| FailurePosition { after: after.into(), ..first }).or_else(|| positions.next());
        let destination = BucketReference::of(model, &reader.row.destination).await?;
        Ok(ReplicationFailureList { failures: described(model, &bucket, &destination, page.changes).await?, next })
    }
}

async fn described(
    model: &Model,
    bucket: &LocalBucket,
    destination: &BucketReference,
    changes: Vec<SetAsideChange>,
) -> Result<Vec<ReplicationFailure>, AdminError> {
    let name = |change: &SetAsideChange| VersionName { key: change.key.clone(), order: change.order };
    let names: Vec<_> = changes.iter().map(name).collect();
    let states = model.objects().export(&bucket.view, &names, 0).await;
    let states = states.map_err(|error| SiteError::unavailable(&error))?;
    let describe = |(SetAsideChange { key, order, row }, state)| {
        let (reason, explanation) = match &row.reason {
            SetAsideReason::Slow => ("slow", "the version is still on its way"),
            SetAsideReason::Failed(text) => text.split_once(": ").unwrap_or((text, "")),
        };
        ReplicationFailure {
            destination: destination.clone(),
            key: key.as_str().to_owned(),
            version_id: version_id(order, &state).to_string(),
            reason: reason.to_owned(),
            explanation: explanation.to_owned(),
            attempts: row.attempts,
            since: row.time.to_string(),
            next_try: row.next_try.max(row.time).to_string(),
            bytes: row.size,
        }
    };
    Ok(changes.into_iter().zip(states).map(describe).collect())
}

fn version_id(order: VersionOrder, state: &Exported) -> VersionId {
    match state {
        Exported::Version(version) => version.row.id(),
        Exported::Removed(removal) => removal.id(order),
        Exported::Absent => VersionId::Ordered(order),
    }
}
