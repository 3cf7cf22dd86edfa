//! Changes the replication rules of a bucket, for its administrator or, with consent, for another region.

use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketAddress, BucketSettings, VersioningMode};
use cairn_metadata::MetadataError;
use cairn_model::Model;
use cairn_model::admin::{AdminError, Entity};
use cairn_replication::coverage::adopting;
use cairn_replication::homes::is_carried;
use cairn_replication::rules::{self, BaseConfiguration, NewRule, Rules, RulesError};
use cairn_replication::site::LocalBucket;
use cairn_s3::S3Error;
use cairn_s3::operation::BucketConfiguration;
use cairn_types::CanonicalId;
use serde::{Deserialize, Serialize};

use super::consent::has_consent;
use super::places::{BucketReference, Pair, bucket_text, change_bucket, changeable_bucket, deadline, existing_bucket};
use crate::limits::BUCKET_CHANGE_ATTEMPTS_MAX;

/// The options of a new replication rule.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Default, Debug)]
pub struct RuleOptions {
    /// Whether the versions that exist already are replicated too.
    pub existing: bool,
    /// Only keys with one of these prefixes are replicated. An empty list means all keys.
    pub prefixes: Vec<String>,
    /// Whether a delete by version id is replicated.
    pub deletes: bool,
    /// Whether a remote gets plain deletes, as delete markers. A region always gets them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delete_markers: bool,
}

/// Returns whether the region of `other` may register the two buckets as a pair for failover. A failover can then make
/// `bucket` replicate to `other`. So `bucket` must replicate to `other` already, or have given its consent.
pub(crate) fn may_pair(bucket: &LocalBucket, other: &BucketAddress) -> bool {
    bucket.sources().accepts(other) && (has_consent(bucket, other) || bucket.route_to(other).is_some())
}

/// Makes a bucket of this cluster replicate its new versions to `there`, unless it has a rule for `there` already. The
/// other region is not called, so this also works while that region is down.
///
/// Returns whether the bucket has a rule now. The other region can trigger this function at any time, by starting a
/// failover. So the bucket gets a new rule only if [`may_get_rule`] allows it.
pub(crate) async fn add_return_rule(
    model: &Model,
    here: &BucketAddress,
    there: &BucketAddress,
    options: &RuleOptions,
) -> Result<bool, AdminError> {
    let bucket = existing_bucket(model, here).await?;
    if bucket.route_to(there).is_some() {
        return Ok(true);
    }
    if !may_get_rule(model, &bucket, there).await? {
        return Ok(false);
    }
    turn_versioning_on(model, here).await?;
    add_rule_with_consent(model, Pair { here, there }, options).await
}

/// Returns whether the other region may make `bucket` replicate to `other`. No explicit consent is needed if `other`
/// is a source of `bucket` and both belong to the same carried account. The other region has that account's keys
/// anyway.
async fn may_get_rule(model: &Model, bucket: &LocalBucket, other: &BucketAddress) -> Result<bool, AdminError> {
    let owner = &bucket.row.owner;
    let is_same_owner = bucket.sources().find(other).is_some_and(|listed| listed.owner == *owner);
    Ok(has_consent(bucket, other) || (is_same_owner && is_shared_with(model, owner, other).await?))
}

/// Adds a rule if [`may_get_rule`] allows it, and returns whether it was allowed. The rule is stored only if the bucket
/// did not change after the check. So a request that races with a revocation cannot add the rule.
pub(crate) async fn add_rule_with_consent(
    model: &Model,
    pair: Pair<'_>,
    options: &RuleOptions,
) -> Result<bool, AdminError> {
    for _ in 0..BUCKET_CHANGE_ATTEMPTS_MAX {
        let bucket = changeable_bucket(model, pair.here).await?;
        if !may_get_rule(model, &bucket, pair.there).await? {
            return Ok(false);
        }
        let rule = new_rule(model, &bucket, pair.there, options).await?;
        let mut new = Rules::of_documents(&bucket.documents).map_err(|error| AdminError::Refused(error.to_string()))?;
        insert_rule(&mut new, &bucket, rule)
            .and_then(|()| rules::check_source(&bucket.row.settings))
            .and_then(|()| new.configuration().check())
            .map_err(|error| AdminError::Refused(error.message.to_string()))?;
        let (id, config_version) = (bucket.view.id, bucket.view.config_version);
        let checked = BaseConfiguration { id, config_version, documents: &bucket.documents };
        match rules::store(model.objects().session(), checked, new, deadline(model)).await {
            Err(MetadataError::Refused(Refusal::ConfigurationChanged(_) | Refusal::BucketBusy)) => {}
            result => return result.map(|()| true).map_err(AdminError::Catalog),
        }
    }
    Err(AdminError::Changed(Entity::Bucket(bucket_text(pair.here))))
}

pub(crate) async fn new_rule(
    model: &Model,
    bucket: &LocalBucket,
    destination: &BucketAddress,
    options: &RuleOptions,
) -> Result<NewRule, AdminError> {
    let rule = NewRule {
        destination: destination.clone(),
        region: BucketReference::of(model, destination).await?.region,
        existing: options.existing,
        prefixes: options.prefixes.clone(),
        removals: options.deletes,
        markers: options.delete_markers,
        ..NewRule::default()
    };
    Ok(adopting(model.replication(), bucket, rule).await?)
}

pub(crate) async fn add_rule(model: &Model, bucket: &LocalBucket, rule: NewRule) -> Result<(), AdminError> {
    change_rules(model, bucket, |rules: &mut Rules| insert_rule(rules, bucket, rule.clone())).await
}

/// Adds `rule` to `rules`, and records which account is expected to own the rule's destination. The other region might
/// be unreachable. But the destination is also in the bucket's list of sources, so the owner is taken from there.
fn insert_rule(rules: &mut Rules, bucket: &LocalBucket, rule: NewRule) -> Result<(), S3Error> {
    let destination = rule.destination.clone();
    rules.add(rule)?;
    if let Some(listed) = bucket.sources().find(&destination) {
        rules.expect_owner(&destination, &listed.owner);
    }
    Ok(())
}

pub(crate) async fn change_rules(
    model: &Model,
    bucket: &LocalBucket,
    edit: impl Fn(&mut Rules) -> Result<(), S3Error> + Send + Sync,
) -> Result<(), AdminError> {
    for _ in 0..BUCKET_CHANGE_ATTEMPTS_MAX {
        match rules::change(model.objects().session(), bucket.view.id, deadline(model), &edit).await {
            Ok(()) => return Ok(()),
            Err(RulesError::Metadata(MetadataError::Refused(Refusal::BucketBusy))) => {
                changeable_bucket(model, &bucket.address).await?;
            }
            Err(RulesError::Metadata(error)) => return Err(AdminError::Catalog(error)),
            Err(other) => return Err(AdminError::Refused(other.to_string())),
        }
    }
    Err(AdminError::Changed(Entity::Bucket(bucket_text(&bucket.address))))
}

pub(crate) async fn turn_versioning_on(model: &Model, address: &BucketAddress) -> Result<(), AdminError> {
    change_bucket(model, address, |bucket| {
        let settings = BucketSettings { versioning: VersioningMode::Enabled, ..bucket.row.settings.clone() };
        if settings == bucket.row.settings {
            return Ok(None);
        }
        // Also remove the bucket's versioning document. If versioning was suspended, that document would still say
        // "Suspended".
        let sub_resource = BucketConfiguration::Versioning.parameter().to_owned();
        Ok(Some(SetBucketDocument { sub_resource, settings: Some(settings), ..Default::default() }))
    })
    .await
}

/// Returns whether `account` also exists in the cluster of `other`: either that is this cluster, or the account is
/// carried there.
pub(crate) async fn is_shared_with(
    model: &Model,
    account: &CanonicalId,
    other: &BucketAddress,
) -> Result<bool, AdminError> {
    if other.cluster == model.replication().cluster {
        return Ok(true);
    }
    is_carried(model.metadata(), account, other.cluster, deadline(model)).await.map_err(AdminError::Catalog)
}
