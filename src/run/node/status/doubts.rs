//! Reports the doubts for which background work waits. The status page itself reports an unfinished restore.

use cairn_jobs::{Inquiry, JobError, Problem, ProblemKind, ProblemSource};
use cairn_metadata::{Doubt, Doubts, MetadataClient, Partner};
use cairn_runtime::boxed;

pub(crate) struct DoubtProblems(pub(crate) MetadataClient);

impl ProblemSource for DoubtProblems {
    #[boxed]
    async fn problems(&self, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
        // Leave time to report the other doubts if a shard is silent.
        let now = self.0.context().clock.now();
        let halfway = now + inquiry.deadline.saturating_duration_since(now) / 2;
        let (doubts, clock) = futures::join!(self.0.doubts(inquiry.deadline), self.0.clock_doubt(halfway));
        let mut problems = of_partners(&doubts?);
        // The status page names a silent shard anyway.
        problems.extend(clock.ok().flatten().map(|doubt| Problem::new(ProblemKind::ClockJumped, doubt.to_string())));
        Ok(problems)
    }
}

fn of_partners(doubts: &Doubts) -> Vec<Problem> {
    // A rehearsal changes no partner, so a contest does not matter there.
    if doubts.is_rehearsal {
        return vec![Problem::new(ProblemKind::Rehearsal, Doubt::Rehearsal.to_string())];
    }
    let texts = doubts.contests.iter().map(|contest| {
        let doubt = Doubt::Contested(Partner::of(contest));
        format!("{doubt}. All changes there wait since {}. Evidence: {}", contest.since, contest.evidence)
    });
    texts.map(|text| Problem::new(ProblemKind::Contested, text)).collect()
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::{Contest, PartnerKind};

    use super::{Doubts, of_partners};

    #[test]
    fn a_contest_is_a_problem_that_names_its_command() {
        let contest = Contest { kind: PartnerKind::Tier, name: "cold".into(), ..Contest::default() };
        let problems = of_partners(&Doubts { contests: vec![contest], ..Doubts::default() });
        assert!(!problems[0].is_notice() && problems[0].text.contains("`cairn admin tier reclaim cold`"));
    }
}
