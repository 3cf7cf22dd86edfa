//! The stored rules of a bucket. A change is judged by the rules that stood when it was made, so an ended rule stays in
//! the document until its events are delivered. The layout is in `docs/internals/formats/notifications.md`.

use std::collections::BTreeSet;

use cairn_types::ConfigVersion;
use cairn_types::record::record;

use super::NotificationRule;

/// Name of the bucket document that holds [`NotificationRules`].
pub const DOCUMENT: &str = "notification";

record! {
    /// A rule with the configuration versions in which it applies.
    #[derive(Eq)]
    pub struct DatedRule {
        1 => pub rule: NotificationRule,
        /// The names of the rule's readers: a target's name, or `NS:` and a URL for each webhook.
        2 => pub targets: Vec<String>,
        3 => pub since: ConfigVersion,
        /// The first version without the rule.
        4 => pub until: Option<ConfigVersion>,
    }
}

impl DatedRule {
    pub fn applies_under(&self, version: ConfigVersion) -> bool {
        self.since <= version && self.until.is_none_or(|until| version < until)
    }

    pub fn sends_to(&self, target: &str) -> bool {
        self.targets.iter().any(|own| own == target)
    }

    pub fn says_the_same_as(&self, other: &Self) -> bool {
        self.rule == other.rule && self.targets == other.targets
    }
}

record! {
    #[derive(Eq)]
    pub struct NotificationRules {
        1 => pub rules: Vec<DatedRule>,
    }
}

impl NotificationRules {
    /// Returns the rules that have not ended.
    pub fn present(&self) -> impl Iterator<Item = &DatedRule> {
        self.rules.iter().filter(|rule| rule.until.is_none())
    }

    pub fn present_targets(&self) -> BTreeSet<&str> {
        self.present().flat_map(|rule| &rule.targets).map(String::as_str).collect()
    }

    /// Makes `new` the rules from the configuration version `since` on.
    pub fn replace(&mut self, mut new: Vec<DatedRule>, since: ConfigVersion) {
        for rule in &mut new {
            let same = self.rules.iter().position(|old| old.until.is_none() && old.says_the_same_as(rule));
            rule.since = same.map_or(since, |index| self.rules.remove(index).since);
        }
        for ended in &mut self.rules {
            ended.until.get_or_insert(since);
        }
        self.rules.append(&mut new);
    }
}
