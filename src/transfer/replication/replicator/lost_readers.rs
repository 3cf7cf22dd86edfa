//! Adds readers again after a recovery has lost them. In a recovery, a shard continues from an older copy of its data.
//! Rules are stored in the root shard and readers in the data shards, so a recovery can lose a reader but keep its
//! rule.

use std::collections::BTreeSet;

use cairn_catalog::command::AddReader;
use cairn_catalog::query::{ListAccounts, ListBuckets, TypedQuery};
use cairn_catalog::rows::{GapCause, VersioningMode};
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::Instant;
use cairn_types::{BucketId, ConfigVersion};

use super::Notifier;
use crate::Replication;
use crate::limits::{NAMES_PER_QUERY, REPLICATOR_WAIT_MAX};
use crate::site::SiteError;

/// Makes sure that every rule of every bucket has its reader in all shards of the bucket.
pub(crate) async fn add_lost_readers(
    replication: &Replication,
    notifier: Option<&dyn Notifier>,
) -> Result<(), SiteError> {
    let has_remotes = !replication.remotes.list().await?.is_empty();
    for namespace in namespaces(replication).await? {
        let mut next = Some(String::new());
        while let Some(after) = next {
            let list = ListBuckets { namespace: namespace.clone(), after, max: NAMES_PER_QUERY, ..Default::default() };
            let page = ask(replication, list).await?;
            for listed in &page.entries {
                if has_remotes || listed.row.settings.versioning != VersioningMode::Off {
                    add_to_bucket(replication, listed.bucket).await?;
                }
                if let Some(notifier) = notifier {
                    notifier.add_lost_readers(listed.bucket).await?;
                }
            }
            next = page.next;
        }
    }
    Ok(())
}

async fn add_to_bucket(replication: &Replication, id: BucketId) -> Result<(), SiteError> {
    let Some(bucket) = replication.bucket_by_id(id).await? else { return Ok(()) };
    let client = replication.metadata();
    for route in &bucket.routes {
        let shards = client.shards_of_bucket(id, deadline(replication)).await?;
        let readers = client.readers_of(id, deadline(replication)).await?;
        if readers.iter().filter(|(_, reader)| reader.id == route.reader).count() >= shards.len() {
            continue;
        }
        tracing::warn!(
            bucket = bucket.address.name,
            "a metadata recovery had stopped the bucket's replication; restarting it"
        );
        // The new reader gets a gap: a mark that forces a comparison. Only a comparison under a higher configuration
        // version than `added_under` can clear the mark. The rule is stored already, so a comparison under the present
        // version must be able to clear the mark. Therefore subtract one.
        let added_under = ConfigVersion(bucket.view.config_version.0.saturating_sub(1));
        let (destination, gap) = (route.destination.clone(), Some(GapCause::Recovery));
        let add = AddReader { bucket: id, destination, added_under, gap, ..AddReader::default() };
        client.add_reader(add, deadline(replication)).await?;
    }
    Ok(())
}

/// Returns the default namespace and the namespaces of all accounts.
async fn namespaces(replication: &Replication) -> Result<BTreeSet<String>, MetadataError> {
    let (mut namespaces, mut after) = (BTreeSet::from([String::new()]), String::new());
    loop {
        let list = ListAccounts { after, max: NAMES_PER_QUERY, ..ListAccounts::default() };
        let page = ask(replication, list).await?;
        namespaces.extend(page.entries.iter().map(|account| account.row.namespace.clone()));
        match page.entries.last() {
            Some(last) if page.more => after = last.row.name.clone(),
            _ => return Ok(namespaces),
        }
    }
}

async fn ask<Q: TypedQuery>(replication: &Replication, query: Q) -> Result<Q::Answer, MetadataError> {
    replication.metadata().query(Route::ROOT, query, deadline(replication)).await
}

fn deadline(replication: &Replication) -> Instant {
    replication.context.clock.now() + REPLICATOR_WAIT_MAX
}

/// Returns this cluster's recovery mark, a number that changes with each recovery. If the mark differs from `checked`,
/// the metadata was recovered after the last check. In that case, first adds the lost readers again.
pub(super) async fn after_recovery(
    replication: &Replication,
    notifier: Option<&dyn Notifier>,
    checked: u64,
) -> Result<u64, SiteError> {
    let mark = replication.metadata().recovery_mark(replication.context.clock.now() + REPLICATOR_WAIT_MAX).await?;
    if mark != checked {
        add_lost_readers(replication, notifier).await?;
    }
    Ok(mark)
}
