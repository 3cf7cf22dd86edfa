//! Copies the settings of the source's bucket, and compares them.
//!
//! # Invariants
//! A setting that was made in Cairn is never replaced. No copy widens a right, drops a `Deny`, or lets lifecycle rules
//! reach other keys. A setting that the source does not show never counts as equal.
//!
//! # Cancel safety
//! Every call can be dropped and repeated. Each write names the configuration version from which it was computed.

mod assess;
mod effects;
mod kind;
mod lifecycle;
mod memory;
mod policy;
mod quota;
mod source;
mod switched_off;
mod translate;

use std::fmt;

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::query::BucketFound;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketRow;
use cairn_metadata::{MetadataError, set_bucket_document};
use cairn_model::Model;
use cairn_model::buckets::{Bucket, Configured, Migration, QualifiedName};
use cairn_runtime::boxed;
use cairn_text::output::printable;
use cairn_types::record::Record;
use cairn_types::{AccountId, CanonicalId};
use serde::{Deserialize, Serialize};

use self::assess::Assessment;
pub use self::effects::{Effect, EffectKind};
use self::kind::Kind;
use self::memory::Memory;
pub use self::source::SourceSettings;
use crate::ProofError;
use crate::buckets::{deadline, load};
use crate::limits::{SETTING_DETAIL_CHARACTERS_MAX, SETTING_WRITES_MAX};
use crate::verify::Reservation;

/// The settings that at least one side has.
#[derive(Default, Debug)]
pub struct Settings {
    pub list: Vec<Setting>,
    /// The changes to an existing bucket that cannot be undone.
    pub effects: Vec<Effect>,
    pub reservations: Vec<Reservation>,
    /// The stored form of the lifecycle rules that will be in force after `finish`.
    pub later_lifecycle: Option<Bytes>,
    /// For the notes of `start`.
    advice: Vec<&'static str>,
    obstacles: Vec<Kind>,
}

#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct Setting {
    /// The name of S3's sub-resource, such as `cors`. Or else `quota`, `object-count` or `lifecycle-expiry`.
    pub name: String,
    pub result: SettingResult,
    pub detail: String,
    /// For a finding: a digest of the setting on both sides. After a change of either, the finding is a new one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub state: String,
    /// Whether `finish --accept` has named this finding.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepted: bool,
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum SettingResult {
    Equal,
    /// Lifecycle rules or a quota that wait for `finish`.
    AtFinish,
    SetInCairn,
    /// A setting that a migration only reports.
    NotCopied,
    /// Cairn cannot take over the setting, or a part of it.
    NotKept,
    Different,
    Conflict,
    /// The source refuses to show the setting.
    Unknown,
}

impl SettingResult {
    /// Returns whether the result prevents the verdict "equal".
    pub fn is_finding(self) -> bool {
        matches!(self, Self::NotKept | Self::Different | Self::Conflict | Self::Unknown)
    }
}

impl Setting {
    fn new(kind: Kind, result: SettingResult, detail: &str) -> Self {
        Self::named(kind.name(), result, detail)
    }

    pub(crate) fn named(name: &str, result: SettingResult, detail: &str) -> Self {
        let detail = printable(detail).chars().take(SETTING_DETAIL_CHARACTERS_MAX).collect();
        Self { name: name.to_owned(), result, detail, state: String::new(), accepted: false }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let result = match self.result {
            SettingResult::Equal => "is kept",
            SettingResult::AtFinish => "starts at `finish`",
            SettingResult::SetInCairn => "is set in Cairn",
            SettingResult::NotCopied => "is not copied",
            SettingResult::NotKept => "cannot be kept as it is",
            SettingResult::Different => "is different",
            SettingResult::Conflict => "is in conflict",
            SettingResult::Unknown => "cannot be read at the source",
        };
        write!(f, "{} {result}{}{}", self.name, if self.detail.is_empty() { "" } else { ": " }, self.detail)?;
        f.write_str(if self.accepted { " (accepted)" } else { "" })
    }
}

impl Settings {
    /// Returns why the migration must not start: the objects would have less protection than at the source.
    pub fn obstacle(&self) -> Option<String> {
        let name = self.obstacles.first()?.name();
        let setting = self.list.iter().find(|setting| setting.name == name)?;
        let better =
            if setting.result == SettingResult::Unknown { " Use a key that may read this setting." } else { "" };
        Some(format!(
            "the {}.{better} To start without it, first create the target bucket with its own {name}",
            setting.to_string().trim_end_matches('.')
        ))
    }

    pub fn notes(&self) -> Vec<String> {
        let is_notable = |setting: &&Setting| setting.result != SettingResult::Equal || !setting.detail.is_empty();
        self.list
            .iter()
            .filter(is_notable)
            .map(ToString::to_string)
            .chain(self.advice.iter().map(ToString::to_string))
            .collect()
    }
}

/// Returns the bucket that `start` would create, for [`preview`].
pub(crate) fn unborn_bucket(name: &QualifiedName, owner: &CanonicalId) -> Bucket {
    let namespace = name.namespace.as_str().to_owned();
    let row = BucketRow { name: name.name.clone(), namespace, owner: owner.clone(), ..BucketRow::default() };
    Bucket::of(BucketFound { row, ..BucketFound::default() })
}

/// Returns the result that [`copy`] would have. Changes nothing.
#[boxed]
pub async fn preview(
    model: &Model,
    bucket: &Bucket,
    migration: &Migration,
    source: &SourceSettings,
) -> Result<Settings, ProofError> {
    let bucket = model.accounts().apply_to(bucket.clone().into()).await?;
    let assessment = Assessment::of(model, &bucket, migration, source).await?;
    Ok(Settings { effects: effects::between(&bucket, &assessment.bucket), ..assessment.settings })
}

/// Compares the present settings of both sides. Changes nothing.
#[boxed]
pub(crate) async fn compare(model: &Model, bucket: &Bucket, migration: &Migration) -> Result<Settings, ProofError> {
    let source = SourceSettings::read(model, migration).await?;
    let bucket = load(model, bucket.id).await?;
    let Assessment { mut settings, changes, .. } = Assessment::of(model, &bucket, migration, &source).await?;
    for setting in &mut settings.list {
        if let Some((kind, _)) = changes.iter().find(|(kind, _)| kind.name() == setting.name) {
            *setting = Setting::new(*kind, SettingResult::Different, "the source's present setting is not copied");
        }
        let found = source.found.iter().find(|(kind, _)| kind.name() == setting.name && setting.result.is_finding());
        if let Some((kind, found)) = found {
            let both = [found.fingerprint(*kind), kind.fingerprint_in(&bucket)].map(|side| side.map_or(0, |sum| sum.0));
            setting.state = format!("{:032x}{:032x}", both[0], both[1]);
        }
    }
    Ok(settings)
}

/// Returns the stored form of the lifecycle rules that begin to act when the migration ends.
pub(crate) fn later_lifecycle(bucket: &Bucket, migration: &Migration) -> Option<Bytes> {
    let own = bucket.document(Kind::LIFECYCLE.name()).cloned();
    own.or_else(|| Memory::stored_by(bucket, migration)?.waiting_lifecycle).filter(|_| migration.ending.is_none())
}

/// Returns the keys of the source that the operator has named, sorted.
pub(crate) fn named_keys(bucket: &Bucket, migration: &Migration) -> Vec<String> {
    Memory::stored_by(bucket, migration).map(|memory| memory.named_keys).unwrap_or_default()
}

#[boxed]
pub(crate) async fn store_named_keys(
    model: &Model,
    bucket: &Bucket,
    migration: &Migration,
    keys: Vec<String>,
) -> Result<(), ProofError> {
    for _ in 0..SETTING_WRITES_MAX {
        let bucket = load(model, bucket.id).await?;
        if named_keys(&bucket, migration) == keys {
            return Ok(());
        }
        let memory = Memory { named_keys: keys.clone(), ..Memory::of(model, &bucket, migration).await? };
        try_store(model, &bucket, memory::DOCUMENT, Configured::document(memory.encode())).await?;
    }
    Err(keeps_changing())
}

/// Brings the target's settings up to date, except for lifecycle rules. Call it before the first import.
#[boxed]
pub async fn copy(
    model: &Model,
    bucket: &Bucket,
    migration: &Migration,
    source: &SourceSettings,
) -> Result<Settings, ProofError> {
    if migration.restore.is_some() {
        return Ok(Settings::default());
    }
    for _ in 0..SETTING_WRITES_MAX {
        let bucket = load(model, bucket.id).await?;
        let Assessment { settings, changes, mut earlier, memory, .. } =
            Assessment::of(model, &bucket, migration, source).await?;
        let names = changes.iter().map(|(kind, _)| kind.name().to_owned());
        let unannounced: Vec<_> = names.filter(|name| !earlier.changing.contains(name)).collect();
        if !unannounced.is_empty() {
            earlier.changing.extend(unannounced);
            try_store(model, &bucket, memory::DOCUMENT, Configured::document(earlier.encode())).await?;
            continue;
        }
        let memory = memory.encode();
        match changes.into_iter().next() {
            Some((Kind::Acl, change)) => try_store(model, &bucket, "", change).await?,
            Some((kind, change)) => try_store(model, &bucket, kind.name(), change).await?,
            None if bucket.document(memory::DOCUMENT) == Some(&memory) => return Ok(settings),
            None => try_store(model, &bucket, memory::DOCUMENT, Configured::document(memory)).await?,
        }
    }
    Err(keeps_changing())
}

/// Starts the lifecycle rules and the quota that the last [`copy`] has read, unless the target has its own.
#[boxed]
pub(crate) async fn start_lifecycle(model: &Model, bucket: &Bucket, migration: &Migration) -> Result<(), ProofError> {
    // The bucket can still remember the rules of a cancelled migration.
    if migration.restore.is_some() {
        return Ok(());
    }
    let kind = Kind::LIFECYCLE;
    for _ in 0..SETTING_WRITES_MAX {
        let bucket = load(model, bucket.id).await?;
        let mut memory = Memory::of(model, &bucket, migration).await?;
        if quota::start(model, &bucket, &memory).await? {
            continue;
        }
        match memory.waiting_lifecycle.take() {
            _ if memory.is_finished => return Ok(()),
            Some(rules) if !bucket.has_lifecycle_rules() => {
                try_store(model, &bucket, kind.name(), Configured::document(rules)).await?;
            }
            rules => {
                memory.is_finished = true;
                memory.settings.entry(kind.name().to_owned()).or_default().copy =
                    rules.and_then(|rules| kind.fingerprint_of(&String::from_utf8_lossy(&rules)));
                try_store(model, &bucket, memory::DOCUMENT, Configured::document(memory.encode())).await?;
            }
        }
    }
    Err(keeps_changing())
}

fn keeps_changing() -> ProofError {
    ProofError("the bucket's settings keep changing".to_owned())
}

/// Stores a change, unless the bucket has changed since it was read. The caller reads the bucket again in both cases.
async fn try_store(model: &Model, bucket: &Bucket, name: &str, change: Configured) -> Result<(), ProofError> {
    let command = SetBucketDocument {
        bucket: bucket.id,
        expected: bucket.config_version,
        sub_resource: name.to_owned(),
        document: change.document,
        settings: change.settings,
        ..SetBucketDocument::default()
    };
    match set_bucket_document(model.objects().session(), command, deadline(model)).await {
        Ok(_) | Err(MetadataError::Refused(Refusal::ConfigurationChanged(_))) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Returns the id of the account that owns the bucket.
pub(crate) async fn owner_number(model: &Model, bucket: &Bucket) -> Result<AccountId, ProofError> {
    let found = model.replication().host.account_number(&bucket.access.owner).await;
    let found = found.map_err(|error| ProofError(error.to_string()))?;
    found.ok_or_else(|| ProofError("the bucket's owner does not exist".to_owned()))
}
