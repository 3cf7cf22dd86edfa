//! The operations that steer a migration.

use cairn_catalog::format::{HIDDEN_COPIES_FORMAT, SETTLEMENT_FORMAT};
use cairn_imports::progress::{Division, PassKind, Stage};
use cairn_model::admin::{AdminError, Administrator, Entity, Perform};
use cairn_model::buckets::{Ending, Migration, Phase};
use cairn_model::lasting::PAUSE_REASON;
use cairn_runtime::boxed;
use cairn_types::record::Record;
use serde::{Deserialize, Serialize};

use super::status::{MigrationList, named, source_text};
use crate::hidden::{HiddenChoice, note_of_cancel};
use crate::identity;
use crate::limits::{BANDWIDTH_MIN, CHANGE_ATTEMPTS_MAX};
use crate::phases::Attached;
use crate::progress::{Progress, new_pass};
use crate::verify::{Acceptance, VerifyOrder};

/// New limits. An absent one stays as it is, and 0 removes one.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub(super) bytes: Option<u64>,
    pub(super) requests: Option<u64>,
}

impl Limits {
    pub(super) fn checked(self) -> Result<Self, AdminError> {
        if self.bytes.is_some_and(|bytes| (1..BANDWIDTH_MIN).contains(&bytes)) {
            return Err(AdminError::Invalid(format!(
                "the bandwidth must be at least {BANDWIDTH_MIN} bytes per second"
            )));
        }
        Ok(self)
    }

    pub(super) fn apply(self, migration: &mut Migration) {
        migration.bytes_per_second = self.bytes.or(migration.bytes_per_second).filter(|rate| *rate > 0);
        migration.requests_per_second = self.requests.or(migration.requests_per_second).filter(|rate| *rate > 0);
    }
}

/// The limits hold for all replicators together. An absent limit stays as it is, and 0 removes one.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LimitMigration {
    pub bucket: String,
    pub bytes_per_second: Option<u64>,
    pub requests_per_second: Option<u64>,
    /// Further patterns of keys to leave out. The copies that have arrived stay.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude: Vec<String>,
    /// Patterns to take back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub include: Vec<String>,
}

impl Perform for LimitMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        about(&self.bucket)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        let limits = Limits { bytes: self.bytes_per_second, requests: self.requests_per_second }.checked()?;
        let mut attached = active_or_auditing(named(by, &self.bucket).await?)?;
        if !self.exclude.is_empty() || !self.include.is_empty() {
            attached = active(attached)?;
            super::exclusions::change(by, &mut attached, &self.exclude, &self.include).await?;
        }
        attached.change(&|migration| limits.apply(migration)).await?;
        let mut list = MigrationList::read(by, &attached).await?;
        list.notes.extend(super::exclusions::write_back_warning(&attached.migration));
        Ok(list)
    }
}

/// Gateways still read from the source. A `finish` or `verify` that is under way is given up.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PauseMigration {
    pub bucket: String,
}

impl Perform for PauseMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        about(&self.bucket)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        let mut attached = active(named(by, &self.bucket).await?)?;
        let pause = |migration: &mut Migration| {
            migration.restored = migration.is_suspended();
            migration.paused = true;
        };
        attached.change(&pause).await?;
        let give_up = |progress: &mut Progress| {
            if progress.control.pass.kind != PassKind::Copy && progress.control.pass.stage != Stage::Detaching {
                progress.close_pass();
            }
            progress.control.problem = None;
        };
        let progress = attached.ledger().change(&give_up).await?;
        if attached.migration.phase == Phase::Finishing && !progress.control.pass.is_finishing() {
            attached.enter(Phase::Running).await?;
        }
        MigrationList::of(by, &attached, &progress).await
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResumeMigration {
    pub bucket: String,
    /// Accepts the losses that hold the migration. The next pass hides their copies, and destroys none.
    #[serde(default)]
    pub allow_removals: bool,
    /// Makes the store that answers at the source's address now the source, in place of the one that `start` has found.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accept_source: bool,
}

impl Perform for ResumeMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        about(&self.bucket)
            + if self.allow_removals { ", with removals allowed" } else { "" }
            + if self.accept_source { ", with another store as the source" } else { "" }
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        let mut attached = named(by, &self.bucket).await?;
        if self.accept_source {
            attached = active_or_auditing(attached)?;
            identity::accept_source(&mut attached).await?;
        }
        if attached.migration.is_suspended() {
            return end_suspension(by, attached, self.allow_removals).await;
        }
        let mut attached = active_or_auditing(attached)?;
        let resume = |progress: &mut Progress| {
            let control = &mut progress.control;
            control.stopped = None;
            control.is_pass_requested |= control.pass.stage == Stage::Idle;
            if self.allow_removals && control.held_removals > 0 {
                (control.allowed_removals, control.held_removals) = (control.held_removals, 0);
            }
        };
        let progress = attached.ledger().change(&resume).await?;
        attached.change(&Migration::resume).await?;
        MigrationList::of(by, &attached, &progress).await
    }
}

/// Resumes a migration after a restore, and says what the migration will do.
async fn end_suspension(
    by: &Administrator,
    mut attached: Attached,
    allows_removals: bool,
) -> Result<MigrationList, AdminError> {
    let is_open = attached.migration.ending.is_none();
    let renew = |progress: &mut Progress| {
        if is_open {
            progress.forget_orders();
            progress.control.holds_all_removals = !allows_removals;
            progress.control.is_pass_requested = true;
        }
    };
    let progress = attached.ledger().change(&renew).await?;
    attached.change(&Migration::resume).await?;
    let mut list = MigrationList::of(by, &attached, &progress).await?;
    let name = attached.name();
    let source = source_text(&attached.migration);
    let removals = match allows_removals {
        true => "The next pass hides their copies, unless they are many".to_owned(),
        false => format!(
            "The next pass then holds the migration, and shows their copies again until `cairn migrate resume {name} \
             --allow-removals`"
        ),
    };
    list.notes.extend(is_open.then(|| {
        format!(
            "{name} follows {source} again. Its new keys arrive, also those that clients deleted here after the \
             backup. Keys that it no longer has vanish from {name}. {removals}"
        )
    }));
    Ok(list)
}

/// The requested pass is complete when `complete_pass` exceeds the `pass` of this answer.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunMigration {
    pub bucket: String,
}

impl Perform for RunMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        about(&self.bucket)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        let attached = named(by, &self.bucket).await?;
        let is_open = attached.migration.ending.is_none();
        let request = |progress: &mut Progress| {
            identity::lift_stop(&mut progress.control);
            progress.control.is_pass_requested |= is_open;
        };
        let progress = attached.ledger().change(&request).await?;
        MigrationList::of(by, &attached, &progress).await
    }
}

/// The copies stay. Neither the source nor a replicator is needed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CancelMigration {
    pub bucket: String,
    /// Needed while write-back is enabled. Writes and deletes in the bucket then still reach the source.
    #[serde(default)]
    pub keep_write_back: bool,
}

impl Perform for CancelMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        about(&self.bucket)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        for _ in 0..CHANGE_ATTEMPTS_MAX {
            let mut attached = named(by, &self.bucket).await?;
            if attached.bucket.migration().is_none() {
                let progress = attached.ledger().read().await?;
                let mut list = MigrationList::of(by, &attached, &progress).await?;
                if attached.migration.ending == Some(Ending::Cancelled) {
                    list.notes.extend(note_of_cancel(&attached.name(), progress.control.hidden));
                }
                return Ok(list);
            }
            if attached.migration.ending.is_none() && attached.writes_back() && !self.keep_write_back {
                let (name, source) = (attached.name(), &attached.migration.source);
                let first = match attached.migration.is_suspended() {
                    true => "Run".to_owned(),
                    false => format!("Wait until `cairn admin replication status {name}` is in step, and run"),
                };
                return Err(AdminError::Refused(format!(
                    "write-back would go on, so emptying {name} would also empty {source}. {first} `cairn admin \
                     replication disable {name} --to {source}`. Or add --keep-write-back"
                )));
            }
            match attached.cancel().await {
                // A replicator that sees the new phase does the same steps.
                Ok(()) | Err(AdminError::Changed(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Err(AdminError::Changed(Entity::Bucket(self.bucket)))
    }
}

/// Returns at once. The state then goes through `finishing` and `verifying` to `finished`, or back to `following` with
/// the findings in `proof`. A repeat begins anew, so that its proof covers every write before it.
#[derive(Serialize, Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub struct FinishMigration {
    pub bucket: String,
    /// Detaches the source in spite of findings.
    #[serde(default)]
    pub force: bool,
    /// `"keep"`, `"free"` or `{"free-up-to": VERSIONS}`. Without it, the hidden copies are freed unless the migration is
    /// held. If it does not cover them, the source stays attached, and the status has `needs_hidden_choice`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hidden: Option<HiddenChoice>,
    /// `BUCKET` or `BUCKET/PREFIX` for the report.
    pub report: Option<String>,
    /// The place of an earlier report. Exactly its findings do not stop this `finish`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<String>,
}

impl Perform for FinishMigration {
    type Answer = MigrationList;

    fn about(&self) -> String {
        about(&self.bucket) + if self.force { ", by force" } else { "" }
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<MigrationList, AdminError> {
        let attached = named(by, &self.bucket).await?;
        if attached.migration.ending == Some(Ending::Finished) {
            return MigrationList::read(by, &attached).await;
        }
        let mut attached = active(unsuspended(attached)?)?;
        // A stored order would detach the source whenever the account is enabled, long after this command has failed.
        if attached.is_disabled().await {
            return Err(AdminError::Refused(format!("{PAUSE_REASON}. Enable the account, and finish then")));
        }
        // A replicator of release 0.2.0 would not know this choice, and remove the copies.
        if self.hidden == Some(HiddenChoice::Keep) {
            by.require_format(HIDDEN_COPIES_FORMAT, "orders to keep hidden copies").await?;
        }
        let mut accept = None;
        if let Some(report) = &self.accept {
            by.require_format(SETTLEMENT_FORMAT, "accepted findings").await?;
            accept = Some(Acceptance::new(&by.model, &attached.bucket, &attached.migration, report).await?);
        }
        let order = VerifyOrder::new(&by.model, &attached.bucket, false, self.report.as_deref()).await?;
        let order = VerifyOrder { accept, ..order };
        let kind = if self.force { PassKind::ForcedFinish } else { PassKind::Finish };
        let pass = new_pass(&by.model, kind, order.encode());
        let pass = HiddenChoice::store(self.hidden, pass);
        let finish = |progress: &mut Progress| {
            if progress.control.pass.stage != Stage::Detaching && !is_in_deep_verify(progress) {
                progress.begin(pass.clone());
            }
        };
        let progress = attached.ledger().change(&finish).await?;
        refuse_during_deep_verify(&attached, &progress)?;
        attached.change(&Migration::resume).await?;
        MigrationList::of(by, &attached, &progress).await
    }
}

/// Begins a comparison in place of the pass that is under way. The migration may be paused, or have ended.
#[boxed]
pub(crate) async fn order_verify(
    by: &Administrator,
    bucket: &str,
    deep: bool,
    report: Option<&str>,
) -> Result<MigrationList, AdminError> {
    let mut attached = named(by, bucket).await?;
    let is_detached = attached.bucket.migration().is_none();
    if !is_detached {
        attached = active_or_auditing(unsuspended(attached)?)?;
    } else if let Some(remote) = attached.migration.source.remote() {
        by.model.remotes().get(remote).await.map_err(super::selection::unusable)?;
    }
    let order = VerifyOrder::new(&by.model, &attached.bucket, deep, report).await?;
    let pass = new_pass(&by.model, PassKind::Verify, order.encode());
    if attached.migration.ending.is_some() {
        // The pass travels in the document, so that one write orders it and shows it to the replicators.
        let mut progress = attached.ledger().read().await?;
        if !deep {
            refuse_during_deep_verify(&attached, &progress)?;
        }
        progress.control.division = Division::default();
        progress.begin(pass);
        let (phase, outcome) = (Phase::Auditing, progress.control.encode());
        let audit = Migration { phase, outcome, ..Migration::clone(&attached.migration) };
        return MigrationList::of(by, &Attached::new(&by.model, attached.bucket, audit).await?, &progress).await;
    }
    let verify = |progress: &mut Progress| {
        if !progress.control.pass.is_finishing() && (deep || !is_in_deep_verify(progress)) {
            progress.begin(pass.clone());
        }
    };
    let progress = attached.ledger().change(&verify).await?;
    if progress.control.pass.is_finishing() {
        return Err(AdminError::Refused(format!("the migration into {bucket} is finishing: verify it afterwards")));
    }
    if !deep {
        refuse_during_deep_verify(&attached, &progress)?;
    }
    MigrationList::of(by, &attached, &progress).await
}

fn is_in_deep_verify(progress: &Progress) -> bool {
    let pass = &progress.control.pass;
    pass.stage == Stage::Verifying && VerifyOrder::decode(pass.order.clone()).is_ok_and(|order| order.deep)
}

/// A comparison that reads no body must not take the place of a deep one.
fn refuse_during_deep_verify(attached: &Attached, progress: &Progress) -> Result<(), AdminError> {
    if !is_in_deep_verify(progress) {
        return Ok(());
    }
    let (name, verb) = (attached.name(), if attached.migration.ending.is_some() { "cancel" } else { "pause" });
    Err(AdminError::Refused(format!(
        "`verify --deep` is under way: wait for it, or give it up with `cairn migrate {verb} {name}`"
    )))
}

fn about(bucket: &str) -> String {
    Entity::Bucket(bucket.to_owned()).to_string()
}

pub(super) fn unsuspended(attached: Attached) -> Result<Attached, AdminError> {
    match attached.suspension() {
        Some(reason) => Err(AdminError::Refused(format!("the migration is suspended: {reason}"))),
        None => Ok(attached),
    }
}

fn active(attached: Attached) -> Result<Attached, AdminError> {
    let state = match attached.migration.phase {
        Phase::Running | Phase::Finishing => return Ok(attached),
        Phase::Starting => "is still starting: repeat `cairn migrate start`, or cancel it",
        Phase::Detaching | Phase::Auditing => "has ended",
    };
    Err(AdminError::Refused(format!("the migration into {} {state}", attached.name())))
}

fn active_or_auditing(attached: Attached) -> Result<Attached, AdminError> {
    if attached.migration.phase == Phase::Auditing { Ok(attached) } else { active(attached) }
}
