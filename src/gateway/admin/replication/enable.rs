//! `replication enable` and `replication accept`: pairs two buckets.
//!
//! A bucket has two lists of other buckets. Its *sources* may deliver versions to it. The buckets that have its
//! *consent* may also ask it to turn versioning on and to write the rule for the way back. The second list exists
//! because that rule lets the other region read the bucket.
//!
//! # Invariants
//! A linked region gets a place on these lists in three ways only: this cluster's administrator grants it, the region
//! creates the bucket, or both buckets belong to the same carried account.
//!
//! # Crash
//! Every step can be repeated, and rules are written last. So an interrupted `enable` is finished by running it again.

use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::query::{Answer, NamedAccount, Query};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{BucketAddress, BucketSettings, Ownership, VersioningMode};
use cairn_metadata::{MetadataError, NewBucket, Route, create_bucket, record_configuration, set_bucket_document};
use cairn_replication::homes::is_carried;
use cairn_replication::rules::{self, NewRule, Rules, RulesError};
use cairn_replication::site::{AcceptedSources, LocalBucket, SOURCES_DOCUMENT};
use cairn_s3::S3Error;
use cairn_s3::operation::BucketConfiguration;
use cairn_types::record::Record;
use cairn_types::{BucketName, CanonicalId};
use serde::{Deserialize, Serialize};

use super::peer::{Pair, Task, ask};
use super::places::{bucket_text, cluster_of, deadline, existing_bucket, named_bucket, parse_address};
use super::{
    AcceptReplication, EnableReplication, Place, ReplicationEnabled, ReplicationMode, RouteChoice, RuleOptions,
};
use crate::admin::administrator::Administrator;
use crate::admin::api::Perform;
use crate::admin::catalog::UNEXPECTED;
use crate::admin::error::{AdminError, Entity};
use crate::admin::names::AccountReference;
use crate::admin::operation::Nothing;
use crate::gateway::Gateway;
use crate::home::{self, Writers};
use crate::kms::ROOT_ACCOUNT;
use crate::limits::{ACCEPTED_BUCKETS_MAX, BUCKET_CHANGE_ATTEMPTS_MAX};

/// The bucket document that lists the buckets with consent. It has the same encoding as the list of sources.
const CONSENTS_DOCUMENT: &str = "replication-consents";

/// Describes a source bucket to its destination.
#[derive(Serialize, Deserialize)]
pub(super) struct Preparation {
    /// Canonical id of the source's owner.
    owner: String,
    object_lock: bool,
    /// Whether the source has turned ACLs off.
    owner_enforced: bool,
    /// Whether the destination will be asked for the rule back.
    two_way: bool,
}

impl Perform for EnableReplication {
    fn about(&self) -> String {
        format!("{}: {:?}", self.route, self.mode)
    }

    async fn perform(self, by: &Administrator) -> Result<ReplicationEnabled, AdminError> {
        let (gateway, Self { route, mode, options }) = (&by.gateway, self);
        let source = named_bucket(gateway, &route.bucket).await?;
        let there = other_address(gateway, &source, &route).await?;
        let (here, is_remote) = (&source.address, there.cluster != source.address.cluster);
        if mode == ReplicationMode::OneWriter && !is_remote {
            return Err(AdminError::Protected("--one-writer needs a bucket in another region: add --to REGION"));
        }
        let pair = Pair { here, there: &there };
        // Refuse bad options before anything has changed.
        let rule = new_rule(gateway, &there, &options).await?;
        Rules::default().add(rule).map_err(|error| AdminError::Refused(error.message.to_string()))?;

        let two_way = mode != ReplicationMode::OneWay;
        let preparation = Preparation {
            owner: source.row.owner.digits.clone(),
            object_lock: source.row.settings.object_lock,
            owner_enforced: source.row.settings.ownership == Ownership::BucketOwnerEnforced,
            two_way,
        };
        let created = ask(gateway, pair, Task::Prepare(preparation)).await?;
        let destination = Place::of(gateway, &there).await?;
        let paired = pair_prepared(gateway, pair, mode, &options).await;
        paired.map_err(|error| error.after(format!("bucket {destination} is ready to receive")))?;
        let (source, one_writer) = (Place::of(gateway, here).await?, mode == ReplicationMode::OneWriter);
        Ok(ReplicationEnabled { source, destination, created, two_way, one_writer, existing: options.existing })
    }
}

/// Does the steps of `enable` that follow the preparation of the destination.
async fn pair_prepared(
    gateway: &Gateway,
    pair: Pair<'_>,
    mode: ReplicationMode,
    options: &RuleOptions,
) -> Result<(), AdminError> {
    turn_versioning_on(gateway, pair.here).await?;
    // A one-way source accepts its destination too, so that a failover needs no further consent.
    set_listed(gateway, pair, SOURCES_DOCUMENT, true).await?;
    if pair.there.cluster != pair.here.cluster {
        let writers = match mode {
            ReplicationMode::OneWay => Writers::OneWay { deletes: options.deletes },
            ReplicationMode::TwoWay => Writers::Both,
            ReplicationMode::OneWriter => Writers::OneWriter,
        };
        home::pair_bucket(gateway, pair.here, pair.there, writers).await?;
    }
    let rule = new_rule(gateway, pair.there, options).await?;
    change_rules(gateway, &*existing_bucket(gateway, pair.here).await?, |rules| rules.add(rule.clone())).await?;
    match mode {
        ReplicationMode::OneWay => Ok(()),
        ReplicationMode::TwoWay | ReplicationMode::OneWriter => {
            ask(gateway, pair, Task::AddRule(options.clone())).await
        }
    }
}

/// Returns the address of the bucket that `choice` pairs with `bucket`. Unless the choice names a namespace, the other
/// bucket is in the same namespace if the other cluster has the same owner, and else in the default namespace.
async fn other_address(
    gateway: &Gateway,
    bucket: &LocalBucket,
    choice: &RouteChoice,
) -> Result<BucketAddress, AdminError> {
    let cluster = cluster_of(gateway, choice.region.as_deref()).await?;
    let text = choice.other_bucket.as_deref().unwrap_or(&bucket.address.name);
    let mut other = parse_address(cluster, text)?;
    if !text.contains(':') && is_shared_with(gateway, &bucket.row.owner, &other).await? {
        other.namespace.clone_from(&bucket.address.namespace);
    }
    if other == bucket.address {
        return Err(AdminError::Protected("a bucket cannot be paired with itself: name a region or another bucket"));
    }
    Ok(other)
}

/// Returns whether the cluster of `other` is this cluster, or has `account` as a carried account.
async fn is_shared_with(gateway: &Gateway, account: &CanonicalId, other: &BucketAddress) -> Result<bool, AdminError> {
    if other.cluster == gateway.replication().cluster {
        return Ok(true);
    }
    is_carried(gateway.metadata(), account, other.cluster, deadline(gateway)).await.map_err(AdminError::Catalog)
}

/// Makes `pair.here` ready to receive from `pair.there`. Returns whether the bucket was created.
pub(super) async fn prepare(gateway: &Gateway, pair: Pair<'_>, source: &Preparation) -> Result<bool, AdminError> {
    let owner = CanonicalId { digits: source.owner.clone() };
    let Some(bucket) = gateway.replication().bucket(pair.here).await? else {
        create(gateway, pair, source, &owner).await?;
        return Ok(true);
    };
    let is_same_owner = bucket.row.owner == owner && is_shared_with(gateway, &owner, pair.there).await?;
    let has_consent = is_same_owner || has_consent(&bucket, pair.there);
    // A source without consent gets nothing that it does not have already.
    let has_everything = bucket.sources().sources.contains(pair.there)
        && bucket.row.settings.versioning == VersioningMode::Enabled
        && (!source.two_way || bucket.route_to(pair.there).is_some());
    if !has_consent && !has_everything {
        return Err(consent_needed(gateway, pair).await?);
    }
    if source.object_lock && !bucket.row.settings.object_lock {
        let name = bucket_text(pair.here);
        return Err(AdminError::Refused(format!("the source has object lock: turn it on for bucket '{name}' too")));
    }
    if has_consent {
        turn_versioning_on(gateway, pair.here).await?;
        set_listed(gateway, pair, SOURCES_DOCUMENT, true).await?;
        set_listed(gateway, pair, CONSENTS_DOCUMENT, true).await?;
    }
    // An earlier attempt may have ended before every shard knew the bucket.
    let recorded = record_configuration(gateway.objects().session(), bucket.view.id, deadline(gateway)).await;
    recorded.map(|_| false).map_err(AdminError::Catalog)
}

/// Returns whether `other` has the consent of `bucket`. Within one cluster every bucket has, because the
/// administrator of both buckets is the same.
fn has_consent(bucket: &LocalBucket, other: &BucketAddress) -> bool {
    other.cluster == bucket.address.cluster || listed(bucket, CONSENTS_DOCUMENT).sources.contains(other)
}

/// Returns the refusal that tells the other region's administrator what to ask for.
async fn consent_needed(gateway: &Gateway, pair: Pair<'_>) -> Result<AdminError, AdminError> {
    let (name, Place { region, bucket }) = (bucket_text(pair.here), Place::of(gateway, pair.there).await?);
    Ok(AdminError::Refused(format!(
        "bucket '{name}' exists already. Its administrator must agree with `cairn admin replication accept {name} \
         --from {} --bucket {bucket}`",
        region.unwrap_or_default()
    )))
}

/// Creates a destination. It belongs to the source's owner if this cluster shares that account, and else to root.
async fn create(
    gateway: &Gateway,
    pair: Pair<'_>,
    source: &Preparation,
    owner: &CanonicalId,
) -> Result<(), AdminError> {
    let is_shared = is_shared_with(gateway, owner, pair.there).await?;
    let owner = find_account(gateway, if is_shared { &owner.digits } else { ROOT_ACCOUNT }).await?;
    let name = bucket_text(pair.here);
    if owner.row.namespace != pair.here.namespace {
        let text = format!("bucket '{name}' does not exist, and is outside the namespace of its future owner");
        return Err(AdminError::Refused(text));
    }
    let accepted = AcceptedSources { sources: vec![pair.there.clone()], ..AcceptedSources::default() };
    let accepted = accepted.encode();
    let bucket = NewBucket {
        name: BucketName::parse(&pair.here.name).map_err(|error| AdminError::Refused(error.to_string()))?,
        namespace: owner.row.namespace,
        owner: owner.id,
        region: gateway.settings().region().to_owned(),
        settings: BucketSettings {
            versioning: VersioningMode::Enabled,
            object_lock: source.object_lock,
            ownership: if source.owner_enforced { Ownership::BucketOwnerEnforced } else { Ownership::ObjectWriter },
            ..BucketSettings::default()
        },
        documents: [SOURCES_DOCUMENT, CONSENTS_DOCUMENT].map(|name| (name.to_owned(), accepted.clone())).into(),
    };
    match create_bucket(gateway.objects().session(), bucket, deadline(gateway)).await {
        Ok(_) => Ok(()),
        Err(MetadataError::Refused(refusal)) => {
            Err(AdminError::Refused(format!("bucket '{name}' cannot be created: {refusal}")))
        }
        Err(error) => Err(AdminError::Catalog(error)),
    }
}

async fn find_account(gateway: &Gateway, reference: &str) -> Result<NamedAccount, AdminError> {
    let entity = || Entity::Account(reference.to_owned());
    let query = AccountReference::parse(reference).map_err(|_| AdminError::NotFound(entity()))?.query();
    match gateway.metadata().query(Route::ROOT, Query::FindAccount(query), deadline(gateway)).await {
        Ok(Answer::Account(found)) => Ok(*found),
        Ok(_) => Err(AdminError::Catalog(UNEXPECTED)),
        Err(error) => Err(AdminError::of(error, entity())),
    }
}

/// Writes the rule from `pair.here` to `pair.there`, because the administrator of `pair.there` has asked for it.
pub(super) async fn add_asked_rule(gateway: &Gateway, pair: Pair<'_>, options: &RuleOptions) -> Result<(), AdminError> {
    let bucket = existing_bucket(gateway, pair.here).await?;
    if has_consent(&bucket, pair.there) {
        let rule = new_rule(gateway, pair.there, options).await?;
        return change_rules(gateway, &bucket, |rules| rules.add(rule.clone())).await;
    }
    // A rule that this cluster's administrator has written stays as it is.
    if bucket.route_to(pair.there).is_some() { Ok(()) } else { Err(consent_needed(gateway, pair).await?) }
}

/// Makes a bucket of this cluster replicate its new versions to `there`, unless it has a rule for `there` already. The
/// other region is not called, so this works during a takeover.
pub(crate) async fn add_return_rule(
    gateway: &Gateway,
    here: &BucketAddress,
    there: &BucketAddress,
    deletes: bool,
) -> Result<(), AdminError> {
    let bucket = existing_bucket(gateway, here).await?;
    if bucket.route_to(there).is_some() {
        return Ok(());
    }
    turn_versioning_on(gateway, here).await?;
    let rule = new_rule(gateway, there, &RuleOptions { deletes, ..RuleOptions::default() }).await?;
    change_rules(gateway, &bucket, |rules| rules.add(rule.clone())).await
}

async fn new_rule(
    gateway: &Gateway,
    destination: &BucketAddress,
    options: &RuleOptions,
) -> Result<NewRule, AdminError> {
    Ok(NewRule {
        destination: destination.clone(),
        region: Place::of(gateway, destination).await?.region,
        existing: options.existing,
        prefixes: options.prefixes.clone(),
        removals: options.deletes,
    })
}

pub(super) async fn change_rules(
    gateway: &Gateway,
    bucket: &LocalBucket,
    edit: impl Fn(&mut Rules) -> Result<(), S3Error> + Send + Sync,
) -> Result<(), AdminError> {
    match rules::change(gateway.objects().session(), bucket.view.id, deadline(gateway), edit).await {
        Ok(()) => Ok(()),
        Err(RulesError::Metadata(error)) => Err(AdminError::Catalog(error)),
        Err(other) => Err(AdminError::Refused(other.to_string())),
    }
}

impl Perform for AcceptReplication {
    fn about(&self) -> String {
        format!("{}: {}", self.route, if self.allow { "accepted" } else { "revoked" })
    }

    async fn perform(self, by: &Administrator) -> Result<Nothing, AdminError> {
        let bucket = named_bucket(&by.gateway, &self.route.bucket).await?;
        let there = other_address(&by.gateway, &bucket, &self.route).await?;
        let pair = Pair { here: &bucket.address, there: &there };
        set_listed(&by.gateway, pair, CONSENTS_DOCUMENT, self.allow).await?;
        set_listed(&by.gateway, pair, SOURCES_DOCUMENT, self.allow).await?;
        Ok(Nothing {})
    }
}

/// Returns the list in a document of the bucket. A missing or unreadable document lists nothing.
fn listed(bucket: &LocalBucket, document: &str) -> AcceptedSources {
    bucket.document(document).and_then(|bytes| AcceptedSources::decode(bytes.clone()).ok()).unwrap_or_default()
}

/// Adds `pair.there` to the list in a document of `pair.here`, or removes it from the list.
async fn set_listed(gateway: &Gateway, pair: Pair<'_>, document: &str, is_listed: bool) -> Result<(), AdminError> {
    change_bucket(gateway, pair.here, |bucket| {
        let mut list = listed(bucket, document);
        if list.sources.contains(pair.there) == is_listed {
            return Ok(None);
        }
        list.sources.retain(|source| source != pair.there);
        list.sources.extend(is_listed.then(|| pair.there.clone()));
        if list.sources.len() > ACCEPTED_BUCKETS_MAX {
            return Err(AdminError::Refused(format!("a bucket accepts at most {ACCEPTED_BUCKETS_MAX} other buckets")));
        }
        let encoded = (!list.sources.is_empty()).then(|| list.encode());
        Ok(Some(SetBucketDocument { sub_resource: document.to_owned(), document: encoded, ..Default::default() }))
    })
    .await
}

async fn turn_versioning_on(gateway: &Gateway, address: &BucketAddress) -> Result<(), AdminError> {
    change_bucket(gateway, address, |bucket| {
        let settings = BucketSettings { versioning: VersioningMode::Enabled, ..bucket.row.settings.clone() };
        if settings == bucket.row.settings {
            return Ok(None);
        }
        // The document of a suspended bucket would go on saying "Suspended".
        let sub_resource = BucketConfiguration::Versioning.parameter().to_owned();
        Ok(Some(SetBucketDocument { sub_resource, settings: Some(settings), ..Default::default() }))
    })
    .await
}

/// Applies the change that `plan` derives from the bucket. Begins again if the bucket has changed meanwhile.
async fn change_bucket(
    gateway: &Gateway,
    address: &BucketAddress,
    plan: impl Fn(&LocalBucket) -> Result<Option<SetBucketDocument>, AdminError> + Send + Sync,
) -> Result<(), AdminError> {
    for _ in 0..BUCKET_CHANGE_ATTEMPTS_MAX {
        let bucket = existing_bucket(gateway, address).await?;
        let Some(change) = plan(&bucket)? else { return Ok(()) };
        let change = SetBucketDocument { bucket: bucket.view.id, expected: bucket.view.config_version, ..change };
        match set_bucket_document(gateway.objects().session(), change, deadline(gateway)).await {
            Err(MetadataError::Refused(Refusal::ConfigurationChanged(_))) => {}
            result => return result.map(drop).map_err(AdminError::Catalog),
        }
    }
    Err(AdminError::Changed(Entity::Bucket(bucket_text(address))))
}
