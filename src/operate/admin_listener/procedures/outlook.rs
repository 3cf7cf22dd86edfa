//! Tells the operator of an unfinished restore what the cluster will do once the restore is finished. Each job and each
//! kind of bucket setting answers for itself.

use std::collections::BTreeSet;

use cairn_catalog::query::{FindBucket, ListAccounts, ListBuckets};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::SourceKind;
use cairn_metadata::{MetadataClient, MetadataError, Route};
use cairn_model::admin::LISTED_MAX;
use cairn_model::buckets::{Bucket, BucketSetting};
use cairn_model::limits::BUCKETS_PER_QUERY;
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
    /// The jobs come first, and then the settings of each bucket.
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
    /// `NAME` or `NAMESPACE:NAME`; `None` for a job.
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
        for (name, id) in all_buckets(&parts.client).await? {
            let Some(bucket) = find(&parts.client, id).await? else { continue };
            for setting in BucketSetting::all() {
                let rule =
                    |action| StandingRule { bucket: Some(name.clone()), kind: setting.name().to_owned(), action };
                outlook.standing_rules.extend(setting.next_steps(&bucket, &regions).into_iter().map(rule));
            }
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

/// Returns the name and id of every bucket, sorted by namespace and name.
async fn all_buckets(client: &MetadataClient) -> Result<Vec<(String, BucketId)>, MetadataError> {
    let mut buckets = Vec::new();
    for namespace in all_namespaces(client).await? {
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

async fn all_namespaces(client: &MetadataClient) -> Result<BTreeSet<String>, MetadataError> {
    let mut namespaces = BTreeSet::from([String::new()]);
    let mut next = Some(String::new());
    while let Some(after) = next {
        let list = ListAccounts { after, max: LISTED_MAX, ..ListAccounts::default() };
        let page = client.query(Route::ROOT, list, deadline(client)).await?;
        namespaces.extend(page.entries.iter().map(|account| account.row.namespace.clone()));
        next = page.entries.last().filter(|_| page.more).map(|account| account.row.name.clone());
    }
    Ok(namespaces)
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
