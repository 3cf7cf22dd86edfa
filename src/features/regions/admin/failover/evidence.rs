//! Collects the evidence for a handover's claim that nothing was lost: the versions in which the regions differ, and
//! the data that stays behind.

use std::sync::Arc;

use cairn_model::admin::{AccountReference, AdminError, LISTED_MAX};
use cairn_replication::compare::{
    Difference, DifferenceKind, LostOriginals, Tally, compare_replicas, count_lost_originals,
};
use cairn_replication::coverage::{FETCH_BACK_REMEDY, missing_copies};
use cairn_replication::rules::ReplicationRoute;
use cairn_replication::site::LocalBucket;
use cairn_replication::status::{RouteState, route_status};

use super::{Failover, Holdings, address_name, bucket_name};
use crate::admin::replication::coverage::{
    buckets_of, excluded_keys, lacks_return_rule, left_out, unfetched_objects, unreadable_blobs_there,
};
use crate::admin::replication::verify_direction;
use crate::failover::PairedBucket;
use crate::limits::HANDOVER_VERSIONS_NAMED_MAX;

#[derive(Default)]
pub(super) struct Evidence {
    /// Number of versions that were compared.
    pub(super) versions: u64,
    /// Number of versions that make a paired bucket differ from its copy. The administrator must accept them.
    pub(super) differing: u64,
    /// Describes the first of these versions.
    pub(super) named: Vec<String>,
    /// Number of changes that the other region has refused.
    pub(super) refused: u64,
    /// Describes data that was found to stay behind.
    pub(super) stays: Vec<String>,
    /// Whether some data stays behind, or could not be counted.
    pub(super) leaves_data: bool,
}

/// A bucket of a moved account that replicates to the other region, but is not paired. A handover does not freeze it.
pub(super) struct UnpairedRoute {
    bucket: Arc<LocalBucket>,
    route: Arc<ReplicationRoute>,
}

impl Evidence {
    /// Fails if more versions differ than the administrator has accepted.
    pub(super) fn require_accepted(&self, accepted: u64) -> Result<(), AdminError> {
        let Self { differing, refused, .. } = self;
        if *differing <= accepted {
            return Ok(());
        }
        let is_cut = self.named.len() >= HANDOVER_VERSIONS_NAMED_MAX;
        let unnamed = if is_cut { differing.saturating_sub(self.named.len() as u64) } else { 0 };
        let more = if unnamed > 0 { format!("; and {unnamed} more") } else { String::new() };
        let refusals =
            if *refused > 0 { format!(", and {refused} undelivered changes were refused") } else { String::new() };
        Err(AdminError::Refused(format!(
            "the regions differ in {differing} versions{refusals}: {}{more}. `cairn admin replication verify BUCKET \
             --repair` sends what is missing. To hand over in spite of the rest, add --accept {differing}",
            self.named.join("; ")
        )))
    }

    fn add_differences(&mut self, bucket: &str, tally: &Tally) {
        self.differing += tally.unequal + tally.changed_latest;
        let describe = |Difference { key, version_id, kind, reason, .. }: &Difference| {
            let reason = reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
            format!("bucket '{bucket}', key {key:?}, version {version_id}: {}{reason}", kind.words())
        };
        for missing in missing_copies(tally) {
            self.differing += missing.versions;
            self.named.push(format!("bucket '{bucket}': {}", missing.words));
        }
        self.named.extend(tally.differences.iter().filter(|difference| !difference.is_harmless).map(describe));
        self.named.truncate(HANDOVER_VERSIONS_NAMED_MAX);
    }

    fn add_lost_originals(&mut self, bucket: &str, count: u64) {
        if let Some(words) = (LostOriginals { counted: count, is_complete: true }).words() {
            self.differing += count;
            self.named.push(format!("bucket '{bucket}': {words} ({FETCH_BACK_REMEDY})"));
        }
    }

    /// Notes the versions that no rule selects, or that the bucket has yet to fetch. Without a count, the rules must
    /// show that they select everything.
    fn add_left_out(&mut self, bucket: &LocalBucket, route: &ReplicationRoute, count: Option<u64>) {
        // `Failover::stays` names these objects.
        self.leaves_data |= unfetched_objects(bucket).is_some();
        match count {
            Some(0) => {}
            Some(count) => self.add_staying(bucket, &format!("{count} versions that no rule selects")),
            None => self.leaves_data |= !left_out(&route.selection).is_empty() || excluded_keys(bucket).is_some(),
        }
    }

    fn add_staying(&mut self, bucket: &LocalBucket, what: &str) {
        self.leaves_data = true;
        if self.stays.len() < LISTED_MAX as usize {
            self.stays.push(format!("bucket {}: {what}", address_name(&bucket.address)));
        }
    }
}

impl Failover<'_> {
    /// Compares a frozen bucket with its copy: its own versions, and the replicas that came from the copy.
    pub(super) async fn examine_pair(&self, pair: &PairedBucket, evidence: &mut Evidence) -> Result<(), AdminError> {
        let (model, name) = (&self.by.model, bucket_name(pair));
        let own = verify_direction(model, &pair.bucket.address, &pair.partner.bucket).await?;
        let Some(route) = pair.bucket.route_to(&pair.partner.bucket).filter(|_| own.in_flight == 0) else {
            return Err(AdminError::Refused(format!("bucket '{name}' still has changes in flight: try again")));
        };
        let replicas = compare_replicas(model.replication(), &pair.bucket, route).await?;
        evidence.versions += own.versions;
        evidence.add_differences(&name, &own);
        evidence.add_differences(&name, &replicas);
        self.examine_replicas(pair, &replicas, evidence).await?;
        evidence.add_left_out(&pair.bucket, route, own.left_out);
        if own.skipped_replicas.is_none() {
            evidence.add_staying(&pair.bucket, "any replicas from other buckets (their number is unknown)");
        }
        Ok(())
    }

    /// Finds the replicas whose originals the other region has lost, cannot read, or has removed by their ids.
    /// `counted` has the removals of replicas by this region, which the other region's comparison finds too.
    async fn examine_replicas(
        &self,
        pair: &PairedBucket,
        counted: &Tally,
        evidence: &mut Evidence,
    ) -> Result<(), AdminError> {
        let (model, here, there) = (&self.by.model, &pair.bucket.address, &pair.partner.bucket);
        let name = bucket_name(pair);
        if lacks_return_rule(model, here, there).await {
            let lost = count_lost_originals(model.replication(), &pair.bucket, there, None).await?;
            evidence.add_lost_originals(&name, lost.counted);
            if let Some(unknown) = (LostOriginals { counted: 0, ..lost }).words() {
                evidence.add_staying(&pair.bucket, &unknown);
            }
            return Ok(());
        }
        let Tally { changed_latest, extra, unread_different_bodies, mut differences, .. } =
            verify_direction(model, there, here).await?;
        // Release 0.1.0 names the first of these replicas, but has no count.
        let named = differences.iter().filter(|difference| difference.kind == DifferenceKind::Extra).count();
        evidence.add_lost_originals(&name, extra.max(named as u64));
        differences.retain(|difference| difference.kind == DifferenceKind::RemovedAtSource);
        let changed_latest = changed_latest.saturating_sub(counted.changed_latest).max(differences.len() as u64);
        evidence.add_differences(
            &name,
            &Tally { changed_latest, unread_different_bodies, differences, ..Tally::default() },
        );
        Ok(())
    }

    /// Counts the blobs that the other region knows to be unreadable. A comparison of the listings cannot see them. The
    /// region does not know their buckets, so each counts as a difference.
    pub(super) async fn examine_health(&self, holdings: &Holdings, evidence: &mut Evidence) {
        let Some(pair) = holdings.pairs.first() else { return };
        let asked = unreadable_blobs_there(&self.by.model, &pair.bucket.address, &pair.partner.bucket);
        if let Some(blobs @ 1..) = asked.await {
            evidence.differing += blobs;
            evidence.named.push(format!(
                "region {} cannot read {blobs} blobs (see `cairn admin heal status` there; `cairn admin replication \
                 verify BUCKET --deep --repair` replaces the lost bodies of replicas)",
                self.region.name
            ));
        }
    }

    /// Compares the unpaired buckets of the moved accounts, and returns their routes. This runs before the freeze. Such
    /// a bucket never stops a handover, because it goes on replicating afterwards.
    pub(super) async fn examine_unpaired(
        &self,
        holdings: &Holdings,
        evidence: &mut Evidence,
    ) -> Result<Vec<UnpairedRoute>, AdminError> {
        let mut unpaired = Vec::new();
        for id in &holdings.accounts {
            let reference =
                AccountReference::parse(&id.digits).map_err(|error| AdminError::Refused(error.to_string()))?;
            let mut buckets = buckets_of(self.by, &self.by.account(Some(&reference)).await?).await?;
            buckets.retain(|bucket| holdings.pairs.iter().all(|pair| pair.bucket.address != bucket.address));
            for bucket in buckets {
                let mut routes = bucket.routes.clone();
                routes.retain(|route| route.destination.cluster == self.region.cluster);
                // `Failover::stays` names a bucket without a rule.
                evidence.leaves_data |= routes.is_empty();
                unpaired.extend(routes.into_iter().map(|route| UnpairedRoute { bucket: Arc::clone(&bucket), route }));
            }
        }
        for UnpairedRoute { bucket, route } in &unpaired {
            match verify_direction(&self.by.model, &bucket.address, &route.destination).await {
                Ok(tally) => {
                    let differing = tally.unequal + tally.changed_latest;
                    if differing > 0 {
                        evidence.add_staying(bucket, &format!("{differing} versions that differ from the copy"));
                    }
                    missing_copies(&tally).iter().for_each(|missing| evidence.add_staying(bucket, &missing.words));
                    if tally.left_out != Some(0) {
                        for kind in left_out(&route.selection).into_iter().chain(excluded_keys(bucket)) {
                            evidence.add_staying(bucket, &kind);
                        }
                    }
                    evidence.add_left_out(bucket, route, tally.left_out);
                }
                Err(error) => evidence.add_staying(bucket, &format!("an unknown number of versions ({error})")),
            }
            if bucket.sources().find(&route.destination).is_some() {
                let lost = count_lost_originals(self.by.model.replication(), bucket, &route.destination, None).await;
                if let Some(words) = lost.unwrap_or(LostOriginals { counted: 0, is_complete: false }).words() {
                    evidence.add_staying(bucket, &words);
                }
            }
        }
        Ok(unpaired)
    }

    /// Notes the changes that the unpaired buckets have not delivered at the end of the handover.
    pub(super) async fn note_undelivered(&self, unpaired: &[UnpairedRoute], evidence: &mut Evidence) {
        for UnpairedRoute { bucket, route } in unpaired {
            let what = match route_status(self.by.model.replication(), bucket, route).await {
                Ok(status) if status.state == RouteState::InStep => continue,
                Ok(status) => {
                    format!("{} undelivered changes, while its replication is '{}'", status.lag_versions, status.state)
                }
                Err(error) => format!("an unknown number of undelivered changes ({error})"),
            };
            evidence.add_staying(bucket, &what);
        }
    }
}
