//! The takeover: a failover from a lost region to this one. If the lost region returns, it delivers the versions that
//! it had not replicated in time. These versions are called *stranded*.
//!
//! A *carried* account exists in both of two linked regions, and can be changed only in one of them, its *home*. A
//! *paired* bucket has a copy in the other region, and a failover changes which of the two takes the writes. Each
//! failover is stored as a `Move`.

use cairn_model::admin::{AdminError, Administrator, Perform};
use cairn_replication::homes::{Homes, Move};
use cairn_runtime::boxed;
use cairn_types::record::Record;
use serde::{Deserialize, Serialize};

use super::{Failover, Undelivered, about_region, bucket_name, failover};
use crate::failover::{HomeError, StrandedPosition};

/// Takes over the carried accounts and paired buckets of a lost region.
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
    /// `None` if the lost region has never reported its undelivered changes.
    pub undelivered: Option<Undelivered>,
    /// Whether the other region has answered. If so, it knows about the takeover.
    pub region_knows: bool,
    /// The paired buckets that accept writes in this region, but have no rule that sends the writes to the other one.
    pub without_rule: Vec<String>,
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

impl Perform for TakeOver {
    type Answer = TookOver;

    fn about(&self) -> String {
        about_region(&self.region)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<TookOver, AdminError> {
        Box::pin(failover(by, &self.region).await?.take_over()).await
    }
}

impl Failover<'_> {
    async fn take_over(&self) -> Result<TookOver, AdminError> {
        let undelivered = self.undelivered().await?;
        // If the region still answers, learn its last move first. Our move must be newer than that one.
        let has_answered = self.peer.exchange_moves().await.is_ok();
        let holdings = self.holdings(self.region.cluster).await?;
        if !holdings.is_empty() {
            self.peer.remove_url_keys_of_copies(&self.peer.homes().await?).await?;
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
        let left_behind = Vec::from_iter((!holdings.accounts.is_empty()).then(|| {
            format!(
                "any keys for temporary URLs and any pre-authenticated requests that these accounts had in {region}. \
                 Make new ones here"
            )
        }));
        Ok(TookOver {
            region,
            regional_configurations: holdings.regional_configurations(),
            left_behind,
            reservations: holdings.reservations(),
            accounts: holdings.account_names,
            buckets,
            undelivered,
            region_knows,
            without_rule,
        })
    }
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

impl Perform for ListStranded {
    type Answer = StrandedList;

    fn about(&self) -> String {
        about_region(&self.region)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<StrandedList, AdminError> {
        let after = hex::decode(&self.after).ok().and_then(|bytes| StrandedPosition::decode(bytes).ok());
        let after = after.ok_or_else(|| {
            AdminError::Refused("`after` is not valid: pass the `next` value of the previous page".to_owned())
        })?;
        let peer = failover(by, &self.region).await?.peer;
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
