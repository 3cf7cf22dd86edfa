//! Reports the problems of replication rules and backup rules.

use cairn_jobs::{Inquiry, JobError, Problem, ProblemSource};
use cairn_runtime::boxed;

use crate::Replication;

pub struct ReplicationProblems(pub Replication);

impl ProblemSource for ReplicationProblems {
    #[boxed]
    async fn problems(&self, _: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(Vec::new())
    }
}
