//! Finds problems that would appear after a failover, so that the administrator can be warned. There are two kinds:
//! - Some versions are not selected by any rule.
//! - The owner of a bucket cannot use the bucket's copy in the other region.
//!
//! A *carried account* is an account that exists in two linked regions, with its users, keys and policies. To *carry*
//! an account means to copy it to the other region, and to keep that copy up to date.

use std::sync::Arc;

use cairn_catalog::query::{ListBuckets, NamedAccount};
use cairn_catalog::rows::{BucketAddress, RuleFilter, Selection, SourceKind};
use cairn_metadata::Redundancy;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Administrator};
use cairn_model::buckets::LeftBehind;
use cairn_model::limits::BUCKETS_PER_QUERY;
use cairn_replication::compare::{LostOriginals, count_lost_originals};
use cairn_replication::homes::is_carried;
use cairn_replication::limits::SKIPPED_REPLICAS_COUNT_WAIT;
use cairn_replication::rules::ReplicationRoute;
use cairn_replication::site::{LocalBucket, announced};
use cairn_s3::configuration::VersioningConfiguration;
use cairn_s3::operation::BucketConfiguration;
use cairn_types::ClusterId;

use super::enable::find_account;
use super::peer::{Task, ask};
use crate::pairs::places::{BucketReference, Pair, bucket_text, deadline};

const MARKERS: &str = "any delete markers";

/// Describes the kinds of versions that the rules leave out. Looks only at the rules, and does not check whether the
/// bucket has such versions.
pub(in crate::admin) fn left_out(selection: &Selection) -> Vec<String> {
    let takes_every_key = |filter: &RuleFilter| {
        let RuleFilter { prefixes, tags, excluded_prefixes, excluded_tags, .. } = filter;
        (prefixes.is_empty() || prefixes.iter().any(String::is_empty))
            && tags.is_empty()
            && excluded_prefixes.is_empty()
            && excluded_tags.is_empty()
    };
    let filters = || selection.filters.iter();
    let kinds = [
        (filters().any(|filter| !filter.existing), "any versions from before the rule (--existing sends them)"),
        (!filters().any(takes_every_key), "any objects outside the rule's prefixes and tags"),
        (filters().any(|filter| !filter.markers), MARKERS),
        (filters().any(|filter| !filter.kms_objects), "any objects with a KMS key"),
    ];
    kinds.into_iter().filter(|(applies, _)| *applies).map(|(_, words)| words.to_owned()).collect()
}

/// Does the same as [`left_out`] for a route, which may lead to a remote.
pub(super) fn left_out_of(route: &ReplicationRoute) -> Vec<String> {
    if route.write_back.is_some() {
        return vec!["any imported versions, and any from before the migration or outside its prefix".to_owned()];
    }
    let deletes = if route.remote().is_some() { "any deletes (--deletes sends them)" } else { MARKERS };
    left_out(&route.selection).into_iter().map(|words| words.replace(MARKERS, deletes)).collect()
}

/// Describes the keys that the bucket excludes from versioning. No rule replicates their objects.
pub(in crate::admin) fn excluded_keys(bucket: &LocalBucket) -> Option<String> {
    let document = bucket.document(BucketConfiguration::Versioning.parameter())?;
    let patterns = VersioningConfiguration::parse(document).ok()?.exclusions.patterns();
    (!patterns.is_empty()).then(|| format!("any objects that are excluded from versioning: {patterns:?}"))
}

/// Describes the objects that `bucket` and its replicas lack, because only its migration or origin has them.
pub(in crate::admin) fn unfetched_objects(bucket: &LocalBucket) -> Option<String> {
    LeftBehind::of(&bucket.row.settings, &bucket.documents).into_iter().find_map(|left| match left {
        LeftBehind::Objects(source) => Some(unfetched_words(source)),
        LeftBehind::Configuration(_) => None,
    })
}

/// Does the same for the bucket `source`, which replicates to `bucket`. Of another region, only its last announcement
/// is known.
pub(super) async fn unfetched_objects_of(
    model: &Model,
    source: &BucketAddress,
    bucket: &LocalBucket,
) -> Result<Option<String>, AdminError> {
    let replication = model.replication();
    if source.cluster == replication.cluster {
        return Ok(replication.bucket(source).await?.and_then(|source| unfetched_objects(&source)));
    }
    let incomplete = announced(&replication.sites, source.cluster).await?.and_then(|last| last.incomplete);
    let name = bucket_text(&bucket.address);
    let named = incomplete.iter().flat_map(|incomplete| &incomplete.buckets).find(|named| named.name == name);
    let kind = named.and_then(|named| SourceKind::ALL.into_iter().find(|kind| kind.cause() == named.cause));
    Ok(kind.map(unfetched_words))
}

fn unfetched_words(source: SourceKind) -> String {
    format!("the objects that only its source has, so it is incomplete by an unknown amount ({})", source.cause())
}

/// Returns all buckets of an account.
pub(in crate::admin) async fn buckets_of(
    by: &Administrator,
    account: &NamedAccount,
) -> Result<Vec<Arc<LocalBucket>>, AdminError> {
    let (mut buckets, mut next) = (Vec::new(), Some(String::new()));
    while let Some(after) = next {
        let (namespace, owner) = (account.row.namespace.clone(), Some(account.id.clone()));
        let list = ListBuckets { namespace, owner, after, max: BUCKETS_PER_QUERY, ..ListBuckets::default() };
        let page = by.ask(list).await?;
        for listed in &page.entries {
            buckets.extend(by.model.replication().bucket_by_id(listed.bucket).await?);
        }
        next = page.next;
    }
    Ok(buckets)
}

/// Returns the destinations of `bucket` in `region` that were set up with `replication enable`. They are recognised by
/// two facts: `bucket` has a rule for them, and `bucket` lists them as accepted sources. Only `enable` sets up both.
pub(super) fn enabled_destinations(bucket: &LocalBucket, region: ClusterId) -> Vec<BucketAddress> {
    let sources = bucket.sources().sources.into_iter().map(|source| source.bucket);
    sources.filter(|other| other.cluster == region && bucket.route_to(other).is_some()).collect()
}

/// Refuses to carry an account to `region` if `replication enable` has already given one of its buckets a destination
/// there. That destination belongs to another account, and a bucket never changes its owner. So the carried account
/// would not own its replicas.
pub(in crate::admin) async fn require_no_earlier_replicas(
    by: &Administrator,
    account: &NamedAccount,
    region: ClusterId,
) -> Result<(), AdminError> {
    let model = &by.model;
    if account.row.administrator || is_carried(model.metadata(), &account.id, region, deadline(model)).await? {
        return Ok(());
    }
    for bucket in buckets_of(by, account).await? {
        if let Some(there) = enabled_destinations(&bucket, region).first() {
            let pair = Pair { here: &bucket.address, there };
            return Err(AdminError::Refused(explain_other_owner(model, pair, &account.row.name).await?));
        }
    }
    Ok(())
}

/// `there` is the copy of `bucket` in the other region. Returns a warning if the owner of `bucket` could not use that
/// copy after a failover. An administrator's bucket gets no warning: the other region's administrators take it over.
pub(in crate::admin) async fn owner_problem(
    model: &Model,
    bucket: &LocalBucket,
    there: &BucketAddress,
) -> Result<Option<String>, AdminError> {
    let (owner, pair) = (find_account(model, &bucket.row.owner.digits).await?, Pair { here: &bucket.address, there });
    if owner.row.administrator {
        return Ok(None);
    }
    let carried_owner: Option<String> = ask(model, pair, Task::CarriedOwner).await?;
    if carried_owner.as_ref() == Some(&owner.id.digits) {
        return Ok(None);
    }
    explain_other_owner(model, pair, &owner.row.name).await.map(Some)
}

/// Like [`owner_problem`], but returns `None` if the owner is not a carried account: nobody expects such an account to
/// work in both regions.
pub(super) async fn carried_owner_problem(
    model: &Model,
    bucket: &LocalBucket,
    there: &BucketAddress,
) -> Result<Option<String>, AdminError> {
    match is_carried(model.metadata(), &bucket.row.owner, there.cluster, deadline(model)).await? {
        true => owner_problem(model, bucket, there).await,
        false => Ok(None),
    }
}

/// Returns the canonical id of the owner of `pair.here`, if that account is carried to the region of `pair.there`.
/// Otherwise returns `None`, so that the asking region learns nothing about accounts that it does not share.
pub(super) async fn carried_owner(model: &Model, pair: Pair<'_>) -> Result<Option<String>, AdminError> {
    let Some(bucket) = model.replication().bucket(pair.here).await? else { return Ok(None) };
    let owner = &bucket.row.owner;
    let is_known_there = is_carried(model.metadata(), owner, pair.there.cluster, deadline(model)).await?;
    Ok(is_known_there.then(|| owner.digits.clone()))
}

/// Asks the region of `there` whether `there` replicates to `here`. Returns `true` only if the region answers no. If
/// the call fails, returns `false`.
pub(in crate::admin) async fn lacks_return_rule(model: &Model, here: &BucketAddress, there: &BucketAddress) -> bool {
    matches!(ask(model, Pair { here, there }, Task::HasRule).await, Ok(false))
}

/// Returns whether `pair.here` replicates to `pair.there`.
pub(super) async fn has_rule(model: &Model, pair: Pair<'_>) -> Result<bool, AdminError> {
    let bucket = model.replication().bucket(pair.here).await?;
    Ok(bucket.is_some_and(|bucket| bucket.route_to(pair.there).is_some()))
}

/// Asks the region of `there` how many blobs it cannot read. Returns `None` if the region does not know, or does not
/// answer.
pub(in crate::admin) async fn unreadable_blobs_there(
    model: &Model,
    here: &BucketAddress,
    there: &BucketAddress,
) -> Option<u64> {
    ask(model, Pair { here, there }, Task::UnreadableBlobs).await.ok().flatten()
}

/// Answers [`Task::UnreadableBlobs`].
pub(super) async fn unreadable_blobs(model: &Model, pair: Pair<'_>) -> Result<Option<u64>, AdminError> {
    let bucket = model.replication().bucket(pair.here).await?;
    if bucket.is_none_or(|bucket| bucket.sources().find(pair.there).is_none()) {
        return Ok(None);
    }
    Ok(match model.metadata().health(deadline(model)).await.map_err(AdminError::Catalog)?.redundancy {
        Redundancy::Known(blobs) => Some(blobs.unreadable),
        Redundancy::Unknown(_) => None,
    })
}

/// Describes the replicas in `bucket` whose originals `other` has lost, unless `other` has a rule for `bucket`. With
/// such a rule, the comparison at `other` finds these replicas.
pub(super) async fn lost_originals(model: &Model, bucket: &Arc<LocalBucket>, other: &BucketAddress) -> Option<String> {
    if bucket.sources().find(other).is_none() || !lacks_return_rule(model, &bucket.address, other).await {
        return None;
    }
    let until = model.context().clock.now() + SKIPPED_REPLICAS_COUNT_WAIT;
    let counted = count_lost_originals(model.replication(), bucket, other, Some(until)).await;
    counted.unwrap_or(LostOriginals { counted: 0, is_complete: false }).words()
}

async fn explain_other_owner(model: &Model, pair: Pair<'_>, owner: &str) -> Result<String, AdminError> {
    let (name, there) = (bucket_text(pair.here), BucketReference::of(model, pair.there).await?);
    let region = there.region.as_deref().unwrap_or_default();
    Ok(format!(
        "bucket '{name}' belongs to account '{owner}', but {there} does not, so '{owner}' could not use it after a \
         failover. Run `cairn admin replication disable {name} --to {region}`. Disable any rule for the way back in \
         {region} too, or deletes there will be replicated to here. Run `cairn admin region carry {region} --accounts \
         {owner}`. Then delete {there}, or choose another name with --bucket, and enable the replication again with \
         --existing"
    ))
}

#[cfg(test)]
mod tests {
    use super::{RuleFilter, Selection, left_out};

    #[test]
    fn only_a_rule_for_everything_leaves_nothing_out() {
        let all = RuleFilter { existing: true, markers: true, kms_objects: true, ..RuleFilter::default() };
        let words = |filter| left_out(&Selection { filters: vec![filter], ..Selection::default() }).join("; ");
        assert_eq!(words(all.clone()), "");
        assert_eq!(words(RuleFilter { prefixes: vec![String::new()], ..all.clone() }), "");
        assert!(words(RuleFilter { existing: false, ..all.clone() }).contains("before the rule"));
        assert!(words(RuleFilter { prefixes: vec!["a/".to_owned()], ..all }).contains("prefixes"));
    }
}
