//! One replicator's part in one migration. A worker looks at the stored state, does the next step, and looks again. So
//! a restart is no special case.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cairn_catalog::reply::Refusal;
use cairn_imports::Importer;
use cairn_imports::progress::{PassKind, PassState, Stage};
use cairn_metadata::{DeletionPermit, MetadataError, NoPermit, record_configuration};
use cairn_model::buckets::Phase;
use cairn_runtime::boxed;
use cairn_runtime::select::{Either, select};
use cairn_sources::{OpenSource, Rates, SourceAddress};
use cairn_types::BucketId;
use cairn_types::record::{FieldError, Record};
use tokio::sync::OwnedSemaphorePermit;

use super::turn::Turn;
use super::{Crew, Halt, retry_pause};
use crate::ProofError;
use crate::buckets::{deadline, load};
use crate::limits::{
    BUSY_LOOK_PAUSE, LEADER_WAIT, LOOK_PAUSE, LOOK_PAUSE_PER_BUCKET, RETRY_PAUSE_FIRST, SAMPLE_PAUSE, START_GRACE,
};
use crate::phases::Attached;
use crate::progress::{Edit, Ledger, Progress, new_pass};
use crate::settings::{self, SourceSettings};
use crate::verify::{Tally, Verifier, VerifyOrder};

pub(super) struct Worker {
    crew: Arc<Crew>,
    bucket: BucketId,
    /// Kept from step to step, so that the source's slowdown outlasts a failure.
    source: Option<(SourceAddress, OpenSource)>,
    /// One of the remote's turns. The worker calls the source only while it has one.
    turn: Option<OwnedSemaphorePermit>,
    /// Failed steps since the worker last had nothing to do.
    failures: u32,
}

/// Says when a worker takes its next step.
enum Next {
    Now,
    /// The step may have changed the bucket's configuration.
    AfterReload,
    After(Duration),
}

/// A worker's view of its migration under one configuration of the bucket.
#[derive(Clone)]
pub(super) struct Site {
    pub(super) crew: Arc<Crew>,
    pub(super) attached: Attached,
}

impl Worker {
    pub(super) fn new(crew: Arc<Crew>, bucket: BucketId) -> Self {
        Self { crew, bucket, source: None, turn: None, failures: 0 }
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
            self.work(&Site { crew: Arc::clone(&crew), attached }).await;
        }
        if let Some(known) = known {
            crew.pass.clear_bucket(&known.name());
        }
    }

    /// Takes steps until the bucket must be read again.
    async fn work(&mut self, site: &Site) {
        let crew = &site.crew;
        loop {
            let pause = match self.step(site).await {
                Ok(Next::Now) if !crew.is_outdated(&site.attached) => continue,
                Ok(Next::Now | Next::AfterReload) => return,
                Ok(Next::After(pause)) => {
                    self.failures = 0;
                    pause
                }
                Err(Halt::Overtaken) => return crew.clock().sleep(RETRY_PAUSE_FIRST).await,
                Err(halt) => {
                    site.report(&halt).await;
                    self.failures = self.failures.saturating_add(1);
                    retry_pause(self.failures)
                }
            };
            self.turn = None;
            let shared = LOOK_PAUSE_PER_BUCKET * crew.listed.lock().len() as u32;
            crew.clock().sleep_about(pause.max(shared)).await;
            if crew.is_outdated(&site.attached) {
                return;
            }
        }
    }

    #[boxed]
    async fn step(&mut self, site: &Site) -> Result<Next, Halt> {
        let (crew, migration, progress) = (&site.crew, &site.attached.migration, site.look().await?);
        if migration.is_suspended() {
            return Ok(Next::After(LOOK_PAUSE));
        }
        if let Some(next) = site.follow_phase(&progress).await? {
            return Ok(next);
        }
        let (control, pass) = (&progress.control, &progress.control.pass);
        let is_paused = migration.paused && (pass.kind != PassKind::Verify || pass.stage == Stage::Idle);
        let is_paused = is_paused || site.attached.is_disabled().await;
        let is_resting = pass.stage == Stage::Idle && !progress.is_pass_due(crew.clock().wall());
        if is_paused || is_resting || control.stopped.is_some() || site.attached.bucket.is_closing {
            return Ok(Next::After(LOOK_PAUSE));
        }
        if site.permit().await?.is_none() {
            return Ok(Next::After(LOOK_PAUSE));
        }
        let Some(source) = self.open_source(site).await? else { return Ok(Next::After(LOOK_PAUSE)) };
        let (leads, lacks_leader) = (control.leader == crew.me, control.leader.epoch != crew.me.epoch);
        let is_walking = matches!(pass.stage, Stage::Copying | Stage::Removing) || pass.stage.compares();
        let can_walk =
            is_walking && (leads && !control.division.is_complete || !progress.ranges_for(crew.me).is_empty());
        let can_advance = leads && (!is_walking || progress.open_ranges().is_empty());
        if !(lacks_leader || can_walk || can_advance) {
            return Ok(Next::After(BUSY_LOOK_PAUSE));
        }
        if self.turn.is_none() {
            self.turn = Some(crew.turns_of(&migration.source).take().await);
            // The list of buckets can be half a second old, and no call to the source should follow a pause.
            return Ok(Next::AfterReload);
        }
        if lacks_leader {
            site.take_lead().await?;
        } else if can_walk {
            if Turn::new(site.clone(), source, pass.clone()).await?.run(progress).await?.was_cut_short {
                self.turn = None;
            }
        } else {
            return site.advance(&source, &progress).await;
        }
        Ok(Next::Now)
    }

    /// Returns `None` if only other replicators can read the source.
    async fn open_source(&mut self, site: &Site) -> Result<Option<OpenSource>, Halt> {
        // The URL of a list can get a new signature.
        let address = &site.attached.migration.source;
        self.source.take_if(|(opened, _)| opened != address);
        if self.source.is_none() {
            match self.crew.model.sources().open(address) {
                Ok(source) => self.source = Some((address.clone(), source)),
                Err(error) => {
                    if self.crew.members > 1 {
                        self.crew.clock().sleep(LEADER_WAIT).await;
                    }
                    if site.look().await?.control.leader.epoch != self.crew.me.epoch {
                        return Err(Halt::Failed(format!("no replicator can read the source: {error}")));
                    }
                }
            }
        }
        Ok(self.source.as_ref().map(|(_, source)| source.clone()))
    }
}

impl Site {
    pub(super) fn ledger(&self) -> Ledger<'_> {
        Ledger { epoch: self.crew.me.epoch, ..self.attached.ledger() }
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
        Ok(Verifier::new(importer, self.crew.deliverer.clone(), order))
    }

    /// Brings the phase in the bucket's document into line with the progress. Returns `None` if they agree.
    #[boxed]
    async fn follow_phase(&self, progress: &Progress) -> Result<Option<Next>, Halt> {
        let (mut attached, pass) = (self.attached.clone(), &progress.control.pass);
        let wanted = match (attached.migration.phase, pass.stage) {
            (Phase::Detaching, _) | (_, Stage::Detaching) | (Phase::Auditing, Stage::Idle) => Phase::Detaching,
            (Phase::Starting, _) => Phase::Starting,
            (Phase::Running, _) if pass.is_finishing() => Phase::Finishing,
            (Phase::Finishing, _) if !pass.is_finishing() => Phase::Running,
            _ => return Ok(None),
        };
        let age = Duration::from_millis(self.crew.clock().wall().0.abs_diff(attached.migration.started.0));
        if !self.crew.pass.owns(attached.bucket.id) || wanted == Phase::Starting && age < START_GRACE {
            return Ok(Some(Next::After(BUSY_LOOK_PAUSE)));
        }
        let Some(permit) = self.permit().await? else { return Ok(Some(Next::After(LOOK_PAUSE))) };
        match wanted {
            Phase::Starting => drop(attached.complete_start(&self.read_settings().await?).await?),
            Phase::Detaching => attached.finish(&permit).await?,
            phase => attached.enter(phase).await?,
        }
        Ok(Some(Next::AfterReload))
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

    /// Moves the pass to its next stage.
    #[boxed]
    async fn advance(&self, source: &OpenSource, progress: &Progress) -> Result<Next, Halt> {
        let (model, clock, pass) = (&self.crew.model, self.crew.clock(), &progress.control.pass);
        match pass.stage {
            Stage::Idle => {
                let next = new_pass(model, PassKind::Copy, Bytes::new());
                self.change_in(pass, &|progress| progress.begin(next.clone())).await?
            }
            Stage::Preparing => {
                let read = self.read_settings().await?;
                settings::copy(model, &self.attached.bucket, &self.attached.migration, &read).await?;
                self.change_in(pass, &|progress| progress.enter(Stage::Copying, clock.wall())).await?
            }
            Stage::Copying => self.change_in(pass, &|progress| progress.end_copying(clock.wall())).await?,
            Stage::Removing => self.change_in(pass, &|progress| progress.end_removing(clock.wall())).await?,
            Stage::Verifying | Stage::Confirming => self.conclude(source, progress).await?,
            Stage::Detaching => return Ok(Next::Now),
        };
        Ok(Next::AfterReload)
    }

    async fn read_settings(&self) -> Result<SourceSettings, Halt> {
        self.unless_outdated(SourceSettings::read(&self.crew.model, &self.attached.migration)).await
    }

    /// Drops `call` when the configuration changes, so that a source that hangs cannot hide a `cancel`.
    async fn unless_outdated<T>(&self, call: impl Future<Output = Result<T, ProofError>>) -> Result<T, Halt> {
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

    /// Writes the summary of a comparison, and decides whether the source is detached.
    async fn conclude(&self, source: &OpenSource, progress: &Progress) -> Result<Progress, Halt> {
        let (pass, mut tally, mut files) = (&progress.control.pass, Tally::default(), Vec::new());
        for (part, state) in (1..=u8::MAX).zip(&progress.ranges) {
            tally.add(&Tally::decode(state.tally.clone()).map_err(unreadable)?);
            files.push((part, state.files));
        }
        // A comparison can last for hours, and a forgotten client may have written behind its cursors.
        if pass.stage == Stage::Verifying && pass.is_finishing() && tally.findings.is_empty() {
            return self.change_in(pass, &|progress| progress.enter(Stage::Confirming, self.crew.clock().wall())).await;
        }
        let verifier = self.verifier(self.importer(source).await?, pass)?;
        let summary = self.unless_outdated(verifier.conclude(&tally, &files)).await?;
        let proof = Bytes::from(serde_json::to_vec(&summary).expect("a summary has a JSON form"));
        let decide = |progress: &mut Progress| {
            let kind = progress.control.pass.kind;
            let detaches = kind == PassKind::ForcedFinish || kind == PassKind::Finish && summary.equal;
            (progress.control.proof, progress.control.is_proof_outdated) = (proof.clone(), false);
            progress.enter(if detaches { Stage::Detaching } else { Stage::Idle }, self.crew.clock().wall());
        };
        self.change_in(pass, &decide).await
    }
}

pub(super) fn unreadable(error: FieldError) -> Halt {
    Halt::Stopped(format!("the stored state of the comparison cannot be read, so order a new one: {error}"))
}
