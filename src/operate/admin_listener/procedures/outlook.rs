//! Tells the operator of an unfinished restore what the cluster will do once the restore is finished. Each job and each
//! kind of bucket setting answers for itself.

use std::collections::{BTreeMap, BTreeSet};

use cairn_catalog::query::{FindBucket, ListAccounts, ListBuckets, NamedAccount};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::SourceKind;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_model::admin::LISTED_MAX;
use cairn_model::buckets::{Bucket, BucketSetting};
use cairn_model::limits::BUCKETS_PER_QUERY;
use cairn_model::sharing::Sharing;
use cairn_model::temp_url;
use cairn_runtime::{Instant, boxed};
use cairn_types::{BucketId, ErrorKind};
use serde::{Deserialize, Serialize};

use super::{Procedure, ProcedureError, ProcessParts};
use crate::limits::ANSWER_WAIT_MAX;

/// Changes nothing. The answer is empty unless a restore is unfinished.
#[derive(Serialize, Deserialize)]
pub struct ShowRestoreOutlook {}

#[derive(Serialize, Deserialize, Default)]
pub struct RestoreOutlook {
    pub is_under_way: bool,
    /// The jobs come first, then the keys of accounts, and then the settings of each bucket.
    pub standing_rules: Vec<StandingRule>,
    /// The buckets with a migration or an origin. They lack an unknown amount, which no check can count as lost.
    pub incomplete_buckets: Vec<IncompleteBucket>,
    /// The tiers and the linked regions. Their operation `reclaim` tells whether they have seen a newer state.
    pub tiers: Vec<String>,
    pub regions: Vec<String>,
    /// Whether the cluster is a rehearsal, and so changes nothing outside itself.
    pub is_rehearsal: bool,
}

#[derive(Serialize, Deserialize)]
pub struct StandingRule {
    /// `NAME` or `NAMESPACE:NAME`; `None` for a job or an account.
    pub bucket: Option<String>,
    /// The name of the job, or of the bucket's setting.
    pub kind: String,
    /// The work that follows the end of the restore, in words.
    pub action: String,
}

#[derive(Serialize, Deserialize)]
pub struct IncompleteBucket {
    pub bucket: String,
    pub cause: String,
}

impl Procedure for ShowRestoreOutlook {
    type Answer = RestoreOutlook;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<RestoreOutlook, ProcedureError> {
        let doubts = parts.client.doubts(deadline(&parts.client)).await?;
        if !doubts.has_unfinished_restore {
            return Ok(RestoreOutlook::default());
        }
        let mut outlook =
            RestoreOutlook { is_under_way: true, is_rehearsal: doubts.is_rehearsal, ..RestoreOutlook::default() };
        let steps = parts.overview.next_steps().await.map_err(unavailable)?;
        let of_job = |(job, action): (&str, String)| StandingRule { bucket: None, kind: job.to_owned(), action };
        outlook.standing_rules.extend(steps.into_iter().map(of_job));
        let regions = parts.model.replication().regions.all_now().await.map_err(unavailable)?;
        let accounts = all_accounts(&parts.client).await?;
        let mut links = BTreeMap::new();
        for account in &accounts {
            let sharing = Sharing::of(&parts.model, &account.id).await?;
            outlook.standing_rules.extend(rule_of_keys(account, sharing.url_keys));
            links.insert(&account.id, sharing.links);
        }
        for (name, id) in all_buckets(&parts.client, &accounts).await? {
            let Some(bucket) = find(&parts.client, id).await? else { continue };
            for setting in BucketSetting::all() {
                let rule =
                    |action| StandingRule { bucket: Some(name.clone()), kind: setting.name().to_owned(), action };
                outlook.standing_rules.extend(setting.next_steps(&bucket, &regions).into_iter().map(rule));
            }
            let count = links.get(&bucket.access.owner).and_then(|links| links.get(bucket.access.name.as_str()));
            outlook.standing_rules.extend(count.map(|count| rule_of_links(&name, *count)));
            if let Some(source) = SourceKind::of(&bucket.documents) {
                outlook.incomplete_buckets.push(IncompleteBucket { bucket: name, cause: source.cause().to_owned() });
            }
        }
        let tiers = parts.model.tier_store().refresh().await?;
        outlook.tiers = tiers.iter().map(|tier| tier.row().name.clone()).collect();
        outlook.regions = regions.iter().map(|region| region.name.clone()).collect();
        Ok(outlook)
    }
}

fn rule_of_keys(account: &NamedAccount, keys: usize) -> Option<StandingRule> {
    let action = format!("ACCEPTS temporary URLs already now, with {keys} keys of the account {}", account.row.name);
    (keys > 0).then(|| StandingRule { bucket: None, kind: temp_url::DOCUMENT.to_owned(), action })
}

fn rule_of_links(bucket: &str, count: usize) -> StandingRule {
    let action = format!("ACCEPTS {count} pre-authenticated requests already now, unless they have expired");
    StandingRule { bucket: Some(bucket.to_owned()), kind: "links".to_owned(), action }
}

/// Returns the name and id of every bucket, sorted by namespace and name.
async fn all_buckets(
    client: &MetadataClient,
    accounts: &[NamedAccount],
) -> Result<Vec<(String, BucketId)>, MetadataError> {
    let own_namespaces = accounts.iter().map(|account| account.row.namespace.clone());
    let mut buckets = Vec::new();
    for namespace in own_namespaces.chain([String::new()]).collect::<BTreeSet<_>>() {
        let qualifier = if namespace.is_empty() { String::new() } else { format!("{namespace}:") };
        let mut next = Some(String::new());
        while let Some(after) = next {
            let list =
                ListBuckets { namespace: namespace.clone(), after, max: BUCKETS_PER_QUERY, ..ListBuckets::default() };
            let page = client.query(Route::ROOT, list, deadline(client)).await?;
            buckets.extend(
                page.entries.iter().map(|listed| (format!("{qualifier}{}", listed.row.name.as_str()), listed.bucket)),
            );
            next = page.next;
        }
    }
    Ok(buckets)
}

async fn all_accounts(client: &MetadataClient) -> Result<Vec<NamedAccount>, MetadataError> {
    let mut accounts = Vec::new();
    let mut next = Some(String::new());
    while let Some(after) = next {
        let list = ListAccounts { after, max: LISTED_MAX, ..ListAccounts::default() };
        let page = client.query(Route::ROOT, list, deadline(client)).await?;
        next = page.entries.last().filter(|_| page.more).map(|account| account.row.name.clone());
        accounts.extend(page.entries);
    }
    Ok(accounts)
}

/// Returns `None` if the bucket was deleted meanwhile.
async fn find(client: &MetadataClient, bucket: BucketId) -> Result<Option<Bucket>, MetadataError> {
    match client.query(Route::ROOT, FindBucket { bucket, ..FindBucket::default() }, deadline(client)).await {
        Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Ok(None),
        found => Ok(Some(Bucket::of(*found?))),
    }
}

fn deadline(client: &MetadataClient) -> Instant {
    client.context().clock.now() + ANSWER_WAIT_MAX
}

fn unavailable(error: impl std::fmt::Display) -> ProcedureError {
    ProcedureError::new(ErrorKind::Unavailable, error)
}
