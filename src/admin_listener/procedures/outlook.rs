//! Tells the operator of an unfinished restore what the cluster will do once the restore is finished. Each job and each
//! kind of bucket setting answers for itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use cairn_catalog::query::{FindBucket, ListAccounts, ListBuckets};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::SourceKind;
use cairn_metadata::{Doubts, MetadataClient, MetadataError, Partner, Route};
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
    /// The jobs come first, and then the settings of each bucket.
    pub standing_rules: Vec<StandingRule>,
    /// The buckets with a migration or an origin. They lack an unknown amount, which no check can count as lost.
    pub incomplete_buckets: Vec<IncompleteBucket>,
    /// The tiers, links and places of backups that have seen a newer state of this cluster.
    pub contested: Vec<ContestedPartner>,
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

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum ContestedKind {
    Tier,
    Region,
    Backups,
}

#[derive(Serialize, Deserialize)]
pub struct ContestedPartner {
    pub kind: ContestedKind,
    /// The name of the tier or region; empty for the place of the backups.
    pub name: String,
    pub evidence: String,
    /// The command that takes this partner over.
    pub command: String,
}

impl Procedure for ShowRestoreOutlook {
    type Answer = RestoreOutlook;

    #[boxed]
    async fn run(self, parts: &ProcessParts) -> Result<RestoreOutlook, ProcedureError> {
        let doubts = parts.client.doubts(deadline(&parts.client)).await?;
        let mut outlook = RestoreOutlook::default();
        if !doubts.has_unfinished_restore {
            return Ok(outlook);
        }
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
        outlook.is_rehearsal = doubts.is_rehearsal;
        outlook.contested = contested(&doubts);
        Ok(outlook)
    }
}

fn contested(doubts: &Doubts) -> Vec<ContestedPartner> {
    doubts.contests.iter().filter_map(|contest| line_of(&Partner::of(contest), contest.evidence.clone())).collect()
}

/// Returns `None` for a partner that keeps no counter.
fn line_of(partner: &Partner, evidence: String) -> Option<ContestedPartner> {
    let (kind, name) = match partner {
        Partner::Tier(name) => (ContestedKind::Tier, name.clone()),
        Partner::Region(name) => (ContestedKind::Region, name.clone()),
        Partner::Backups => (ContestedKind::Backups, String::new()),
        Partner::Remote | Partner::Source | Partner::Target => return None,
    };
    Some(ContestedPartner { kind, name, evidence, command: partner.reclaim_command()? })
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
async fn find(client: &MetadataClient, bucket: BucketId) -> Result<Option<Arc<Bucket>>, MetadataError> {
    match client.query(Route::ROOT, FindBucket { bucket, ..FindBucket::default() }, deadline(client)).await {
        Err(MetadataError::Refused(Refusal::NoSuchBucket)) => Ok(None),
        found => Ok(Some(Arc::new(Bucket::of(*found?)))),
    }
}

fn deadline(client: &MetadataClient) -> Instant {
    client.context().clock.now() + ANSWER_WAIT_MAX
}

fn unavailable(error: impl std::fmt::Display) -> ProcedureError {
    ProcedureError::new(ErrorKind::Unavailable, error)
}
