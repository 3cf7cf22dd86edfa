//! Operations for a failover between two linked regions. To *carry* an account is to keep a copy of it, with its users,
//! keys and policies, in the other region. A *move* (a handover or a takeover) lets one of the two regions manage all
//! carried accounts and accept the writes of all paired buckets.

use std::sync::Arc;
use std::time::Duration;

use cairn_catalog::rows::BucketAddress;
use cairn_replication::homes::{Homes, Move};
use cairn_replication::regions::Region;
use cairn_replication::site::announced;
use cairn_replication::status::{RouteState, RouteStatus, route_status};
use cairn_runtime::Instant;
use cairn_types::record::Record;
use cairn_types::{CanonicalId, ClusterId};
use serde::{Deserialize, Serialize};

use super::LISTED_MAX;
use super::administrator::Administrator;
use super::error::{AdminError, Entity};
use super::names::AccountReference;
use super::operation::{AdminOperation, Perform};
use super::replication::coverage::{
    buckets_of, lacks_return_rule, left_out, owner_problem, require_no_earlier_replicas,
};
use super::replication::{agree_to_standby, verify_direction};
use crate::failover::{HomeError, PairedBucket, PeerRegion, Standing, StrandedPosition, standing};
use crate::limits::{HANDOVER_LOOK_PAUSE, HANDOVER_OPEN_WAIT_MAX};

/// Carries accounts of this region to a linked region. This region becomes their home: the only region in which they
/// can be changed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CarryAccounts {
    pub region: String,
    pub accounts: Vec<AccountReference>,
}

/// Lists the carried accounts and the paired buckets of the link with a region.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShowHomes {
    pub region: String,
}

#[derive(Serialize, Deserialize)]
pub struct HomeList {
    pub accounts: Vec<HomeLine>,
    /// The accounts that used to be carried over this link, but are not carried any more. They still exist in this
    /// region.
    pub detached: Vec<String>,
    pub buckets: Vec<HomeLine>,
    /// Whether a handover is in progress. Until it ends, this region is *frozen*: it refuses writes to its paired
    /// buckets and changes to its carried accounts.
    pub handing_over: bool,
    /// The changes that a takeover would miss. `None` if the region has never announced its backlog.
    pub undelivered: Option<Undelivered>,
    /// Describes the data of this region's carried accounts and paired buckets that is not replicated to the region.
    pub stays: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub struct HomeLine {
    pub name: String,
    /// The region that is the account's home, or that takes the bucket's writes. `None` means this region.
    pub region: Option<String>,
}

/// Gives this region's carried accounts and paired buckets to a linked region, without losing a write.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HandOver {
    pub region: String,
    /// How long to wait for the last writes to reach the other region. The buckets refuse new writes during this wait.
    pub wait_seconds: u32,
}

#[derive(Serialize, Deserialize)]
pub struct HandedOver {
    pub region: String,
    pub accounts: Vec<String>,
    pub buckets: Vec<String>,
    /// The number of versions that were compared and found equal.
    pub versions: u64,
    /// The time in which neither region took writes.
    pub frozen_seconds: f64,
    /// Describes the data of the moved accounts and buckets that is not replicated to the region.
    pub stays: Vec<String>,
    /// The accounts and buckets that the other region already held before this handover.
    pub already_there: Vec<String>,
    /// The moved buckets that have no rule to replicate back to this region. The names are those in the other region.
    pub without_rule: Vec<String>,
}

/// Lets this region accept writes again after a handover was interrupted. Does not undo a handover that has ended.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CancelHandover {
    pub region: String,
}

/// Takes the carried accounts and paired buckets of a lost region.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TakeOver {
    pub region: String,
}

#[derive(Serialize, Deserialize)]
pub struct TookOver {
    pub region: String,
    pub accounts: Vec<String>,
    pub buckets: Vec<String>,
    /// `None` if the region has never announced its backlog.
    pub undelivered: Option<Undelivered>,
    /// Whether the other region has answered, and so knows of the takeover.
    pub region_knows: bool,
    /// The paired buckets that accept writes in this region, but have no rule to replicate them to the other region.
    pub without_rule: Vec<String>,
}

/// The changes that the other region had not delivered yet, in all its buckets, when it last announced its backlog.
/// This region knows nothing about writes after that announcement.
#[derive(Serialize, Deserialize)]
pub struct Undelivered {
    pub versions: u64,
    pub bytes: u64,
    /// How old the oldest undelivered change was when the backlog was announced.
    pub seconds: u64,
    pub announced_seconds_ago: u64,
}

/// Lists the versions that the lost region delivered after the last takeover. Works in both regions.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListStranded {
    pub region: String,
    /// The `next` of the previous page, or empty.
    pub after: String,
}

#[derive(Serialize, Deserialize)]
pub struct StrandedList {
    pub versions: Vec<StrandedLine>,
    pub next: Option<String>,
    /// When the last takeover was made, in ISO 8601.
    pub takeover: Option<String>,
    /// True if the other region does not answer. Set only on the last page.
    pub region_is_away: bool,
}

#[derive(Serialize, Deserialize)]
pub struct StrandedLine {
    pub bucket: String,
    pub key: String,
    pub version_id: String,
    /// In ISO 8601.
    pub written: String,
    pub size: u64,
    pub delete_marker: bool,
    /// False if a newer version hides this one.
    pub latest: bool,
}

impl AdminOperation for CarryAccounts {
    const PATH: &'static str = "region/carry";
    type Answer = HomeList;
}

impl AdminOperation for ShowHomes {
    const PATH: &'static str = "region/homes";
    type Answer = HomeList;
}

impl AdminOperation for HandOver {
    const PATH: &'static str = "region/handover";
    type Answer = HandedOver;
}

impl AdminOperation for CancelHandover {
    const PATH: &'static str = "region/cancel-handover";
    type Answer = HomeList;
}

impl AdminOperation for TakeOver {
    const PATH: &'static str = "region/takeover";
    type Answer = TookOver;
}

impl AdminOperation for ListStranded {
    const PATH: &'static str = "region/stranded";
    type Answer = StrandedList;
}

impl From<HomeError> for AdminError {
    fn from(error: HomeError) -> Self {
        match error {
            HomeError::Link(error) => Self::Link(error),
            HomeError::Catalog(error) => Self::Catalog(error),
            HomeError::Keys(error) => error.into(),
            other @ (HomeError::Refused(_) | HomeError::Site(_) | HomeError::Unreadable(_)) => {
                Self::Refused(other.to_string())
            }
        }
    }
}

impl Administrator {
    /// Carries accounts to `region`, and returns when their keys work there.
    pub(super) async fn carry_accounts(
        &self,
        region: &Region,
        accounts: &[AccountReference],
    ) -> Result<(), AdminError> {
        let peer = PeerRegion::new(&self.gateway, region.cluster);
        for reference in accounts {
            let account = self.account(Some(reference)).await?;
            require_no_earlier_replicas(self, &account, region.cluster).await?;
            peer.carry(account).await?;
        }
        if !accounts.is_empty() {
            peer.ask_to_pull().await?;
        }
        Ok(())
    }

    /// Checks that an account, with its users, keys and policies, can be changed in this region.
    pub(super) async fn require_home(&self, account: &CanonicalId) -> Result<(), AdminError> {
        match standing(&self.gateway, account).await? {
            Standing::AtHome => {
                self.changed_account.get_or_init(|| account.clone());
                Ok(())
            }
            Standing::Leaving { region } => Err(AdminError::Refused(format!(
                "the account is being handed over to region {region}: make the change there when the handover has ended"
            ))),
            Standing::Copy { region } => Err(AdminError::Refused(format!(
                "the account is read-only here, because its home is region {region}: make the change there"
            ))),
        }
    }

    /// Checks, after an operation has changed an account, that the account can still be changed in this region. If a
    /// handover has begun meanwhile, the change may never reach the account's new home. The administrator must be told,
    /// because the lost change could be the revocation of a key.
    pub(super) async fn confirm_home(&self) -> Result<(), AdminError> {
        let Some(account) = self.changed_account.get() else { return Ok(()) };
        self.require_home(account).await.map_err(|error| error.after("the change was stored here".to_owned()))
    }

    async fn failover(&self, name: &str) -> Result<Failover<'_>, AdminError> {
        let regions = self.gateway.replication().regions.all_now().await?;
        let region = regions.iter().find(|region| region.name == name).cloned();
        let region = region.ok_or_else(|| AdminError::no_such_region(name, regions.iter().map(Arc::as_ref)))?;
        Ok(Failover { by: self, peer: PeerRegion::new(&self.gateway, region.cluster), region })
    }
}

/// The context of a failover operation: the administrator, and the linked region that the operation is about.
struct Failover<'a> {
    by: &'a Administrator,
    region: Arc<Region>,
    peer: PeerRegion,
}

/// The carried accounts whose home is one region, and the paired buckets whose writes that region accepts.
struct Holdings {
    accounts: Vec<CanonicalId>,
    account_names: Vec<String>,
    pairs: Vec<PairedBucket>,
}

impl Holdings {
    fn is_empty(&self) -> bool {
        self.accounts.is_empty() && self.pairs.is_empty()
    }

    fn bucket_names(&self) -> Vec<String> {
        self.pairs.iter().map(bucket_name).collect()
    }
}

fn bucket_name(pair: &PairedBucket) -> String {
    address_name(&pair.bucket.address)
}

fn address_name(address: &BucketAddress) -> String {
    if address.namespace.is_empty() { address.name.clone() } else { format!("{}:{}", address.namespace, address.name) }
}

impl Failover<'_> {
    fn here(&self) -> ClusterId {
        self.peer.ends().here
    }

    fn now(&self) -> Instant {
        self.by.gateway.context().clock.now()
    }

    async fn holdings(&self, region: ClusterId) -> Result<Holdings, HomeError> {
        let homes = self.peer.homes().await?;
        let mut pairs = self.peer.pairs().await?;
        pairs.retain(|pair| pair.partner.writer.holder(&homes.last_move) == region);
        let mut holdings = Holdings { accounts: Vec::new(), account_names: Vec::new(), pairs };
        for id in homes.accounts_of(region) {
            if let Some(name) = self.peer.account_name(&id).await? {
                holdings.accounts.push(id);
                holdings.account_names.push(name);
            }
        }
        Ok(holdings)
    }

    async fn list(&self) -> Result<HomeList, AdminError> {
        let homes = self.peer.homes().await?;
        let (handing_over, mut detached) = (homes.handover.is_some(), Vec::new());
        for carried in homes.accounts.iter().filter(|carried| carried.is_detached) {
            detached.extend(self.peer.account_name(&carried.id).await?);
        }
        let undelivered = self.undelivered().await?;
        let stays = self.stays(&self.holdings(self.here()).await?).await?;
        let mut list =
            HomeList { accounts: Vec::new(), detached, buckets: Vec::new(), handing_over, undelivered, stays };
        for (cluster, region) in [(self.here(), None), (self.region.cluster, Some(self.region.name.clone()))] {
            let holdings = self.holdings(cluster).await?;
            let line = |name| HomeLine { name, region: region.clone() };
            list.buckets.extend(holdings.bucket_names().into_iter().map(line));
            list.accounts.extend(holdings.account_names.into_iter().map(line));
        }
        Ok(list)
    }

    /// Describes the data of this region's `holdings` that the other region does not get.
    async fn stays(&self, holdings: &Holdings) -> Result<Vec<String>, AdminError> {
        let mut stays = Vec::new();
        for id in &holdings.accounts {
            let reference =
                AccountReference::parse(&id.digits).map_err(|error| AdminError::Refused(error.to_string()))?;
            for bucket in buckets_of(self.by, &self.by.account(Some(&reference)).await?).await? {
                let is_paired = holdings.pairs.iter().any(|pair| pair.bucket.address == bucket.address);
                let has_rule = bucket.routes.iter().any(|route| route.destination.cluster == self.region.cluster);
                let has_source =
                    bucket.sources().sources.iter().any(|source| source.bucket.cluster == self.region.cluster);
                if !is_paired && !has_rule {
                    let part = if has_source { "any versions that clients wrote here" } else { "all of it" };
                    stays.push(format!("bucket {}: {part}", address_name(&bucket.address)));
                }
            }
        }
        for pair in &holdings.pairs {
            let kinds = pair.bucket.route_to(&pair.partner.bucket).map(|route| left_out(&route.selection));
            let kinds = kinds.unwrap_or_else(|| vec!["any new versions, because it has no rule".to_owned()]);
            stays.extend(kinds.into_iter().map(|kind| format!("bucket {}: {kind}", bucket_name(pair))));
        }
        if stays.len() > LISTED_MAX as usize {
            let more = stays.split_off(LISTED_MAX as usize).len();
            stays.push(format!("and {more} more"));
        }
        Ok(stays)
    }

    /// Checks that the owner of each bucket can use it in the other region.
    async fn require_usable(&self, holdings: &Holdings) -> Result<(), AdminError> {
        for pair in &holdings.pairs {
            if let Some(problem) = owner_problem(&self.by.gateway, &pair.bucket, &pair.partner.bucket).await? {
                return Err(AdminError::Refused(problem));
            }
        }
        Ok(())
    }

    /// Records the move `next` in `homes`, as a move that this region has made.
    fn make_move(&self, homes: &mut Homes, next: Move) {
        let now = self.by.gateway.context().clock.wall();
        homes.adopt(&Move { term: homes.next_term(self.peer.ends(), now), ..next }, now);
    }

    async fn hand_over(&self, wait: Duration) -> Result<HandedOver, AdminError> {
        let unchanged =
            |error| AdminError::Refused(format!("{error}. Nothing was handed over: writes go on as before"));
        let term = self.peer.exchange_moves().await.map_err(|error| unchanged(AdminError::from(error)))?.last_move.term;
        self.peer.settle_buckets().await?;
        let holdings = self.holdings(self.here()).await?;
        for pair in &holdings.pairs {
            self.drainable_status(pair).await.map_err(unchanged)?;
        }
        self.require_usable(&holdings).await.map_err(unchanged)?;
        let (stays, theirs) = (self.stays(&holdings).await?, self.holdings(self.region.cluster).await?);
        let already_there = [theirs.account_names.clone(), theirs.bucket_names()].concat();
        let (frozen, mut versions) = (self.now(), 0);
        if !holdings.is_empty() {
            let id = self.by.gateway.context().entropy.u64();
            let begin = |homes: &mut Homes| {
                if homes.last_move.term != term {
                    return Err(interfered());
                }
                homes.set_handover(Some(id));
                Ok(())
            };
            let begun = self.peer.change_homes(begin).await?;
            versions = match self.freeze_and_move(id, wait).await {
                Ok(versions) => versions,
                Err(error) => return Err(self.give_up(&begun, error).await),
            };
        }
        let moved = || format!("region {} holds the accounts and buckets now", self.region.name);
        self.open_other_region().await.map_err(|error| error.after(moved()))?;
        let (frozen_seconds, buckets) = ((self.now() - frozen).as_secs_f64(), holdings.bucket_names());
        let region = self.region.name.clone();
        let without_rule = self.partners_without_rule(&holdings).await;
        Ok(HandedOver {
            region,
            accounts: holdings.account_names,
            buckets,
            versions,
            frozen_seconds,
            stays,
            already_there,
            without_rule,
        })
    }

    /// Returns the names of the other region's buckets that are paired with buckets in `holdings`, but do not replicate
    /// to this region.
    async fn partners_without_rule(&self, holdings: &Holdings) -> Vec<String> {
        let mut names = Vec::new();
        for pair in &holdings.pairs {
            if lacks_return_rule(&self.by.gateway, &pair.bucket.address, &pair.partner.bucket).await {
                names.push(address_name(&pair.partner.bucket));
            }
        }
        names
    }

    /// Freezes this region, proves that the other region has everything, and stores the move. Returns the number of
    /// versions that were compared.
    async fn freeze_and_move(&self, id: u64, wait: Duration) -> Result<u64, AdminError> {
        self.peer.settle_buckets().await?;
        let deadline = self.now() + wait;
        let holdings = self.holdings(self.here()).await?;
        // A bucket may have been paired since the first check.
        self.require_usable(&holdings).await?;
        for pair in &holdings.pairs {
            self.drain(pair, deadline).await?;
        }
        let mut versions = 0;
        for pair in &holdings.pairs {
            let tally = verify_direction(&self.by.gateway, &pair.bucket.address, &pair.partner.bucket).await?;
            if !tally.is_equal() || tally.in_flight > 0 {
                let name = bucket_name(pair);
                let text = format!("bucket '{name}' differs: run `cairn admin replication verify {name} --repair`");
                return Err(AdminError::Refused(text));
            }
            versions += tally.versions;
        }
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
            agree_to_standby(&self.by.gateway, &pair.bucket.address, &pair.partner.bucket).await?;
        }
        let commit = |homes: &mut Homes| {
            if homes.handover != Some(id) {
                return Err(interfered());
            }
            self.make_move(homes, Move { to: self.region.cluster, ..Move::default() });
            Ok(())
        };
        self.peer.change_homes(commit).await?;
        Ok(versions)
    }

    /// Waits until a frozen bucket has delivered all its changes.
    async fn drain(&self, pair: &PairedBucket, deadline: Instant) -> Result<(), AdminError> {
        loop {
            let status = self.drainable_status(pair).await?;
            let left = status.lag_versions.max(status.set_aside);
            if left == 0 {
                return Ok(());
            }
            if self.now() >= deadline {
                let name = bucket_name(pair);
                return Err(AdminError::Refused(format!(
                    "bucket '{name}' still has {left} undelivered changes: see `cairn admin replication status`, \
                     or give a longer --wait"
                )));
            }
            self.by.gateway.context().clock.sleep(HANDOVER_LOOK_PAUSE).await;
        }
    }

    /// Waits until the other region's copy of a frozen account equals the original.
    async fn await_copy(&self, account: &CanonicalId, deadline: Instant) -> Result<(), AdminError> {
        while let Some(difference) = self.peer.differences(account).await?.pending.into_iter().next() {
            if self.now() >= deadline {
                return Err(AdminError::Refused(difference));
            }
            self.peer.ask_to_pull().await?;
            self.by.gateway.context().clock.sleep(HANDOVER_LOOK_PAUSE).await;
        }
        Ok(())
    }

    /// Returns the status of a bucket's replication. Fails if the bucket cannot deliver its changes soon.
    async fn drainable_status(&self, pair: &PairedBucket) -> Result<RouteStatus, AdminError> {
        let (gateway, name) = (&self.by.gateway, bucket_name(pair));
        let Some(route) = pair.bucket.route_to(&pair.partner.bucket) else {
            return Err(AdminError::Refused(format!(
                "bucket '{name}' has lost its rule to region {}: run `cairn admin replication enable` again",
                self.region.name
            )));
        };
        let status = route_status(gateway.replication(), &pair.bucket, route).await?;
        if matches!(status.state, RouteState::Paused | RouteState::Backfill) {
            let state = &status.state;
            let remedy = match state {
                RouteState::Paused => format!("Run `cairn admin replication resume {name}`"),
                _ => "Wait until it has ended".to_owned(),
            };
            return Err(AdminError::Refused(format!(
                "bucket '{name}' is not in step: its state is '{state}'. {remedy}"
            )));
        }
        Ok(status)
    }

    /// Lets this region accept writes again after a handover has failed with `error`. `begun` is the state of the link
    /// at the start of the handover. Returns the error to report.
    async fn give_up(&self, begun: &Homes, error: AdminError) -> AdminError {
        let term = begun.last_move.term;
        match self.reopen(begun.handover).await {
            // The term has changed, so a move was stored: either ours, although its command reported a failure, or
            // another move that was made meanwhile.
            Ok(homes) if homes.last_move.term != term => {
                AdminError::Refused(format!("{error}. `cairn admin region homes` shows where everything is now"))
            }
            Ok(_) => AdminError::Refused(format!("{error}. Nothing was handed over")),
            Err(_) => error.after("this region is frozen".to_owned()),
        }
    }

    /// Ends the handover with the id `only`. If `only` is `None`, ends any handover, and has every bucket checked again
    /// even if no handover is running: a process may have frozen a bucket after its handover had ended, and then
    /// crashed.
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

    /// Tells the other region of the move, and waits until that region accepts writes.
    async fn open_other_region(&self) -> Result<(), AdminError> {
        let deadline = self.now() + HANDOVER_OPEN_WAIT_MAX;
        self.peer.exchange_moves().await?;
        while !self.peer.ask_to_settle().await? {
            if self.now() >= deadline {
                return Err(AdminError::Refused("the other region has not opened all buckets yet".to_owned()));
            }
            self.by.gateway.context().clock.sleep(HANDOVER_LOOK_PAUSE).await;
        }
        Ok(self.peer.settle_buckets().await?)
    }

    async fn take_over(&self) -> Result<TookOver, AdminError> {
        let undelivered = self.undelivered().await?;
        // If the region still answers, our move must be newer than any move of its own.
        let has_answered = self.peer.exchange_moves().await.is_ok();
        let holdings = self.holdings(self.region.cluster).await?;
        if !holdings.is_empty() {
            let take = |homes: &mut Homes| {
                self.make_move(homes, Move { to: self.here(), is_takeover: true, ..Move::default() });
                Ok(())
            };
            self.peer.change_homes(take).await?;
        }
        let stored = |error: HomeError| AdminError::from(error).after("the takeover is stored".to_owned());
        self.peer.settle_buckets().await.map_err(stored)?;
        let held = self.holdings(self.here()).await.map_err(stored)?.pairs;
        let without_rule = held.iter().filter(|pair| pair.bucket.route_to(&pair.partner.bucket).is_none());
        let without_rule = without_rule.map(bucket_name).collect();
        let region_knows = has_answered && self.open_other_region().await.is_ok();
        let (region, buckets) = (self.region.name.clone(), holdings.bucket_names());
        Ok(TookOver { region, accounts: holdings.account_names, buckets, undelivered, region_knows, without_rule })
    }

    async fn undelivered(&self) -> Result<Option<Undelivered>, HomeError> {
        let now = self.by.gateway.context().clock.wall();
        let last = announced(self.by.gateway.replication(), self.region.cluster).await?;
        Ok(last.map(|last| Undelivered {
            versions: last.backlog.versions,
            bytes: last.backlog.bytes,
            seconds: last.backlog.oldest.map_or(0, |oldest| last.received.since(oldest).as_secs()),
            announced_seconds_ago: now.since(last.received).as_secs(),
        }))
    }
}

fn interfered() -> HomeError {
    HomeError::Refused("another handover, a takeover or a cancellation has come in between".to_owned())
}

fn about_region(name: &str) -> String {
    Entity::Region(name.to_owned()).to_string()
}

impl Perform for CarryAccounts {
    fn about(&self) -> String {
        let accounts: Vec<_> = self.accounts.iter().map(AccountReference::as_str).collect();
        format!("{}: {}", about_region(&self.region), accounts.join(", "))
    }

    async fn perform(self, by: &Administrator) -> Result<HomeList, AdminError> {
        let failover = by.failover(&self.region).await?;
        by.carry_accounts(&failover.region, &self.accounts).await?;
        failover.list().await
    }
}

impl Perform for ShowHomes {
    fn about(&self) -> String {
        about_region(&self.region)
    }

    async fn perform(self, by: &Administrator) -> Result<HomeList, AdminError> {
        by.failover(&self.region).await?.list().await
    }
}

impl Perform for HandOver {
    fn about(&self) -> String {
        about_region(&self.region)
    }

    async fn perform(self, by: &Administrator) -> Result<HandedOver, AdminError> {
        let failover = by.failover(&self.region).await?;
        Box::pin(failover.hand_over(Duration::from_secs(self.wait_seconds.into()))).await
    }
}

impl Perform for CancelHandover {
    fn about(&self) -> String {
        about_region(&self.region)
    }

    async fn perform(self, by: &Administrator) -> Result<HomeList, AdminError> {
        let failover = by.failover(&self.region).await?;
        failover.reopen(None).await?;
        failover.list().await
    }
}

impl Perform for TakeOver {
    fn about(&self) -> String {
        about_region(&self.region)
    }

    async fn perform(self, by: &Administrator) -> Result<TookOver, AdminError> {
        Box::pin(by.failover(&self.region).await?.take_over()).await
    }
}

impl Perform for ListStranded {
    fn about(&self) -> String {
        about_region(&self.region)
    }

    async fn perform(self, by: &Administrator) -> Result<StrandedList, AdminError> {
        let after = hex::decode(&self.after).ok().and_then(|bytes| StrandedPosition::decode(bytes).ok());
        let after = after.ok_or_else(|| AdminError::Refused("`after` is not the `next` of a page".to_owned()))?;
        let peer = by.failover(&self.region).await?.peer;
        let page = peer.stranded(after).await?;
        let takeover = peer.homes().await?.takeover.map(|takeover| takeover.began.to_string());
        let region_is_away = page.next.is_none() && peer.exchange_moves().await.is_err();
        let versions = page.versions.into_iter().map(|version| StrandedLine {
            bucket: version.bucket,
            key: version.key,
            version_id: version.version_id,
            written: version.written.to_string(),
            size: version.size,
            delete_marker: version.is_marker,
            latest: version.is_latest,
        });
        Ok(StrandedList {
            versions: versions.collect(),
            next: page.next.map(|next| hex::encode(next.encode())),
            takeover,
            region_is_away,
        })
    }
}
