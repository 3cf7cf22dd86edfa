//! Scrubs a disk: reads every byte again and again, slowly, so that damage is found while enough good fragments are
//! left to rebuild the damaged one. One pass over all segments of the disk is called a round.
//!
//! # Invariants
//! Every byte on a running disk is read and checked against its digest at least once within
//! [`SCRUB_WITHIN`](crate::limits::SCRUB_WITHIN) (D4 in `docs/internals/invariants.md`). To achieve this, a round
//! begins every [`SCRUB_INTERVAL`] and is paced to take [`SCRUB_ROUND`] at most. Data that is written during a round is
//! read by the next round. Compaction verifies the data that it moves. A lost fragment is recorded before the scrub
//! goes on.
//!
//! # Crash
//! After a restart, the scrub resumes from the last saved position, which is always the start of a flush (one journal
//! write). If a segment or a fragment could not be read and must be tried again, the saved position stays before it.
//! There is one exception: if the next round is already due, the position moves past a segment that could not be read.
//! The next round then reads that segment.
//!
//! # Limits
//! The scrub uses direct I/O. Between pauses it reads at most [`SCRUB_BURST_BYTES`] plus one record. Its target rate is
//! at least the setting `scrub-rate`.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use cairn_fragments::{FragmentStore, GetError, Scrub, ScrubProgress, ScrubStep};
use cairn_journal::Position;
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Instant};
use cairn_types::{DiskId, FragmentId, Label, UnixMillis};

use crate::limits::{
    MAINTENANCE_INTERVAL, SCRUB_BURST_BYTES, SCRUB_CATCH_UP_MAX, SCRUB_INTERVAL, SCRUB_RECHECK_PAUSE, SCRUB_RETRY,
    SCRUB_ROUND, SCRUB_SAVE_BYTES, SCRUB_SUSPECTS_MAX,
};

/// A fragment that its disk cannot read back any more.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LostFragment {
    pub disk: DiskId,
    pub label: Label,
    pub id: FragmentId,
}

/// The result of `LostFragments::note`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Noted {
    /// The loss is recorded, or the blob is not in use and needs no record.
    Yes,
    /// The loss could not be recorded now: report it again later.
    Later,
}

/// Records lost fragments in the metadata, so that the shards can count the blobs that lack a fragment.
#[async_trait]
pub trait LostFragments: Send + Sync + 'static {
    /// Records one lost fragment. Recording the same fragment again changes nothing.
    async fn note(&self, lost: &LostFragment) -> Noted;
}

pub(crate) struct DiskScrub {
    context: Context,
    disk: DiskId,
    store: Arc<FragmentStore>,
    lost: Arc<dyn LostFragments>,
    /// Lowest rate in bytes per second.
    rate_min: u64,
    bytes_since_pause: u64,
    bytes_since_save: u64,
    /// The time at which the next burst of reads may begin. It keeps the scrub at its target rate: at 1 MiB per second,
    /// a burst of 1 MiB moves this time forward by one second.
    schedule: Instant,
    /// For each segment that could not be read completely, the position at which the next attempt begins.
    failed: BTreeSet<Position>,
    /// The unreadable fragments that wait for a second read, oldest first.
    suspects: VecDeque<Suspect>,
}

/// A fragment that the device failed to return. It is read again before it counts as lost.
#[derive(Clone, Copy)]
struct Suspect {
    id: FragmentId,
    /// A position before the fragment. A scrub that resumes here after a restart finds the fragment again.
    position: Position,
    /// The time of the second read. A temporary failure of the device should be over by then.
    due: Instant,
}

/// Signals that the process is shutting down.
struct Stopped;

/// Reason why the scrub of a segment ended early.
enum SegmentError {
    Stopped,
    Failed(GetError),
}

impl From<Stopped> for SegmentError {
    fn from(_: Stopped) -> Self {
        Self::Stopped
    }
}

impl From<GetError> for SegmentError {
    fn from(error: GetError) -> Self {
        Self::Failed(error)
    }
}

impl DiskScrub {
    pub(crate) fn new(
        context: Context,
        disk: DiskId,
        store: Arc<FragmentStore>,
        lost: Arc<dyn LostFragments>,
        rate_min: u64,
    ) -> Self {
        Self {
            schedule: context.clock.now(),
            context,
            disk,
            store,
            lost,
            rate_min,
            bytes_since_pause: 0,
            bytes_since_save: 0,
            failed: BTreeSet::new(),
            suspects: VecDeque::new(),
        }
    }

    /// Scrubs until shutdown.
    pub(crate) async fn run(mut self) {
        // Do not slow down a process that is still starting.
        let mut pause = MAINTENANCE_INTERVAL;
        while self.pause(pause).await.is_ok() {
            let now = self.context.clock.wall();
            pause = until_due(self.store.scrub_progress(), now);
            if pause.is_zero() && self.round(now).await.is_err() {
                return;
            }
            pause = pause.clamp(MAINTENANCE_INTERVAL, SCRUB_INTERVAL);
        }
    }

    /// Runs one round over all segments. If a restart interrupted the previous round, finishes that round instead.
    async fn round(&mut self, now: UnixMillis) -> Result<(), Stopped> {
        let mut progress = self.store.scrub_progress();
        if progress.next.is_none() {
            progress = ScrubProgress { began: now, bytes: 0, has_skipped: false, ..progress };
        }
        let from = progress.next;
        self.schedule = self.context.clock.now();
        for segment in self.store.scrub_segments() {
            let begin = match from {
                Some(next) if segment < next.file => continue,
                Some(next) if segment == next.file => next,
                _ => Position { file: segment, offset: 0 },
            };
            if !self.is_scrubbed(begin, &mut progress).await? {
                self.failed.insert(begin);
                self.pause(MAINTENANCE_INTERVAL).await?;
            }
        }
        let is_complete = self.retry_failed(&mut progress).await? && !progress.has_skipped;
        self.recheck_all_suspects().await?;
        if !is_complete {
            self.save(ScrubProgress { next: None, ..progress }).await;
            return Ok(());
        }
        progress = ScrubProgress { next: None, ended: self.context.clock.wall(), ..progress };
        self.save(progress).await;
        tracing::info!(
            disk = %self.disk, bytes = progress.bytes,
            "scrub round finished: every byte of the disk was read"
        );
        metrics::gauge!("cairn_scrub_last_round_timestamp_seconds", "disk" => self.disk.0.to_string())
            .set(progress.ended.seconds() as f64);
        Ok(())
    }

    /// Scrubs the failed segments again and again, and returns whether all of them were read. Gives up when the next
    /// round is due, so that one bad segment cannot keep the others from being scrubbed.
    async fn retry_failed(&mut self, progress: &mut ScrubProgress) -> Result<bool, Stopped> {
        while !self.failed.is_empty() {
            self.pause(SCRUB_RETRY).await?;
            self.recheck_due_suspects().await?;
            for begin in self.failed.clone() {
                if self.is_scrubbed(begin, progress).await? {
                    self.failed.remove(&begin);
                }
            }
            if self.is_overdue(progress) {
                break;
            }
        }
        Ok(std::mem::take(&mut self.failed).is_empty())
    }

    /// Returns whether the next round should have begun.
    fn is_overdue(&self, progress: &ScrubProgress) -> bool {
        Duration::from_millis(self.context.clock.wall().0.abs_diff(progress.began.0)) >= SCRUB_INTERVAL
    }

    /// Scrubs a segment. Returns `false` if the attempt failed and must be retried.
    async fn is_scrubbed(&mut self, begin: Position, progress: &mut ScrubProgress) -> Result<bool, Stopped> {
        match self.segment(begin, progress).await {
            Ok(()) => Ok(true),
            Err(SegmentError::Stopped) => Err(Stopped),
            // The segment was compacted meanwhile. Its live records were verified when they were moved.
            Err(SegmentError::Failed(_)) if !self.store.scrub_segments().contains(&begin.file) => Ok(true),
            Err(SegmentError::Failed(error)) => {
                tracing::warn!(
                    disk = %self.disk, segment = ?begin.file, %error,
                    "a segment could not be scrubbed; it is tried again"
                );
                Ok(false)
            }
        }
    }

    async fn segment(&mut self, from: Position, progress: &mut ScrubProgress) -> Result<(), SegmentError> {
        let store = Arc::clone(&self.store);
        let mut scrub = store.scrub(from)?;
        while let Some(step) = scrub.next().await? {
            match step {
                ScrubStep::Good { bytes } => self.count(bytes, &scrub, progress).await?,
                found => self.found(found, scrub.next_flush()).await?,
            }
        }
        Ok(())
    }

    /// Handles damage. Reports a corrupt fragment as lost, adds an unreadable one to `suspects`, and logs other damage.
    async fn found(&mut self, found: ScrubStep, position: Position) -> Result<(), Stopped> {
        match found {
            ScrubStep::Good { .. } => {}
            ScrubStep::BadFragment { label, id } => {
                let lost = LostFragment { disk: self.disk, label, id };
                self.report(&lost).await?;
            }
            ScrubStep::Unreadable(id) => {
                let due = self.context.clock.now() + SCRUB_RECHECK_PAUSE;
                self.suspects.push_back(Suspect { id, position, due });
                if self.suspects.len() >= SCRUB_SUSPECTS_MAX {
                    self.recheck_all_suspects().await?;
                }
            }
            ScrubStep::Damage(damage) => {
                metrics::counter!("cairn_scrub_damage_total").increment(1);
                tracing::error!(disk = %self.disk, %damage, "the scrub found damaged data on the disk");
            }
        }
        Ok(())
    }

    /// Waits until every suspect fragment is due for its second read, then reads them all.
    async fn recheck_all_suspects(&mut self) -> Result<(), Stopped> {
        if !self.suspects.is_empty() {
            self.pause(SCRUB_RECHECK_PAUSE).await?;
        }
        self.recheck_due_suspects().await
    }

    /// Does the second read of each suspect fragment whose `due` time has passed. Reports the fragments that turn out
    /// to be lost.
    async fn recheck_due_suspects(&mut self) -> Result<(), Stopped> {
        while let Some(Suspect { id, due, .. }) = self.suspects.front().copied()
            && due <= self.context.clock.now()
        {
            self.suspects.pop_front();
            match self.store.read_again(id).await {
                Ok(Some(ScrubStep::BadFragment { label, id })) => {
                    self.report(&LostFragment { disk: self.disk, label, id }).await?;
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(
                        disk = %self.disk, blob = %id.blob, %error,
                        "an unreadable fragment could not be read again; the next scrub round checks it"
                    )
                }
            }
        }
        Ok(())
    }

    /// Counts bytes that were read, saves the progress now and then, and pauses so that the disk is free for others.
    async fn count(&mut self, bytes: u64, scrub: &Scrub<'_>, progress: &mut ScrubProgress) -> Result<(), Stopped> {
        metrics::counter!("cairn_scrub_bytes_total").increment(bytes);
        progress.bytes += bytes;
        progress.next = Some(scrub.next_flush());
        self.bytes_since_pause += bytes;
        self.bytes_since_save += bytes;
        if self.bytes_since_save >= SCRUB_SAVE_BYTES {
            self.recheck_due_suspects().await?;
            self.save(*progress).await;
        }
        if self.bytes_since_pause >= SCRUB_BURST_BYTES {
            let usage = self.store.usage();
            self.schedule += time_for(self.bytes_since_pause, usage.live_bytes + usage.dead_bytes, self.rate_min);
            self.bytes_since_pause = 0;
            let now = self.context.clock.now();
            // Move the schedule forward if it is more than `SCRUB_CATCH_UP_MAX` behind. Otherwise, after a long delay,
            // the scrub would read without pauses for a long time and slow down clients.
            self.schedule += now.saturating_duration_since(self.schedule).saturating_sub(SCRUB_CATCH_UP_MAX);
            self.pause(self.schedule.saturating_duration_since(now)).await?;
        }
        Ok(())
    }

    /// Reports a lost fragment, and retries until the loss is recorded.
    async fn report(&self, lost: &LostFragment) -> Result<(), Stopped> {
        metrics::counter!("cairn_scrub_bad_fragments_total").increment(1);
        while self.lost.note(lost).await == Noted::Later {
            self.pause(MAINTENANCE_INTERVAL).await?;
        }
        Ok(())
    }

    async fn save(&mut self, progress: ScrubProgress) {
        self.bytes_since_save = 0;
        // Save the earliest position that still needs reading, so that a restart skips no suspect fragment and no
        // failed segment. But once the next round is due, let the position pass the failed segments, and set
        // `has_skipped`. Otherwise every restart would go back to a failing segment, and a process that restarts often
        // would never end the round.
        let failed = self.failed.first().copied().filter(|_| !self.is_overdue(&progress));
        let unfinished = self.suspects.iter().map(|suspect| suspect.position).chain(failed);
        let has_skipped = progress.has_skipped || (failed.is_none() && !self.failed.is_empty());
        let progress = ScrubProgress { next: unfinished.chain(progress.next).min(), has_skipped, ..progress };
        if let Err(error) = self.store.set_scrub_progress(progress).await {
            tracing::warn!(disk = %self.disk, %error, "progress of the scrub could not be saved");
        }
    }

    async fn pause(&self, pause: Duration) -> Result<(), Stopped> {
        match select(self.context.tasks.shutdown_requested(), self.context.clock.sleep(pause)).await {
            Either::Left(()) => Err(Stopped),
            Either::Right(()) => Ok(()),
        }
    }
}

/// Returns the time until the next round is due. If the clock was set back, a round is due at once.
fn until_due(progress: ScrubProgress, now: UnixMillis) -> Duration {
    if progress.next.is_some() || progress.ended == UnixMillis::default() || now < progress.began {
        return Duration::ZERO;
    }
    SCRUB_INTERVAL.saturating_sub(Duration::from_millis(now.0 - progress.began.0))
}

/// Returns how long the scrub should take for `bytes`, including the pause after reading them. `held` is the total
/// number of bytes on the disk, and `rate_min` the lowest rate in bytes per second.
fn time_for(bytes: u64, held: u64, rate_min: u64) -> Duration {
    let per_second = held.div_ceil(SCRUB_ROUND.as_secs()).max(rate_min);
    Duration::from_micros(bytes.saturating_mul(1_000_000) / per_second)
}

#[cfg(test)]
mod tests;
