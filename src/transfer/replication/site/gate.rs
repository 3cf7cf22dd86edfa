//! Decides whether this cluster may change a linked region.
//!
//! A change needs two things: a permit of the cluster, and the region's recent word that it has seen no newer state of
//! this cluster ([`crate::stamps`]). Every process asks for that word, and raises the counter, before its first change.
//! A replicator then repeats both in the background, so its deliveries never wait for them.
//!
//! # Invariants
//! A cluster that finds itself older marks the link as contested. Only [`Sites::reclaim`] ends that.

use std::collections::BTreeMap;
use std::sync::Arc;

use cairn_catalog::rows::BucketAddress;
use cairn_metadata::{Doubt, Doubts, OutsidePermit, Partner};
use cairn_runtime::{Instant, boxed};
use cairn_types::record::Record;
use cairn_types::{ClusterId, UnixMillis};
use parking_lot::Mutex;

use super::calls::{SiteAnswer, SiteCall};
use super::{LocalSite, SERVICE, SiteError, Sites, printable};
use crate::limits::{STAMP_CHECK_AGE_MAX, STAMP_IDLE_PAUSE};
use crate::link::empty_body;
use crate::remote::remote_of;
use crate::stamps::{OwnStamps, Purpose, SeenStamps, Stamp, StampAnswer, StampCall};

/// Allows one call that changes a linked region.
pub struct LinkPermit {
    _outside: OutsidePermit,
    /// The counter that the call carries.
    pub(super) counter: u64,
}

/// The result of comparing this cluster with the state of it that a region has seen.
#[derive(Clone, Copy, Debug)]
pub struct LinkStanding {
    /// Whether the region has seen a state that this cluster has never had.
    pub is_older: bool,
    /// Whether the region's copies of the carried accounts have changes that this cluster has never had.
    pub has_older_accounts: bool,
    /// This cluster has had every access key of its own accounts that was created before this time. 0 if unknown.
    pub keys_known_until: UnixMillis,
    /// Whether a second cluster with this id has called the region recently. The next start here would find a contest.
    pub has_rival: bool,
}

/// This process's knowledge about each link.
#[derive(Default)]
pub(super) struct Gates(Mutex<BTreeMap<ClusterId, Arc<Gate>>>);

#[derive(Default)]
struct Gate {
    state: Mutex<GateState>,
    /// Held while a change waits for a check. The changes that wait meanwhile share the result.
    checking: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct GateState {
    /// The counter that this process found when it first looked.
    first_counter: Option<u64>,
    passed: Option<Passed>,
    /// When this process last raised the counter.
    raised: Option<Instant>,
    has_changes_since_raise: bool,
    /// Number of the checks that changes have waited for, and the result of the last one.
    checks: u64,
    last_check: Option<Result<u64, SiteError>>,
}

#[derive(Clone, Copy)]
struct Passed {
    began: Instant,
    counter: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Raise {
    Now,
    /// After changes, and now and then on an idle link. A copy of the disks is then soon older than the real cluster.
    IfDue,
}

impl Sites {
    /// Returns a permit for a call that changes `region`.
    ///
    /// # Errors
    /// [`SiteError::Waits`] while the cluster is in doubt.
    #[boxed]
    pub async fn permit_change(&self, region: ClusterId) -> Result<LinkPermit, SiteError> {
        let permit = self.permit_report(region).await?;
        self.gate(region).state.lock().has_changes_since_raise = true;
        Ok(permit)
    }

    /// Does the same for a call that changes no data, and so needs no new stamp.
    pub(super) async fn permit_report(&self, region: ClusterId) -> Result<LinkPermit, SiteError> {
        let outside = self.permit_answer(region).await?;
        let gate = self.gate(region);
        let (passed, checks) = {
            let state = gate.state.lock();
            (state.passed, state.checks)
        };
        if let Some(passed) = passed.filter(|passed| self.now() < passed.began + STAMP_CHECK_AGE_MAX) {
            return Ok(LinkPermit { _outside: outside, counter: passed.counter });
        }
        let _checking = gate.checking.lock().await;
        let shared = {
            let state = gate.state.lock();
            state.last_check.clone().filter(|_| state.checks != checks)
        };
        let result = if let Some(result) = shared {
            result
        } else {
            let result = self.check(region, Raise::Now).await;
            let mut state = gate.state.lock();
            state.checks += 1;
            state.last_check.insert(result).clone()
        };
        Ok(LinkPermit { _outside: outside, counter: result? })
    }

    /// Returns a permit for an answer that `region` will follow. The answer must carry [`Self::own_stamps`], with which
    /// the region checks it.
    #[boxed]
    pub async fn permit_answer(&self, region: ClusterId) -> Result<OutsidePermit, SiteError> {
        let partner = self.partner(region).await?;
        Ok(self.local.objects.metadata().permit_outside(&partner, self.local.deadline()).await?)
    }

    /// Fails with [`SiteError::Waits`] if the cluster knows of a doubt that stops deliveries to `destination`.
    #[boxed]
    pub async fn require_no_doubt(&self, destination: &BucketAddress) -> Result<(), SiteError> {
        let client = self.local.objects.metadata();
        if remote_of(destination).is_some() {
            client.permit_outside(&Partner::Remote, self.local.deadline()).await?;
        } else if destination.cluster == self.local.cluster {
            // A delivery can delete the replica from which a lost version would come back.
            client.permit_deletion(self.local.deadline()).await?;
        } else {
            self.permit_answer(destination.cluster).await?;
        }
        Ok(())
    }

    /// Does the periodic check of a link. It also runs during a restore, so that both regions learn of the restore.
    pub(crate) async fn watch(&self, region: ClusterId) -> Result<(), SiteError> {
        self.check(region, Raise::IfDue).await.map(drop)
    }

    /// Compares the stamps, and raises the counter. Returns this cluster's counter.
    #[boxed]
    async fn check(&self, region: ClusterId, raise: Raise) -> Result<u64, SiteError> {
        let gate = self.gate(region);
        let began = self.now();
        let result = self.compare_and_raise(region, &gate, raise).await;
        match result {
            Ok(counter) => gate.state.lock().passed = Some(Passed { began, counter }),
            Err(SiteError::Waits(_)) => gate.state.lock().passed = None,
            Err(_) => {}
        }
        result
    }

    async fn compare_and_raise(&self, region: ClusterId, gate: &Gate, raise: Raise) -> Result<u64, SiteError> {
        let partner = self.partner(region).await?;
        let doubts = self.local.objects.metadata().doubts(self.local.deadline()).await?;
        if doubts.is_rehearsal {
            return Err(SiteError::Waits(Doubt::Rehearsal.to_string()));
        }
        let answer = self.show(region, Purpose::Look, Stamp::default()).await?;
        let own = self.require_newest(region, &answer, &doubts).await?;
        if let Some(doubt) = doubts.about(&partner) {
            return Err(SiteError::Waits(doubt.to_string()));
        }
        // A process that ran before the rival's state was copied belongs to the real cluster. Any other process may
        // belong to a copy that has merely been the first to call.
        let first_counter = *gate.state.lock().first_counter.get_or_insert_with(|| own.newest().counter);
        if answer.rival.is_some_and(|rival| rival <= first_counter) {
            self.contest(&partner, "the region is called by two clusters, and cannot tell which is the copy").await?;
            return Err(SiteError::Waits(Doubt::Contested(partner).to_string()));
        }
        let is_due = {
            let state = gate.state.lock();
            state.has_changes_since_raise || state.raised.is_none_or(|raised| self.now() >= raised + STAMP_IDLE_PAUSE)
        };
        if !(is_due || raise == Raise::Now) || !answer.keeps_stamps || !self.local.keeps_stamps().await? {
            return Ok(own.newest().counter);
        }
        gate.state.lock().has_changes_since_raise = false;
        let stamp = self.local.make_stamp(region, None).await?.newest();
        let answer = self.show(region, Purpose::Raise, stamp).await?;
        let own = self.require_newest(region, &answer, &doubts).await?;
        gate.state.lock().raised = Some(self.now());
        Ok(own.newest().counter)
    }

    /// Returns the own stamps if they include the stamp in `answer`. Otherwise contests the link, and tells the region.
    async fn require_newest(
        &self,
        region: ClusterId,
        answer: &StampAnswer,
        doubts: &Doubts,
    ) -> Result<OwnStamps, SiteError> {
        let own = self.local.own_stamps(region).await?;
        if own.includes(answer.newest) {
            return Ok(own);
        }
        let partner = self.partner(region).await?;
        let is_contested = doubts.contests.iter().any(|contest| Partner::of(contest) == partner);
        let mut purpose = Purpose::Older;
        // Before its upgrade, a cluster cannot store the contest. Every check then finds it again.
        if !is_contested && self.local.keeps_stamps().await? {
            let evidence = format!(
                "the region has seen a newer state of this cluster, with the counter {}; this cluster has {}",
                answer.newest.counter,
                own.newest().counter
            );
            self.contest(&partner, &evidence).await?;
            if !doubts.has_unfinished_restore {
                purpose = Purpose::Rival;
            }
        }
        self.show(region, purpose, own.newest()).await?;
        Err(SiteError::Waits(Doubt::Contested(partner).to_string()))
    }

    async fn contest(&self, partner: &Partner, evidence: &str) -> Result<(), SiteError> {
        self.local.objects.metadata().contest(partner, evidence, self.local.deadline()).await?;
        tracing::warn!(%partner, evidence, "the link is contested, so this cluster changes nothing in the region");
        Ok(())
    }

    /// Asks `region` which state of this cluster it has seen. Changes nothing.
    #[boxed]
    pub async fn standing(&self, region: ClusterId) -> Result<LinkStanding, SiteError> {
        let answer = self.show(region, Purpose::Look, Stamp::default()).await?;
        let own = self.local.own_stamps(region).await?;
        let client = self.local.objects.metadata();
        let deadline = self.local.deadline();
        let last_move = crate::homes::read(client, region, deadline).await?.last_move;
        let cluster = client.cluster_row(deadline).await?.unwrap_or_default();
        let partner = self.partner(region).await?;
        let is_older = !own.includes(answer.newest);
        // The contest shows that the link was up after the loss, so the copies here had caught up before the takeover.
        // A term is the time of its move.
        let contest = cluster.contests.iter().find(|contest| Partner::of(contest) == partner);
        let has_taken_over_since = last_move.is_takeover
            && last_move.to == self.local.cluster
            && contest.is_some_and(|contest| contest.since.0 < last_move.term);
        // After a move that these stamps have missed, the region may have changed the accounts as their home.
        let has_new_move = is_older && last_move.term > own.term;
        let has_older_accounts = (has_new_move && !has_taken_over_since) || !own.includes(answer.accounts);
        // An older cluster makes no stamps, so its last stamp is from before the changes that it has lost. The time of
        // a recovery is less sure, because it can come from another shard.
        let had_all =
            self.local.last_stamped(region).await?.or_else(|| cluster.restore.map(|restore| restore.backup_taken));
        let had_all = had_all.filter(|time| !has_new_move && *time <= self.local.context.clock.wall());
        let keys_known_until = had_all.unwrap_or_default();
        Ok(LinkStanding { is_older, has_older_accounts, keys_known_until, has_rival: answer.rival.is_some() })
    }

    /// Makes this cluster the one that `region` follows, and ends the contest. Can be repeated. Needs format 3.
    ///
    /// The region then copies this cluster's carried accounts, however old they are.
    #[boxed]
    pub async fn reclaim(&self, region: ClusterId) -> Result<(), SiteError> {
        let seen = self.show(region, Purpose::Look, Stamp::default()).await?.newest;
        let stamp = self.local.make_stamp(region, Some(seen)).await?.newest();
        self.show(region, Purpose::Reclaim, stamp).await?;
        self.gate(region).state.lock().passed = None;
        let partner = self.partner(region).await?;
        Ok(self.local.objects.metadata().end_contest(&partner, self.local.deadline()).await?)
    }

    #[boxed]
    pub async fn own_stamps(&self, region: ClusterId) -> Result<OwnStamps, SiteError> {
        Ok(self.local.own_stamps(region).await?)
    }

    /// Makes a stamp for an account that has just been read for `region`. Every backup with this stamp then has the
    /// account in that state or in a later one. The region has compared the stamps before it asked.
    #[boxed]
    pub async fn stamp_account(&self, _: &OutsidePermit, region: ClusterId) -> Result<OwnStamps, SiteError> {
        if !self.local.keeps_stamps().await? {
            return Ok(OwnStamps::default());
        }
        Ok(self.local.make_stamp(region, None).await?)
    }

    #[boxed]
    pub async fn seen_stamps(&self, region: ClusterId) -> Result<SeenStamps, SiteError> {
        Ok(self.local.seen_stamps(region).await?)
    }

    /// Records that the copies of the accounts of `region` are about to follow its state `stamp`.
    #[boxed]
    pub async fn note_followed(&self, region: ClusterId, stamp: Stamp) -> Result<(), SiteError> {
        self.local.change_seen_stamps(region, &|seen| seen.see_accounts(stamp)).await?;
        Ok(())
    }

    /// Records that an older cluster has answered in the name of `region`.
    #[boxed]
    pub async fn note_older(&self, region: ClusterId) -> Result<(), SiteError> {
        let call = StampCall { purpose: Purpose::Older, ..StampCall::default() };
        self.local.answer_stamp(region, &call).await.map(drop)
    }

    /// Calls the region without a permit, because these calls decide whether there is one.
    async fn show(&self, region: ClusterId, purpose: Purpose, stamp: Stamp) -> Result<StampAnswer, SiteError> {
        let call = SiteCall::Stamp(StampCall { purpose, stamp, ..StampCall::default() });
        let (head, _) = self.link.call(region, SERVICE, call.encode(), empty_body()).await?;
        match SiteAnswer::decode(head).map_err(SiteError::protocol)? {
            SiteAnswer::Stamp(answer) => Ok(answer),
            // Release 0.2.0 does not know the call.
            SiteAnswer::Malformed(_) => Ok(StampAnswer::default()),
            SiteAnswer::Unavailable(text) => Err(SiteError::Unavailable(printable(&text))),
            _ => Err(super::wrong_answer()),
        }
    }

    async fn partner(&self, region: ClusterId) -> Result<Partner, SiteError> {
        let found = self.regions.find(region).await?;
        Ok(Partner::Region(found.map_or_else(|| region.to_string(), |found| found.name.clone())))
    }

    fn gate(&self, region: ClusterId) -> Arc<Gate> {
        Arc::clone(self.gates.0.lock().entry(region).or_default())
    }

    fn now(&self) -> Instant {
        self.local.context.clock.now()
    }
}

impl LocalSite {
    pub(super) async fn answer_stamp(&self, from: ClusterId, call: &StampCall) -> Result<StampAnswer, SiteError> {
        let now = self.context.clock.wall();
        let is_first_report = matches!(call.purpose, Purpose::Older | Purpose::Rival)
            && !self.seen_stamps(from).await?.has_older_caller(now);
        let Some(seen) = self.change_seen_stamps(from, &|seen| seen.apply(call, now)).await? else {
            return Ok(StampAnswer::default());
        };
        if is_first_report {
            let region = from.to_string();
            tracing::warn!(region, "an older state of the region runs; this cluster takes no changes from it");
        }
        Ok(seen.answer(now))
    }

    /// Refuses a change from a cluster that was shut out after its last check, or that runs a release without stamps
    /// on an old backup. Otherwise lifts `epoch` above those from before the last reclaim.
    pub(super) async fn admit_sender(&self, from: ClusterId, counter: u64, epoch: &mut u64) -> Result<(), SiteError> {
        if from == self.cluster {
            return Ok(());
        }
        let seen = self.seen_stamps(from).await?;
        if counter < seen.floor {
            return Err(SiteError::Unavailable("the region has seen a newer state of the sender".to_owned()));
        }
        *epoch = seen.lift_epoch(*epoch);
        Ok(())
    }
}
