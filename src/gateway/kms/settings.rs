//! The part of a KMS key that is copied to another region with a carried account.
//!
//! The key's secret bytes (its *material*) are not copied. Each region has material of its own under the same name, and
//! replication wraps every data key anew. So both regions can create or rotate a key while they cannot reach each
//! other, without a conflict.

use cairn_catalog::rows::{KmsKey, KmsKeyState};
use cairn_types::record::record;
use cairn_types::{AccountId, UnixMillis};

use super::KeyName;
use crate::limits::COPIED_KEY_DELETION_WAIT_MIN;

/// The description of the key that is created on its first use.
pub(super) const DEFAULT_KEY_DESCRIPTION: &str = "the key of requests that name none";

record! {
    pub struct KeySettings {
        1 => pub state: KmsKeyState,
        /// The number of versions.
        2 => pub versions: u64,
        3 => pub description: String,
        4 => pub shared_with: Vec<AccountId>,
        5 => pub delete_at: Option<UnixMillis>,
    }
}

impl KeySettings {
    pub(super) fn of(key: KmsKey) -> Self {
        let KmsKey { state, versions, description, shared_with, delete_at, .. } = key;
        Self { state, versions: versions.len() as u64, description, shared_with, delete_at, ..Self::default() }
    }

    /// Returns the settings with which each region creates the default key on its first use.
    pub(crate) fn of_new_default_key() -> Self {
        let description = DEFAULT_KEY_DESCRIPTION.to_owned();
        Self { state: KmsKeyState::Enabled, versions: 1, description, ..Self::default() }
    }

    pub(crate) fn is_default_key(name: &str) -> bool {
        KeyName::parse(name).is_some_and(|name| name.is_default())
    }

    /// Returns whether the key is the default key, and unchanged. Such a key counts as absent.
    pub(super) fn is_implicit(&self, name: &str) -> bool {
        Self::is_default_key(name) && *self == Self::of_new_default_key()
    }

    /// Returns the settings that the copy of a key must get, or `None` if the key is to be absent or implicit.
    ///
    /// The material of a copy is never deleted just because the home region lacks the key. The key may have been
    /// deleted there, but it may also have been created here just before a takeover. So the copy is only disabled.
    pub(crate) fn wanted(name: &str, original: Option<&Self>, copy: Option<&Self>) -> Option<Self> {
        let mut wanted = match original {
            Some(original) => original.clone(),
            None if Self::is_default_key(name) => Self::of_new_default_key(),
            None => Self { state: KmsKeyState::Disabled, ..copy?.clone() },
        };
        wanted.versions = wanted.versions.max(copy.map_or(0, |copy| copy.versions));
        (!wanted.is_implicit(name)).then_some(wanted)
    }

    /// Postpones the deletion that another region asks for, so that the other region cannot skip the waiting period.
    /// `scheduled` is the key's present deletion date in this region. That date already respects the waiting period, so
    /// it is never postponed.
    pub(crate) fn keep_waiting_period(&mut self, scheduled: Option<UnixMillis>, now: UnixMillis) {
        let after_wait = UnixMillis(now.0 + COPIED_KEY_DELETION_WAIT_MIN.as_millis() as u64);
        let earliest = scheduled.map_or(after_wait, |scheduled| scheduled.min(after_wait));
        self.delete_at = self.delete_at.map(|asked| asked.max(earliest));
    }
}

#[cfg(test)]
mod tests {
    use super::{KeySettings, UnixMillis};

    #[test]
    fn a_copied_deletion_waits_for_a_week_and_is_postponed_only_once() {
        let hour = |hours: u64| UnixMillis(hours * 3_600_000);
        for (asked, scheduled, expected) in [
            (Some(1), None, Some(1_167)),
            (Some(1), Some(1_700), Some(1_167)),
            (Some(1), Some(1_010), Some(1_010)),
            (Some(1_168), None, Some(1_168)),
            (Some(1_020), Some(1_010), Some(1_020)),
            (None, Some(1_010), None),
        ] {
            let mut settings = KeySettings { delete_at: asked.map(hour), ..KeySettings::default() };
            settings.keep_waiting_period(scheduled.map(hour), hour(1_000));
            assert_eq!(settings.delete_at, expected.map(hour), "{asked:?} {scheduled:?}");
        }
    }
}
