//! The stamps with which two regions notice that one of them has gone back to an older state, or runs twice.
//!
//! A *stamp* is a counter with a random tag. A region stores each new stamp in its own metadata first, and shows it to
//! the other region afterwards. So the other region can know only stamps that this region has stored, also after a
//! crash. If it knows any other stamp, another cluster with this id has used the link: this cluster is *older*. The tag
//! tells apart two copies of the disks that count on from the same number.
//!
//! # Invariants
//! Read the own stamps after the stamp that they are compared with. In the other order, a second process could raise
//! the counter in between, and cause a false alarm. Raise the counter only after such a comparison has passed, so that
//! an older cluster never catches up by counting.
//!
//! # Not here
//! The calls that compare and raise the stamps (`site/gate.rs`).

use cairn_catalog::command::VersionCheck;
use cairn_catalog::format::DOUBTS_FORMAT;
use cairn_catalog::reply::Refusal;
use cairn_metadata::MetadataError;
use cairn_runtime::boxed;
use cairn_types::record::{Record, record, record_enum};
use cairn_types::{ClusterId, ShardId, UnixMillis};

use crate::homes;
use crate::limits::{OLDER_NOTE_PAUSE, OLDER_SHOWN_FOR, RECLAIM_LEAP, STAMPS_KEPT};
use crate::site::LocalSite;

const OWN_PREFIX: &str = "stamps/";
const SEEN_PREFIX: &str = "seen-stamps/";

/// Exceeds every epoch of replicators, which is about a time in milliseconds. This time lies after the year 10000.
const EPOCHS_PER_RECLAIM: u64 = 1 << 48;

record! {
    /// One state of a region. The default stands for "none yet".
    #[derive(Copy, Eq)]
    pub struct Stamp without unknown {
        1 => pub counter: u64,
        2 => pub tag: u64,
    }
}

record! {
    /// The stamps that this region has made for one link.
    pub struct OwnStamps {
        /// The last stamps, oldest first.
        1 => pub stamps: Vec<Stamp>,
        /// The term of the last move that this region knew when it made the newest stamp.
        2 => pub term: u64,
        /// The counter of this region's last reclaim.
        3 => pub reclaimed: u64,
    }
}

record! {
    /// The facts that this region keeps about the stamps of the other region.
    pub struct SeenStamps {
        1 => pub newest: Stamp,
        /// The state from which the copies of the carried accounts were last changed.
        2 => pub accounts: Stamp,
        /// A delivery with a lower counter is refused. It is 1 from the first stamp on, and rises with each reclaim.
        3 => pub floor: u64,
        /// When an older cluster last called.
        4 => pub older_called: Option<UnixMillis>,
        5 => pub rival: Option<Rival>,
        /// Number of reclaims so far.
        6 => pub reclaims: u64,
    }
}

record! {
    /// An older cluster that was not restored. It is either a copy of the disks, or the real cluster.
    #[derive(Copy, Eq)]
    pub struct Rival without unknown {
        1 => pub counter: u64,
        2 => pub called: UnixMillis,
    }
}

record! {
    pub struct StampCall {
        1 => pub purpose: Purpose,
        /// The caller's newest stamp. Absent for `Look`.
        2 => pub stamp: Stamp,
    }
}

record_enum! {
    pub enum Purpose {
        /// Changes nothing.
        1 => Look,
        /// Shows a new stamp.
        2 => Raise,
        /// The caller has found that it is older.
        3 => Older,
        /// The same, and the caller is a [`Rival`].
        4 => Rival,
        /// Shows a new stamp, and shuts out all earlier ones.
        5 => Reclaim,
    }
}

record! {
    pub struct StampAnswer {
        /// False if the region has not reached the format in which it stores stamps.
        1 => pub keeps_stamps: bool,
        2 => pub newest: Stamp,
        3 => pub accounts: Stamp,
        /// The counter of a [`Rival`] that has called recently.
        4 => pub rival: Option<u64>,
    }
}

impl OwnStamps {
    pub fn newest(&self) -> Stamp {
        self.stamps.last().copied().unwrap_or_default()
    }

    /// Returns whether `seen` belongs to the past of the region that has made these stamps.
    pub fn includes(&self, seen: Stamp) -> bool {
        let is_forgotten = self.stamps.first().is_some_and(|oldest| seen.counter < oldest.counter);
        seen.counter == 0 || is_forgotten || self.stamps.contains(&seen)
    }

    fn raise(&mut self, tag: u64) {
        self.stamps.push(Stamp { counter: self.newest().counter.saturating_add(1), tag });
        self.stamps.drain(..self.stamps.len().saturating_sub(STAMPS_KEPT));
    }

    /// Makes a stamp that includes `seen`, and all stamps that the other cluster with this id makes meanwhile.
    fn leap_over(&mut self, seen: Stamp, tag: u64) {
        let counter = self.newest().counter.max(seen.counter).saturating_add(RECLAIM_LEAP);
        self.stamps = vec![Stamp { counter, tag }];
        self.reclaimed = counter;
    }
}

impl SeenStamps {
    /// Returns whether an older cluster has called so recently that it probably still runs.
    pub fn has_older_caller(&self, now: UnixMillis) -> bool {
        self.older_called.is_some_and(|called| is_recent(called, now))
    }

    /// Returns the epoch that the shards compare for a sender. After a reclaim it exceeds all earlier ones. The real
    /// cluster's own epoch can be lower than that of its copy, or than one that it once took from a wrong clock.
    pub(crate) fn lift_epoch(&self, epoch: u64) -> u64 {
        self.reclaims.saturating_mul(EPOCHS_PER_RECLAIM).saturating_add(epoch)
    }

    pub(crate) fn answer(&self, now: UnixMillis) -> StampAnswer {
        let rival = self.rival.filter(|rival| is_recent(rival.called, now)).map(|rival| rival.counter);
        StampAnswer { keeps_stamps: true, newest: self.newest, accounts: self.accounts, rival, ..Default::default() }
    }

    pub(crate) fn apply(&mut self, call: &StampCall, now: UnixMillis) {
        match call.purpose {
            Purpose::Look => {}
            Purpose::Raise => self.see(call.stamp),
            Purpose::Older => self.note_older(now),
            Purpose::Rival => {
                self.note_older(now);
                self.rival = Some(Rival { counter: call.stamp.counter, called: now });
            }
            Purpose::Reclaim => {
                self.see(call.stamp);
                self.floor = self.floor.max(call.stamp.counter);
                self.reclaims += 1;
                self.older_called = None;
                self.rival = None;
            }
        }
    }

    pub(crate) fn see_accounts(&mut self, stamp: Stamp) {
        self.see(stamp);
        if stamp.counter > self.accounts.counter {
            self.accounts = stamp;
        }
    }

    fn see(&mut self, stamp: Stamp) {
        if stamp.counter <= self.newest.counter {
            return;
        }
        // The accounts may have changed at any time before the first stamp.
        if self.floor == 0 {
            self.floor = 1;
            self.accounts = stamp;
        }
        self.newest = stamp;
    }

    fn note_older(&mut self, now: UnixMillis) {
        if self.older_called.is_none_or(|called| called > now || now.since(called) >= OLDER_NOTE_PAUSE) {
            self.older_called = Some(now);
        }
    }
}

fn is_recent(time: UnixMillis, now: UnixMillis) -> bool {
    time.since(now).max(now.since(time)) < OLDER_SHOWN_FOR
}

impl LocalSite {
    pub(crate) async fn keeps_stamps(&self) -> Result<bool, MetadataError> {
        Ok(self.objects.metadata().format(ShardId::ROOT, self.deadline()).await?.format >= DOUBTS_FORMAT)
    }

    #[boxed]
    pub(crate) async fn own_stamps(&self, region: ClusterId) -> Result<OwnStamps, MetadataError> {
        Ok(self.read_document(&format!("{OWN_PREFIX}{region}")).await?.0)
    }

    #[boxed]
    pub(crate) async fn seen_stamps(&self, region: ClusterId) -> Result<SeenStamps, MetadataError> {
        Ok(self.read_document(&format!("{SEEN_PREFIX}{region}")).await?.0)
    }

    /// Returns when this cluster made its newest stamp for `region`.
    pub(crate) async fn last_stamped(&self, region: ClusterId) -> Result<Option<UnixMillis>, MetadataError> {
        let name = format!("{OWN_PREFIX}{region}");
        Ok(self.objects.metadata().region_document(&name, self.deadline()).await?.map(|row| row.modified))
    }

    /// Returns a number that is 0 until either region reclaims the link, and changes with each reclaim.
    pub(crate) async fn reclaim_mark(&self, region: ClusterId) -> Result<u64, MetadataError> {
        let theirs = self.seen_stamps(region).await?.floor.saturating_sub(1);
        Ok(theirs.wrapping_add(self.own_stamps(region).await?.reclaimed))
    }

    /// Stores a new stamp. With `over`, the stamp is one for a reclaim. Needs [`Self::keeps_stamps`].
    #[boxed]
    pub(crate) async fn make_stamp(&self, region: ClusterId, over: Option<Stamp>) -> Result<OwnStamps, MetadataError> {
        let term = homes::read(self.objects.metadata(), region, self.deadline()).await?.last_move.term;
        let tag = self.context.entropy.u64();
        let edit = |own: &mut OwnStamps| {
            own.term = term;
            match over {
                Some(seen) => own.leap_over(seen, tag),
                None => own.raise(tag),
            }
        };
        self.change_document(&format!("{OWN_PREFIX}{region}"), &edit).await
    }

    /// Changes nothing, and returns `None`, until this cluster keeps stamps.
    #[boxed]
    pub(crate) async fn change_seen_stamps(
        &self,
        region: ClusterId,
        edit: &(dyn Fn(&mut SeenStamps) + Sync),
    ) -> Result<Option<SeenStamps>, MetadataError> {
        if !self.keeps_stamps().await? {
            return Ok(None);
        }
        self.change_document(&format!("{SEEN_PREFIX}{region}"), edit).await.map(Some)
    }

    async fn read_document<T: Record + Default>(&self, name: &str) -> Result<(T, VersionCheck), MetadataError> {
        let Some(row) = self.objects.metadata().region_document(name, self.deadline()).await? else {
            return Ok((T::default(), VersionCheck::Absent));
        };
        let value = T::decode(row.document).map_err(|_| MetadataError::Corrupt { shard: ShardId::ROOT })?;
        Ok((value, VersionCheck::Is(row.version)))
    }

    async fn change_document<T: Record + Default + Clone + PartialEq>(
        &self,
        name: &str,
        edit: &(dyn Fn(&mut T) + Sync),
    ) -> Result<T, MetadataError> {
        let deadline = self.deadline();
        loop {
            let (before, check) = self.read_document::<T>(name).await?;
            let mut value = before.clone();
            edit(&mut value);
            if value == before {
                return Ok(value);
            }
            match self.objects.session().put_region_document(name, check, value.encode(), deadline).await {
                Err(MetadataError::Refused(Refusal::VersionDiffers(_))) => {}
                stored => return stored.map(|_| value),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{OLDER_SHOWN_FOR, OwnStamps, Purpose, Record, STAMPS_KEPT, SeenStamps, Stamp, StampCall, UnixMillis};

    fn raised(own: &OwnStamps, tag: u64) -> OwnStamps {
        let mut next = own.clone();
        next.raise(tag);
        next
    }

    fn call(purpose: Purpose, own: &OwnStamps) -> StampCall {
        StampCall { purpose, stamp: own.newest(), ..StampCall::default() }
    }

    #[test]
    fn a_stamp_that_was_stored_but_never_shown_raises_no_alarm() {
        let mut own = raised(&OwnStamps::default(), 1);
        let seen = own.newest();
        for tag in 0..3 * STAMPS_KEPT as u64 {
            own.raise(tag);
            assert!(own.includes(seen) && own.includes(Stamp::default()));
        }
        assert_eq!(own.stamps.len(), STAMPS_KEPT);
    }

    #[test]
    fn a_backup_and_a_copy_that_counts_from_the_same_number_are_older() {
        let backup = raised(&OwnStamps::default(), 1);
        let real = raised(&backup, 2);
        let copy = raised(&raised(&backup, 3), 4);
        for older in [&OwnStamps::default(), &backup, &copy] {
            assert!(!older.includes(real.newest()));
        }
        assert!(!real.includes(copy.newest()));
    }

    #[test]
    fn a_reclaim_shuts_out_the_other_cluster_and_ends_the_report() {
        let now = UnixMillis(1_000);
        let mut real = raised(&OwnStamps::default(), 1);
        let copy = raised(&real, 2);
        let mut seen = SeenStamps::default();
        seen.apply(&call(Purpose::Raise, &copy), now);
        seen.apply(&call(Purpose::Rival, &real), now);
        assert!(seen.has_older_caller(now) && seen.answer(now).rival == Some(1));
        let later = UnixMillis(now.0 + OLDER_SHOWN_FOR.as_millis() as u64);
        assert!(!seen.has_older_caller(later) && seen.answer(later).rival.is_none());

        real.leap_over(seen.newest, 3);
        seen.apply(&call(Purpose::Reclaim, &real), now);
        seen.apply(&call(Purpose::Raise, &raised(&copy, 4)), now);
        assert!(real.includes(seen.newest) && !copy.includes(seen.newest) && copy.newest().counter < seen.floor);
        assert!(!seen.has_older_caller(now) && seen.answer(now).rival.is_none());
    }

    #[test]
    fn an_epoch_after_a_reclaim_outranks_one_from_a_wrong_clock() {
        let right = 1_767_225_600_000;
        let mut seen = SeenStamps::default();
        assert_eq!(seen.lift_epoch(right), right);
        let wrong = seen.lift_epoch(10 * right);
        seen.apply(&call(Purpose::Reclaim, &raised(&OwnStamps::default(), 1)), UnixMillis(right));
        assert!(wrong < seen.lift_epoch(right) && seen.lift_epoch(right) < seen.lift_epoch(right + 1));
    }

    #[test]
    fn only_a_state_from_before_a_copied_change_has_older_accounts() {
        let first = raised(&OwnStamps::default(), 1);
        let changed = raised(&first, 2);
        let mut seen = SeenStamps::default();
        seen.apply(&call(Purpose::Raise, &first), UnixMillis(0));
        assert!(!OwnStamps::default().includes(seen.accounts), "a backup from before the first stamp");
        seen.see_accounts(changed.newest());
        seen.apply(&call(Purpose::Raise, &raised(&changed, 3)), UnixMillis(0));
        assert!(!first.includes(seen.accounts));
        assert!(changed.includes(seen.accounts) && !changed.includes(seen.newest));
    }

    #[test]
    fn the_format_of_the_stored_documents_never_changes() {
        let own = OwnStamps { term: 9, ..raised(&OwnStamps::default(), 7) };
        let mut seen = SeenStamps::default();
        seen.apply(&call(Purpose::Raise, &own), UnixMillis(5));
        seen.apply(&call(Purpose::Rival, &own), UnixMillis(5));
        assert_eq!(own.encode(), &b"\x0a\x04\x08\x01\x10\x07\x10\x09"[..]);
        let bytes = b"\x0a\x04\x08\x01\x10\x07\x12\x04\x08\x01\x10\x07\x18\x01\x20\x05\x2a\x04\x08\x01\x10\x05";
        assert_eq!(seen.encode(), &bytes[..]);
        assert_eq!(SeenStamps::decode(seen.encode()), Ok(seen));
    }
}
