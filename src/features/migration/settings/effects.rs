//! Names the effects of a start that cannot be undone, and keeps later passes from locking an existing bucket.

use cairn_catalog::rows::VersioningMode;
use cairn_model::buckets::{Bucket, LockConsent, Migration, Phase};
use cairn_s3::lock::{DefaultRetention, ObjectLockConfiguration, RetentionPeriod};
use cairn_types::s3::RetentionMode;
use cairn_types::{BucketId, UnixMillis};
use serde::{Deserialize, Serialize};

/// `start` creates a bucket just before it dates the migration. A minute covers that step, and the two clocks.
const CREATION_MILLIS_MAX: u64 = 60_000;

pub(super) const LOCK_WITHHELD: &str = "the source's has changed since the start. A pass does not lock a bucket that \
                                        existed before, because a lock cannot be undone. To follow the source, set the \
                                        same configuration in Cairn with PutObjectLockConfiguration";

/// A change that `start` makes, and that nobody can undo.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub struct Effect {
    pub kind: EffectKind,
    pub text: String,
}

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(rename_all = "kebab-case")]
pub enum EffectKind {
    Versioning,
    ObjectLock,
    DefaultRetention,
    WriteBack,
}

impl Effect {
    pub fn write_back() -> Self {
        let text = "with write-back, a write or delete in Cairn also overwrites or deletes the object at the source";
        Self { kind: EffectKind::WriteBack, text: text.to_owned() }
    }

    /// Returns whether `start` refuses this effect without `accept_effects`.
    pub fn locks(&self) -> bool {
        matches!(self.kind, EffectKind::ObjectLock | EffectKind::DefaultRetention)
    }
}

/// The settings of a bucket whose changes last.
#[derive(Clone, Copy, Default)]
struct Lasting {
    has_versions: bool,
    has_lock: bool,
    retention: Option<DefaultRetention>,
}

impl Lasting {
    fn of(bucket: &Bucket) -> Self {
        let lock = bucket.object_lock_xml().and_then(|xml| ObjectLockConfiguration::parse(&xml).ok());
        Self {
            has_versions: bucket.settings.versioning != VersioningMode::Off,
            has_lock: bucket.settings.object_lock,
            retention: lock.and_then(|lock| lock.default_retention),
        }
    }

    fn effects_of(self, after: Self) -> Vec<Effect> {
        let mut effects = Vec::new();
        if after.has_versions && !self.has_versions {
            let text = "the existing bucket gets versioning, which can be suspended but never switched off";
            effects.push(Effect { kind: EffectKind::Versioning, text: text.to_owned() });
        }
        if after.has_lock && !self.has_lock {
            let text = "the existing bucket gets object lock, which can never be switched off";
            effects.push(Effect { kind: EffectKind::ObjectLock, text: text.to_owned() });
        }
        if let Some(retention) = after.retention.filter(|retention| Some(*retention) != self.retention) {
            effects.push(Effect { kind: EffectKind::DefaultRetention, text: retention_text(retention) });
        }
        effects
    }
}

fn retention_text(retention: DefaultRetention) -> String {
    let period = match retention.period {
        RetentionPeriod::Days(1) => "1 day".to_owned(),
        RetentionPeriod::Days(days) => format!("{days} days"),
        RetentionPeriod::Years(1) => "1 year".to_owned(),
        RetentionPeriod::Years(years) => format!("{years} years"),
    };
    let mode = match retention.mode {
        RetentionMode::Governance => "GOVERNANCE, which only a special right can lift",
        RetentionMode::Compliance => "COMPLIANCE, which nobody can lift",
    };
    format!("each new upload to the existing bucket is locked for {period}, in the mode {mode}")
}

/// Returns the lasting effects of a change of settings. A bucket that `start` creates has nothing to lose.
pub(super) fn between(before: &Bucket, after: &Bucket) -> Vec<Effect> {
    if before.id == BucketId::default() { Vec::new() } else { Lasting::of(before).effects_of(Lasting::of(after)) }
}

/// Returns whether `migration` may give its bucket object lock or a default retention now. `created` is the time of
/// the bucket's creation.
pub(super) fn may_lock(migration: &Migration, created: UnixMillis, had_objects: bool) -> bool {
    let is_starting = migration.phase == Phase::Starting;
    match migration.lock_consent {
        Some(LockConsent::AtStart) => is_starting,
        Some(LockConsent::Never) => false,
        // Before format 3, only its objects and its age show that a bucket is older than the migration.
        None => is_starting || !had_objects && migration.started.0.saturating_sub(created.0) <= CREATION_MILLIS_MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::{
        DefaultRetention, EffectKind, Lasting, LockConsent, Migration, Phase, RetentionMode, RetentionPeriod,
        UnixMillis, may_lock,
    };

    #[test]
    fn only_a_new_versioning_lock_or_retention_is_an_effect() {
        use EffectKind::{DefaultRetention as Retention, ObjectLock, Versioning};
        let plain = Lasting::default();
        let locked = Lasting { has_versions: true, has_lock: true, retention: None };
        let retaining = |years| Lasting {
            retention: Some(DefaultRetention {
                mode: RetentionMode::Compliance,
                period: RetentionPeriod::Years(years),
            }),
            ..locked
        };
        for (before, after, expected) in [
            (plain, plain, &[][..]),
            (plain, Lasting { has_versions: true, ..plain }, &[Versioning]),
            (plain, retaining(7), &[Versioning, ObjectLock, Retention]),
            (locked, retaining(7), &[Retention]),
            (retaining(1), retaining(7), &[Retention]),
            (retaining(7), retaining(7), &[]),
            (retaining(7), locked, &[]),
        ] {
            assert_eq!(Vec::from_iter(before.effects_of(after).iter().map(|effect| effect.kind)), expected);
        }
        assert!(locked.effects_of(retaining(7))[0].text.contains("7 years, in the mode COMPLIANCE"));
    }

    #[test]
    fn a_later_pass_locks_only_a_bucket_that_the_migration_has_created() {
        for (lock_consent, had_objects, expected) in [
            (None, false, [true, true]),
            (None, true, [true, false]),
            (Some(LockConsent::AtStart), false, [true, false]),
            (Some(LockConsent::Never), false, [false, false]),
        ] {
            let in_phase = |phase| {
                may_lock(&Migration { phase, lock_consent, ..Migration::default() }, UnixMillis(0), had_objects)
            };
            assert_eq!([Phase::Starting, Phase::Running].map(in_phase), expected);
        }
    }

    #[test]
    fn before_format_3_an_empty_bucket_from_an_hour_before_gets_no_lock() {
        let migration = Migration { phase: Phase::Running, started: UnixMillis(3_600_000), ..Migration::default() };
        assert!(!may_lock(&migration, UnixMillis(0), false));
        assert!(may_lock(&migration, UnixMillis(3_599_000), false));
    }
}
