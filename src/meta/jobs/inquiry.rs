//! Asks every job and every kind of standing rule for its problems.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cairn_runtime::{Clock, Instant, boxed};
use cairn_types::UnixMillis;

use crate::limits::{PROBLEM_BYTES_MAX, PROBLEMS_PER_SOURCE_MAX, PROBLEMS_WAIT_MAX};
use crate::{JobError, JobState, JobStatus, Problem, ProblemKind, Scope};

/// Reports the problems of a background job, or of one kind of standing rule. Every [`Job`](crate::Job) is such a
/// source, and `src/run/node/standing_rules.rs` names the source of each kind of rule.
pub trait ProblemSource: Send + Sync + 'static {
    /// Returns the present problems and notices.
    ///
    /// Any gateway calls this for each status page and each scrape, also if the work runs in another process. So read
    /// only stored state, and call no other server. An error or a late answer becomes a problem of the kind `unknown`.
    ///
    /// # Cancel safety
    /// Must be cancel-safe.
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError>;
}

/// A source with the name under which the status page mentions it.
pub struct NamedSource {
    pub name: &'static str,
    pub source: Arc<dyn ProblemSource>,
}

/// One question to a [`ProblemSource`].
pub struct Inquiry {
    pub now: UnixMillis,
    /// The answer is late after this time.
    pub deadline: Instant,
    /// The status of the job that is asked. `None` if the source is no job, and before format 2.
    pub job: Option<JobStatus>,
}

impl Inquiry {
    /// Returns whether the job that is asked has no work. It can then skip its queries.
    pub fn is_unused(&self) -> bool {
        self.job.as_ref().is_some_and(|job| job.state == JobState::Unused)
    }

    /// Returns the failed pass and the failed buckets of the job that is asked.
    pub fn job_failures(&self) -> Vec<Problem> {
        self.job_failures_except(&BTreeSet::new())
    }

    /// Like `job_failures`, without the buckets for which the job reports a more exact problem.
    pub fn job_failures_except(&self, reported: &BTreeSet<String>) -> Vec<Problem> {
        let Some(job) = &self.job else { return Vec::new() };
        let name = job.plan.name;
        let age = job.troubled_since.map_or(Duration::ZERO, |since| self.now.since(since));
        let pass = job.last_failure.iter().filter(|_| job.is_failing);
        let pass = pass.map(|failure| format!("the job {name} fails: {}", failure.message));
        let buckets = job.failed_buckets.iter().filter(|(bucket, _)| !reported.contains(*bucket));
        let buckets = buckets.map(|(bucket, reason)| format!("the job {name} fails for {bucket}: {reason}"));
        pass.chain(buckets).map(|text| Problem::lasting(ProblemKind::JobFails, age, text)).collect()
    }
}

/// Asks one source. The answer is bounded in time and in size.
pub(crate) async fn ask(clock: &Clock, source: &NamedSource, job: Option<JobStatus>, until: Instant) -> Vec<Problem> {
    let inquiry = Inquiry { now: clock.wall(), deadline: until.min(clock.now() + PROBLEMS_WAIT_MAX), job };
    let answer = clock.until(inquiry.deadline, source.source.problems(&inquiry)).await;
    let problems = match answer.unwrap_or_else(|_| Err(JobError::new("the metadata does not answer in time"))) {
        Ok(problems) => problems,
        Err(error) => [vec![unknown(source.name, &error)], inquiry.job_failures()].concat(),
    };
    bounded(source.name, problems)
}

/// The state of the nodes and shards is judged apart from the sources, so a silent source does not stop a restart.
pub(crate) fn unknown(name: &str, error: &JobError) -> Problem {
    let text = format!("the problems of {name} are unknown: {error}");
    Problem { kind: ProblemKind::Unknown, scope: Scope::Other, text }
}

/// Keeps the first problems, before any notice. Each kind that is cut gets a line with the number of the others.
fn bounded(name: &str, mut problems: Vec<Problem>) -> Vec<Problem> {
    problems.sort_by_key(|problem| (problem.scope, problem.kind));
    let rest = problems.split_off(problems.len().min(PROBLEMS_PER_SOURCE_MAX));
    for problem in &mut problems {
        problem.text.truncate(problem.text.floor_char_boundary(PROBLEM_BYTES_MAX));
    }
    for alike in rest.chunk_by(|one, other| (one.scope, one.kind) == (other.scope, other.kind)) {
        let Problem { kind, scope, .. } = alike[0];
        let text = format!("{name}: {} more of the kind {} are not listed", alike.len(), kind.label());
        problems.push(Problem { kind, scope, text });
    }
    problems
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cairn_runtime::{boxed, sim};

    use super::{Inquiry, JobError, NamedSource, Problem, ProblemKind, ProblemSource, Scope, ask};
    use crate::limits::{PROBLEM_BYTES_MAX, PROBLEMS_PER_SOURCE_MAX, ROOT_WAIT_MAX};

    /// Gives its answer, or never answers.
    struct Source(Option<Result<Vec<Problem>, JobError>>);

    impl ProblemSource for Source {
        #[boxed]
        async fn problems(&self, _: &Inquiry) -> Result<Vec<Problem>, JobError> {
            match self.0.clone() {
                Some(answer) => answer,
                None => std::future::pending().await,
            }
        }
    }

    fn named(source: Source) -> NamedSource {
        NamedSource { name: "tiers", source: Arc::new(source) }
    }

    #[test]
    fn a_source_that_fails_or_hangs_is_a_problem() {
        sim::run(1, |context| async move {
            for source in [Source(None), Source(Some(Err(JobError::new("broken"))))] {
                let found = ask(&context.clock, &named(source), None, context.clock.now() + ROOT_WAIT_MAX).await;
                assert_eq!((found.len(), found[0].kind, found[0].scope), (1, ProblemKind::Unknown, Scope::Other));
            }
        });
    }

    #[test]
    fn a_flood_of_notices_is_cut_and_hides_no_problem() {
        sim::run(1, |context| async move {
            let mut answer = vec![Problem::notice(ProblemKind::JobFails, "€".repeat(5_000)); 100];
            answer.push(Problem::new(ProblemKind::TierLostObject, "lost"));
            let found =
                ask(&context.clock, &named(Source(Some(Ok(answer)))), None, context.clock.now() + ROOT_WAIT_MAX).await;
            assert_eq!((found.len(), found[0].text.as_str()), (PROBLEMS_PER_SOURCE_MAX + 1, "lost"));
            assert!(found.iter().all(|problem| problem.text.len() <= PROBLEM_BYTES_MAX));
            assert_eq!(found[PROBLEMS_PER_SOURCE_MAX].text, "tiers: 81 more of the kind job_fails are not listed");
        });
    }
}
