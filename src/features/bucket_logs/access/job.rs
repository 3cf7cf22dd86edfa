//! The job `log-targets`: names the buckets whose logs cannot be delivered. Each gateway has its own lines, so one
//! gateway asks the targets on behalf of all.

use cairn_jobs::{InDoubt, Inquiry, Job, JobError, Pass, Plan, Problem, ProblemSource, RunsOn, buckets_with_logs};
use cairn_runtime::boxed;
use cairn_s3::logging::DOCUMENT;

use crate::BucketLogs;
use crate::limits::{CHECK_PAUSE, OVERDUE_AFTER};
use crate::logs::label;
use crate::target::Target;

pub(crate) struct TargetCheckJob(pub(crate) BucketLogs);

impl ProblemSource for TargetCheckJob {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        Ok(inquiry.job_failures())
    }
}

impl Job for TargetCheckJob {
    fn plan(&self) -> Plan {
        let pause = self.0.model().settings().bucket_log_interval.min(CHECK_PAUSE);
        Plan {
            name: "log-targets",
            runs_on: RunsOn::OldestGateway,
            first_pause: pause,
            pause,
            retry_pause: pause,
            overdue_after: OVERDUE_AFTER,
            busy_percent: 20,
            in_doubt: InDoubt::GoesOn { why: "it only reads" },
        }
    }

    #[boxed]
    async fn has_work(&self) -> Result<bool, JobError> {
        Ok(!buckets_with_logs(self.0.model().metadata()).await?.is_empty())
    }

    #[boxed]
    async fn next_steps(&self) -> Result<Vec<String>, JobError> {
        Ok(Vec::new())
    }

    #[boxed]
    async fn run(&self, pass: &Pass) -> Result<(), JobError> {
        let logs = &self.0;
        let buckets = buckets_with_logs(logs.model().metadata()).await?;
        let mut refusals = std::mem::take(&mut *logs.waiting().refusals.lock());
        for scope in buckets {
            let began = logs.clock().now();
            let Some(source) = logs.load(scope.bucket).await? else { continue };
            if logs.model().is_paused(&source.access.owner).await {
                continue;
            }
            let problem = match source.logging() {
                Some(logging) => {
                    let checked = Target { logs, source: &source, configuration: &logging.configuration }.check().await;
                    checked.err().map(|error| error.to_string()).or_else(|| refusals.remove(&source.id))
                }
                None => source.document(DOCUMENT).map(|_| "Logging cannot be read. Set it again.".to_owned()),
            };
            if let Some(problem) = problem {
                pass.fail_bucket(&label(&source), &problem);
            }
            pass.count("targets checked", 1);
            pass.rest(began).await;
        }
        Ok(())
    }
}
