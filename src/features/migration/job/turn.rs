//! A *turn*: one replicator works on the ranges of one stage, until none is free or other buckets need the remote.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cairn_imports::Importer;
use cairn_imports::progress::PassState;
use cairn_runtime::permits::{ByteBudget, BytePermit};
use cairn_runtime::select::{Either3, select3};
use cairn_runtime::{Clock, boxed};
use cairn_sources::OpenSource;
use futures::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use super::range::ClaimedRange;
use super::witness::Witness;
use super::worker::MigrationView;
use super::{Halt, survey};
use crate::limits::{
    BUSY_LOOK_PAUSE, BYTES_PER_TURN, KEYS_PER_TURN, LARGE_KEYS_PER_TURN, LIMITED_LARGE_KEYS_PER_TURN, TURN,
    WALKS_PER_TURN,
};
use crate::progress::Progress;
use crate::task::{Task, spawn};
use crate::verify::Verifier;

pub(super) struct Turn {
    pub(super) view: MigrationView,
    pub(super) pass: PassState,
    pub(super) importer: Importer,
    /// Set in the stages that compare.
    pub(super) verifier: Option<Verifier>,
    /// The keys that wait for the end of an outage, with their errors.
    pub(super) failing: Mutex<BTreeMap<Bytes, String>>,
    pub(super) witness: Witness,
    /// Whether a cursor has moved, or a failing key has recovered.
    pub(super) has_advanced: AtomicBool,
    /// Makes the turn look for free ranges at once.
    pub(super) wake: Notify,
    source: OpenSource,
    keys: Arc<Semaphore>,
    bytes: ByteBudget,
    key_bytes_max: u64,
    is_closing: AtomicBool,
    /// Has no permits. It is closed when all work has to end.
    alive: Semaphore,
}

pub(super) struct TurnEnd {
    /// Whether the turn has made way for other buckets.
    pub(super) was_cut_short: bool,
}

type Running = FuturesUnordered<Task<(), Halt>>;

impl Turn {
    pub(super) async fn new(view: MigrationView, source: OpenSource, pass: PassState) -> Result<Arc<Self>, Halt> {
        let importer = view.importer(&source).await?;
        let verifier = pass.stage.compares().then(|| view.verifier(importer.clone(), &pass)).transpose()?;
        // Under a limit, only a second's work is in flight. Otherwise many keys would crawl, and none would end.
        let rates = view.rates();
        let keys = rates.requests_per_second.map_or(KEYS_PER_TURN, |rate| rate.get().clamp(2, KEYS_PER_TURN));
        let bytes = rates.bytes_per_second.map_or(BYTES_PER_TURN, |rate| rate.get().min(BYTES_PER_TURN));
        let large_keys = (LARGE_KEYS_PER_TURN * bytes / BYTES_PER_TURN).max(LIMITED_LARGE_KEYS_PER_TURN);
        Ok(Arc::new(Self {
            view,
            pass,
            importer,
            verifier,
            source,
            failing: Mutex::default(),
            witness: Witness::default(),
            has_advanced: AtomicBool::new(false),
            wake: Notify::new(),
            keys: Arc::new(Semaphore::new(keys as usize)),
            bytes: ByteBudget::new(bytes),
            key_bytes_max: bytes / large_keys,
            is_closing: AtomicBool::new(false),
            alive: Semaphore::new(0),
        }))
    }

    pub(super) fn clock(&self) -> &Clock {
        self.view.crew.clock()
    }

    /// Waits until one more key with `bytes` may be in flight.
    pub(super) async fn admit(&self, bytes: u64) -> (OwnedSemaphorePermit, BytePermit) {
        let key = Arc::clone(&self.keys).acquire_owned().await.expect("the semaphore of keys is never closed");
        (key, self.bytes.take(bytes.min(self.key_bytes_max)).await)
    }

    /// Returns whether the turn begins no further key.
    pub(super) fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::Relaxed)
    }

    /// Waits until the work in flight has to be dropped.
    pub(super) async fn ended(&self) {
        let _ = self.alive.acquire().await;
    }

    /// Returns a local key without the migration's prefix.
    pub(super) fn relative(&self, key: &Bytes) -> Bytes {
        key.slice(self.importer.migration().prefix.len()..)
    }

    #[boxed]
    pub(super) async fn run(self: Arc<Self>, progress: Progress) -> Result<TurnEnd, Halt> {
        let mut running = Running::new();
        self.share_limits(&progress);
        if progress.control.leader == self.view.crew.me && !progress.control.division.is_complete {
            let survey = survey::run(Arc::clone(&self), progress.control.division.clone());
            running.push(spawn("migration survey", Box::pin(survey)));
        }
        let result = self.supervise(progress, &mut running).await;
        // Let the ranges store their cursors.
        self.alive.close();
        while running.next().await.is_some() {}
        result.map(|()| TurnEnd { was_cut_short: self.is_closing() })
    }

    /// Claims ranges as walks become free, and watches for a reason to end.
    async fn supervise(self: &Arc<Self>, mut progress: Progress, running: &mut Running) -> Result<(), Halt> {
        let (crew, clock, attached) = (&self.view.crew, self.clock(), &self.view.attached);
        let (walks, mut taken) = (Arc::new(Semaphore::new(WALKS_PER_TURN)), BTreeSet::new());
        let (turns, began) = (crew.turns_of(&attached.migration.source), clock.now());
        loop {
            for range in progress.ranges_for(crew.me) {
                if !taken.contains(&range)
                    && !self.is_closing()
                    && let Ok(walk) = Arc::clone(&walks).try_acquire_owned()
                    && let Some(claimed) = ClaimedRange::claim(Arc::clone(self), &progress, range).await?
                {
                    taken.insert(range);
                    running.push(spawn("migration range", Box::pin(claimed.run(walk))));
                }
            }
            match select3(running.next(), self.wake.notified(), clock.sleep(BUSY_LOOK_PAUSE)).await {
                Either3::First(None) => return Ok(()),
                Either3::First(Some(result)) => result?,
                Either3::Second(()) | Either3::Third(()) => {}
            }
            progress = self.view.look().await?;
            if !progress.is_at(&self.pass) || progress.control.stopped.is_some() || crew.is_outdated(attached) {
                return Err(Halt::Overtaken);
            }
            if attached.is_disabled().await {
                return Err(Halt::Overtaken);
            }
            self.share_limits(&progress);
            self.show_failures(&progress).await?;
            // The keys in flight go on. On a slow line, a dropped body would begin again in every turn.
            self.is_closing.fetch_or(turns.are_awaited() && clock.now() - began > TURN, Ordering::Relaxed);
        }
    }

    /// Divides the operator's limits among the replicators that call the source now.
    fn share_limits(&self, progress: &Progress) {
        let me = self.view.crew.me;
        let surveyor = (!progress.control.division.is_complete).then_some(progress.control.leader);
        let holders = progress.open_ranges().into_iter().map(|(_, holder)| holder).chain(surveyor).chain([me]);
        let sharers: BTreeSet<_> = holders.filter(|holder| holder.epoch == me.epoch).collect();
        self.source.set_limits(self.view.rates(), sharers.len());
    }

    /// Stores the error of a failing key, or withdraws this replicator's problem once the work advances again.
    async fn show_failures(&self, progress: &Progress) -> Result<(), Halt> {
        let failure = self.failing.lock().values().next().cloned();
        match (failure, &progress.control.problem) {
            (Some(failure), None) => self.view.report(&Halt::Failed(failure)).await,
            (None, Some((by, _))) if *by == self.view.crew.me && self.has_advanced.load(Ordering::Relaxed) => {
                self.view.change_in(&self.pass, &|progress| progress.control.problem = None).await?;
            }
            _ => {}
        }
        Ok(())
    }
}
