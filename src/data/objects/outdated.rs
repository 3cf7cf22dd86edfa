//! Finds and re-encodes blobs whose geometry or placement no longer suits the size of the cluster.
//!
//! An example: a server began with one disk and now has six. New blobs get geometry 4+2. The old blobs have a single
//! fragment each, until the background task in this file replaces them. Not every change makes blobs outdated: blobs in
//! 4+2 stay as they are when the target geometry becomes 8+4.
//!
//! The task pauses while more than a third of the disks are missing, like every task that moves data. It also pauses
//! during an unfinished restore from a backup, with one exception: in a two-node cluster, it still spreads blobs over
//! both nodes.
//!
//! # Crash
//! No progress is stored. Each pass starts with the first blob that is still outdated.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::query::{ListRuns, ListedRun, RunBlobs};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BlobPlace;
use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn};
use cairn_metadata::{MetadataError, Route};
use cairn_placement::ClusterMap;
use cairn_placement::limits::MISSING_DISKS_MAX_DIVISOR;
use cairn_runtime::boxed;
use cairn_types::{ErrorKind, GroupId, HasKind, Label, ShardId};
use futures::StreamExt;

use crate::limits::{
    REENCODE_BUSY_PERCENT, REENCODE_INTERVAL, REENCODE_OVERDUE_AFTER, REENCODES_AT_ONCE, RUNS_PER_PAGE,
};
use crate::objects::Objects;

struct ReencodeJob(Objects);

impl ProblemSource for ReencodeJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for ReencodeJob {
    fn plan(&self) -> Plan {
        Plan {
            name: "reencode",
            runs_on: RunsOn::OldestGateway,
            first_pause: REENCODE_INTERVAL,
            pause: REENCODE_INTERVAL,
            retry_pause: REENCODE_INTERVAL,
            overdue_after: REENCODE_OVERDUE_AFTER,
            busy_percent: REENCODE_BUSY_PERCENT,
            in_doubt: InDoubt::GoesOn { why: "it saves blobs that are in danger, and deletes no fragment" },
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(true)
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(vec!["stores blobs with an outdated encoding again".to_owned()])
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        self.0.reencode_outdated(pass).await
    }
}

impl Objects {
    /// Returns the job that re-encodes outdated blobs.
    pub fn reencode_job(&self) -> Arc<dyn Job> {
        Arc::new(ReencodeJob(self.clone()))
    }

    async fn reencode_outdated(&self, pass: &Pass) -> Result<(), JobError> {
        let table = self.0.placement.table(&self.0.context).await?;
        let map = table.map();
        let groups = map.groups.iter().filter(|group| map.is_outdated(group));
        let mut outdated: BTreeSet<GroupId> = groups.map(|group| group.id).collect();
        let deadline = self.0.catalog_deadline();
        if outdated.is_empty() {
            return Ok(());
        }
        // While a restore is unfinished, re-encode only the urgent groups. The old blobs are not deleted during that
        // time, so each new blob would take extra space. The restore might need that space.
        if self.metadata().has_unfinished_restore(deadline).await? {
            outdated = urgent_groups(map);
        }
        let mut failure = None;
        for shard in &self.metadata().shard_map(deadline).await?.shards {
            let counts = self.metadata().group_counts(shard.id, self.0.catalog_deadline()).await?;
            if counts.iter().any(|count| count.blobs > 0 && outdated.contains(&count.group)) {
                failure = self.reencode_shard(shard.id, &outdated, pass).await?.or(failure);
            }
        }
        failure.map_or(Ok(()), Err)
    }

    /// Re-encodes all of a shard's blobs that are in `outdated` groups. Returns the last failure of a blob.
    async fn reencode_shard(
        &self,
        shard: ShardId,
        outdated: &BTreeSet<GroupId>,
        pass: &Pass,
    ) -> Result<Option<JobError>, MetadataError> {
        let mut failure = None;
        let mut query = ListRuns { max: RUNS_PER_PAGE, ..ListRuns::default() };
        while self.may_move_data().await {
            let deadline = self.0.catalog_deadline();
            let page = self.metadata().query(Route::Shard(shard), query.clone(), deadline).await?;
            let mut blobs = Vec::new();
            for run in page.runs {
                let label = run.label.clone();
                let found = self.blobs_of(shard, run).await?;
                let found = found.into_iter().filter(|blob| outdated.contains(&blob.group));
                blobs.extend(found.map(|blob| (label.clone(), blob)));
            }
            let blobs = futures::stream::iter(blobs).map(|(label, blob)| self.reencode_gently(label, blob, pass));
            let mut outcomes = blobs.buffer_unordered(REENCODES_AT_ONCE);
            while let Some(outcome) = outcomes.next().await {
                failure = outcome.err().or(failure);
            }
            query.after = page.next;
            if query.after.is_empty() {
                break;
            }
        }
        Ok(failure)
    }

    /// Returns whether enough disks are up to move data.
    async fn may_move_data(&self) -> bool {
        let Ok(table) = self.0.placement.table(&self.0.context).await else { return false };
        let map = table.map();
        let disks = || map.disks.iter().filter(|disk| !map.is_gone(disk.id));
        let missing = disks().filter(|disk| !self.0.services.is_up(disk.id)).count();
        missing * MISSING_DISKS_MAX_DIVISOR <= disks().count()
    }

    /// Returns all blobs of a run. A long run keeps further blobs in extra rows (pages), which need one query each.
    async fn blobs_of(&self, shard: ShardId, run: ListedRun) -> Result<Vec<BlobPlace>, MetadataError> {
        let mut blobs = run.blobs;
        for page in 1..=run.pages {
            let asked = RunBlobs { label: run.label.clone(), page, ..RunBlobs::default() };
            let deadline = self.0.catalog_deadline();
            match self.metadata().query(Route::Shard(shard), asked, deadline).await {
                Ok(found) => blobs.extend(found.blobs),
                // The object was deleted meanwhile.
                Err(MetadataError::Refused(Refusal::NoSuchKey)) => return Ok(Vec::new()),
                Err(error) => return Err(error),
            }
        }
        Ok(blobs)
    }

    /// Re-encodes a blob, then pauses to leave capacity for clients. The pause is as long as the re-encoding.
    async fn reencode_gently(&self, label: Label, old: BlobPlace, pass: &Pass) -> Result<(), JobError> {
        // Check again for each blob. `reencode_shard` checks only once per page of runs, and a single run may have
        // thousands of blobs.
        if !self.may_move_data().await {
            return Ok(());
        }
        let began = self.0.context.clock.now();
        let outcome = match self.reencode(&label, &old).await {
            Ok(_) => {
                metrics::counter!("cairn_reencoded_blobs_total").increment(1);
                pass.count("blobs", 1);
                Ok(())
            }
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            Err(error) => Err(JobError::new(format!("blob {}: {}", old.blob, JobError::from(error)))),
        };
        pass.rest(began).await;
        outcome
    }
}

/// Returns the groups whose blobs must be re-encoded even during an unfinished restore. Only a two-node cluster has
/// such groups. While one of the two nodes is down, new blobs are stored only on the other node. The returning node
/// does not report ready until these blobs are spread over both nodes.
fn urgent_groups(map: &ClusterMap) -> BTreeSet<GroupId> {
    let urgent = map.groups.iter().filter(|group| map.target_of(group).needs_both_nodes() && map.could_be_safer(group));
    urgent.map(|group| group.id).collect()
}

#[cfg(test)]
mod tests {
    use cairn_placement::{FailureDomain, PlacementGroup, PlacementTarget};
    use cairn_types::Geometry;

    use super::{ClusterMap, GroupId, urgent_groups};

    #[test]
    fn only_blobs_on_one_of_two_nodes_are_reencoded_during_a_restore() {
        let geometry = Geometry::new(1, 1).unwrap();
        let mut map =
            ClusterMap { target: PlacementTarget { geometry, domain: FailureDomain::Node }, ..ClusterMap::default() };
        for (id, domain) in [(GroupId(1), FailureDomain::Node), (GroupId(2), FailureDomain::Disk)] {
            map.put_group(PlacementGroup { id, geometry, domain, ..PlacementGroup::default() });
        }
        assert_eq!(urgent_groups(&map), [GroupId(2)].into());
        map.target.geometry = Geometry::new(4, 2).unwrap();
        assert!(urgent_groups(&map).is_empty(), "re-encoding after the cluster grew would fill the disks");
    }
}
