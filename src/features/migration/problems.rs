//! Tells the status page of migrations that wait for the operator, or keep failing. A write-back is a replication rule,
//! so `cairn-replication` reports its problems.

use std::collections::BTreeSet;
use std::time::Duration;

use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::SOURCE_DOCUMENT;
use cairn_jobs::{Inquiry, JobError, Problem, ProblemKind, buckets_with_document};
use cairn_metadata::MetadataError;
use cairn_model::Model;
use cairn_model::buckets::QualifiedName;
use cairn_runtime::boxed;
use cairn_types::{BucketId, UnixMillis};
use futures::future::try_join_all;

use crate::buckets::{find, load};
use crate::limits::EXAMINED_MIGRATIONS_MAX;
use crate::phases::Attached;
use crate::progress::Progress;

#[boxed]
pub(crate) async fn problems(model: &Model, inquiry: &Inquiry) -> Result<Vec<Problem>, JobError> {
    let scopes = buckets_with_document(model.metadata(), SOURCE_DOCUMENT).await?;
    let mut buckets: BTreeSet<_> = scopes.iter().take(EXAMINED_MIGRATIONS_MAX).map(|scope| scope.bucket).collect();
    let job = inquiry.job.as_ref();
    let failed: BTreeSet<_> = job.iter().flat_map(|job| job.failed_buckets.keys().cloned()).collect();
    for name in &failed {
        if let Some(name) = QualifiedName::parse(name) {
            buckets.extend(find(model, &name).await?.map(|bucket| bucket.id));
        }
    }
    let age = job.and_then(|job| job.troubled_since).map(|since| inquiry.now.since(since)).unwrap_or_default();
    let reads: Vec<_> = buckets.into_iter().map(|bucket| of_bucket(model, bucket, age)).collect();
    let mut problems: Vec<_> = try_join_all(reads).await?.into_iter().flatten().collect();
    problems.extend(inquiry.job_failures_except(&failed));
    Ok(problems)
}

#[boxed]
async fn of_bucket(model: &Model, bucket: BucketId, age: Duration) -> Result<Option<Problem>, MetadataError> {
    let found = match load(model, bucket).await {
        Err(MetadataError::Refused(Refusal::NoSuchBucket)) => None,
        found => Attached::of(model, found?),
    };
    let Some(attached) = found else { return Ok(None) };
    if let Some(reason) = attached.suspension() {
        let text = format!("the migration into {} is suspended: {reason}", attached.name());
        return Ok(Some(Problem::new(ProblemKind::MigrationHeld, text)));
    }
    if attached.is_disabled().await {
        return Ok(None);
    }
    let progress = attached.ledger().read().await?;
    let name = attached.name();
    Ok(judge(&progress, &name, age).or_else(|| of_set_aside(&progress, &name, model.context().clock.wall())))
}

/// Reports the keys that the last complete pass could not copy. They have no date, and may have failed since the
/// migration began.
fn of_set_aside(progress: &Progress, bucket: &str, now: UnixMillis) -> Option<Problem> {
    let keys = progress.control.findings.set_aside;
    let text =
        format!("the migration into {bucket} could not copy {keys} keys: `cairn migrate status {bucket}` says why");
    (keys > 0).then(|| Problem::lasting(ProblemKind::MigrationFailing, now.since(progress.control.started), text))
}

/// `age` is the time for which the job has had failed buckets.
fn judge(progress: &Progress, bucket: &str, age: Duration) -> Option<Problem> {
    let trouble = progress.trouble(bucket)?;
    let text = |verb| format!("the migration into {bucket} {verb}: {trouble}. See `cairn migrate status {bucket}`");
    Some(if progress.control.stopped.is_some() {
        Problem::new(ProblemKind::MigrationHeld, text("is stopped"))
    } else if progress.control.held_removals > 0 {
        Problem::new(ProblemKind::MigrationHeld, text("is held"))
    } else {
        Problem::lasting(ProblemKind::MigrationFailing, age, text("fails"))
    })
}

#[cfg(test)]
mod tests {
    use super::{Duration, ProblemKind, Progress, UnixMillis, judge, of_set_aside};

    #[test]
    fn keys_that_were_set_aside_are_a_problem_after_the_first_hour() {
        let is_notice = |progress: &Progress, minutes: u64| {
            of_set_aside(progress, "photos", UnixMillis(minutes * 60_000)).map(|found| found.is_notice())
        };
        let mut progress = Progress::default();
        assert_eq!(is_notice(&progress, 60), None);
        progress.control.findings.set_aside = 3;
        assert_eq!([is_notice(&progress, 59), is_notice(&progress, 60)], [Some(true), Some(false)]);
    }

    #[test]
    fn a_failure_waits_for_its_alert_and_a_stop_or_a_hold_does_not() {
        let verdict =
            |progress: &Progress, age| judge(progress, "photos", age).map(|found| (found.kind, found.is_notice()));
        let mut progress = Progress::default();
        let patience = ProblemKind::MigrationFailing.patience();
        assert_eq!(verdict(&progress, patience), None);
        progress.control.problem = Some((Default::default(), "the source is down".into()));
        assert_eq!(verdict(&progress, patience / 2), Some((ProblemKind::MigrationFailing, true)));
        assert_eq!(verdict(&progress, patience), Some((ProblemKind::MigrationFailing, false)));
        progress.control.held_removals = 101;
        assert_eq!(verdict(&progress, Duration::ZERO), Some((ProblemKind::MigrationHeld, false)));
        progress.control.held_removals = 0;
        progress.control.stopped = Some("the listing is not sorted".into());
        assert_eq!(verdict(&progress, Duration::ZERO), Some((ProblemKind::MigrationHeld, false)));
    }
}
