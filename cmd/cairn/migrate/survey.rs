//! Looks at each bucket of a remote before a start, and shows the result as one plan.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use cairn_migration::admin::{
    ListSourceBuckets, MigrationLine, MigrationState, PreviewStart, Selection, ShowMigrations, Standing, StartMigration,
};
use cairn_migration::plan::{BucketPlan, PlanMigration};
use cairn_migration::settings::Effect;
use cairn_text::output::{OutputFormat, printable, table};
use serde::Serialize;
use serde_json::json;

use super::batch::{Failure, Remarks, conclude, each};
use super::status::rounded;
use super::{is_restore, plan, verify};
use crate::admin::signed_client::SignedClient;

/// Time after which a glance begins to count no further bucket. The migration counts them all later.
const GLANCE_TIME: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Counting {
    Nothing,
    /// One call for each bucket, which lists for a few seconds.
    Glance,
    Whole,
}

/// A bucket of the source.
#[derive(Serialize)]
pub(super) struct Candidate {
    pub(super) bucket: String,
    pub(super) standing: Standing,
    /// The bucket in Cairn, if the operator has started this one with a target of their own.
    other_target: Option<String>,
    /// Whether the bucket is migrating from this source, but with other options than the command has.
    #[serde(skip)]
    has_other_options: bool,
    /// Says why the bucket cannot start.
    pub(super) obstacle: Option<String>,
    pub(super) effects: Vec<Effect>,
    plan: Option<BucketPlan>,
    /// Whether `plan` has counted the bucket to its end.
    is_counted: bool,
}

pub(super) struct Survey<'a> {
    pub(super) client: &'a SignedClient,
    /// Its source is the name of a remote.
    pub(super) start: &'a StartMigration,
    pub(super) counting: Counting,
    pub(super) left_behind: &'a [String],
}

/// Narrows the start of a whole remote to one bucket.
pub(super) fn start_of(all: &StartMigration, bucket: &str) -> StartMigration {
    let selection = Selection { source: format!("{}/{bucket}", all.selection.source), ..all.selection.clone() };
    StartMigration { selection, ..all.clone() }
}

impl Survey<'_> {
    pub(super) fn run(&self) -> Result<Vec<Candidate>> {
        let remote = &self.start.selection.source;
        let mut buckets = self.client.call(&ListSourceBuckets { remote: remote.clone() })?.buckets;
        if let Some(unknown) = self.left_behind.iter().find(|name| !buckets.contains(name)) {
            anyhow::bail!("--leave-behind: {remote} has no bucket '{unknown}'");
        }
        buckets.retain(|bucket| !self.left_behind.contains(bucket));
        let lines = self.client.call(&ShowMigrations { bucket: None })?.migrations;
        let began = Instant::now();
        let listed = AtomicU64::new(0);
        let progress = |done| match listed.load(Ordering::Relaxed) {
            0 => format!("{done} of {} buckets are examined", buckets.len()),
            listed => format!("{done} of {} buckets are examined, and {listed} versions listed", buckets.len()),
        };
        let look = |bucket: &String| {
            let counts = match self.counting {
                Counting::Nothing => false,
                Counting::Glance => began.elapsed() < GLANCE_TIME,
                Counting::Whole => true,
            };
            let mut candidate = Candidate::new(bucket);
            if let Err(error) = self.examine(&mut candidate, &lines, counts.then_some(&listed)) {
                candidate = Candidate { obstacle: Some(format!("{error:#}")), ..Candidate::new(bucket) };
            }
            candidate
        };
        Ok(each(&buckets, &progress, &look))
    }

    /// Counts the bucket only if it gets `listed`, to which it adds the versions.
    fn examine(&self, candidate: &mut Candidate, lines: &[MigrationLine], listed: Option<&AtomicU64>) -> Result<()> {
        let start = start_of(self.start, &candidate.bucket);
        if let Some(line) = lines.iter().find(|line| is_renamed(line, &start.selection.source, &candidate.bucket)) {
            candidate.standing = if line.state.has_ended() { Standing::Finished } else { Standing::Migrating };
            candidate.other_target = Some(line.bucket.clone());
            return Ok(());
        }
        let mut call = PlanMigration {
            selection: start.selection.clone(),
            requests_per_second: start.requests_per_second,
            from: None,
        };
        let is_running = lines
            .iter()
            .any(|line| line.source == start.selection.source && !line.state.has_ended() && !is_restore(line));
        let preview = self.client.call(&PreviewStart { start, among_all: true })?;
        candidate.has_other_options = is_running && preview.standing == Standing::LeftOut;
        candidate.standing = preview.standing;
        candidate.effects = preview.effects;
        let reason = preview.reason.filter(|_| preview.standing != Standing::Finished);
        candidate.obstacle =
            reason.map(|reason| reason.trim_start_matches(&format!("{}: ", candidate.bucket)).to_owned());
        let is_wanted = candidate.is_fresh() || self.counting == Counting::Whole && candidate.can_start();
        let Some(listed) = listed.filter(|_| is_wanted) else { return Ok(()) };
        let mut plan = self.client.call(&call)?;
        let mut reported = 0;
        loop {
            let versions: u64 = plan.buckets.iter().map(|bucket| bucket.versions + bucket.left_out).sum();
            listed.fetch_add(versions - reported, Ordering::Relaxed);
            reported = versions;
            if plan.next.is_none() || self.counting == Counting::Glance {
                break;
            }
            call.from = plan.next.take();
            plan.extend(self.client.call(&call)?);
        }
        candidate.is_counted = plan.next.is_none();
        candidate.plan = plan.buckets.pop();
        Ok(())
    }
}

/// Returns whether `line` migrates the whole of `source` into a bucket with another name, or into a prefix.
fn is_renamed(line: &MigrationLine, source: &str, bucket: &str) -> bool {
    let is_in_place = line.bucket.rsplit(':').next() == Some(bucket) && line.prefix.is_empty();
    line.source == source && !is_in_place && line.state != MigrationState::Cancelled && !is_restore(line)
}

impl Candidate {
    fn new(bucket: &str) -> Self {
        Self {
            bucket: bucket.to_owned(),
            standing: Standing::LeftOut,
            other_target: None,
            has_other_options: false,
            obstacle: None,
            effects: Vec::new(),
            plan: None,
            is_counted: false,
        }
    }

    pub(super) fn is_fresh(&self) -> bool {
        matches!(self.standing, Standing::New | Standing::Existing)
    }

    /// Returns whether the bucket is migrating in a way that the command leaves alone.
    pub(super) fn migrates_otherwise(&self) -> bool {
        self.has_other_options || self.standing == Standing::Migrating && self.other_target.is_some()
    }

    /// A repeated start completes an interrupted one.
    pub(super) fn can_start(&self) -> bool {
        self.is_fresh() || self.standing == Standing::Migrating && self.other_target.is_none()
    }

    pub(super) fn failure(&self, remote: &str) -> Option<Failure> {
        let source = format!("{remote}/{}", self.bucket);
        let obstacle = self.obstacle.as_ref()?;
        if !self.has_other_options {
            return Some(not_started(&source, obstacle));
        }
        let reason = format!(
            "{obstacle}. That migration goes on. To change its options, first run `cairn migrate cancel {}`, and then \
             `cairn migrate start {source}` with the new ones",
            self.bucket
        );
        Some(Failure { bucket: source, reason })
    }
}

/// `source` is `REMOTE/BUCKET`.
pub(super) fn not_started(source: &str, reason: &str) -> Failure {
    let advice = format!("Mend that and repeat the command, or run `cairn migrate start {source} TARGET`");
    Failure { bucket: source.to_owned(), reason: format!("{reason}. {advice}") }
}

/// Returns a line for each effect that cannot be undone.
pub(super) fn effects(candidates: &[Candidate]) -> String {
    let mut remarks = Remarks::default();
    for candidate in candidates {
        remarks.add(&candidate.bucket, candidate.effects.iter().map(|effect| effect.text.clone()));
    }
    remarks.text("  ", candidates.len())
}

/// Returns a row for each bucket, and each remark once. It leaves the effects to [`effects`].
pub(super) fn text(candidates: &[Candidate]) -> String {
    let row = |name: &str, target: &str, some: &[Candidate]| {
        let plans: Vec<_> = some.iter().filter_map(|candidate| candidate.plan.as_ref()).collect();
        let more = if some.iter().any(|one| one.is_fresh() && !one.is_counted) { "+" } else { "" };
        let sum = |count: fn(&BucketPlan) -> u64, show: fn(u64) -> String| match plans.is_empty() {
            true => "-".to_owned(),
            false => show(plans.iter().map(|plan| count(plan)).fold(0, u64::saturating_add)) + more,
        };
        let plain = |count: u64| count.to_string();
        let [keys, versions] = [sum(|plan| plan.keys, plain), sum(|plan| plan.versions, plain)];
        [printable(name), target.to_owned(), keys, versions, sum(|plan| plan.bytes, rounded)]
    };
    let mut rows = Vec::new();
    let mut remarks = Remarks::default();
    for candidate in candidates {
        let target = match candidate.standing {
            Standing::New => "new",
            Standing::Existing => "exists",
            Standing::Migrating => "migrating",
            Standing::Finished => "finished",
            Standing::LeftOut if candidate.has_other_options => "migrating, with OTHER OPTIONS",
            Standing::LeftOut => "CANNOT START",
        };
        let place = candidate.other_target.as_ref().map(|bucket| format!(" in {bucket}")).unwrap_or_default();
        rows.push(row(&candidate.bucket, &format!("{target}{place}"), std::slice::from_ref(candidate)));
        remarks.add(&candidate.bucket, candidate.plan.iter().flat_map(plan::remarks));
        remarks.add(&candidate.bucket, candidate.obstacle.iter().map(|obstacle| format!("cannot start: {obstacle}")));
    }
    rows.push(row("total", "", candidates));
    let mut text = table(["BUCKET", "IN CAIRN", "KEYS", "VERSIONS", "BYTES"], &rows);
    if candidates.iter().any(|one| one.is_fresh() && !one.is_counted) {
        text +=
            "+ and - mark buckets that are not counted to their end. `cairn migrate status` will show the totals.\n";
    }
    let remarks = remarks.text("", candidates.len());
    if !remarks.is_empty() {
        text += &format!("\n{remarks}");
    }
    let plans = candidates.iter().filter_map(|one| Some((&one.bucket[..], &one.plan.as_ref()?.reservations[..])));
    text + &verify::reservations(plans)
}

/// Runs `cairn migrate plan --all`.
pub(super) fn plan_all(client: &SignedClient, output: OutputFormat, start: &StartMigration) -> Result<()> {
    let candidates = Survey { client, start, counting: Counting::Whole, left_behind: &[] }.run()?;
    let failures: Vec<_> = candidates.iter().filter_map(|one| one.failure(&start.selection.source)).collect();
    let plans: Vec<_> = candidates.iter().filter_map(|one| one.plan.as_ref()).collect();
    let lasting = match effects(&candidates) {
        effects if effects.is_empty() => effects,
        effects => format!("\nA start cannot be undone:\n{effects}"),
    };
    let answer = json!({"buckets": plans, "notes": [], "next": null, "failures": failures});
    output.print(&answer, |_| format!("{}{lasting}\n{}", text(&candidates), plan::CLOSING))?;
    conclude(&failures, "cannot start")
}
