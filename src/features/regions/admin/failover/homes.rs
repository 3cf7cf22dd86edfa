//! Carries accounts to a linked region, and shows which region holds each carried account and paired bucket.
//!
//! To *carry* an account is to keep a copy of it, with its users, keys and policies, in the other region. A *paired*
//! bucket has a copy in the other region, and a failover changes which of the two takes the writes. A planned failover
//! is a *handover*. A failover after the loss of a region is a *takeover*.

use cairn_model::admin::{AccountReference, AdminError, Administrator, LISTED_MAX, Perform};
use cairn_replication::coverage::skipped_replicas;
use cairn_replication::limits::SKIPPED_REPLICAS_COUNT_WAIT;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use super::{Failover, Holdings, Undelivered, about_region, address_name, bucket_name, carry_accounts, failover};
use crate::admin::replication::coverage::{buckets_of, excluded_keys, left_out, unfetched_objects};

/// Carries accounts of this region to a linked region. This region becomes their home: the only region in which they
/// can be changed.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CarryAccounts {
    pub region: String,
    pub accounts: Vec<AccountReference>,
}

impl Perform for CarryAccounts {
    type Answer = HomeList;

    fn about(&self) -> String {
        let accounts: Vec<_> = self.accounts.iter().map(AccountReference::as_str).collect();
        format!("{}: {}", about_region(&self.region), accounts.join(", "))
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<HomeList, AdminError> {
        let failover = failover(by, &self.region).await?;
        carry_accounts(by, &failover.region, &self.accounts).await?;
        failover.list().await
    }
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
    /// The changes that a takeover would miss. `None` if the other region has never reported its undelivered changes.
    pub undelivered: Option<Undelivered>,
    /// Describes the data that would stay behind in a handover: it belongs to this region's carried accounts or paired
    /// buckets, but is not replicated to the other region.
    pub stays: Vec<String>,
    /// Describes the keys for temporary URLs and the links of this region's carried accounts. They never move.
    #[serde(default)]
    pub left_behind: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub struct HomeLine {
    pub name: String,
    /// The region that is the account's home, or that takes the bucket's writes. `None` means this region.
    pub region: Option<String>,
}

impl Perform for ShowHomes {
    type Answer = HomeList;

    fn about(&self) -> String {
        about_region(&self.region)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<HomeList, AdminError> {
        failover(by, &self.region).await?.list().await
    }
}

impl Failover<'_> {
    pub(super) async fn list(&self) -> Result<HomeList, AdminError> {
        let homes = self.peer.homes().await?;
        let (handing_over, mut detached) = (homes.handover.is_some(), Vec::new());
        for carried in homes.accounts.iter().filter(|carried| carried.is_detached) {
            detached.extend(self.peer.account_name(&carried.id).await?);
        }
        let undelivered = self.undelivered().await?;
        let held = self.holdings(self.here()).await?;
        let stays = [self.stays(&held).await?, self.skipped_replicas(&held).await?].concat();
        let left_behind = self.left_behind(&held).await?;
        let mut list = HomeList {
            accounts: Vec::new(),
            detached,
            buckets: Vec::new(),
            handing_over,
            undelivered,
            stays,
            left_behind,
        };
        for (cluster, region) in [(self.here(), None), (self.region.cluster, Some(self.region.name.clone()))] {
            let holdings = self.holdings(cluster).await?;
            let line = |name| HomeLine { name, region: region.clone() };
            list.buckets.extend(holdings.bucket_names().into_iter().map(line));
            list.accounts.extend(holdings.account_names.into_iter().map(line));
        }
        Ok(list)
    }

    /// Describes the replicas from third buckets that the paired buckets do not send on. Counts for a few seconds.
    async fn skipped_replicas(&self, holdings: &Holdings) -> Result<Vec<String>, AdminError> {
        let (until, mut lines) = (self.now() + SKIPPED_REPLICAS_COUNT_WAIT, Vec::new());
        for (done, pair) in holdings.pairs.iter().enumerate() {
            if self.now() >= until || lines.len() >= LISTED_MAX as usize {
                let left = holdings.pairs.len() - done;
                lines
                    .push(format!("{left} further buckets: any replicas from other buckets (their number is unknown)"));
                break;
            }
            let Some(route) = pair.bucket.route_to(&pair.partner.bucket) else { continue };
            let skipped = skipped_replicas(self.by.model.replication(), &pair.bucket, route, Some(until)).await?;
            lines.extend(skipped.words().map(|words| format!("bucket {}: {words}", bucket_name(pair))));
        }
        Ok(lines)
    }

    /// Describes the data of this region's `holdings` that the other region does not get.
    pub(super) async fn stays(&self, holdings: &Holdings) -> Result<Vec<String>, AdminError> {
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
                } else if !is_paired && let Some(part) = unfetched_objects(&bucket) {
                    stays.push(format!("bucket {}: {part}", address_name(&bucket.address)));
                }
            }
        }
        for pair in &holdings.pairs {
            let kinds = pair.bucket.route_to(&pair.partner.bucket).map(|route| left_out(&route.selection));
            let kinds = kinds.unwrap_or_else(|| vec!["any new versions, because it has no rule".to_owned()]);
            stays.extend(
                kinds
                    .into_iter()
                    .chain(excluded_keys(&pair.bucket))
                    .chain(unfetched_objects(&pair.bucket))
                    .map(|kind| format!("bucket {}: {kind}", bucket_name(pair))),
            );
        }
        if stays.len() > LISTED_MAX as usize {
            let more = stays.split_off(LISTED_MAX as usize).len();
            stays.push(format!("and {more} more"));
        }
        Ok(stays)
    }
}
