//! The job `kms-services`.

use std::sync::Arc;

use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn};
use cairn_runtime::boxed;
use futures::future::join_all;

use crate::kms::KeyCatalog;
use crate::limits::{TRANSIT_CHECK_OVERDUE_AFTER, TRANSIT_CHECK_PAUSE};

/// Tests the login at each key service, and renews fixed tokens. Without this job, the token of an idle cluster would
/// expire, and the caches would hide an outage from the operator until requests fail.
pub(crate) struct ServiceCheckJob(pub(crate) Arc<KeyCatalog>);

impl ProblemSource for ServiceCheckJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for ServiceCheckJob {
    fn plan(&self) -> Plan {
        Plan {
            name: "kms-services",
            runs_on: RunsOn::OldestGateway,
            first_pause: TRANSIT_CHECK_PAUSE,
            pause: TRANSIT_CHECK_PAUSE,
            retry_pause: TRANSIT_CHECK_PAUSE,
            overdue_after: TRANSIT_CHECK_OVERDUE_AFTER,
            busy_percent: 100,
            in_doubt: InDoubt::GoesOn { why: "it only reads" },
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(!self.0.services().list().await?.is_empty())
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn run(&self, _: &Pass) -> Result<(), JobError> {
        let services = self.0.services();
        let all = services.list().await?;
        for checked in join_all(all.iter().map(|service| services.check(service))).await {
            checked?;
        }
        Ok(())
    }
}
