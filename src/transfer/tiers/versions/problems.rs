//! Tells the status page of lost objects, and of tiers that do not answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cairn_jobs::{Inquiry, JobError, Problem, ProblemKind};
use cairn_runtime::gauges;
use futures::future::try_join_all;
use parking_lot::Mutex;

use super::job::{Chore, TierChore};
use super::mover::Mover;
use super::rows::usage;

/// Finds the problems of all tiers. The gauge shows the counts of the last inquiry, and each scrape makes one.
pub(super) struct TierProblems {
    lost: Arc<Mutex<BTreeMap<String, u64>>>,
}

/// The meaning of a failure in the job's report. Release 0.2.0 stores only a text, so the text has to tell.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Meaning {
    /// The report is the only memory of a loss.
    Loss,
    /// The marks in the shards tell of this loss, and they also know when it has ended.
    MarkedLoss,
    Outage,
    Other,
}

impl TierProblems {
    pub(super) fn new() -> Self {
        let lost = Arc::<Mutex<BTreeMap<String, u64>>>::default();
        gauges::register(&lost, |lost, samples| {
            for (tier, count) in &*lost.lock() {
                samples.add("cairn_tier_lost_versions", &[("tier", tier)], *count);
            }
        });
        Self { lost }
    }

    pub(super) async fn find(&self, mover: &Mover, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        let tiers: Vec<_> = mover.store.all().await?.iter().map(|tier| tier.row().name.clone()).collect();
        let counts: Vec<_> = tiers.iter().map(|tier| usage(mover.metadata(), tier, inquiry.deadline)).collect();
        let counts = try_join_all(counts).await?;
        let lost: BTreeMap<_, _> = tiers.iter().cloned().zip(counts.iter().map(|counts| counts.lost)).collect();
        let mut problems: Vec<_> = lost.iter().filter_map(|(tier, count)| of_marks(tier, *count)).collect();
        *self.lost.lock() = lost;
        let has_marks = tiers.is_empty() || mover.marks().are_stored().await?;
        problems.extend(of_report(inquiry, &tiers, has_marks));
        Ok(problems)
    }
}

fn of_marks(tier: &str, count: u64) -> Option<Problem> {
    let text = format!(
        "tier '{tier}' has lost the objects of {count} versions: `cairn admin tier check {tier}` lists their keys. \
         Put the objects back and repeat the check, or delete the versions"
    );
    (count > 0).then(|| Problem::new(ProblemKind::TierLostObject, text))
}

/// Judges the failures that the job has reported.
fn of_report(inquiry: &Inquiry, tiers: &[String], has_marks: bool) -> Vec<Problem> {
    let Some(job) = &inquiry.job else { return Vec::new() };
    let age = job.troubled_since.map(|since| inquiry.now.since(since)).unwrap_or_default();
    let mut problems = Vec::new();
    let mut judged = BTreeSet::new();
    for chore in tiers.iter().flat_map(|tier| TierChore::all_of(tier)) {
        let title = chore.title();
        let Some(message) = job.failed_buckets.get(&title) else { continue };
        let tier = &chore.tier;
        match meaning(chore.chore, message, has_marks) {
            Meaning::Loss => {
                let text = format!("{title}: {message}. `cairn admin tier check {tier} --read` lists the lost keys");
                problems.push(Problem::new(ProblemKind::TierLostObject, text));
            }
            Meaning::Outage => {
                let text = format!("{message}. `cairn admin tier check {tier}` tries it again");
                problems.push(Problem::lasting(ProblemKind::TierUnavailable, age, text));
            }
            Meaning::MarkedLoss => {}
            Meaning::Other => continue,
        }
        judged.insert(title);
    }
    problems.extend(inquiry.job_failures_except(&judged));
    problems
}

/// Returns whether a chore's failure tells of a loss that no mark records.
pub(super) fn is_unmarked_loss(chore: Chore, failure: &JobError, has_marks: bool) -> bool {
    meaning(chore, &failure.to_string(), has_marks) == Meaning::Loss
}

fn meaning(chore: Chore, message: &str, has_marks: bool) -> Meaning {
    let names_a_lost_object = message.contains("' lacks the object ") || message.contains("' is changed or cut short");
    match chore {
        Chore::Reach => Meaning::Outage,
        Chore::Audit if message.starts_with("the tier has lost ") => Meaning::Loss,
        Chore::Audit if message.starts_with("the objects of ") => Meaning::MarkedLoss,
        Chore::Restore | Chore::ExpireCopies | Chore::Recall if names_a_lost_object && !has_marks => Meaning::Loss,
        // The comparison and the garbage also meet damaged objects that no version needs.
        Chore::Restore
        | Chore::ExpireCopies
        | Chore::Recall
        | Chore::Audit
        | Chore::Garbage
        | Chore::Scrub
        | Chore::Review => Meaning::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::{Chore, Meaning, meaning};
    use crate::{MoveError, TierError};

    #[test]
    fn only_the_texts_of_losses_count_as_losses() {
        let first = || "photos/cat".to_owned();
        let of_audit = |error: MoveError| meaning(Chore::Audit, &error.to_string(), true);
        assert_eq!(of_audit(MoveError::Lost { count: 2, first: first() }), Meaning::Loss);
        assert_eq!(of_audit(MoveError::LostAndMarked { count: 2, first: first() }), Meaning::MarkedLoss);
        let missing = TierError::Missing { tier: "cold".into(), object: "a".into() }.to_string();
        let damaged = TierError::Damaged { tier: "cold".into(), object: "a".into() }.to_string();
        for message in [missing, damaged] {
            assert_eq!(meaning(Chore::Restore, &message, false), Meaning::Loss);
            assert_eq!(meaning(Chore::Restore, &message, true), Meaning::Other);
            assert_eq!(meaning(Chore::Audit, &message, false), Meaning::Other);
        }
        let down = TierError::Unavailable { tier: "cold".into(), reason: "refused".into() }.to_string();
        assert_eq!(meaning(Chore::Recall, &down, false), Meaning::Other);
        assert_eq!(meaning(Chore::Reach, &down, false), Meaning::Outage);
    }
}
