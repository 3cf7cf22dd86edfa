//! A member's periodic work: calls every linked region, and stores the member's report for the status.
//!
//! A *member* is a replicator on the roster, the list of running replicators. The first member is the *coordinator*.
//! The coordinator tells each region which *backlog* it can expect: the changes that are still to be sent to that
//! region. A cluster's *recovery mark* is a number that changes whenever its metadata is recovered or restored.

use std::sync::Arc;

use cairn_catalog::command::VersionCheck;
use cairn_metadata::MetadataError;
use cairn_types::record::Record;
use cairn_types::{ClusterId, ShardId};

use super::{Job, Member};
use crate::announcement::BacklogSearch;
use crate::limits::{ANNOUNCE_PAUSE, ANNOUNCE_WAIT_MAX};
use crate::link::LinkError;
use crate::regions::Region;
use crate::replicator::jobs::Next;
use crate::replicator::meter::Backlogs;
use crate::reports::{RegionMark, RegionProblem, Report, report_name};
use crate::site::SiteError;

/// Runs the periodic work of a member. Never returns.
pub(super) async fn run_rounds(member: Arc<Member>, shown: Arc<Backlogs>) {
    let mut rounds =
        Rounds { member, shown, search: BacklogSearch::default(), shards: Vec::new(), own_mark: None, stored: None };
    loop {
        // Ignore errors: other tasks already log that a shard does not answer.
        let _ = rounds.run().await;
        rounds.member.clock().sleep_about(ANNOUNCE_PAUSE).await;
    }
}

struct Rounds {
    member: Arc<Member>,
    shown: Arc<Backlogs>,
    search: BacklogSearch,
    /// The shards that this member polls for work.
    shards: Vec<ShardId>,
    /// This cluster's recovery mark.
    own_mark: Option<u64>,
    /// The report that was stored last.
    stored: Option<Report>,
}

impl Rounds {
    async fn run(&mut self) -> Result<(), MetadataError> {
        let member = Arc::clone(&self.member);
        for shard in member.metadata().data_shards(member.deadline()).await? {
            if !self.shards.contains(&shard) {
                self.shards.push(shard);
                member.wake(Job::News(shard));
            }
        }
        let regions = member.replication.regions.all().await?;
        regions.iter().for_each(|region| member.peer(region.cluster).follow(region, member.assignment));
        self.store_report(&regions).await?;
        if member.assignment.is_coordinator() {
            let found = self.search.run(&member.replication).await?;
            for region in &regions {
                member.peer(region.cluster).state.lock().backlog = Some(found.announcement(region.cluster));
            }
            self.shown.set(&found, member.replication.cluster, &regions, member.clock().wall());
        }
        // Each region is called in a job of its own, so that a region that hangs does not delay the others.
        regions.iter().for_each(|region| member.wake(Job::Announce(region.cluster)));
        let mark = member.metadata().recovery_mark(member.deadline()).await?;
        if self.own_mark.replace(mark).is_some_and(|before| before != mark) {
            member.wake(Job::DueSearch);
        }
        Ok(())
    }

    async fn store_report(&mut self, regions: &[Arc<Region>]) -> Result<(), MetadataError> {
        let member = &self.member;
        let problem_of = |region: &Arc<Region>| {
            let problem = member.peer(region.cluster).state.lock().problem.clone()?;
            Some(RegionProblem { cluster: region.cluster, problem, ..RegionProblem::default() })
        };
        let mark_of = |region: &Arc<Region>| {
            let mark = member.peer(region.cluster).recovery_mark().filter(|mark| *mark != 0)?;
            Some(RegionMark { cluster: region.cluster, mark, ..RegionMark::default() })
        };
        let report = Report {
            marks: regions.iter().filter_map(mark_of).collect(),
            epoch: member.assignment.epoch,
            routes: member.meter.take_rates(),
            regions: regions.iter().filter_map(problem_of).collect(),
            ..Report::default()
        };
        if self.stored.as_ref() != Some(&report) {
            let (name, check) = (report_name(member.assignment.place), VersionCheck::Any);
            member.replication.session().put_region_document(&name, check, report.encode(), member.deadline()).await?;
            // The reader of a new rule gets its recovery marks from the stored reports. So a reader that was added
            // before this report may have an outdated mark, and then needs a comparison.
            if !report.marks.is_empty() && self.stored.as_ref().is_none_or(|stored| stored.marks != report.marks) {
                member.wake(Job::DueSearch);
            }
            self.stored = Some(report);
        }
        Ok(())
    }
}

/// Checks the stamps of a link, and learns the region's recovery mark. The coordinator also announces the backlog,
/// unless the cluster is in doubt.
pub(super) async fn announce(member: &Arc<Member>, cluster: ClusterId) -> Next {
    let (peer, site) = (member.peer(cluster), member.replication.sites.of(cluster));
    let backlog = peer.state.lock().backlog.clone();
    let call = async {
        match (member.replication.sites.watch(cluster).await, backlog) {
            (Err(error @ SiteError::Link(_)), _) => Err(error),
            (Ok(()), Some(backlog)) => backlog.send(&member.replication, cluster).await,
            (Ok(()) | Err(_), _) => site.recovery_mark().await,
        }
    };
    let answer =
        member.clock().within(ANNOUNCE_WAIT_MAX, call).await.unwrap_or_else(|_| Err(LinkError::TimedOut.into()));
    let (region, mut state) = (peer.name(), peer.state.lock());
    match answer {
        Ok(mark) => {
            if state.problem.take().is_some() {
                tracing::info!(region, "the region answers again");
            }
            if state.recovery_mark.replace(mark) != Some(mark) {
                member.wake(Job::DueSearch);
            }
        }
        Err(error) => {
            if state.problem.replace(error.to_string()).is_none() {
                tracing::warn!(region, %error, "the region does not answer; replication goes on when it does");
            }
        }
    }
    Next::Done
}
