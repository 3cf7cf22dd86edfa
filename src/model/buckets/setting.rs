//! Asks each kind of bucket setting the two questions of a verdict. A failover asks what the setting leaves behind in
//! this region. The end of a restore asks what the setting will do next.
//!
//! The matches in this file have no wildcard. So a new kind of setting compiles only once it has both answers.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::rows::{BucketSettings, SourceKind};
use cairn_replication::regions::Region;
use cairn_replication::rules::ReplicationRoute;
use cairn_s3::lifecycle::{self, Expiration, LifecycleConfiguration, LifecycleRule, When};
use cairn_s3::operation::BucketConfiguration;
use cairn_s3::replication::Switch;

use super::Bucket;
use crate::temp_url;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BucketSetting {
    Configuration(BucketConfiguration),
    /// A migration or an origin.
    Source,
    /// A quota that was set in this region only.
    LocalQuota,
    /// The keys for temporary URLs, which are sealed with the key of this cluster.
    TempUrlKeys,
}

/// The part of a bucket that a failover does not bring to the other region.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LeftBehind {
    /// The configuration with this name.
    Configuration(&'static str),
    /// The objects that only the source has. Their number is unknown.
    Objects(SourceKind),
}

impl LeftBehind {
    /// Asks every setting of a bucket.
    pub fn of(settings: &BucketSettings, documents: &[(String, Bytes)]) -> Vec<Self> {
        let ask = |setting| match setting {
            BucketSetting::Configuration(kind) => {
                let is_set = documents.iter().any(|(name, _)| name == kind.parameter());
                (is_set && is_regional(kind)).then_some(Self::Configuration(kind.parameter()))
            }
            BucketSetting::Source => SourceKind::of(documents).map(Self::Objects),
            BucketSetting::LocalQuota => settings.local_quota.is_some().then_some(Self::Configuration("quota")),
            BucketSetting::TempUrlKeys => {
                let is_set = documents.iter().any(|(name, _)| name == temp_url::DOCUMENT);
                is_set.then_some(Self::Configuration(temp_url::DOCUMENT))
            }
        };
        BucketSetting::all().filter_map(ask).collect()
    }
}

impl BucketSetting {
    pub fn all() -> impl Iterator<Item = Self> {
        BucketConfiguration::ALL.iter().copied().map(Self::Configuration).chain([
            Self::Source,
            Self::LocalQuota,
            Self::TempUrlKeys,
        ])
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Configuration(kind) => kind.parameter(),
            Self::Source => "source",
            Self::LocalQuota => "quota",
            Self::TempUrlKeys => temp_url::DOCUMENT,
        }
    }

    /// Describes the work that this setting causes once the restore is finished. Each text begins with a verb.
    pub fn next_steps(self, bucket: &Bucket, regions: &[Arc<Region>]) -> Vec<String> {
        match self {
            Self::Configuration(kind) => steps_of_configuration(kind, bucket, regions),
            Self::Source => step_of_source(bucket).into_iter().collect(),
            Self::LocalQuota => Vec::new(),
            Self::TempUrlKeys => match temp_url::count_keys(bucket.document(temp_url::DOCUMENT)) {
                0 => Vec::new(),
                keys => vec![format!("ACCEPTS temporary URLs already now, with {keys} keys of the bucket")],
            },
        }
    }
}

/// Returns whether each region keeps its own configuration of this kind, and acts on it.
fn is_regional(kind: BucketConfiguration) -> bool {
    use BucketConfiguration as Kind;
    match kind {
        Kind::Inventory | Kind::Lifecycle | Kind::Logging | Kind::Notification => true,
        // A failover judges replication and versioning itself. The others travel with a carried account, or have no
        // effect.
        Kind::Replication
        | Kind::Versioning
        | Kind::Encryption
        | Kind::Website
        | Kind::Abac
        | Kind::Accelerate
        | Kind::Analytics
        | Kind::ArchiveDirectRead
        | Kind::Compartment
        | Kind::Cors
        | Kind::DefaultStorageClass
        | Kind::IntelligentTiering
        | Kind::LiveChannels
        | Kind::Metadata
        | Kind::MetadataTable
        | Kind::Metrics
        | Kind::ObjectLock
        | Kind::OwnershipControls
        | Kind::Policy
        | Kind::PolicyStatus
        | Kind::Process
        | Kind::PublicAccessBlock
        | Kind::Referer
        | Kind::ReplicationLocation
        | Kind::ReplicationProgress
        | Kind::RequestPayment
        | Kind::Style
        | Kind::Tagging
        | Kind::TransferAcceleration => false,
    }
}

fn steps_of_configuration(kind: BucketConfiguration, bucket: &Bucket, regions: &[Arc<Region>]) -> Vec<String> {
    use BucketConfiguration as Kind;
    let step_if = |applies: bool, step: &str| Vec::from_iter(applies.then(|| step.to_owned()));
    match kind {
        Kind::Lifecycle => steps_of_lifecycle(bucket),
        Kind::Replication => bucket.routes().iter().map(|route| step_of_route(bucket, route, regions)).collect(),
        Kind::Notification => {
            // The name of a webhook is its URL, which can hold a secret.
            let targets = bucket.notification_rules().iter().flat_map(|(_, dated)| &dated.targets);
            let names: BTreeSet<_> =
                targets.map(|name| if name.starts_with("NS:") { "a webhook" } else { name.as_str() }).collect();
            names.into_iter().map(|name| format!("sends events to {name}, also some that were sent before")).collect()
        }
        Kind::Inventory => step_if(bucket.document(kind.parameter()).is_some(), "writes inventory reports"),
        Kind::Logging => {
            let targets = bucket.logging().into_iter().map(|logging| logging.configuration.target.as_str());
            targets.map(|target| format!("writes logs into the bucket {target}")).collect()
        }
        Kind::Website => step_if(bucket.has_mirror_rules(), "fetches missing keys by its mirror rules"),
        // These act only within a request, or not at all.
        Kind::Versioning
        | Kind::Encryption
        | Kind::Abac
        | Kind::Accelerate
        | Kind::Analytics
        | Kind::ArchiveDirectRead
        | Kind::Compartment
        | Kind::Cors
        | Kind::DefaultStorageClass
        | Kind::IntelligentTiering
        | Kind::LiveChannels
        | Kind::Metadata
        | Kind::MetadataTable
        | Kind::Metrics
        | Kind::ObjectLock
        | Kind::OwnershipControls
        | Kind::Policy
        | Kind::PolicyStatus
        | Kind::Process
        | Kind::PublicAccessBlock
        | Kind::Referer
        | Kind::ReplicationLocation
        | Kind::ReplicationProgress
        | Kind::RequestPayment
        | Kind::Style
        | Kind::Tagging
        | Kind::TransferAcceleration => Vec::new(),
    }
}

fn step_of_source(bucket: &Bucket) -> Option<String> {
    let upstream = bucket.upstream.as_ref()?;
    let name = bucket.access.name.as_str();
    let name = match bucket.access.namespace.as_str() {
        "" => name.to_owned(),
        namespace => format!("{namespace}:{name}"),
    };
    Some(match (&upstream.migration, &upstream.origin) {
        (Some(migration), _) if migration.is_suspended() => format!(
            "serves only its copies from {}: the migration stays suspended until `cairn migrate resume {name}` or \
             `cairn migrate cancel {name}`",
            migration.source
        ),
        (Some(migration), _) if migration.ending.is_some() => format!("detaches {}", migration.source),
        (Some(migration), _) => {
            format!("follows {}: the migration copies new versions, and DELETES those that are gone", migration.source)
        }
        (None, Some(origin)) => format!("fetches missing keys from the origin {}", origin.source),
        (None, None) => "does nothing, because its document cannot be read".to_owned(),
    })
}

fn step_of_route(bucket: &Bucket, route: &ReplicationRoute, regions: &[Arc<Region>]) -> String {
    let name = &route.destination.name;
    let region = regions.iter().find(|region| region.cluster == route.destination.cluster);
    let place = match (route.remote(), region) {
        (Some(remote), _) => format!("{remote}/{name}"),
        (None, Some(region)) => format!("{name} in {}", region.name),
        (None, None) => name.clone(),
    };
    let filters = &route.selection.filters;
    let changes = if route.write_back.is_some() || filters.iter().any(|filter| filter.removals) {
        "new versions and DELETES"
    } else if filters.iter().any(|filter| filter.markers) {
        if route.remote().is_some() { "new versions and DELETES" } else { "new versions and delete markers" }
    } else {
        "new versions"
    };
    let is_suspended = route.write_back.is_some() && bucket.migration().is_some_and(|found| found.is_suspended());
    let condition = match (route.paused, is_suspended) {
        (true, _) => ", once the rule is resumed",
        (false, true) => ", once the migration is resumed or cancelled",
        (false, false) => "",
    };
    format!("sends {changes} to {place}{condition}")
}

fn steps_of_lifecycle(bucket: &Bucket) -> Vec<String> {
    let Some(document) = bucket.document(lifecycle::DOCUMENT) else { return Vec::new() };
    let Ok(configuration) = LifecycleConfiguration::from_stored(document) else {
        return vec!["does nothing, because its rules cannot be read".to_owned()];
    };
    let condition = if bucket.migration().is_some() { ", once the migration has ended" } else { "" };
    let enabled = configuration.rules.iter().filter(|rule| rule.status == Switch::Enabled);
    enabled.map(|rule| format!("{} (rule {:?}){condition}", actions_of(rule), rule.id)).collect()
}

fn actions_of(rule: &LifecycleRule) -> String {
    let LifecycleRule {
        id: _,
        status: _,
        scope,
        expiration,
        transitions,
        noncurrent_expiration,
        noncurrent_transitions,
        abort,
        minio,
    } = rule;
    let mut actions = Vec::new();
    match expiration {
        Some(Expiration::At(when)) => actions.push(format!("DELETES objects {}", words_of(*when))),
        Some(Expiration::LoneMarkers(true)) => actions.push("removes lone delete markers".to_owned()),
        Some(Expiration::LoneMarkers(false)) | None => {}
    }
    actions.extend(noncurrent_expiration.iter().map(|_| "DELETES noncurrent versions".to_owned()));
    actions.extend(
        transitions.iter().map(|step| format!("moves objects to {} {}", step.class.as_str(), words_of(step.when))),
    );
    actions.extend(
        noncurrent_transitions.iter().map(|step| format!("moves noncurrent versions to {}", step.class.as_str())),
    );
    if minio.removes_all_versions() {
        actions.push("DELETES all versions of expired or deleted keys".to_owned());
    }
    actions.extend(minio.tiers().map(|tier| format!("moves versions to the tier {tier}")));
    actions.extend(abort.iter().map(|when| format!("aborts open uploads {}", words_of(*when))));
    let actions = if actions.is_empty() { "does nothing".to_owned() } else { actions.join(", ") };
    match scope.conditions().unwrap_or_default().prefix() {
        "" => actions,
        prefix => format!("{actions} below {prefix:?}"),
    }
}

fn words_of(when: When) -> String {
    match when {
        When::Days(days) => format!("after {days} days"),
        When::Date(date) => format!("from {date} on"),
        When::CreatedBefore(date) => format!("from before {date}"),
    }
}
