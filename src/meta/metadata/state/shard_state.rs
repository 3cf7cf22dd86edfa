//! The rows of a shard on this node, and the last entry that they include.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::apply::context_of;
use cairn_catalog::format::{Release, format_of};
use cairn_catalog::keys::{ShardContext, clock_key, digest_key, prefix_range, shard_ranges};
use cairn_catalog::query::{Answer, Query};
use cairn_catalog::rows::{ClockRow, DigestRow, Row};
use cairn_catalog::state::{CatalogRead, ReadError, read_row};
use cairn_runtime::kv::{self, Kv, KvRead, KvWrite, Replace};
use cairn_runtime::select::{Either, select};
use cairn_runtime::{Context, Instant, watch};
use cairn_types::record::record;
use cairn_types::{ClusterId, ShardId};
use parking_lot::Mutex;

use super::misses::Misses;
use super::view::{Blocking, Cached};
use crate::limits::{APPLY_STALL, DIGEST_EVERY, DIGESTS_KEPT, SPACE_PAUSE};
use crate::raft::{LogId, LogIdRecord, Membership, StoredMembership, StoredMembershipRecord};
use crate::service::DigestAt;

/// Parts from which a shard's state is built.
#[derive(Clone)]
pub(crate) struct StateParts {
    pub(crate) cluster: ClusterId,
    pub(crate) shard: ShardId,
    pub(crate) release: Release,
    /// The engine that all shards of the node share.
    pub(crate) kv: Arc<dyn Kv>,
}

impl StateParts {
    /// Returns the properties of the shard, as of `view`.
    pub(crate) fn context(&self, view: &dyn CatalogRead) -> Result<ShardContext, ReadError> {
        context_of(view, self.shard, self.release)
    }
}

/// The rows of a shard. The task that applies entries shares them with all readers.
pub(crate) struct ShardState {
    pub(crate) parts: StateParts,
    progress: Mutex<Progress>,
    /// Index of the next entry to apply. `wait_applied` watches it.
    applied: watch::Sender<u64>,
    /// The time at which the member began to apply the current batch of entries; `None` if it has nothing to apply.
    applying_since: Mutex<Option<Instant>>,
    flushed: Mutex<Option<LogId>>,
    digests: Mutex<VecDeque<DigestAt>>,
    misses: Misses,
    /// `true` once the node has stopped hosting the shard; no rows may be written after that. The lock is held during
    /// every write.
    is_given_up: tokio::sync::Mutex<bool>,
}

/// The last entry that the rows include, with the members and the *running digest* (a hash of all writes so far) as of
/// that entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    pub(crate) applied: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) digest: DigestRow,
}

impl ShardState {
    /// Opens the state of a shard, and reads its progress from the rows.
    pub(crate) async fn open(parts: StateParts) -> io::Result<Self> {
        let progress = read_progress(&parts).await?;
        let applied = watch::Sender::new(next_index(progress.applied));
        let flushed = Mutex::new(progress.applied);
        let (progress, is_given_up) = (Mutex::new(progress), tokio::sync::Mutex::default());
        let (applying_since, digests) = (Mutex::default(), Mutex::default());
        Ok(Self { parts, progress, applied, applying_since, flushed, digests, misses: Misses::default(), is_given_up })
    }

    pub(crate) fn progress(&self) -> Progress {
        self.progress.lock().clone()
    }

    pub(crate) fn applied(&self) -> Option<LogId> {
        self.progress.lock().applied
    }

    /// Returns whether the member is stuck in a batch of entries, for example because its device hangs or is full.
    pub(crate) fn is_stalled(&self, now: Instant) -> bool {
        self.applying_since.lock().is_some_and(|since| now >= since + APPLY_STALL)
    }

    pub(super) fn set_applying_since(&self, since: Option<Instant>) {
        *self.applying_since.lock() = since;
    }

    /// Returns the last entry that is known to be included in the rows on disk.
    pub(crate) fn flushed(&self) -> Option<LogId> {
        *self.flushed.lock()
    }

    /// Notes that all entries up to `upto` are flushed.
    pub(crate) fn set_flushed(&self, upto: Option<LogId>) {
        let mut flushed = self.flushed.lock();
        *flushed = (*flushed).max(upto);
    }

    /// Returns the most recent digests, which members compare with each other.
    pub(crate) fn digests(&self) -> Vec<DigestAt> {
        self.digests.lock().iter().copied().collect()
    }

    /// Waits until entry `index` is applied; returns `false` if the shard stops first.
    pub(crate) async fn wait_applied(&self, index: u64) -> bool {
        let mut applied = self.applied.subscribe();
        applied.wait_for(|next| *next > index).await.is_ok()
    }

    /// Deletes all rows of the shard from this node. All later writes fail, even if they belong to a command that is
    /// already being applied.
    pub(crate) async fn give_up(&self) -> io::Result<()> {
        *self.is_given_up.lock().await = true;
        let parts = self.parts.clone();
        let context = kv::read(self.parts.kv.as_ref(), move |view| parts.context(&Blocking(view))).await?;
        let ranges = row_ranges(&context.map_err(io::Error::other)?);
        self.parts.kv.begin_replace(ranges).await?.commit().await
    }

    /// Replaces all rows by those of a snapshot.
    pub(super) async fn install(&self, rows: Box<dyn Replace>) -> io::Result<()> {
        let is_given_up = self.is_given_up.lock().await;
        check_is_kept(*is_given_up)?;
        rows.commit().await?;
        self.reload().await
    }

    /// Writes a batch together with the new progress, and then wakes the tasks that are waiting for these entries.
    /// While the engine has no space, waits instead of failing: an error would stop the member until the next start.
    pub(super) async fn write(&self, mut batch: Vec<KvWrite>, progress: Progress) -> io::Result<()> {
        batch.push(KvWrite::Put(applied_key(self.parts.shard), applied_row(&progress).to_value()));
        if progress.digest != DigestRow::default() {
            batch.push(KvWrite::Put(digest_key(self.parts.shard), progress.digest.to_value()));
        }
        let mut is_logged = false;
        while let Err(error) = self.write_once(&batch).await {
            if !is_full(&error) || !waits_for_space().await {
                return Err(error);
            }
            if !std::mem::replace(&mut is_logged, true) {
                tracing::warn!(
                    shard = %self.parts.shard, %error,
                    "the rows of a shard cannot be written until more space is free"
                );
            }
        }
        self.advance(progress);
        Ok(())
    }

    async fn write_once(&self, batch: &[KvWrite]) -> io::Result<()> {
        let is_given_up = self.is_given_up.lock().await;
        check_is_kept(*is_given_up)?;
        if self.parts.kv.try_write(batch)? { Ok(()) } else { self.parts.kv.write(batch.to_vec()).await }
    }

    /// Makes `at` the last applied entry, sets new members, and writes `changes` to the rows. Used only to recover from
    /// the loss of most members, or to restore a backup.
    pub(crate) async fn continue_from(&self, at: LogId, members: Membership, changes: Vec<KvWrite>) -> io::Result<()> {
        let membership = StoredMembership::new(Some(at), members);
        self.write(changes, Progress { applied: Some(at), membership, ..self.progress() }).await
    }

    /// Remembers the digest if `index` is one of the indexes at which members compare digests.
    pub(super) fn note_digest(&self, index: u64, digest: DigestRow) {
        if !index.is_multiple_of(DIGEST_EVERY) {
            return;
        }
        let mut digests = self.digests.lock();
        if digests.len() >= DIGESTS_KEPT {
            digests.pop_front();
        }
        digests.push_back(DigestAt { index: cairn_types::LogIndex(index), digest: digest.digest });
    }

    /// Reads the progress again, after a snapshot has durably replaced all rows.
    async fn reload(&self) -> io::Result<()> {
        let progress = read_progress(&self.parts).await?;
        self.set_flushed(progress.applied);
        self.digests.lock().clear();
        self.advance(progress);
        Ok(())
    }

    /// Answers a query from cached rows if possible. Otherwise reads the rows on a thread that is allowed to block. In
    /// both cases all rows come from one consistent view, even if commands are applied meanwhile.
    pub(crate) async fn answer(&self, query: Arc<Query>) -> Result<Answer, ReadError> {
        let is_lookup = matches!(*query, Query::LookupVersion(_));
        if !is_lookup || self.misses.should_try_cache() {
            let answered = answer_from(&Cached(self.parts.kv.snapshot().as_ref()), &self.parts, &query);
            if !matches!(answered, Err(ReadError::NotCached)) {
                if is_lookup {
                    self.misses.note_hit();
                }
                return answered;
            }
        }
        let parts = self.parts.clone();
        let work = move |view: &dyn KvRead| answer_from(&Blocking(view), &parts, &query);
        kv::read(self.parts.kv.as_ref(), work).await.map_err(|error| ReadError::Engine(error.to_string()))?
    }

    /// Returns the time that the shard has stored, if any.
    pub(crate) async fn clock_row(&self) -> Result<Option<ClockRow>, ReadError> {
        let key = clock_key(self.parts.shard);
        let cached = read_row(&Cached(self.parts.kv.snapshot().as_ref()), &key);
        if !matches!(cached, Err(ReadError::NotCached)) {
            return cached;
        }
        let work = move |view: &dyn KvRead| read_row(&Blocking(view), &key);
        kv::read(self.parts.kv.as_ref(), work).await.map_err(|error| ReadError::Engine(error.to_string()))?
    }

    fn advance(&self, progress: Progress) {
        let next = next_index(progress.applied);
        *self.progress.lock() = progress;
        self.applied.send_replace(next);
    }
}

/// Answers a query. The range of object keys that the shard owns is read from the same `view` as the other rows.
fn answer_from(view: &dyn CatalogRead, parts: &StateParts, query: &Query) -> Result<Answer, ReadError> {
    cairn_catalog::answer::answer(view, &parts.context(view)?, query)
}

fn check_is_kept(is_given_up: bool) -> io::Result<()> {
    if is_given_up { Err(io::Error::other("this node is no longer a member of the shard")) } else { Ok(()) }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Pauses before another attempt to write to a full disk. Returns `false` if the node stops.
async fn waits_for_space() -> bool {
    let Context { clock, tasks, .. } = Context::current();
    matches!(select(tasks.shutdown_requested(), clock.sleep(SPACE_PAUSE)).await, Either::Right(()))
}

fn next_index(applied: Option<LogId>) -> u64 {
    applied.map_or(0, |id| id.index() + 1)
}

fn applied_row(progress: &Progress) -> AppliedRow {
    AppliedRow {
        applied: progress.applied.map(LogIdRecord::of),
        membership: StoredMembershipRecord::of(&progress.membership),
        ..AppliedRow::default()
    }
}

/// Reads the progress from the rows. Fails if the rows have the format of a later release.
async fn read_progress(parts: &StateParts) -> io::Result<Progress> {
    let StateParts { shard, release, .. } = *parts;
    let check = move |view: &dyn KvRead| release.check_knows(format_of(&Blocking(view), shard)?.format);
    kv::read(parts.kv.as_ref(), check).await?.map_err(io::Error::other)?;
    let (applied_key, digest_key) = (applied_key(parts.shard), digest_key(parts.shard));
    let work = move |view: &dyn KvRead| Ok::<_, io::Error>((view.get(&applied_key)?, view.get(&digest_key)?));
    let (applied, digest) = kv::read(parts.kv.as_ref(), work).await??;
    let row = applied.map(AppliedRow::from_value).transpose().map_err(io::Error::other)?.unwrap_or_default();
    let digest = digest.map(DigestRow::from_value).transpose().map_err(io::Error::other)?.unwrap_or_default();
    Ok(Progress {
        applied: row.applied.map(LogIdRecord::to_log_id).transpose().map_err(io::Error::other)?,
        membership: row.membership.into_stored().map_err(io::Error::other)?,
        digest,
    })
}

/// Number of the table that holds each shard's `AppliedRow`. Tables from 128 up are not used by `cairn-catalog`.
const APPLIED_TABLE: u8 = 128;

record! {
    /// The last entry that a shard has applied.
    #[derive(Eq)]
    pub struct AppliedRow {
        1 => pub applied: Option<LogIdRecord>,
        /// Members of the shard as of that entry.
        2 => pub membership: StoredMembershipRecord,
    }
}

pub(crate) fn applied_key(shard: ShardId) -> Bytes {
    applied_prefix(shard).into()
}

fn applied_prefix(shard: ShardId) -> Vec<u8> {
    let mut raw = vec![APPLIED_TABLE];
    raw.extend_from_slice(&shard.to_be_bytes());
    raw
}

/// Returns the key ranges of all rows of a shard, its [`AppliedRow`] included, in the order of keys.
pub(crate) fn row_ranges(context: &ShardContext) -> Vec<Range<Bytes>> {
    let mut ranges = shard_ranges(context);
    ranges.push(prefix_range(applied_prefix(context.shard)));
    ranges.sort_by(|left, right| left.start.cmp(&right.start));
    ranges
}
