//! Implements `cairn admin replication enable`, which sets up replication between two buckets.
//!
//! A bucket B keeps two lists of other buckets (`consent.rs`). B's *sources* may deliver versions to B. Buckets that
//! have B's *consent* may also ask B to turn versioning on, and to replicate back to them. A *carried account* is an
//! account that exists in two linked regions, with its users, keys and policies.
//!
//! # Crash
//! Every step can be repeated, and rules are written last. So an interrupted `enable` is finished by running it again.

use cairn_catalog::query::NamedAccount;
use cairn_catalog::rows::{BucketAddress, BucketSettings, VersioningMode};
use cairn_metadata::{MetadataError, NewBucket, Route, create_bucket, record_configuration};
use cairn_model::Model;
use cairn_model::admin::{AccountReference, AdminError, Administrator, Entity, Perform};
use cairn_model::kms::ROOT_ACCOUNT;
use cairn_replication::announcement::announce_now;
use cairn_replication::coverage::skipped_replicas;
use cairn_replication::limits::SKIPPED_REPLICAS_COUNT_WAIT;
use cairn_replication::rules::Rules;
use cairn_replication::site::{Acceptance, AcceptedSource, AcceptedSources, LocalBucket, SOURCES_DOCUMENT};
use cairn_runtime::boxed;
use cairn_types::record::Record;
use cairn_types::s3::ObjectOwnership;
use cairn_types::{BucketName, CanonicalId};
use serde::{Deserialize, Serialize};

use super::coverage::carried_owner_problem;
use super::peer::{Task, ask};
use super::{EnableReplication, ReplicationEnabled, ReplicationMode, RouteChoice, remote};
use crate::failover::{self, Writers};
use crate::pairs::consent::{
    CONSENTS_DOCUMENT, Consents, count_creation, has_consent, list_asking_source, list_source, owner_of, set_consent,
};
use crate::pairs::places::{
    BucketReference, Pair, bucket_text, cluster_of, deadline, existing_bucket, named_bucket, parse_address,
};
use crate::pairs::rules::{RuleOptions, add_rule, add_rule_with_consent, is_shared_with, new_rule, turn_versioning_on};

/// Describes a source bucket to its destination.
#[derive(Serialize, Deserialize)]
pub(super) struct Preparation {
    /// Canonical id of the source's owner.
    owner: String,
    object_lock: bool,
    /// Whether the source has turned ACLs off.
    owner_enforced: bool,
    /// Whether the destination will be asked to add a rule that replicates back to the source.
    two_way: bool,
}

impl Perform for EnableReplication {
    type Answer = ReplicationEnabled;

    fn about(&self) -> String {
        format!("{}: {:?}", self.route, self.mode)
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<ReplicationEnabled, AdminError> {
        let (model, Self { route, mode, options }) = (&by.model, self);
        let source = named_bucket(model, &route.bucket).await?;
        if let Some(there) = remote::destination(model, &route).await? {
            return remote::enable(model, &source, &there, mode, &options).await;
        }
        let there = other_address(model, &source, &route).await?;
        let (here, is_remote) = (&source.address, there.cluster != source.address.cluster);
        if mode == ReplicationMode::OneWriter && !is_remote {
            return Err(AdminError::Protected("--one-writer needs a bucket in another region: add --to REGION"));
        }
        let pair = Pair { here, there: &there };
        // Refuse bad options before anything has changed.
        let rule = new_rule(model, &source, &there, &options).await?;
        Rules::default().add(rule).map_err(|error| AdminError::Refused(error.message.to_string()))?;

        let two_way = mode != ReplicationMode::OneWay;
        let preparation = Preparation {
            owner: source.row.owner.digits.clone(),
            object_lock: source.row.settings.object_lock,
            owner_enforced: source.row.settings.ownership == ObjectOwnership::BucketOwnerEnforced,
            two_way,
        };
        let created = ask(model, pair, Task::Prepare(preparation)).await?;
        let destination = BucketReference::of(model, &there).await?;
        let paired = pair_prepared(model, pair, mode, &options).await;
        paired.map_err(|error| error.after(format!("bucket {destination} is ready to receive")))?;
        if is_remote && is_shared_with(model, &source.row.owner, &there).await? {
            // Copy the carried account's data to the other region now, including the configuration of this bucket.
            // Otherwise an immediate `verify` would find a difference. An error can be ignored, because the replicator
            // makes the same copy regularly.
            let _ = failover::repair_identities(model, there.cluster).await;
        }
        if is_remote {
            // An error can be ignored, because a replicator announces the backlog every few seconds.
            let _ = announce_now(model.replication(), there.cluster).await;
        }
        let written = |error: AdminError| error.after("the rules are written".to_owned());
        let owner_problem = carried_owner_problem(model, &source, &there).await.map_err(written)?;
        let skipped_replicas = describe_skipped_replicas(model, pair).await.map_err(written)?;
        let replaces_kms_keys = owner_of(model, &there).await.map_err(written)? != source.row.owner;
        let (source, one_writer) = (BucketReference::of(model, here).await?, mode == ReplicationMode::OneWriter);
        Ok(ReplicationEnabled {
            source,
            destination,
            created,
            two_way,
            one_writer,
            existing: options.existing,
            owner_problem,
            skipped_replicas,
            replaces_kms_keys,
            drops_locks: false,
            replaces_objects: false,
            backup: None,
            earlier_options: None,
        })
    }
}

/// Describes the replicas from third buckets that `pair.here` does not send to `pair.there`; `None` if there are none.
pub(super) async fn describe_skipped_replicas(model: &Model, pair: Pair<'_>) -> Result<Option<String>, AdminError> {
    let bucket = existing_bucket(model, pair.here).await?;
    let Some(route) = bucket.route_to(pair.there) else { return Ok(None) };
    let until = model.context().clock.now() + SKIPPED_REPLICAS_COUNT_WAIT;
    Ok(skipped_replicas(model.replication(), &bucket, route, Some(until)).await?.words())
}

/// Does the steps of `enable` that follow the preparation of the destination.
async fn pair_prepared(
    model: &Model,
    pair: Pair<'_>,
    mode: ReplicationMode,
    options: &RuleOptions,
) -> Result<(), AdminError> {
    turn_versioning_on(model, pair.here).await?;
    // List the destination as a source too. With a one-way rule it is only a `Standby`: it may send versions back only
    // after a failover.
    let acceptance = |known: Option<Acceptance>| match mode {
        ReplicationMode::OneWay => known.unwrap_or(Acceptance::Standby),
        ReplicationMode::TwoWay | ReplicationMode::OneWriter => Acceptance::Agreed,
    };
    list_source(model, pair, &owner_of(model, pair.there).await?, acceptance).await?;
    if pair.there.cluster != pair.here.cluster {
        let writers = match mode {
            ReplicationMode::OneWay => Writers::OneWay { deletes: options.deletes },
            ReplicationMode::TwoWay => Writers::Both,
            ReplicationMode::OneWriter => Writers::OneWriter,
        };
        failover::pair_bucket(model, pair.here, pair.there, writers, &options.prefixes).await?;
    }
    let bucket = existing_bucket(model, pair.here).await?;
    add_rule(model, &bucket, new_rule(model, &bucket, pair.there, options).await?).await?;
    match mode {
        ReplicationMode::OneWay => Ok(()),
        ReplicationMode::TwoWay | ReplicationMode::OneWriter => ask(model, pair, Task::AddRule(options.clone())).await,
    }
}

/// Returns the address of the other bucket in `choice`. Its name can include a namespace, as in `sales:photos`. A plain
/// name gets the namespace of `bucket` if the owner of `bucket` also exists in the other cluster. Otherwise a plain
/// name is in the shared namespace.
pub(super) async fn other_address(
    model: &Model,
    bucket: &LocalBucket,
    choice: &RouteChoice,
) -> Result<BucketAddress, AdminError> {
    let cluster = cluster_of(model, choice.region.as_deref()).await?;
    let text = choice.other_bucket.as_deref().unwrap_or(&bucket.address.name);
    let mut other = parse_address(cluster, text)?;
    if !text.contains(':') && is_shared_with(model, &bucket.row.owner, &other).await? {
        other.namespace.clone_from(&bucket.address.namespace);
    }
    if other == bucket.address {
        return Err(AdminError::Protected("a bucket cannot be paired with itself: name a region or another bucket"));
    }
    Ok(other)
}

/// Makes `pair.here` ready to receive from `pair.there`. Returns whether the bucket was created.
pub(super) async fn prepare(model: &Model, pair: Pair<'_>, source: &Preparation) -> Result<bool, AdminError> {
    let owner = CanonicalId { digits: source.owner.clone() };
    let Some(bucket) = model.replication().bucket(pair.here).await? else {
        create(model, pair, source, &owner).await?;
        return Ok(true);
    };
    let is_same_owner = bucket.row.owner == owner && is_shared_with(model, &owner, pair.there).await?;
    let has_consent = is_same_owner || has_consent(&bucket, pair.there);
    // Without consent, the request succeeds only if everything that it asks for is already set up.
    let sources = bucket.sources();
    let has_everything = sources.accepts(pair.there)
        && sources.find(pair.there).is_some_and(|listed| listed.owner == owner)
        && bucket.row.settings.versioning == VersioningMode::Enabled
        && (!source.two_way || bucket.route_to(pair.there).is_some());
    if !has_consent && !has_everything {
        return Err(consent_needed(model, pair).await?);
    }
    if source.object_lock && !bucket.row.settings.object_lock {
        let name = bucket_text(pair.here);
        return Err(AdminError::Refused(format!("the source has object lock: turn it on for bucket '{name}' too")));
    }
    // Buckets with the same owner get consent automatically, so store it now. A consent from an administrator is stored
    // already. Storing that one again could undo a revocation that was made meanwhile.
    if is_same_owner {
        set_consent(model, pair, true).await?;
    }
    if has_consent {
        turn_versioning_on(model, pair.here).await?;
        list_asking_source(model, pair, &owner).await?;
    }
    // Tell the shards about the bucket again. An earlier attempt to create it might have ended before every shard knew
    // it.
    let recorded = record_configuration(model.objects().session(), bucket.view.id, deadline(model)).await;
    recorded.map(|_| false).map_err(AdminError::Catalog)
}

/// Withdraws the consent, so that the other region can no longer make `pair.here` replicate to `pair.there`. If
/// `pair.there` is a source, it may still deliver versions.
pub(super) async fn withdraw_consent(model: &Model, pair: Pair<'_>) -> Result<(), AdminError> {
    set_consent(model, pair, false).await
}

/// Returns the error for a missing consent. It names the command that this cluster's administrator must run.
async fn consent_needed(model: &Model, pair: Pair<'_>) -> Result<AdminError, AdminError> {
    let (name, BucketReference { region, bucket, .. }) =
        (bucket_text(pair.here), BucketReference::of(model, pair.there).await?);
    // Without the colon, `other_address` could give the other bucket the namespace of this one.
    let colon = if pair.there.namespace.is_empty() && !pair.here.namespace.is_empty() { ":" } else { "" };
    Ok(AdminError::Refused(format!(
        "bucket '{name}' exists already. Its administrator must agree with `cairn admin replication accept {name} \
         --from {} --bucket {colon}{bucket}`",
        region.unwrap_or_default()
    )))
}

/// Creates a destination. It belongs to the source's owner if that account also exists in this cluster, and otherwise
/// to root.
async fn create(model: &Model, pair: Pair<'_>, source: &Preparation, owner: &CanonicalId) -> Result<(), AdminError> {
    let is_shared = is_shared_with(model, owner, pair.there).await?;
    let acceptance = if is_shared { Acceptance::Agreed } else { Acceptance::Creator };
    let listed = AcceptedSource { bucket: pair.there.clone(), owner: owner.clone(), acceptance, ..Default::default() };
    let owner = find_account(model, if is_shared { &owner.digits } else { ROOT_ACCOUNT }).await?;
    let name = bucket_text(pair.here);
    if owner.row.namespace != pair.here.namespace {
        let text = format!("bucket '{name}' does not exist, and is outside the namespace of its future owner");
        return Err(AdminError::Refused(text));
    }
    // Compute the deadline before `count_creation` records the bucket. If a record is older than `CREATION_COUNTED_MIN`
    // and has no bucket, `require_room` removes it. With this deadline, the creation ends before that can happen.
    let deadline = deadline(model);
    if !is_shared {
        count_creation(model, pair).await?;
        tracing::info!(bucket = name, region = %pair.there.cluster, "a linked region creates a bucket owned by root");
    }
    let sources = AcceptedSources { sources: vec![listed], ..AcceptedSources::default() };
    let consents = Consents { buckets: vec![pair.there.clone()], ..Consents::default() };
    let bucket = NewBucket {
        name: BucketName::parse(&pair.here.name).map_err(|error| AdminError::Refused(error.to_string()))?,
        namespace: owner.row.namespace,
        owner: owner.id,
        region: model.settings().region.clone(),
        settings: BucketSettings {
            versioning: VersioningMode::Enabled,
            object_lock: source.object_lock,
            ownership: if source.owner_enforced {
                ObjectOwnership::BucketOwnerEnforced
            } else {
                ObjectOwnership::ObjectWriter
            },
            ..BucketSettings::default()
        },
        documents: vec![
            (SOURCES_DOCUMENT.to_owned(), sources.encode()),
            (CONSENTS_DOCUMENT.to_owned(), consents.encode()),
        ],
    };
    match create_bucket(model.objects().session(), bucket, deadline).await {
        Ok(_) => Ok(()),
        Err(MetadataError::Refused(refusal)) => {
            Err(AdminError::Refused(format!("bucket '{name}' cannot be created: {refusal}")))
        }
        Err(error) => Err(AdminError::Catalog(error)),
    }
}

pub(super) async fn find_account(model: &Model, reference: &str) -> Result<NamedAccount, AdminError> {
    let entity = || Entity::Account(reference.to_owned());
    let query = AccountReference::parse(reference).map_err(|_| AdminError::NotFound(entity()))?.query();
    let found = model
        .metadata()
        .query(Route::ROOT, query, deadline(model))
        .await
        .map_err(|error| AdminError::of(error, entity()))?;
    Ok(*found)
}

/// Writes the rule from `pair.here` to `pair.there`, because the administrator of `pair.there` has asked for it.
pub(super) async fn add_asked_rule(model: &Model, pair: Pair<'_>, options: &RuleOptions) -> Result<(), AdminError> {
    if add_rule_with_consent(model, pair, options).await? {
        return Ok(());
    }
    let bucket = existing_bucket(model, pair.here).await?;
    // A rule that this cluster's administrator has written stays as it is.
    if bucket.route_to(pair.there).is_some() { Ok(()) } else { Err(consent_needed(model, pair).await?) }
}
