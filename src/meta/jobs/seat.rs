//! Decides whether a process is a worker of a job.

use cairn_catalog::command::ReportJob;
use cairn_catalog::rows::JobReportRow;
use cairn_metadata::{MetadataError, WriterSession};
use cairn_types::NodeId;

use crate::{Assignment, Plan, RunsOn, deadline};

/// The role in which a process runs jobs.
#[derive(Clone)]
pub enum Seat {
    Gateway(WriterSession),
    StorageNode(NodeId),
    /// A replicator during one epoch of the roster.
    Replicator(WriterSession, Assignment),
}

impl Seat {
    /// Returns whether this process can ever be a worker of such a job.
    pub(crate) fn takes(&self, runs_on: RunsOn) -> bool {
        match runs_on {
            RunsOn::OldestGateway => matches!(self, Self::Gateway(_)),
            RunsOn::EachStorageNode => matches!(self, Self::StorageNode(_)),
            RunsOn::Coordinator => self.assignment().is_some_and(Assignment::is_coordinator),
            RunsOn::EachReplicator => self.assignment().is_some(),
        }
    }

    /// Returns whether this process has to run the jobs that it takes now.
    pub(crate) async fn is_chosen(&self) -> Result<bool, MetadataError> {
        match self {
            Self::Gateway(session) => session.is_oldest(deadline(session.client())).await,
            Self::StorageNode(_) | Self::Replicator(..) => Ok(true),
        }
    }

    pub(crate) fn assignment(&self) -> Option<Assignment> {
        if let Self::Replicator(_, assignment) = self { Some(*assignment) } else { None }
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.assignment().map_or(0, |assignment| assignment.epoch)
    }

    pub(crate) fn session(&self) -> Option<&WriterSession> {
        match self {
            Self::Gateway(session) | Self::Replicator(session, _) => Some(session),
            Self::StorageNode(_) => None,
        }
    }

    /// Returns the command that stores `report` in this worker's row.
    pub(crate) fn report_command(&self, plan: &Plan, report: JobReportRow) -> ReportJob {
        let (worker, workers) = match (self, plan.runs_on) {
            (Self::StorageNode(node), _) => (node.0, 0),
            (Self::Replicator(_, own), RunsOn::EachReplicator) => (own.place as u64, own.members as u32),
            _ => (0, 1),
        };
        let overdue_millis = u64::try_from(plan.overdue_after.as_millis()).unwrap_or(u64::MAX);
        let report = JobReportRow { workers, overdue_millis, ..report };
        ReportJob { job: plan.name.to_owned(), worker, epoch: self.epoch(), report, ..ReportJob::default() }
    }
}
