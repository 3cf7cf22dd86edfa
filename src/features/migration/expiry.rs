//! Counts the versions that lifecycle rules would expire as soon as the migration ends. Copies keep their old times,
//! so a rule of 365 days removes a file from 2020 seconds after `finish`.

use std::collections::BTreeMap;
use std::fmt;

use cairn_catalog::apply::is_locked;
use cairn_catalog::query::WalkedVersion;
use cairn_catalog::rows::VersionRow;
use cairn_model::Model;
use cairn_model::buckets::subject_of;
use cairn_s3::lifecycle::{
    Action, Content, Day, Layout, Lifecycle, LifecycleConfiguration, Standing, Step, Subject, Terms,
};
use cairn_sources::Entry;
use cairn_types::record::record;
use cairn_types::s3::StorageClass;
use cairn_types::{ObjectKey, UnixMillis};
use serde::{Deserialize, Serialize};

use crate::limits::EXPIRING_RULES_MAX;
use crate::verify::shortened;

record! {
    #[derive(Eq, Serialize, Deserialize)]
    pub struct Expiring without unknown {
        1 => pub total: Expired,
        /// The first rules, by their ids.
        2 => pub rules: BTreeMap<String, Expired>,
    }
}

record! {
    #[derive(Copy, Eq, Serialize, Deserialize)]
    pub struct Expired without unknown {
        1 => pub versions: u64,
        2 => pub bytes: u64,
    }
}

impl Expired {
    fn add(&mut self, more: Self) {
        self.versions += more.versions;
        self.bytes = self.bytes.saturating_add(more.bytes);
    }
}

impl fmt::Display for Expired {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.versions == 1 { "" } else { "s" };
        write!(f, "{} version{plural} ({} bytes)", self.versions, self.bytes)
    }
}

impl Expiring {
    pub(crate) fn is_empty(&self) -> bool {
        self.total.versions == 0
    }

    /// Adds other keys. The same rules are kept in any order of addition, so their numbers are exact.
    pub(crate) fn add(&mut self, other: &Self) {
        self.total.add(other.total);
        for (rule, expired) in &other.rules {
            self.rules.entry(rule.clone()).or_default().add(*expired);
        }
        while self.rules.len() > EXPIRING_RULES_MAX {
            self.rules.pop_last();
        }
    }

    fn count(&mut self, rule: &str, bytes: u64) {
        let total = Expired { versions: 1, bytes };
        self.add(&Self { total, rules: [(shortened(rule), total)].into() });
    }
}

impl fmt::Display for Expiring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        let mut rest = self.total;
        for (rule, expired) in &self.rules {
            parts.push(format!("rule '{rule}' expires {expired}"));
            rest.versions = rest.versions.saturating_sub(expired.versions);
            rest.bytes = rest.bytes.saturating_sub(expired.bytes);
        }
        parts.extend((rest.versions > 0).then(|| format!("other rules expire {rest}")));
        f.write_str(&parts.join(", "))
    }
}

/// The lifecycle rules that will be in force after `finish`.
pub(crate) struct LaterRules {
    rules: Lifecycle,
    terms: Terms,
}

impl LaterRules {
    /// Returns `None` for rules that cannot be read, which expire nothing.
    pub(crate) fn of(model: &Model, stored: &[u8]) -> Option<Self> {
        let terms = Terms { day: Day::of(model.settings().lifecycle_day), ..Terms::default() };
        Some(Self { rules: Lifecycle::new(&LifecycleConfiguration::from_stored(stored).ok()?), terms })
    }

    /// Counts among the versions of one key, newest first, those for which `counts` holds.
    pub(crate) fn among_rows(
        &self,
        key: &ObjectKey,
        rows: &[VersionRow],
        counts: impl Fn(usize) -> bool,
        now: UnixMillis,
    ) -> Expiring {
        let mut expiring = Expiring::default();
        let mut all_versions = None;
        for (at, row) in rows.iter().enumerate() {
            let version = WalkedVersion {
                key: key.clone(),
                row: row.clone(),
                versions: rows.len() as u64,
                successor: at.checked_sub(1).map(|newer| rows[newer].order),
                newer_noncurrent: at.saturating_sub(1) as u32,
                ..WalkedVersion::default()
            };
            let is_held = |step: &Step| step.action != Action::Expire && is_locked(row, now);
            let step = self.due(&subject_of(&version), now, &mut all_versions);
            if let Some(step) = step.filter(|step| !row.is_marker() && counts(at) && !is_held(step)) {
                expiring.count(&self.rules.rule_ids()[step.rule], row.facts.size);
            }
        }
        expiring
    }

    /// Counts among the listed versions of one key, newest first. A listing shows neither tags nor locks.
    pub(crate) fn among_entries(&self, key: &ObjectKey, entries: &[Entry], now: UnixMillis) -> Expiring {
        let mut expiring = Expiring::default();
        let mut all_versions = None;
        for (at, entry) in entries.iter().enumerate() {
            let (standing, since) = match at.checked_sub(1) {
                Some(newer) => (Standing::Noncurrent { newer: newer as u32 }, entries[newer].modified),
                None => (Standing::Current, entry.modified),
            };
            let size = entry.size.unwrap_or(0);
            let content = (!entry.is_marker()).then_some(Content {
                size,
                class: StorageClass::Standard,
                tags: &[],
                layout: Layout::Plain,
            });
            let subject = Subject { key: key.as_str(), standing, since: since.unwrap_or(now), content };
            if let Some(step) = self.due(&subject, now, &mut all_versions).filter(|_| !entry.is_marker()) {
                expiring.count(&self.rules.rule_ids()[step.rule], size);
            }
        }
        expiring
    }

    /// `all_versions` carries a removal of all versions from the latest one to the older ones.
    fn due(&self, subject: &Subject<'_>, now: UnixMillis, all_versions: &mut Option<Step>) -> Option<Step> {
        let step =
            all_versions.or_else(|| self.rules.plan(subject, &self.terms).removal().filter(|step| step.at <= now));
        *all_versions = step.filter(|step| step.action == Action::RemoveAll);
        step
    }
}

#[cfg(test)]
mod tests {
    use cairn_sources::EntryKind;

    use super::{
        EXPIRING_RULES_MAX, Entry, Expiring, LaterRules, Lifecycle, LifecycleConfiguration, ObjectKey, Terms,
        UnixMillis,
    };

    const DAY: u64 = 86_400_000;

    #[test]
    fn a_current_version_ages_from_its_own_time_and_an_older_one_from_its_successors() {
        let xml = "<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter><Prefix>logs/</Prefix>\
                   </Filter><Expiration><Days>30</Days></Expiration><NoncurrentVersionExpiration><NoncurrentDays>10\
                   </NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>";
        let rules = Lifecycle::new(&LifecycleConfiguration::parse(xml.as_bytes()).unwrap());
        let rules = LaterRules { rules, terms: Terms::default() };
        let on = |day: u64| Entry { modified: Some(UnixMillis(day * DAY)), size: Some(day), ..Entry::default() };
        let marker = Entry { kind: EntryKind::DeleteMarker, ..on(2) };
        let found = |key: &str, entries: &[Entry]| {
            rules.among_entries(&ObjectKey::parse(key.to_owned()).unwrap(), entries, UnixMillis(100 * DAY)).to_string()
        };
        assert_eq!(found("logs/a", &[on(60)]), "rule 'old' expires 1 version (60 bytes)");
        assert_eq!(found("logs/a", &[on(95), on(50), on(7)]), "rule 'old' expires 1 version (7 bytes)");
        assert_eq!(found("logs/a", &[marker, on(1)]), "rule 'old' expires 1 version (1 bytes)");
        assert_eq!(found("logs/a", &[on(80)]) + &found("other", &[on(1)]), "");
    }

    #[test]
    fn many_rules_share_one_number() {
        let mut expiring = Expiring::default();
        (0..40).for_each(|number| expiring.count(&format!("{:02}", 19 - number % 20), 1));
        assert_eq!(expiring.rules.len(), EXPIRING_RULES_MAX);
        let text = expiring.to_string();
        assert!(text.starts_with("rule '00' expires 2 versions (2 bytes), "), "{text}");
        assert!(text.ends_with("other rules expire 32 versions (32 bytes)"), "{text}");
    }
}
