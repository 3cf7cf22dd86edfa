//! One replicator's part in one migration. A worker looks at the stored state, does the next step, and looks again. So
//! a restart is no special case.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::reply::Refusal;
use cairn_imports::Importer;
use cairn_imports::progress::{PassState, Stage};
use cairn_metadata::{DeletionPermit, MetadataError, NoPermit, record_configuration};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Instant, boxed};
use cairn_sources::{OpenSource, Rates, SourceAddress};
use cairn_types::BucketId;
use cairn_types::record::{FieldError, Record};
use tokio::sync::OwnedSemaphorePermit;

use super::source_check::awaits_source;
use super::step::{self, Course, Duty, PassWork, PhaseWork};
use super::turn::Turn;
use super::{Crew, Halt, retry_pause};
use crate::ProofError;
use crate::buckets::{deadline, load};
use crate::limits::{
    BUSY_LOOK_PAUSE, LEADER_WAIT, LOOK_PAUSE, LOOK_PAUSE_PER_BUCKET, RETRY_PAUSE_FIRST, SAMPLE_PAUSE,
    TROUBLED_SOURCE_CHECK_PAUSE,
};
use crate::phases::Attached;
use crate::progress::{Edit, Ledger, Progress};
use crate::settings::SourceSettings;
use crate::verify::{Verifier, VerifyOrder};

pub(super) struct Worker {
    crew: Arc<Crew>,
    bucket: BucketId,
    /// Kept from step to step, so that the source's slowdown outlasts a failure.
    source: Option<(SourceAddress, OpenSource)>,
    /// One of the remote's turns. The worker calls the source only while it has one.
    turn: Option<OwnedSemaphorePermit>,
    /// Failed steps since the worker last had nothing to do.
    failures: u32,
    /// The id of the last pass for which the worker has checked who answers at the source's address.
    checked_pass: u64,
    /// The time of the next such check between passes.
    next_search: Option<Instant>,
}

/// Says when a worker takes its next step.
pub(super) enum Next {
    Now,
    /// The step may have changed the bucket's configuration.
    AfterReload,
    After(Duration),
}

/// A worker's view of its migration under one configuration of the bucket.
#[derive(Clone)]
pub(super) struct MigrationView {
    pub(super) crew: Arc<Crew>,
    pub(super) attached: Attached,
}

impl Worker {
    pub(super) fn new(crew: Arc<Crew>, bucket: BucketId) -> Self {
        Self { crew, bucket, source: None, turn: None, failures: 0, checked_pass: 0, next_search: None }
    }

    /// Works until the migration has left the bucket.
    pub(super) async fn run(mut self) {
        let (crew, mut known) = (Arc::clone(&self.crew), None::<Attached>);
        loop {
            let found = match load(&crew.model, self.bucket).await {
                Ok(bucket) => Attached::of(&crew.model, bucket),
                Err(MetadataError::Refused(Refusal::NoSuchBucket)) => None,
                // Other tasks already log that a shard does not answer.
                Err(_) => {
                    crew.clock().sleep(LOOK_PAUSE).await;
                    continue;
                }
            };
            let started = known.as_ref().map(|known| known.migration.started);
            let is_same = |found: &Attached| started.is_none_or(|started| started == found.migration.started);
            let Some(attached) = found.filter(is_same) else { break };
            known = Some(attached.clone());
            self.work(&MigrationView { crew: Arc::clone(&crew), attached }).await;
        }
        if let Some(known) = known {
            crew.pass.clear_bucket(&known.name());
        }
    }

    /// Takes steps until the bucket must be read again.
    async fn work(&mut self, view: &MigrationView) {
        let crew = &view.crew;
        loop {
            let pause = match self.step(view).await {
                Ok(Next::Now) if !crew.is_outdated(&view.attached) => continue,
                Ok(Next::Now | Next::AfterReload) => return,
                Ok(Next::After(pause)) => {
                    self.failures = 0;
                    pause
                }
                Err(Halt::Overtaken) => return crew.clock().sleep(RETRY_PAUSE_FIRST).await,
                Err(halt) => {
                    view.report(&halt).await;
                    self.failures = self.failures.saturating_add(1);
                    retry_pause(self.failures)
                }
            };
            self.turn = None;
            let shared = LOOK_PAUSE_PER_BUCKET * crew.listed.lock().len() as u32;
            crew.clock().sleep_about(pause.max(shared)).await;
            if crew.is_outdated(&view.attached) {
                return;
            }
        }
    }

    #[boxed]
    async fn step(&mut self, view: &MigrationView) -> Result<Next, Halt> {
        let progress = view.look().await?;
        match step::course(&view.attached.migration, &progress, view.crew.clock().wall()) {
            Course::StaySuspended => Ok(Next::After(LOOK_PAUSE)),
            Course::FollowPhase(work) => view.follow_phase(work).await,
            Course::Rest => self.rest(view, &progress).await,
            Course::JoinPass => self.join_pass(view, progress).await,
        }
    }

    async fn join_pass(&mut self, view: &MigrationView, progress: Progress) -> Result<Next, Halt> {
        let MigrationView { crew, attached } = view;
        if !view.may_work().await? {
            return Ok(Next::After(LOOK_PAUSE));
        }
        let Some(source) = self.open_source(view).await? else { return Ok(Next::After(LOOK_PAUSE)) };
        let pass = progress.control.pass.clone();
        let duty = match step::pass_work(&progress, crew.me, self.turn.is_some(), self.checked_pass) {
            PassWork::AwaitOthers => return Ok(Next::After(BUSY_LOOK_PAUSE)),
            PassWork::TakeTurn => {
                self.turn = Some(crew.turns_of(&attached.migration.source).take().await);
                // The list of buckets can be half a second old, and no call to the source should follow a pause.
                return Ok(Next::AfterReload);
            }
            PassWork::CheckSourceBefore(duty) => {
                view.check_source(&pass).await?;
                self.checked_pass = pass.id;
                duty
            }
            PassWork::Do(duty) => duty,
        };
        match duty {
            Duty::TakeLead => view.take_lead().await?,
            Duty::Walk => {
                let turn = Turn::new(view.clone(), source, pass.clone()).await?;
                let Either::Left(end) = select(turn.run(progress), view.watch_source(&pass)).await;
                if end?.was_cut_short {
                    self.turn = None;
                }
            }
            Duty::Advance => return view.advance(&source, &progress).await,
        }
        Ok(Next::Now)
    }

    /// Waits. If a wrong store has answered at the source's address, one replicator keeps looking for the right one.
    async fn rest(&mut self, view: &MigrationView, progress: &Progress) -> Result<Next, Halt> {
        let now = view.crew.clock().now();
        let is_due = self.next_search.is_none_or(|due| now >= due) && view.crew.pass.owns(self.bucket);
        if is_due && awaits_source(&view.attached.migration, &progress.control) && view.may_work().await? {
            self.next_search = Some(now + TROUBLED_SOURCE_CHECK_PAUSE);
            // An outage adds nothing to the reason of the stop.
            let _ = view.check_source(&progress.control.pass).await;
            return Ok(Next::AfterReload);
        }
        Ok(Next::After(LOOK_PAUSE))
    }

    /// Returns `None` if only other replicators can read the source.
    async fn open_source(&mut self, view: &MigrationView) -> Result<Option<OpenSource>, Halt> {
        // The URL of a list can get a new signature.
        let address = &view.attached.migration.source;
        self.source.take_if(|(opened, _)| opened != address);
        if self.source.is_none() {
            match self.crew.model.sources().open(address) {
                Ok(source) => self.source = Some((address.clone(), source)),
                Err(error) => {
                    if self.crew.members > 1 {
                        self.crew.clock().sleep(LEADER_WAIT).await;
                    }
                    if view.look().await?.control.leader.epoch != self.crew.me.epoch {
                        return Err(Halt::Failed(format!("no replicator can read the source: {error}")));
                    }
                }
            }
        }
        Ok(self.source.as_ref().map(|(_, source)| source.clone()))
    }
}

impl MigrationView {
    pub(super) fn ledger(&self) -> Ledger<'_> {
        Ledger { epoch: self.crew.me.epoch, ..self.attached.ledger() }
    }

    /// Returns false while the bucket closes, its account is disabled, or the cluster is in doubt.
    async fn may_work(&self) -> Result<bool, Halt> {
        Ok(!self.attached.bucket.is_closing && !self.attached.is_disabled().await && self.permit().await?.is_some())
    }

    /// Returns `None` while the cluster is in doubt.
    async fn permit(&self) -> Result<Option<DeletionPermit>, Halt> {
        match self.crew.model.metadata().permit_deletion(deadline(&self.crew.model)).await {
            Ok(permit) => Ok(Some(permit)),
            Err(NoPermit::Doubt(_)) => Ok(None),
            Err(NoPermit::Unknown(error)) => Err(error.into()),
        }
    }

    pub(super) fn rates(&self) -> Rates {
        let migration = &self.attached.migration;
        Rates {
            bytes_per_second: migration.bytes_per_second.and_then(NonZeroU64::new),
            requests_per_second: migration.requests_per_second.and_then(NonZeroU64::new),
        }
    }

    /// Reads the progress. Also keeps the job's report and the samples of the rate up to date.
    #[boxed]
    pub(super) async fn look(&self) -> Result<Progress, Halt> {
        let (crew, name, progress) = (&self.crew, self.attached.name(), self.ledger().read().await?);
        match progress.trouble(&name).filter(|_| crew.pass.owns(self.attached.bucket.id)) {
            Some(trouble) => crew.pass.fail_bucket(&name, &trouble),
            None => crew.pass.clear_bucket(&name),
        }
        let (pass, now, walked) = (&progress.control.pass, crew.clock().wall(), progress.walked());
        if let Some(&(at, before)) = pass.samples.last()
            && progress.control.leader == crew.me
            && pass.stage != Stage::Idle
            && now.since(at) >= SAMPLE_PAUSE
            && walked != before
        {
            let samples = [(at, before), (now, walked)];
            self.change_in(pass, &|progress| progress.control.pass.samples = samples.into()).await?;
        }
        Ok(progress)
    }

    /// Changes the progress, unless the migration has left the pass or the stage of `pass`.
    pub(super) async fn change_in(&self, pass: &PassState, edit: &Edit<'_>) -> Result<Progress, Halt> {
        let guarded = |progress: &mut Progress| {
            if progress.is_at(pass) {
                edit(progress);
            }
        };
        Ok(self.ledger().change(&guarded).await?)
    }

    /// Stores a failure, so that the operator sees it.
    #[boxed]
    pub(super) async fn report(&self, halt: &Halt) {
        let (Halt::Failed(reason) | Halt::Stopped(reason)) = halt else { return };
        // A failure under an old configuration says nothing, and the places may belong to another migration by now.
        let present = load(&self.crew.model, self.attached.bucket.id).await;
        if !present.is_ok_and(|bucket| bucket.config_version == self.attached.bucket.config_version) {
            return;
        }
        let bucket = self.attached.name();
        let note = |progress: &mut Progress| match (halt, &progress.control.problem) {
            (Halt::Stopped(_), _) => {
                tracing::warn!(bucket, reason, "a migration is stopped until `cairn migrate resume`");
                progress.control.stopped = Some(reason.clone());
            }
            (_, Some((_, known))) if known == reason => {}
            (_, known) => {
                if known.is_none() {
                    tracing::warn!(bucket, reason, "a migration has failed and will be tried again");
                }
                progress.control.problem = Some((self.crew.me, reason.clone()));
            }
        };
        if let Err(error) = self.ledger().change(&note).await {
            tracing::debug!(bucket, %error, "cannot store the failure of a migration");
        }
    }

    pub(super) async fn importer(&self, source: &OpenSource) -> Result<Importer, Halt> {
        let Attached { model, bucket, migration } = &self.attached;
        Ok(Importer::new(model, Arc::clone(bucket), Arc::clone(migration), source.background()).await?)
    }

    pub(super) fn verifier(&self, importer: Importer, pass: &PassState) -> Result<Verifier, Halt> {
        let order = VerifyOrder::decode(pass.order.clone()).map_err(unreadable)?;
        Ok(Verifier::new(importer, self.crew.deliverer.clone(), order).for_pass(pass))
    }

    /// Changes the phase. Only the replicator that owns the bucket does so.
    #[boxed]
    async fn follow_phase(&self, work: PhaseWork) -> Result<Next, Halt> {
        let mut attached = self.attached.clone();
        if !self.crew.pass.owns(attached.bucket.id) {
            return Ok(Next::After(BUSY_LOOK_PAUSE));
        }
        let Some(permit) = self.permit().await? else { return Ok(Next::After(LOOK_PAUSE)) };
        match work {
            PhaseWork::AwaitStart => return Ok(Next::After(BUSY_LOOK_PAUSE)),
            PhaseWork::CompleteStart => drop(attached.complete_start(&self.read_settings().await?).await?),
            PhaseWork::Enter(phase) => attached.enter(phase).await?,
            PhaseWork::Detach => attached.finish(&permit).await?,
        }
        Ok(Next::AfterReload)
    }

    async fn take_lead(&self) -> Result<(), Halt> {
        let (model, me) = (&self.crew.model, self.crew.me);
        // A crashed process may have changed the phase without telling the shards, and so the gateways.
        record_configuration(model.objects().session(), self.attached.bucket.id, deadline(model)).await?;
        let claim = |progress: &mut Progress| {
            if progress.control.leader.epoch != me.epoch {
                (progress.control.leader, progress.control.problem) = (me, None);
            }
        };
        Ok(self.ledger().change(&claim).await.map(drop)?)
    }

    pub(super) async fn read_settings(&self) -> Result<SourceSettings, Halt> {
        self.unless_outdated(SourceSettings::read(&self.crew.model, &self.attached.migration)).await
    }

    /// Drops `call` when the configuration changes, so that a source that hangs cannot hide a `cancel`.
    pub(super) async fn unless_outdated<T>(
        &self,
        call: impl Future<Output = Result<T, ProofError>>,
    ) -> Result<T, Halt> {
        let outdated = async {
            while !self.crew.is_outdated(&self.attached) {
                self.crew.clock().sleep_about(LOOK_PAUSE).await;
            }
        };
        match select(outdated, call).await {
            Either::Left(()) => Err(Halt::Overtaken),
            Either::Right(result) => Ok(result?),
        }
    }
}

pub(super) fn unreadable(error: FieldError) -> Halt {
    Halt::Stopped(format!("the stored state of the comparison cannot be read, so order a new one: {error}"))
}
