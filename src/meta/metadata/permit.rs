//! The one gate for background deletion and for every change outside the cluster.
//!
//! A cluster can have an old or wrong picture of the world: it was restored, it is a copy, or its clock is wrong. Such a
//! state is a [`Doubt`]. The functions that destroy data or change a partner take a permit as an argument, and only
//! this file makes permits. So new code cannot forget to wait.
//!
//! # Invariants
//! A permit says that the root shard knew of no doubt when the permit was made. Ask again for each batch, and never
//! store a permit. If the root shard does not answer, there is no permit.

use std::fmt::{self, Display};

use cairn_catalog::command::SetContest;
use cairn_catalog::limits::EVIDENCE_BYTES_MAX;
use cairn_catalog::query::GetCluster;
use cairn_catalog::rows::{ClockRow, Contest, PartnerKind};
use cairn_runtime::{Instant, boxed};
use cairn_types::planted::Bug;
use cairn_types::{ErrorKind, HasKind, ShardId, UnixMillis};
use parking_lot::Mutex;

use crate::limits::DOUBTS_AGE_MAX;
use crate::{MetadataClient, MetadataError, Route};

/// Allows background work to delete data of this cluster.
#[derive(Debug)]
pub struct DeletionPermit {
    now: UnixMillis,
}

/// Allows a change outside the cluster.
#[derive(Debug)]
pub struct OutsidePermit {
    now: UnixMillis,
}

/// Something outside the cluster that the cluster can change.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Partner {
    Tier(String),
    Region(String),
    Backups,
    /// The S3 server of a replication rule.
    Remote,
    /// The source of a migration.
    Source,
    /// The receiver of events.
    Target,
}

/// A reason not to trust the cluster's picture of the world.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Doubt {
    /// A restore or a recovery is unfinished.
    Restore,
    /// The cluster is a copy for a rehearsal. This never ends.
    Rehearsal,
    /// Another cluster with this id has used the partner.
    Contested(Partner),
}

#[derive(Clone, PartialEq, Debug, thiserror::Error)]
pub enum NoPermit {
    #[error("{0}")]
    Doubt(Doubt),
    #[error("cannot find out whether the cluster is in doubt")]
    Unknown(#[source] MetadataError),
}

/// The doubts that the root shard knows.
#[derive(Clone, Default, Debug)]
pub struct Doubts {
    pub has_unfinished_restore: bool,
    pub is_rehearsal: bool,
    pub contests: Vec<Contest>,
    /// The clock of the root shard's leader; `None` before format 3. A jump withholds no permit: it holds back `now`.
    pub clock: Option<ClockRow>,
}

/// The last doubts that a client has read, and when that read began.
#[derive(Default)]
pub(crate) struct RecentDoubts(Mutex<Option<(Instant, Doubts)>>);

impl MetadataClient {
    #[boxed]
    pub async fn permit_deletion(&self, deadline: Instant) -> Result<DeletionPermit, NoPermit> {
        let doubts = self.doubts(deadline).await?;
        match doubts.about_deletion() {
            Some(doubt) => Err(NoPermit::Doubt(doubt)),
            None => Ok(DeletionPermit { now: self.trusted_time(&doubts) }),
        }
    }

    /// Cheap enough for every batch of events: a read that found no doubt holds for `DOUBTS_AGE_MAX`.
    #[boxed]
    pub async fn permit_outside(&self, partner: &Partner, deadline: Instant) -> Result<OutsidePermit, NoPermit> {
        let now = self.context().clock.now();
        if let Some((read, doubts)) = &*self.recent_doubts().0.lock()
            && now < *read + DOUBTS_AGE_MAX
            && doubts.about(partner).is_none()
        {
            return Ok(OutsidePermit { now: self.trusted_time(doubts) });
        }
        let doubts = self.doubts(deadline).await?;
        match doubts.about(partner) {
            Some(doubt) => Err(NoPermit::Doubt(doubt)),
            None => Ok(OutsidePermit { now: self.trusted_time(&doubts) }),
        }
    }

    /// Allows the one change that a contest calls for: the mark at `partner` from which the other cluster learns of it.
    #[boxed]
    pub async fn permit_contest_mark(&self, partner: &Partner, deadline: Instant) -> Result<OutsidePermit, NoPermit> {
        let doubts = Doubts { contests: Vec::new(), ..self.doubts(deadline).await? };
        match doubts.about(partner) {
            Some(doubt) => Err(NoPermit::Doubt(doubt)),
            None => Ok(OutsidePermit { now: self.trusted_time(&doubts) }),
        }
    }

    #[boxed]
    pub async fn doubts(&self, deadline: Instant) -> Result<Doubts, MetadataError> {
        let began = self.context().clock.now();
        let (found, clock) = self.query_with_clock(ShardId::ROOT, GetCluster, deadline).await?;
        let row = found.cluster.unwrap_or_default();
        let has_unfinished_restore = row.unfinished_restore().is_some();
        let doubts = Doubts { has_unfinished_restore, is_rehearsal: found.is_rehearsal, contests: row.contests, clock };
        let mut recent = self.recent_doubts().0.lock();
        if recent.as_ref().is_none_or(|(read, _)| *read <= began) {
            *recent = Some((began, doubts.clone()));
        }
        Ok(doubts)
    }

    /// Returns whether the cluster is a rehearsal. That is settled before the metadata starts, so the last doubts that
    /// this client has read are recent enough.
    #[boxed]
    pub async fn is_rehearsal(&self, deadline: Instant) -> Result<bool, MetadataError> {
        let known = self.recent_doubts().0.lock().as_ref().map(|(_, doubts)| doubts.is_rehearsal);
        match known {
            Some(is_rehearsal) => Ok(is_rehearsal),
            None => Ok(self.doubts(deadline).await?.is_rehearsal),
        }
    }

    /// Records that another cluster with this id has used `partner`. A repeated call changes nothing. Needs format 3.
    ///
    /// # Panics
    /// If the partner keeps no counter, and so cannot be contested.
    #[boxed]
    pub async fn contest(&self, partner: &Partner, evidence: &str, deadline: Instant) -> Result<(), MetadataError> {
        let evidence = evidence[..evidence.floor_char_boundary(EVIDENCE_BYTES_MAX)].to_owned();
        self.set_contest(partner, Some(evidence), deadline).await
    }

    /// Allows changes at `partner` again. Needs format 3, and panics like [`Self::contest`].
    #[boxed]
    pub async fn end_contest(&self, partner: &Partner, deadline: Instant) -> Result<(), MetadataError> {
        self.set_contest(partner, None, deadline).await
    }

    async fn set_contest(
        &self,
        partner: &Partner,
        evidence: Option<String>,
        deadline: Instant,
    ) -> Result<(), MetadataError> {
        let (kind, name) = partner.stored_name().expect("only a partner with a counter can be contested");
        let command = SetContest { kind, name: name.to_owned(), evidence, ..SetContest::default() };
        self.submit(Route::ROOT, command, deadline).await?;
        self.doubts(deadline).await.map(drop)
    }

    /// Returns the time that a permit would have, for a client's request that depends on a date.
    #[boxed]
    pub async fn trusted_now(&self, deadline: Instant) -> Result<UnixMillis, MetadataError> {
        Ok(self.trusted_time(&self.doubts(deadline).await?))
    }

    /// Returns the time at which a default retention begins: this machine's clock, unless that is far behind the root
    /// shard's expected time. Call [`Self::check_retention_start`] first.
    pub fn retention_start(&self) -> UnixMillis {
        self.expected_if_behind().unwrap_or_else(|| self.context().clock.wall())
    }

    /// Asks the root shard for its time, if this client has never done so or its clock seems to be behind.
    #[boxed]
    pub async fn check_retention_start(&self, deadline: Instant) -> Result<(), MetadataError> {
        let has_read = self.recent_doubts().0.lock().is_some();
        if has_read && self.expected_if_behind().is_none() { Ok(()) } else { self.doubts(deadline).await.map(drop) }
    }

    fn expected_if_behind(&self) -> Option<UnixMillis> {
        let clock = &self.context().clock;
        let recent = self.recent_doubts().0.lock();
        let (read, doubts) = recent.as_ref()?;
        let passed = (clock.now() - *read).as_millis() as u64;
        let expected = UnixMillis(doubts.clock.as_ref()?.expected.0.saturating_add(passed));
        ClockRow { expected, wall: clock.wall(), ..ClockRow::default() }.is_behind().then_some(expected)
    }

    /// Judges this machine's clock by the root shard's, so a jump on either machine makes nothing due.
    fn trusted_time(&self, doubts: &Doubts) -> UnixMillis {
        let wall = self.context().clock.wall();
        match &doubts.clock {
            Some(clock) if !Bug::ClockJumpTrusted.is_planted() => clock.trusted(wall),
            _ => wall,
        }
    }
}

impl DeletionPermit {
    /// Returns the trusted time. Every deletion by date must use it in place of the wall clock.
    pub fn now(&self) -> UnixMillis {
        self.now
    }
}

impl OutsidePermit {
    /// Returns the trusted time. Every deletion by date must use it in place of the wall clock.
    pub fn now(&self) -> UnixMillis {
        self.now
    }

    /// Returns a permit for a test that has no cluster. A release build lacks this function.
    #[cfg(debug_assertions)]
    pub fn for_test() -> Self {
        Self { now: UnixMillis(0) }
    }
}

impl Doubts {
    /// Returns the doubt that stops background deletion.
    pub fn about_deletion(&self) -> Option<Doubt> {
        self.has_unfinished_restore.then_some(Doubt::Restore)
    }

    /// Returns the doubt that stops changes at `partner`. Of several, it returns the one that lasts longest.
    pub fn about(&self, partner: &Partner) -> Option<Doubt> {
        if self.is_rehearsal {
            Some(Doubt::Rehearsal)
        } else if self.contests.iter().any(|contest| Partner::of(contest) == *partner) {
            Some(Doubt::Contested(partner.clone()))
        } else {
            self.about_deletion()
        }
    }
}

impl Partner {
    pub fn of(contest: &Contest) -> Self {
        match contest.kind {
            PartnerKind::Tier => Self::Tier(contest.name.clone()),
            PartnerKind::Region => Self::Region(contest.name.clone()),
            PartnerKind::Backups => Self::Backups,
        }
    }

    /// Returns the command that ends a contest for this partner, if it can be contested.
    pub fn reclaim_command(&self) -> Option<String> {
        self.stored_name().map(|(kind, name)| match kind {
            PartnerKind::Tier => format!("cairn admin tier reclaim {name}"),
            PartnerKind::Region => format!("cairn admin region reclaim {name}"),
            PartnerKind::Backups => "cairn admin metadata reclaim-backups".to_owned(),
        })
    }

    fn stored_name(&self) -> Option<(PartnerKind, &str)> {
        match self {
            Self::Tier(name) => Some((PartnerKind::Tier, name)),
            Self::Region(name) => Some((PartnerKind::Region, name)),
            Self::Backups => Some((PartnerKind::Backups, "")),
            Self::Remote | Self::Source | Self::Target => None,
        }
    }
}

impl Display for Partner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tier(name) => write!(f, "the tier {name}"),
            Self::Region(name) => write!(f, "the link to the region {name}"),
            Self::Backups => f.write_str("the place of the backups"),
            Self::Remote => f.write_str("the remote"),
            Self::Source => f.write_str("the source"),
            Self::Target => f.write_str("the target"),
        }
    }
}

impl Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Restore => f.write_str(
                "a restore of the metadata is unfinished: check it, and run `cairn admin metadata finish-restore`",
            ),
            Self::Rehearsal => f.write_str("this cluster is a rehearsal, so it changes nothing outside itself"),
            Self::Contested(partner) => {
                write!(f, "another cluster with this cluster's id has used {partner}")?;
                let Some(command) = partner.reclaim_command() else { return Ok(()) };
                write!(f, ": stop the copy, and run `{command}` in the real cluster")
            }
        }
    }
}

impl From<MetadataError> for NoPermit {
    fn from(error: MetadataError) -> Self {
        Self::Unknown(error)
    }
}

impl HasKind for NoPermit {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Doubt(_) => ErrorKind::Conflict,
            Self::Unknown(error) => error.kind(),
        }
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::{Contest, PartnerKind};

    use super::{Doubt, Doubts, Partner};

    fn partners() -> [Partner; 6] {
        let tier = Partner::Tier("cold".into());
        [tier, Partner::Region("cold".into()), Partner::Backups, Partner::Remote, Partner::Source, Partner::Target]
    }

    #[test]
    fn an_unfinished_restore_stops_deletion_and_every_change_outside() {
        let doubts = Doubts { has_unfinished_restore: true, ..Doubts::default() };
        assert_eq!(doubts.about_deletion(), Some(Doubt::Restore));
        assert!(partners().iter().all(|partner| doubts.about(partner) == Some(Doubt::Restore)));
    }

    #[test]
    fn a_rehearsal_deletes_only_its_own_data() {
        let doubts = Doubts { is_rehearsal: true, ..Doubts::default() };
        assert_eq!(doubts.about_deletion(), None);
        assert!(partners().iter().all(|partner| doubts.about(partner) == Some(Doubt::Rehearsal)));
    }

    #[test]
    fn a_contest_stops_only_its_partner() {
        let contest = Contest { kind: PartnerKind::Tier, name: "cold".into(), ..Contest::default() };
        let doubts = Doubts { contests: vec![contest], ..Doubts::default() };
        let stopped: Vec<_> = partners().into_iter().filter(|partner| doubts.about(partner).is_some()).collect();
        assert_eq!(stopped, [Partner::Tier("cold".into())]);
        assert_eq!(doubts.about(&Partner::Tier("other".into())), None);
        assert_eq!(doubts.about_deletion(), None);
    }
}
