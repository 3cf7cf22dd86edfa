//! Compares each setting in three states: at the source, in the target, and when it was last copied.

use bytes::Bytes;
use cairn_catalog::rows::VersioningMode;
use cairn_model::Model;
use cairn_model::buckets::{Bucket, Configured, Migration};
use cairn_policy::Acl;
use cairn_s3::configuration::parse_public_access_block;
use cairn_s3::lock::ObjectLockConfiguration;
use cairn_types::record::Record;

use super::effects::{self, Effect, LOCK_WITHHELD};
use super::kind::Kind;
use super::memory::{Memory, Remembered};
use super::policy::is_preset;
use super::source::Found;
use super::translate::{Mapping, Translation, translate};
use super::{Setting, SettingResult, Settings, SourceSettings, quota, switched_off};
use crate::ProofError;

const NOT_UNDERSTOOD: &str = "the source answers InvalidArgument, and seems to lack the feature";

const PUBLISHES_OBJECTS: &str = "--acls could publish objects whose public ACLs the source ignores. The target needs \
                                 IgnorePublicAcls, unless the source shows a block without it";

const MINIO_TEXT: &str = "it has the text of MinIO's, but here it also decides for signed requests, and actions such \
                          as s3:GetObject do not cover version ids";

const LACKS_DENY: &str = "it was copied for another prefix: add the source's Deny for the new keys to it";

pub(super) struct Assessment {
    /// The results as they are once `changes` are made.
    pub(super) settings: Settings,
    pub(super) changes: Vec<(Kind, Configured)>,
    /// The memory before the changes.
    pub(super) earlier: Memory,
    /// The memory after the changes.
    pub(super) memory: Memory,
    /// The bucket after the changes, because one setting can depend on another.
    pub(super) bucket: Bucket,
}

impl Assessment {
    pub(super) async fn of(
        model: &Model,
        bucket: &Bucket,
        migration: &Migration,
        source: &SourceSettings,
    ) -> Result<Self, ProofError> {
        let earlier = Memory::of(model, bucket, migration).await?;
        let memory = Memory { changing: Vec::new(), ..earlier.clone() };
        let mapping = Mapping {
            source_bucket: &source.bucket,
            source_prefix: &migration.source_prefix,
            bucket: bucket.access.name.as_str(),
            prefix: &migration.prefix,
            had_objects: memory.had_objects,
            keeps_lock: !effects::may_lock(migration, bucket.created, memory.had_objects),
            source_block: source.block(),
            has_minio_policy: source.has_minio_policy,
        };
        let mut all =
            Self { settings: Settings::default(), changes: Vec::new(), earlier, memory, bucket: bucket.clone() };
        for &(kind, ref found) in &source.found {
            let mut setting = match (found, mapping.reason_to_leave(kind)) {
                (Found::Unset | Found::NotUnderstood, Some(_)) => None,
                (Found::Unknown(error), Some(_)) => Some(Setting::new(kind, SettingResult::NotCopied, error)),
                (_, Some(reason)) => Some(Setting::new(kind, SettingResult::NotCopied, reason)),
                (Found::Unknown(error), None) => Some(all.unknown(kind, error)),
                (Found::NotUnderstood, None) if all.has_seen(kind) => Some(all.unknown(kind, "InvalidArgument")),
                (Found::NotUnderstood, None) => Some(Setting::new(kind, SettingResult::NotCopied, NOT_UNDERSTOOD)),
                _ if kind == Kind::POLICY && Box::pin(all.has_minio_text(model, &mapping, found)).await? => {
                    let own = Remembered { source: found.fingerprint(kind), is_own: true, ..Remembered::default() };
                    all.memory.settings.insert(kind.name().to_owned(), own);
                    Some(Setting::new(kind, SettingResult::SetInCairn, MINIO_TEXT))
                }
                (_, None) => {
                    let mut translation = Box::pin(translate(model, &all.bucket, &mapping, kind, found)).await?;
                    if kind == Kind::LIFECYCLE {
                        let acts = switched_off::has_enabled_rule(&translation);
                        all.settings.advice.extend(acts.then_some(switched_off::ADVICE));
                        switched_off::keep(&mut translation, all.copied_lifecycle());
                    }
                    let needs_deny = kind == Kind::POLICY
                        && (translation.has_deny || translation.is_obstacle)
                        && Memory::has_policy_for_other_keys(bucket, migration);
                    match all.judge(&mapping, kind, found, translation) {
                        Some(Setting { result, .. })
                            if needs_deny && !matches!(result, SettingResult::Equal | SettingResult::NotKept) =>
                        {
                            all.settings.obstacles.push(kind);
                            Some(Setting::new(kind, SettingResult::Different, LACKS_DENY))
                        }
                        judged => judged,
                    }
                }
            };
            if kind == Kind::BLOCK && migration.acls && all.revives_public_acls(&mapping) {
                all.settings.obstacles.push(kind);
                setting = Some(Setting::new(kind, SettingResult::NotKept, PUBLISHES_OBJECTS));
            }
            all.settings.list.extend(setting);
        }
        all.settings.reservations.extend(source.unread());
        quota::assess(source, bucket, migration, &mut all.memory, &mut all.settings);
        let own_rules = bucket.document(Kind::LIFECYCLE.name());
        all.settings.later_lifecycle = own_rules.or(all.memory.waiting_lifecycle.as_ref()).cloned();
        Ok(all)
    }

    /// Returns the rules as last read. After `finish` they are the bucket's own, unless the operator has changed them.
    fn copied_lifecycle(&self) -> Option<&Bytes> {
        if !self.earlier.is_finished {
            return self.earlier.waiting_lifecycle.as_ref();
        }
        let kind = Kind::LIFECYCLE;
        let copy = self.earlier.settings.get(kind.name())?.copy;
        self.bucket.document(kind.name()).filter(|_| copy == kind.fingerprint_in(&self.bucket))
    }

    /// A hidden policy can hold a `Deny`, and a hidden rule can demand a KMS key. So the target needs its own.
    fn unknown(&mut self, kind: Kind, error: &str) -> Setting {
        if matches!(kind, Kind::POLICY | Kind::ENCRYPTION) && kind.fingerprint_in(&self.bucket).is_none() {
            self.settings.obstacles.push(kind);
        }
        Setting::new(kind, SettingResult::Unknown, error)
    }

    /// Returns whether the source has shown such a setting before.
    fn has_seen(&self, kind: Kind) -> bool {
        self.earlier.settings.get(kind.name()).is_some_and(|last| last.source.is_some())
    }

    fn revives_public_acls(&self, mapping: &Mapping<'_>) -> bool {
        let access = &self.bucket.access;
        mapping.source_block.ignore_public_acls
            && access.ownership.has_acls()
            && !access.public_access_block.ignore_public_acls
    }

    /// Returns whether the operator has given the target MinIO's policy, with no other change than the target's names.
    async fn has_minio_text(&self, model: &Model, mapping: &Mapping<'_>, found: &Found) -> Result<bool, ProofError> {
        let (kind, bucket) = (Kind::POLICY, &self.bucket);
        let here = kind.fingerprint_in(bucket);
        if !mapping.has_minio_policy || here.is_none() || matches!(found, Found::Document(text) if is_preset(text)) {
            return Ok(false);
        }
        let literal = translate(model, bucket, &Mapping { has_minio_policy: false, ..*mapping }, kind, found).await?;
        Ok(literal.configured.is_some_and(|policy| kind.fingerprint_in(&with_change(bucket, kind, &policy)) == here))
    }

    /// Notes the change that a setting needs, and returns its result; `None` if neither side has the setting.
    fn judge(&mut self, mapping: &Mapping<'_>, kind: Kind, found: &Found, translation: Translation) -> Option<Setting> {
        let Translation { configured, losses, is_obstacle, notes, .. } = translation;
        let result = |result, detail: &str| Some(Setting::new(kind, result, detail));
        let changed = configured.as_ref().map(|configured| with_change(&self.bucket, kind, configured));
        let wanted = changed.as_ref().and_then(|changed| kind.fingerprint_in(changed));
        let (source, here) = (found.fingerprint(kind), kind.fingerprint_in(&self.bucket));
        // A bucket that was created with object lock has not chosen a default retention yet.
        let plain_lock = kind.fingerprint_of(&ObjectLockConfiguration::default().to_xml());
        let copy = here.filter(|_| here == plain_lock && wanted.is_some());
        let first = Remembered { source, copy, ..Remembered::default() };
        let last = self.memory.settings.entry(kind.name().to_owned()).or_insert(first);
        let waits = kind == Kind::LIFECYCLE && !self.memory.is_finished;
        if waits {
            self.memory.waiting_lifecycle = configured.as_ref().and_then(|rules| rules.document.clone());
            if here.is_some() {
                return result(
                    SettingResult::SetInCairn,
                    "the target's own rules stay, and rest until the migration ends",
                );
            }
        }
        if here != wanted {
            let protects = kind == Kind::ENCRYPTION && here.is_some()
                || kind == Kind::VERSIONING && self.bucket.settings.versioning == VersioningMode::Enabled;
            match (last.is_own || here != last.copy, source != last.source) {
                (true, true) => {
                    return result(
                        SettingResult::Conflict,
                        "it was set in Cairn, and the source's has changed: make them equal",
                    );
                }
                (true, false) if matches!(found, Found::Document(text) if text.contains("\"Deny\"")) => {
                    return result(SettingResult::SetInCairn, "the source's has a Deny: check that yours has it too");
                }
                (true, false) => return result(SettingResult::SetInCairn, "it differs from the source's, and stays"),
                // Operators close the source before `finish`. A copy of that change would stop Cairn's clients.
                (false, is_new) if kind.decides_access() && (is_new || here.is_some() && !losses.is_empty()) => {
                    return result(SettingResult::Different, "rights are copied only once: make both sides equal");
                }
                (false, _) if protects && !mapping.prefix.is_empty() => {
                    return result(SettingResult::Different, "the change would also reach keys outside the prefix");
                }
                (false, _) => {}
            }
        }
        let Some((configured, changed)) = configured.zip(changed) else {
            if is_obstacle {
                self.settings.obstacles.push(kind);
            }
            return match losses.first() {
                Some(loss) => result(SettingResult::NotKept, loss),
                None => here.and_then(|_| result(SettingResult::Different, "the source has no such setting")),
            };
        };
        if mapping.keeps_lock && effects::between(&self.bucket, &changed).iter().any(Effect::locks) {
            return result(SettingResult::Different, LOCK_WITHHELD);
        }
        last.source = source;
        if !waits {
            last.is_own |= here != last.copy && !self.earlier.changing.iter().any(|name| name == kind.name());
            last.copy = wanted;
            self.changes.extend((here != wanted).then_some((kind, configured)));
            self.bucket = changed;
        }
        if !losses.is_empty() {
            return result(SettingResult::NotKept, &[losses, notes].concat().join("; "));
        }
        let kept = if waits { SettingResult::AtFinish } else { SettingResult::Equal };
        result(kept, &notes.join("; ")).filter(|_| here.or(wanted).is_some() || !notes.is_empty())
    }
}

fn with_change(bucket: &Bucket, kind: Kind, change: &Configured) -> Bucket {
    let mut bucket = bucket.clone();
    bucket.documents.retain(|(name, _)| name != kind.name());
    bucket.documents.extend(change.document.clone().map(|document| (kind.name().to_owned(), document)));
    if let Some(settings) = &change.settings {
        bucket.access.acl = settings.acl.clone().and_then(|acl| Acl::decode(acl).ok());
        bucket.settings = settings.clone();
    }
    if kind == Kind::BLOCK {
        let block = change.document.as_ref().and_then(|document| parse_public_access_block(document).ok());
        bucket.access.public_access_block = block.unwrap_or_default().union(bucket.account().public_access_block());
    }
    bucket
}
