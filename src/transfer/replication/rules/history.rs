//! Computes the time at which each rule began to apply. Time is counted in versions of the bucket's configuration.
//!
//! A rule applies to the object versions that are written after it was set. If that were all, editing a rule could drop
//! versions that are not delivered yet. For example, a rule for the prefix `a/` is widened to all keys, while some
//! versions under `a/` still wait in the feed. These versions are older than the new rule, so it would skip them. So a
//! new rule inherits a filter from each rule that it replaces. The inherited filter selects the versions that both
//! rules select.
//!
//! A removal by id cannot be undone. So if a removal was not replicated under the old rules, it is not replicated after
//! an edit of the rules either.

use std::collections::BTreeSet;

use cairn_catalog::rows::{BucketAddress, RuleFilter};
use cairn_types::{ConfigVersion, UnixMillis};

use super::{Rule, Rules};
use crate::limits::INHERITED_FILTERS_MAX;

impl Rules {
    /// Computes the filters of these rules. The rules replace the rules `earlier`. The argument `since` is the first
    /// configuration version that has the new rules. Returns the destinations that need a backfill.
    pub(super) fn succeed(&mut self, earlier: &Self, since: ConfigVersion) -> BTreeSet<BucketAddress> {
        for rule in &mut self.rules {
            rule.filters = rule.s3.is_enabled().then(|| rule.own_filter(since)).into_iter().collect();
        }
        let (kept, replaced): (Vec<&Rule>, Vec<&Rule>) =
            earlier.by_priority().into_iter().partition(|old| self.rules.iter().any(|new| new.selects_like(old)));
        let mut backfills = BTreeSet::new();
        for rule in &mut self.rules {
            if let Some(same) = kept.iter().find(|old| rule.selects_like(old)) {
                rule.continue_from(same);
            } else if rule.inherit(&replaced) == Backfill::Needed {
                backfills.insert(rule.destination.clone());
            }
        }
        let dates: Vec<_> = self.rules.iter().map(|rule| self.removals_since(rule, earlier).unwrap_or(since)).collect();
        for (rule, date) in self.rules.iter_mut().zip(dates) {
            rule.filters.iter_mut().filter(|filter| filter.removals).for_each(|filter| filter.removals_since = date);
        }
        backfills
    }

    /// Records when each destination got its first enabled rule. A destination that had one in `earlier` keeps its
    /// time.
    pub(super) fn date_routes(&mut self, earlier: &Self, now: UnixMillis) {
        let routes = earlier.routes();
        for rule in &mut self.rules {
            let kept = routes.iter().find(|route| route.destination == rule.destination).and_then(|route| route.added);
            rule.route_added = rule.s3.is_enabled().then_some(kept.unwrap_or(now));
        }
    }

    /// Checks whether the `earlier` rules already replicated all removals that `rule` selects. If so, returns the
    /// configuration version at which they began to do that. Returns `None` if `rule` might select a removal that those
    /// rules did not replicate.
    fn removals_since(&self, rule: &Rule, earlier: &Self) -> Option<ConfigVersion> {
        let own = rule.filters.first()?;
        // `keeping` holds the filters that outrank `rule` and do not replicate removals.
        let above = self.filters_to(&rule.destination).take_while(|filter| !std::ptr::eq(*filter, own));
        let keeping: Vec<_> = above.filter(|filter| !filter.removals).collect();
        for old in earlier.filters_to(&rule.destination) {
            if old.removals && has_same_conditions(old, own) {
                return Some(old.removals_since);
            }
            // Two rules can select the same removal even if their tags differ: the version may match one rule by its
            // last tags, and the other by its first tags. So compare only the prefixes.
            let shares_keys = common_prefixes(&old.prefixes, &own.prefixes).is_some();
            if !old.removals && shares_keys && !keeping.iter().any(|new| has_same_conditions(old, new)) {
                return None;
            }
        }
        None
    }

    /// Returns the own filter of each enabled rule for a destination, highest priority first.
    fn filters_to(&self, destination: &BucketAddress) -> impl Iterator<Item = &RuleFilter> {
        let rules = self.by_priority().into_iter().filter(move |rule| rule.destination == *destination);
        rules.filter_map(|rule| rule.filters.first())
    }
}

#[derive(PartialEq, Eq)]
enum Backfill {
    Needed,
    NotNeeded,
}

impl Rule {
    pub fn own_filter(&self, since: ConfigVersion) -> RuleFilter {
        let conditions = self.s3.scope.conditions();
        let prefixes = match conditions.prefix {
            prefix if self.options.prefixes.is_empty() && !prefix.is_empty() => vec![prefix.to_owned()],
            _ => self.options.prefixes.clone(),
        };
        RuleFilter {
            prefixes,
            tags: conditions.tags.to_vec(),
            excluded_prefixes: conditions.excluded_prefixes.to_vec(),
            excluded_tags: conditions.excluded_tags.to_vec(),
            since,
            existing: self.s3.selects_existing(),
            markers: self.selects_markers(),
            kms_objects: self.s3.selects_kms_objects() || self.options.kms_objects,
            replica_modifications: self.s3.selects_replica_modifications(),
            removals: self.options.removals && (self.selects_markers() || !self.is_to_remote()),
            writes_back: self.options.write_back.as_ref().map(|back| back.migration),
            adopted: self.options.adopted.clone(),
            ..RuleFilter::default()
        }
    }

    /// Returns whether both rules are enabled and send the same versions to the same bucket. Ignores when each rule was
    /// set.
    fn selects_like(&self, other: &Self) -> bool {
        let (Some(own), Some(others)) = (self.filters.first(), other.filters.first()) else { return false };
        self.destination == other.destination && is_alike(own, others)
    }

    fn continue_from(&mut self, same: &Self) {
        self.filters[0].since = same.filters[0].since;
        self.filters.extend_from_slice(&same.filters[1..]);
    }

    /// Inherits filters from the `replaced` rules: one for each of their filters that overlaps this rule.
    fn inherit(&mut self, replaced: &[&Self]) -> Backfill {
        let Some(own) = self.filters.first().cloned() else { return Backfill::NotNeeded };
        if own.existing {
            return Backfill::Needed;
        }
        let replaced = replaced.iter().filter(|old| old.destination == self.destination);
        for inherited in replaced.flat_map(|old| &old.filters).filter_map(|old| overlap(old, &own)) {
            match self.filters.last_mut().filter(|last| is_alike(last, &inherited)) {
                Some(last) => last.since = last.since.min(inherited.since),
                None => self.filters.push(inherited),
            }
        }
        if self.filters.len() <= 1 + INHERITED_FILTERS_MAX {
            return Backfill::NotNeeded;
        }
        // There are too many filters to keep. Instead, date the rule back to the configuration version of the oldest
        // filter. The rule then selects more versions than necessary, but misses none.
        let since = self.filters.iter().map(|filter| filter.since).fold(own.since, ConfigVersion::min);
        let existing = self.filters.iter().any(|filter| filter.existing);
        let adopted = self.filters.iter().fold(Vec::new(), |all, filter| union(&all, &filter.adopted));
        self.filters = vec![own.clone(), RuleFilter { since, existing, adopted, ..own }];
        Backfill::Needed
    }
}

/// Returns whether two filters would select the same versions if they were equally old.
fn is_alike(one: &RuleFilter, other: &RuleFilter) -> bool {
    has_same_conditions(one, other)
        && (one.existing, one.markers, one.kms_objects) == (other.existing, other.markers, other.kms_objects)
        && one.adopted == other.adopted
}

fn has_same_conditions(one: &RuleFilter, other: &RuleFilter) -> bool {
    one.prefixes == other.prefixes
        && one.tags == other.tags
        && one.excluded_prefixes == other.excluded_prefixes
        && one.excluded_tags == other.excluded_tags
}

/// Returns the filter for the versions that meet two conditions: `old` selects them, and their key and tags match
/// `new`. Returns `None` if the prefixes or tags of the two filters exclude each other.
fn overlap(old: &RuleFilter, new: &RuleFilter) -> Option<RuleFilter> {
    let contradicts = |(key, value): &(String, String)| new.tags.iter().any(|tag| tag.0 == *key && tag.1 != *value);
    if old.tags.iter().any(contradicts) {
        return None;
    }
    Some(RuleFilter {
        prefixes: common_prefixes(&old.prefixes, &new.prefixes)?,
        tags: union(&new.tags, &old.tags),
        excluded_prefixes: union(&new.excluded_prefixes, &old.excluded_prefixes),
        excluded_tags: union(&new.excluded_tags, &old.excluded_tags),
        since: old.since,
        existing: old.existing,
        adopted: old.adopted.clone(),
        markers: old.markers && new.markers,
        kms_objects: old.kms_objects && new.kms_objects,
        ..new.clone()
    })
}

/// Returns a list of prefixes that a key matches exactly if it matches both given lists; `None` if there is no such
/// key. An empty list matches every key.
pub(crate) fn common_prefixes(one: &[String], other: &[String]) -> Option<Vec<String>> {
    if one.is_empty() || other.is_empty() {
        return Some(union(one, other));
    }
    let within = |inner: &[String], outer: &[String]| -> Vec<String> {
        inner.iter().filter(|long| outer.iter().any(|short| long.starts_with(short.as_str()))).cloned().collect()
    };
    Some(union(&within(one, other), &within(other, one))).filter(|common| !common.is_empty())
}

fn union<T: Clone + PartialEq>(one: &[T], other: &[T]) -> Vec<T> {
    one.iter().chain(other.iter().filter(|item| !one.contains(item))).cloned().collect()
}
