//! Moves a pass from stage to stage. Only the leader does so, and only when no range has work left.

use bytes::Bytes;
use cairn_imports::progress::{PassKind, PassState, Stage};
use cairn_runtime::boxed;
use cairn_sources::OpenSource;
use cairn_types::record::Record;

use super::Halt;
use super::worker::{MigrationView, Next, unreadable};
use crate::progress::{Progress, new_pass};
use crate::settings;
use crate::verify::{Occasion, Tally};

/// The work with which a stage ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum StageEnd {
    BeginPass,
    CopySettings,
    EndCopying,
    EndRemoving,
    Conclude,
}

/// The step after a comparison has walked all keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum AfterComparison {
    /// List both sides once more.
    Confirm,
    GiveVerdict,
}

/// The effect of a verdict on the migration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum AfterVerdict {
    Detach,
    GoOn,
}

impl MigrationView {
    /// Moves the pass to its next stage.
    #[boxed]
    pub(super) async fn advance(&self, source: &OpenSource, progress: &Progress) -> Result<Next, Halt> {
        let model = &self.crew.model;
        let clock = self.crew.clock();
        let pass = &progress.control.pass;
        let Some(end) = stage_end(pass.stage) else { return Ok(Next::Now) };
        match end {
            StageEnd::BeginPass => {
                let next = new_pass(model, PassKind::Copy, Bytes::new());
                self.change_in(pass, &|progress| progress.begin(next.clone())).await?
            }
            StageEnd::CopySettings => {
                let read = self.read_settings().await?;
                settings::copy(model, &self.attached.bucket, &self.attached.migration, &read).await?;
                self.change_in(pass, &|progress| progress.enter(Stage::Copying, clock.wall())).await?
            }
            StageEnd::EndCopying => {
                let can_hide = self.importer(source).await?.can_hide().await?;
                self.change_in(pass, &|progress| progress.end_copying(clock.wall(), can_hide)).await?
            }
            StageEnd::EndRemoving => self.change_in(pass, &|progress| progress.end_removing(clock.wall())).await?,
            StageEnd::Conclude => self.conclude(source, progress).await?,
        };
        Ok(Next::AfterReload)
    }

    /// Writes the summary of a comparison, and decides whether the source is detached.
    async fn conclude(&self, source: &OpenSource, progress: &Progress) -> Result<Progress, Halt> {
        let clock = self.crew.clock();
        let pass = &progress.control.pass;
        let mut tally = Tally::default();
        let mut files = Vec::new();
        for (part, state) in (1..=u8::MAX).zip(&progress.ranges) {
            tally.add(&Tally::decode(state.tally.clone()).map_err(unreadable)?);
            files.push((part, state.files));
        }
        if after_comparison(pass, !tally.findings.is_empty()) == AfterComparison::Confirm {
            return self.change_in(pass, &|progress| progress.enter(Stage::Confirming, clock.wall())).await;
        }
        let occasion = Occasion { first_count: progress.control.first_count, is_finishing: pass.is_finishing() };
        let verifier = self.verifier(self.importer(source).await?, pass)?.on(occasion);
        let summary = self.unless_outdated(verifier.conclude(&tally, &files)).await?;
        let may_detach = after_verdict(pass.kind, summary.may_finish()) == AfterVerdict::Detach;
        let decide = |progress: &mut Progress| progress.end_proof(summary.clone(), may_detach, clock.wall());
        self.change_in(pass, &decide).await
    }
}

/// Returns `None` for the stage that ends with the migration itself.
fn stage_end(stage: Stage) -> Option<StageEnd> {
    match stage {
        Stage::Idle => Some(StageEnd::BeginPass),
        Stage::Preparing => Some(StageEnd::CopySettings),
        Stage::Copying => Some(StageEnd::EndCopying),
        Stage::Removing => Some(StageEnd::EndRemoving),
        Stage::Verifying | Stage::Confirming => Some(StageEnd::Conclude),
        Stage::Detaching => None,
    }
}

fn after_comparison(pass: &PassState, has_findings: bool) -> AfterComparison {
    // A comparison can last for hours, and a forgotten client may have written behind its cursors.
    if pass.stage == Stage::Verifying && pass.is_finishing() && !has_findings {
        AfterComparison::Confirm
    } else {
        AfterComparison::GiveVerdict
    }
}

fn after_verdict(kind: PassKind, is_equal: bool) -> AfterVerdict {
    match kind {
        PassKind::ForcedFinish => AfterVerdict::Detach,
        PassKind::Finish if is_equal => AfterVerdict::Detach,
        PassKind::Finish | PassKind::Verify | PassKind::Copy => AfterVerdict::GoOn,
    }
}

#[cfg(test)]
mod tests {
    use cairn_imports::progress::{PassKind, PassState, Stage};

    use super::{AfterComparison, AfterVerdict, StageEnd, after_comparison, after_verdict, stage_end};

    #[test]
    fn each_stage_ends_with_its_own_work() {
        assert_eq!(stage_end(Stage::Idle), Some(StageEnd::BeginPass));
        assert_eq!(stage_end(Stage::Preparing), Some(StageEnd::CopySettings));
        assert_eq!(stage_end(Stage::Copying), Some(StageEnd::EndCopying));
        assert_eq!(stage_end(Stage::Removing), Some(StageEnd::EndRemoving));
        assert_eq!(stage_end(Stage::Verifying), Some(StageEnd::Conclude));
        assert_eq!(stage_end(Stage::Confirming), Some(StageEnd::Conclude));
        assert_eq!(stage_end(Stage::Detaching), None);
    }

    #[test]
    fn only_a_last_pass_without_findings_lists_both_sides_once_more() {
        let after = |kind, stage, has_findings| {
            after_comparison(&PassState { kind, stage, ..PassState::default() }, has_findings)
        };
        assert_eq!(after(PassKind::Finish, Stage::Verifying, false), AfterComparison::Confirm);
        assert_eq!(after(PassKind::Finish, Stage::Verifying, true), AfterComparison::GiveVerdict);
        assert_eq!(after(PassKind::Finish, Stage::Confirming, false), AfterComparison::GiveVerdict);
        assert_eq!(after(PassKind::Verify, Stage::Verifying, false), AfterComparison::GiveVerdict);
    }

    #[test]
    fn the_source_is_detached_only_by_a_finish_that_is_equal_or_forced() {
        assert_eq!(after_verdict(PassKind::Finish, true), AfterVerdict::Detach);
        assert_eq!(after_verdict(PassKind::ForcedFinish, false), AfterVerdict::Detach);
        assert_eq!(after_verdict(PassKind::Finish, false), AfterVerdict::GoOn);
        assert_eq!(after_verdict(PassKind::Verify, true), AfterVerdict::GoOn);
    }
}
