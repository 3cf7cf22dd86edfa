//! The trait that every background job implements.

use std::error::Error;
use std::fmt::{self, Display};
use std::time::Duration;

use cairn_runtime::boxed;

use crate::{Pass, ProblemSource};

/// Background work. Creating a job must start nothing: gateways create every job in order to list it.
pub trait Job: ProblemSource {
    fn plan(&self) -> Plan;

    /// Returns whether the cluster needs the job. Only then can the job be overdue, and only then does a replicator
    /// join the roster for it. A replicator asks again whenever the root shard has changed, so the call must be cheap.
    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError>;

    /// Describes the work that the job takes up once a restore is finished, for the operator who finishes it. Each text
    /// begins with a verb. The rules of single buckets are left out, because each bucket describes its own.
    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError>;

    /// Runs one pass.
    ///
    /// # Cancel safety
    /// Must be cancel-safe. The future is dropped at a pause, at a change of the roster, and at shutdown.
    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError>;
}

/// Says where, when and how fast a job runs.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// The name in commands, metrics and rows. It never changes.
    pub name: &'static str,
    pub runs_on: RunsOn,
    /// Time from the start of a worker to its first pass.
    pub first_pause: Duration,
    /// Time from the end of a successful pass to the next pass.
    pub pause: Duration,
    /// Time from the end of a failed pass to the next pass.
    pub retry_pause: Duration,
    /// Time without success or progress after which the job is overdue.
    pub overdue_after: Duration,
    /// The share of the time in which the job works if it calls [`Pass::rest`], from 1 to 100.
    pub busy_percent: u32,
    pub in_doubt: InDoubt,
}

/// Says what a job does while a restore or a recovery is unfinished.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InDoubt {
    /// No pass begins.
    Waits,
    /// Passes go on. A step that deletes data, or changes anything outside the cluster, still needs a permit.
    GoesOn {
        /// The reason why this is safe, and useful.
        why: &'static str,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RunsOn {
    /// The gateway with the oldest session.
    OldestGateway,
    EachStorageNode,
    /// The first replicator of the roster.
    Coordinator,
    /// All replicators, each for the buckets that it [owns](Pass::owns).
    EachReplicator,
}

impl RunsOn {
    pub fn is_replicator(self) -> bool {
        matches!(self, Self::Coordinator | Self::EachReplicator)
    }
}

/// The reason why a pass failed, as the operator reads it. `?` converts any error, with its chain of causes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct JobError(String);

impl JobError {
    pub fn new(message: impl Display) -> Self {
        Self(message.to_string())
    }

    fn with_causes(error: &dyn Error) -> Self {
        let chain = std::iter::successors(Some(error), |&error| error.source());
        Self(chain.map(ToString::to_string).collect::<Vec<_>>().join(": "))
    }
}

impl<E: Error> From<E> for JobError {
    fn from(error: E) -> Self {
        Self::with_causes(&error)
    }
}

impl Display for JobError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
