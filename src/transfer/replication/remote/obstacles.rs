//! Refuses the rules and migrations that would work against each other at one bucket of a remote.

use cairn_catalog::rows::{BucketAddress, VersioningMode};
use cairn_runtime::boxed;
use cairn_types::BucketId;

use super::setup::{client_of, exists, has_versioning, routes_to};
use super::{address, remote_of};
use crate::Replication;
use crate::rules::{ReplicationRoute, WriteBack, common_prefixes};
use crate::site::{LocalBucket, SiteError};

/// The place from which a migration copies. A key gets `local_prefix` in place of `remote_prefix`.
#[derive(Clone, Copy)]
pub struct Inflow<'a> {
    pub remote: &'a str,
    pub bucket: &'a str,
    pub local_prefix: &'a str,
    pub remote_prefix: &'a str,
}

impl Inflow<'_> {
    /// Returns whether a write-back rule leaves the imports alone: it finds their originals, or covers other keys.
    fn suits(&self, back: &WriteBack) -> bool {
        match (self.local_prefix.strip_prefix(&back.local_prefix), back.local_prefix.strip_prefix(self.local_prefix)) {
            (Some(rest), _) => self.remote_prefix.strip_prefix(&back.remote_prefix) == Some(rest),
            (None, Some(rest)) => back.remote_prefix.strip_prefix(self.remote_prefix) == Some(rest),
            (None, None) => true,
        }
    }
}

/// Returns why a bucket cannot take a migration: one of its rules would send the imports back to their source.
#[boxed]
pub async fn obstacle_to_migration(
    replication: &Replication,
    bucket: BucketId,
    inflow: Inflow<'_>,
) -> Result<Option<String>, SiteError> {
    let Some(bucket) = replication.bucket_by_id(bucket).await? else { return Ok(None) };
    let source = aliases_of(replication, &address(inflow.remote, inflow.bucket)).await?;
    let mut routes = bucket.routes.iter().filter(|route| source.contains(&route.destination));
    Ok(routes.find(|route| route.write_back.as_ref().is_none_or(|back| !inflow.suits(back))).map(|route| {
        let (name, to) = (text_of(&bucket.address), text_of(&route.destination));
        format!(
            "{name} replicates to {to}, so each copy would go back there. Migrate into another bucket. Or run \
             `cairn admin replication disable {name} --to {to}` first, and enable the rule again with --existing \
             after `cairn migrate finish`"
        )
    }))
}

/// Returns why `source` cannot send the keys with `prefixes` (all keys, if there is none) to a bucket on a remote.
#[boxed]
pub async fn obstacle_to_rule(
    replication: &Replication,
    source: &LocalBucket,
    migrates_from: Option<&BucketAddress>,
    destination: &BucketAddress,
    prefixes: &[String],
) -> Result<Option<String>, SiteError> {
    let (aliases, to) = (aliases_of(replication, destination).await?, text_of(destination));
    if migrates_from.is_some_and(|from| aliases.contains(from)) {
        return Ok(Some(format!(
            "the bucket migrates from {to}, so each copy would go back there: finish the migration first, or cancel it \
             and start it with --write-back"
        )));
    }
    // A source with versioning gets a destination with versioning, which keeps the copies of all its sources.
    if source.view.versioning == VersioningMode::Enabled {
        return Ok(None);
    }
    let routes = routes_to(replication, &|other| aliases.contains(other)).await?;
    let rival = routes.iter().find(|(bucket, route)| bucket.view.id != source.view.id && overlaps(route, prefixes));
    let Some((rival, _)) = rival else { return Ok(None) };
    if exists(replication, destination).await? && has_versioning(&client_of(replication, destination).await?).await? {
        return Ok(None);
    }
    Ok(Some(format!(
        "{} sends the same keys to {to}, which has no versioning, so the copies would overwrite each other: choose \
         another destination, or give the two rules separate prefixes",
        text_of(&rival.address)
    )))
}

fn overlaps(route: &ReplicationRoute, prefixes: &[String]) -> bool {
    match &route.write_back {
        Some(back) => common_prefixes(std::slice::from_ref(&back.remote_prefix), prefixes).is_some(),
        None => route.selection.filters.iter().any(|filter| common_prefixes(&filter.prefixes, prefixes).is_some()),
    }
}

/// Returns the addresses of a bucket under all remotes that have the same endpoint.
async fn aliases_of(replication: &Replication, bucket: &BucketAddress) -> Result<Vec<BucketAddress>, SiteError> {
    let remotes = replication.remotes.list().await?;
    let own = remotes.iter().find(|remote| Some(remote.name.as_str()) == remote_of(bucket));
    let endpoint = own.map_or("", |own| own.row.endpoint.trim_end_matches('/'));
    let same = remotes.iter().filter(|remote| remote.row.endpoint.trim_end_matches('/').eq_ignore_ascii_case(endpoint));
    Ok(same.map(|remote| address(&remote.name, &bucket.name)).collect())
}

/// Returns a bucket's name as the commands take it.
fn text_of(bucket: &BucketAddress) -> String {
    match (remote_of(bucket), bucket.namespace.as_str()) {
        (Some(remote), _) => format!("{remote}/{}", bucket.name),
        (None, "") => bucket.name.clone(),
        (None, namespace) => format!("{namespace}:{}", bucket.name),
    }
}
