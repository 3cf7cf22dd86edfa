//! The handover: a planned failover while both regions run. This region *freezes* (stops taking writes), and proves
//! that the other region has everything. Only then does this region store the *move*. The move is a record. It says
//! that the other region now holds the carried accounts and the paired buckets.
//!
//! A *carried* account exists in both of two linked regions, and can be changed only in one of them, its *home*. A
//! *paired* bucket has a copy in the other region, and a failover changes which of the two takes the writes. To
//! *settle* the buckets is to write the freeze or the move into their configuration.

use std::time::Duration;

use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_replication::homes::{Homes, Move};
use cairn_replication::status::{RouteState, RouteStatus, route_status};
use cairn_runtime::{Instant, boxed};
use cairn_types::CanonicalId;
use serde::{Deserialize, Serialize};

use super::evidence::Evidence;
use super::homes::HomeList;
use super::{Failover, Holdings, about_region, address_name, bucket_name, failover};
use crate::admin::replication::coverage::{lacks_return_rule, owner_problem};
use crate::failover::{HomeError, PairedBucket};
use crate::limits::HANDOVER_LOOK_PAUSE;
use crate::pairs::consent::agree_to_standby;
use crate::pairs::places::{changeable_bucket, deadline};

/// Gives this region's carried accounts and paired buckets to a linked region, without losing a write.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HandOver {
    pub region: String,
    /// How long to wait for the last writes to reach the other region. The buckets refuse new writes during this wait.
    pub wait_seconds: u32,
    /// The number of versions in which the regions may differ. Absent by default, so that release 0.1.0 understands the
    /// request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accept: Option<u64>,
}

#[derive(Serialize, Deserialize)]
pub struct HandedOver {
    pub region: String,
    pub accounts: Vec<String>,
    pub buckets: Vec<String>,
    /// The number of versions that were compared.
    pub versions: u64,
    /// For how long neither region took writes.
    pub frozen_seconds: f64,
    /// Describes what stays behind: data that belongs to the moved accounts and buckets, but is not replicated to the
    /// other region.
    pub stays: Vec<String>,
    /// The accounts and buckets that the other region already held before this handover.
    pub already_there: Vec<String>,
    /// The moved buckets that have no rule to replicate back to this region. The names are those in the other region.
    pub without_rule: Vec<String>,
    /// The number of versions in which the regions differ. The request has accepted them.
    #[serde(default)]
    pub accepted: u64,
    /// Describes the first of these versions.
    #[serde(default)]
    pub accepted_versions: Vec<String>,
    /// Whether some data stays behind, or could not be counted. If false, the kinds in `stays` have no versions.
    #[serde(default)]
    pub leaves_data: bool,
    /// The lifecycle, inventory, notification and logging configurations of the moved buckets in this region. Each
    /// region keeps its own.
    #[serde(default)]
    pub regional_configurations: Vec<String>,
    /// Describes the keys for temporary URLs and the links of the moved accounts. They never move.
    #[serde(default)]
    pub left_behind: Vec<String>,
    /// Says what was not checked.
    #[serde(default)]
    pub reservations: Vec<String>,
}

impl Perform for HandOver {
    type Answer = HandedOver;

    fn about(&self) -> String {
        about_region(&self.region)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<HandedOver, AdminError> {
        let failover = failover(by, &self.region).await?;
        Box::pin(failover.hand_over(Duration::from_secs(self.wait_seconds.into()), self.accept.unwrap_or(0))).await
    }
}

/// Lets this region accept writes again after a handover was interrupted. Does not undo a handover that has ended.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CancelHandover {
    pub region: String,
}

impl Perform for CancelHandover {
    type Answer = HomeList;

    fn about(&self) -> String {
        about_region(&self.region)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<HomeList, AdminError> {
        let failover = failover(by, &self.region).await?;
        failover.reopen(None).await?;
        failover.list().await
    }
}

impl Failover<'_> {
    async fn hand_over(&self, wait: Duration, accept: u64) -> Result<HandedOver, AdminError> {
        let unchanged =
            |error| AdminError::Refused(format!("{error}. Nothing was handed over: writes go on as before"));
        let term = self.peer.exchange_moves().await.map_err(|error| unchanged(AdminError::from(error)))?.last_move.term;
        self.peer.require_permit().await.map_err(|error| unchanged(AdminError::from(error)))?;
        self.peer.require_newest_peer().await.map_err(|error| unchanged(AdminError::from(error)))?;
        self.peer.settle_buckets().await?;
        let holdings = self.holdings(self.here()).await?;
        for pair in &holdings.pairs {
            // The freeze would wait for a deletion too, while the other buckets take no writes.
            changeable_bucket(&self.by.model, &pair.bucket.address).await.map_err(unchanged)?;
            self.drainable_status(pair).await.map_err(unchanged)?;
        }
        self.require_usable(&holdings).await.map_err(unchanged)?;
        let (stays, theirs) = (self.stays(&holdings).await?, self.holdings(self.region.cluster).await?);
        let already_there = [theirs.account_names.clone(), theirs.bucket_names()].concat();
        let left_behind = self.left_behind(&holdings).await?;
        let mut evidence = Evidence::default();
        let unpaired = self.examine_unpaired(&holdings, &mut evidence).await.map_err(unchanged)?;
        self.examine_health(&holdings, &mut evidence).await;
        let frozen = self.now();
        if !holdings.is_empty() {
            let id = self.by.model.context().entropy.u64();
            let begin = |homes: &mut Homes| {
                if homes.last_move.term != term {
                    return Err(interfered());
                }
                homes.set_handover(Some(id));
                Ok(())
            };
            let begun = self.peer.change_homes(begin).await?;
            if let Err(error) = self.freeze_and_move(id, wait, accept, &mut evidence).await {
                return Err(self.give_up(&begun, error).await);
            }
        }
        let moved = || format!("region {} holds the accounts and buckets now", self.region.name);
        self.open_other_region().await.map_err(|error| error.after(moved()))?;
        let (frozen_seconds, buckets) = ((self.now() - frozen).as_secs_f64(), holdings.bucket_names());
        let region = self.region.name.clone();
        let without_rule = self.partners_without_rule(&holdings).await;
        self.note_undelivered(&unpaired, &mut evidence).await;
        Ok(HandedOver {
            region,
            regional_configurations: holdings.regional_configurations(),
            left_behind,
            reservations: holdings.reservations(),
            accounts: holdings.account_names,
            buckets,
            versions: evidence.versions,
            frozen_seconds,
            stays: [stays, evidence.stays].concat(),
            already_there,
            without_rule,
            accepted: evidence.differing,
            accepted_versions: evidence.named,
            leaves_data: evidence.leaves_data,
        })
    }

    /// Freezes this region, proves that the other region differs in at most `accept` versions, and stores the move.
    async fn freeze_and_move(
        &self,
        id: u64,
        wait: Duration,
        accept: u64,
        evidence: &mut Evidence,
    ) -> Result<(), AdminError> {
        self.peer.settle_buckets().await?;
        let deadline = self.now() + wait;
        let holdings = self.holdings(self.here()).await?;
        // Another bucket may have been paired after the first check.
        self.require_usable(&holdings).await?;
        for pair in &holdings.pairs {
            evidence.refused += self.drain(pair, deadline, accept).await?;
        }
        for pair in &holdings.pairs {
            self.examine_pair(pair, evidence).await?;
        }
        evidence.require_accepted(accept)?;
        let deadline = self.now() + wait;
        for account in &holdings.accounts {
            self.await_copy(account, deadline).await?;
        }
        // A pairing that began just before the handover may have finished only now. That bucket was not compared above,
        // so it must not move.
        if self.holdings(self.here()).await?.bucket_names() != holdings.bucket_names() {
            return Err(AdminError::Refused("the paired buckets have changed during the handover".to_owned()));
        }
        for pair in &holdings.pairs {
            agree_to_standby(&self.by.model, &pair.bucket.address, &pair.partner.bucket).await?;
        }
        let commit = |homes: &mut Homes| {
            if homes.handover != Some(id) {
                return Err(interfered());
            }
            self.make_move(homes, Move { to: self.region.cluster, ..Move::default() });
            Ok(())
        };
        self.peer.change_homes(commit).await?;
        Ok(())
    }

    /// Checks that the owner of each bucket can use the bucket's copy in the other region.
    async fn require_usable(&self, holdings: &Holdings) -> Result<(), AdminError> {
        for pair in &holdings.pairs {
            if let Some(problem) = owner_problem(&self.by.model, &pair.bucket, &pair.partner.bucket).await? {
                return Err(AdminError::Refused(problem));
            }
        }
        Ok(())
    }

    /// Waits until a frozen bucket has delivered all its changes. Returns the number of changes that the other region
    /// refuses. A refusal can pass, so the wait goes on while more than `accept` are left.
    async fn drain(&self, pair: &PairedBucket, deadline: Instant, accept: u64) -> Result<u64, AdminError> {
        loop {
            let status = self.drainable_status(pair).await?;
            let left = status.lag_versions.max(status.set_aside);
            let may_go_on = left <= accept || self.now() >= deadline;
            if left == 0 || (may_go_on && left == self.refused_changes(pair).await?) {
                return Ok(left);
            }
            if self.now() >= deadline {
                let name = bucket_name(pair);
                return Err(AdminError::Refused(format!(
                    "bucket '{name}' still has {left} undelivered changes: see `cairn admin replication status`, \
                     or give a longer --wait"
                )));
            }
            self.by.model.context().clock.sleep(HANDOVER_LOOK_PAUSE).await;
        }
    }

    async fn refused_changes(&self, pair: &PairedBucket) -> Result<u64, AdminError> {
        let model = &self.by.model;
        let readers = model.metadata().readers_of(pair.bucket.view.id, deadline(model)).await;
        let readers = readers.map_err(AdminError::Catalog)?.into_iter().map(|(_, reader)| reader.row);
        Ok(readers.filter(|row| row.destination == pair.partner.bucket).map(|row| row.failed).sum())
    }

    /// Returns the status of a bucket's replication. Fails if the rule is missing or paused, or during a backfill.
    async fn drainable_status(&self, pair: &PairedBucket) -> Result<RouteStatus, AdminError> {
        let (model, name) = (&self.by.model, bucket_name(pair));
        let Some(route) = pair.bucket.route_to(&pair.partner.bucket) else {
            return Err(AdminError::Refused(format!(
                "bucket '{name}' has lost its replication rule to region {}: repeat `cairn admin replication enable`",
                self.region.name
            )));
        };
        let status = route_status(model.replication(), &pair.bucket, route).await?;
        // A disabled account must not hold up a handover, unless its bucket has something left to deliver.
        let is_disabled = status.state == RouteState::Paused && !route.paused;
        if is_disabled && status.lag_versions == 0 && status.catch_up_seconds.is_some() {
            return Ok(status);
        }
        if matches!(status.state, RouteState::Paused | RouteState::Backfill) {
            let state = &status.state;
            let remedy = match state {
                RouteState::Paused if is_disabled => "Enable the bucket's account until they have arrived".to_owned(),
                RouteState::Paused => format!("Run `cairn admin replication resume {name}`"),
                _ => "Wait until the backfill has ended".to_owned(),
            };
            return Err(AdminError::Refused(format!(
                "bucket '{name}' cannot deliver its changes now: its replication is in the state '{state}'. {remedy}"
            )));
        }
        Ok(status)
    }

    /// Waits until the other region's copy of a frozen account equals the original.
    async fn await_copy(&self, account: &CanonicalId, deadline: Instant) -> Result<(), AdminError> {
        while let Some(difference) = self.peer.differences(account).await?.pending.into_iter().next() {
            if self.now() >= deadline {
                return Err(AdminError::Refused(difference));
            }
            self.peer.ask_to_pull().await?;
            self.by.model.context().clock.sleep(HANDOVER_LOOK_PAUSE).await;
        }
        Ok(())
    }

    /// Each bucket in `holdings` has a partner bucket in the other region. Returns the names of the partners that do
    /// not replicate back to this region.
    async fn partners_without_rule(&self, holdings: &Holdings) -> Vec<String> {
        let mut names = Vec::new();
        for pair in &holdings.pairs {
            if lacks_return_rule(&self.by.model, &pair.bucket.address, &pair.partner.bucket).await {
                names.push(address_name(&pair.partner.bucket));
            }
        }
        names
    }

    /// Lets this region accept writes again after a handover has failed with `error`. `begun` is the state of the link
    /// at the start of the handover. Returns the error to report.
    async fn give_up(&self, begun: &Homes, error: AdminError) -> AdminError {
        let term = begun.last_move.term;
        match self.reopen(begun.handover).await {
            // The term (the number of the last move) has changed, so a move was stored. It may be our own move, even
            // though our command reported a failure. Or somebody else has made a move meanwhile.
            Ok(homes) if homes.last_move.term != term => {
                AdminError::Refused(format!("{error}. `cairn admin region homes` shows where everything is now"))
            }
            Ok(_) => AdminError::Refused(format!("{error}. Nothing was handed over")),
            Err(_) => error.after("this region is frozen by the handover".to_owned()),
        }
    }

    /// Ends the handover with the id `only`, or any handover if `only` is `None`. Then settles every bucket, even if no
    /// handover was running: a slow process may have frozen a bucket after the handover ended, and then crashed.
    async fn reopen(&self, only: Option<u64>) -> Result<Homes, HomeError> {
        let end = |homes: &mut Homes| {
            if only.is_none() || homes.handover == only {
                homes.set_handover(None);
            }
            Ok(())
        };
        let homes = self.peer.change_homes(end).await?;
        self.peer.settle_buckets().await.map(|()| homes)
    }
}

fn interfered() -> HomeError {
    HomeError::Refused("another handover, a takeover or a cancellation has interrupted this command".to_owned())
}
