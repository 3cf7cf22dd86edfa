//! Operations for a failover between two linked regions. To *carry* an account is to keep a copy of it, with its users,
//! keys and policies, in the other region. A *paired* bucket has a copy in the other region. A *move* is a planned
//! handover, or a takeover after the loss of a region. After a move, one of the two regions manages all carried
//! accounts and accepts the writes of all paired buckets.

mod evidence;
mod handover;
mod homes;
mod takeover;

use std::sync::Arc;

use cairn_catalog::rows::{BucketAddress, SourceKind};
use cairn_model::buckets::LeftBehind;
use cairn_model::sharing::Sharing;
use cairn_replication::homes::{Homes, Move};
use cairn_replication::regions::Region;
use cairn_replication::site::announced;
use cairn_runtime::Instant;
use cairn_types::{CanonicalId, ClusterId};
use serde::{Deserialize, Serialize};

pub use self::handover::{CancelHandover, HandOver, HandedOver};
pub use self::homes::{CarryAccounts, HomeLine, HomeList, ShowHomes};
pub use self::takeover::{ListStranded, StrandedLine, StrandedList, TakeOver, TookOver};
use cairn_model::admin::{AccountReference, AdminError, Administrator, Entity};

use super::replication::coverage::require_no_earlier_replicas;
use crate::failover::{HomeError, PairedBucket, PeerRegion};
use crate::limits::{HANDOVER_LOOK_PAUSE, HANDOVER_OPEN_WAIT_MAX};

/// The changes that the other region had not delivered yet, in all its buckets. The numbers come from that region's
/// last announcement, so they do not include later writes.
#[derive(Serialize, Deserialize)]
pub struct Undelivered {
    pub versions: u64,
    pub bytes: u64,
    /// How old the oldest undelivered change was when the backlog was announced.
    pub seconds: u64,
    pub announced_seconds_ago: u64,
    /// The number of buckets that lack an unknown amount in addition, for example during a backfill. `None` if that
    /// number is unknown too, because one of the regions has not finished its upgrade to release 0.2.0.
    pub incomplete_buckets: Option<u64>,
    /// Describes the first of these buckets.
    #[serde(default)]
    pub incomplete: Vec<String>,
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

/// Carries accounts to `region`, and waits until their keys work there.
pub(super) async fn carry_accounts(
    by: &Administrator,
    region: &Region,
    accounts: &[AccountReference],
) -> Result<(), AdminError> {
    let peer = PeerRegion::new(&by.model, region.cluster);
    let mut carried = Vec::new();
    for reference in accounts {
        let account = by.account(Some(reference)).await?;
        require_no_earlier_replicas(by, &account, region.cluster).await?;
        carried.push(account.id.clone());
        peer.carry(account).await?;
    }
    if !carried.is_empty()
        && let Err(error) = peer.ask_to_pull().await
    {
        // The other region pulls all carried accounts, so the error may be about another one.
        for id in &carried {
            if !peer.differences(id).await.is_ok_and(|differences| differences.pending.is_empty()) {
                return Err(error.into());
            }
        }
    }
    Ok(())
}

async fn failover<'a>(by: &'a Administrator, name: &str) -> Result<Failover<'a>, AdminError> {
    let regions = by.model.replication().regions.all_now().await?;
    let region = regions.iter().find(|region| region.name == name).cloned();
    let region = region.ok_or_else(|| AdminError::no_such_region(name, regions.iter().map(Arc::as_ref)))?;
    Ok(Failover { by, peer: PeerRegion::new(&by.model, region.cluster), region })
}

/// The context of a failover operation: the administrator, and the linked region that the operation is about.
struct Failover<'a> {
    by: &'a Administrator,
    region: Arc<Region>,
    peer: PeerRegion,
}

/// The carried accounts and paired buckets that one region *holds*. The region is the home of these accounts, and
/// accepts the writes to these buckets.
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

    /// Says what a move of these buckets does not prove. Finding the manifests would mean reading every version's row.
    fn reservations(&self) -> Vec<String> {
        let text = "whether any large objects of Swift can be read after the move. Each needs its segments too, which \
                    often lie in another bucket, such as NAME_segments";
        Vec::from_iter((!self.pairs.is_empty()).then(|| text.to_owned()))
    }

    /// Names the configurations of these buckets in this region that are never copied to the other one.
    fn regional_configurations(&self) -> Vec<String> {
        let mut named = Vec::new();
        for pair in &self.pairs {
            for left in LeftBehind::of(&pair.bucket.row.settings, &pair.bucket.documents) {
                named.push(match left {
                    LeftBehind::Configuration(kind) => {
                        format!("the {kind} configuration of bucket {}", bucket_name(pair))
                    }
                    LeftBehind::Objects(SourceKind::Migration) => {
                        format!("the migration into bucket {}", bucket_name(pair))
                    }
                    LeftBehind::Objects(SourceKind::Origin) => format!("the origin of bucket {}", bucket_name(pair)),
                });
            }
        }
        named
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
        self.by.model.context().clock.now()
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

    /// Describes the keys for temporary URLs and the links that the accounts of `holdings` have in this region.
    async fn left_behind(&self, holdings: &Holdings) -> Result<Vec<String>, HomeError> {
        let mut lines = Vec::new();
        for (id, name) in holdings.accounts.iter().zip(&holdings.account_names) {
            let Sharing { url_keys, links } = Sharing::of(&self.by.model, id).await?;
            if url_keys > 0 {
                lines.push(format!(
                    "account {name}: {url_keys} keys for temporary URLs, which end with the move. Set them again in \
                     the new home"
                ));
            }
            if let links @ 1.. = links.values().sum::<usize>() {
                lines.push(format!(
                    "account {name}: {links} pre-authenticated requests, which work and can be revoked only in this \
                     region"
                ));
            }
        }
        Ok(lines)
    }

    /// Records the move `next` in `homes`, as a move that this region has made.
    fn make_move(&self, homes: &mut Homes, next: Move) {
        let now = self.by.model.context().clock.wall();
        homes.adopt(&Move { term: homes.next_term(self.peer.ends(), now), ..next }, now);
    }

    /// Tells the other region of the move, and waits until that region accepts writes.
    async fn open_other_region(&self) -> Result<(), AdminError> {
        let deadline = self.now() + HANDOVER_OPEN_WAIT_MAX;
        self.peer.exchange_moves().await?;
        while !self.peer.ask_to_settle().await? {
            if self.now() >= deadline {
                return Err(AdminError::Refused(
                    "the other region does not accept writes to all buckets yet".to_owned(),
                ));
            }
            self.by.model.context().clock.sleep(HANDOVER_LOOK_PAUSE).await;
        }
        Ok(self.peer.settle_buckets().await?)
    }

    async fn undelivered(&self) -> Result<Option<Undelivered>, HomeError> {
        let now = self.by.model.context().clock.wall();
        let last = announced(&self.by.model.replication().sites, self.region.cluster).await?;
        Ok(last.map(|last| Undelivered {
            versions: last.backlog.versions,
            bytes: last.backlog.bytes,
            seconds: last.backlog.oldest.map_or(0, |oldest| last.received.since(oldest).as_secs()),
            announced_seconds_ago: now.since(last.received).as_secs(),
            incomplete_buckets: last.incomplete.as_ref().and_then(|incomplete| incomplete.count),
            incomplete: (last.incomplete.iter().flat_map(|incomplete| &incomplete.buckets))
                .map(|bucket| format!("bucket {} is incomplete by an unknown amount: {}", bucket.name, bucket.cause))
                .collect(),
        }))
    }
}

fn about_region(name: &str) -> String {
    Entity::Region(name.to_owned()).to_string()
}
