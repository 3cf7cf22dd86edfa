//! Checks that the elements of a replication configuration fit together. S3 has two schemas for its rules: a rule of
//! the first, older schema has a `Prefix`, and a rule of the second has a `Filter`.

use std::borrow::Cow;
use std::collections::BTreeSet;

use cairn_types::KEY_BYTES_MAX;

use super::{Conditions, ReplicationConfiguration, ReplicationRule, Switch, TimedSwitch};
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::{KEY_ID_BYTES_MAX, REPLICATION_DESTINATIONS_MAX, RULE_ID_CHARS_MAX};
use crate::tagging::{TagHolder, TagSet};
use crate::xml::missing;

impl ReplicationConfiguration {
    /// Checks the requirements that Rust's types cannot enforce, for example that each rule has a different id.
    ///
    /// # Errors
    ///
    /// `MalformedXML` if there is no rule. `InvalidArgument` for an id that is repeated, and for a text that is too
    /// long. `InvalidTag` for a tag that is not valid on an object. `InvalidRequest` for elements that contradict each
    /// other.
    pub fn check(&self) -> Result<(), S3Error> {
        let first = self.rules.first().ok_or_else(|| missing("Rule"))?;
        let (mut ids, mut priorities, mut destinations) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for rule in &self.rules {
            check_rule(rule)?;
            if !ids.insert(&rule.id) {
                return Err(S3Error::invalid_argument("ID", rule.id.as_str(), "Rule Id must be unique"));
            }
            if rule.scope.is_first_schema() != first.scope.is_first_schema() {
                return refuse("Either all rules or no rule must have a Filter.");
            }
            if let Some(priority) = rule.priority.filter(|priority| !priorities.insert(*priority)) {
                return refuse(format!("Found duplicate priority {priority}."));
            }
            destinations.insert(&rule.destination.bucket);
        }
        let destinations_max = if first.scope.is_first_schema() { 1 } else { REPLICATION_DESTINATIONS_MAX };
        if destinations.len() > destinations_max {
            return refuse(format!("Number of distinct destination bucket ARNs cannot exceed {destinations_max}."));
        }
        if first.scope.is_first_schema() { self.check_prefixes_apart() } else { Ok(()) }
    }

    /// Checks that at most one rule applies to each key. The first schema needs this check, because it has no
    /// priorities to choose between two rules.
    fn check_prefixes_apart(&self) -> Result<(), S3Error> {
        let mut prefixes: Vec<&str> = self.rules.iter().map(|rule| rule.scope.conditions().prefix).collect();
        // After sorting, it is enough to compare neighbours: in `a`, `ab`, `ac`, the first pair shows an overlap.
        prefixes.sort_unstable();
        match prefixes.iter().zip(prefixes.iter().skip(1)).find(|(short, long)| long.starts_with(**short)) {
            Some((short, long)) => refuse(format!("Found overlapping prefixes '{short}' and '{long}'.")),
            None => Ok(()),
        }
    }
}

fn check_rule(rule: &ReplicationRule) -> Result<(), S3Error> {
    if rule.id.chars().count() > RULE_ID_CHARS_MAX {
        let message = "ID length should not exceed allowed limit of 255";
        return Err(S3Error::invalid_argument("ID", rule.id.as_str(), message));
    }
    check_schema(rule)?;
    let conditions = rule.scope.conditions();
    check_conditions(conditions)?;
    // A rule that filters by tags must not replicate delete markers. A marker has no tags, so the filter cannot decide
    // whether the rule applies to it.
    if rule.selects_markers() && !(conditions.tags.is_empty() && conditions.excluded_tags.is_empty()) {
        return refuse("Delete marker replication is not supported if any Tag filter is specified.");
    }
    check_destination(rule)
}

/// Checks the elements that depend on the schema. A rule with a `Filter` must have `Priority` and
/// `DeleteMarkerReplication`. A rule without a `Filter` must have none of the newer elements.
fn check_schema(rule: &ReplicationRule) -> Result<(), S3Error> {
    let needed = [("Priority", rule.priority.is_some()), ("DeleteMarkerReplication", rule.delete_markers.is_some())];
    if !rule.scope.is_first_schema() {
        return match needed.into_iter().find(|(_, is_present)| !is_present) {
            Some((element, _)) => refuse(format!("{element} must be specified for a rule with a Filter.")),
            None => Ok(()),
        };
    }
    let has_modifications = rule.source_selection.is_some_and(|selection| selection.replica_modifications.is_some());
    let optional =
        [("ReplicaModifications", has_modifications), ("ReplicationTime", rule.destination.replication_time.is_some())];
    match needed.into_iter().chain(optional).find(|(_, is_present)| *is_present) {
        Some((element, _)) => refuse(format!("{element} can only be used in a rule with a Filter.")),
        None => Ok(()),
    }
}

fn check_conditions(conditions: Conditions<'_>) -> Result<(), S3Error> {
    let mut prefixes = conditions.excluded_prefixes.iter().map(String::as_str).chain([conditions.prefix]);
    if let Some(prefix) = prefixes.find(|prefix| prefix.len() > KEY_BYTES_MAX) {
        return Err(S3Error::invalid_argument("Prefix", prefix, "The prefix is longer than any object key"));
    }
    let keys: BTreeSet<&String> = conditions.tags.iter().map(|(key, _)| key).collect();
    if keys.len() < conditions.tags.len() {
        return refuse("Duplicate Tag Keys are not allowed.");
    }
    for tag in conditions.tags.iter().chain(conditions.excluded_tags) {
        TagSet::new(TagHolder::Object, vec![tag.clone()])?;
    }
    Ok(())
}

fn check_destination(rule: &ReplicationRule) -> Result<(), S3Error> {
    let destination = &rule.destination;
    let is_on = |switch: Option<TimedSwitch>| switch.is_some_and(|switch| switch.status == Switch::Enabled);
    if is_on(destination.replication_time) && !is_on(destination.metrics) {
        return refuse("Replication destination must contain both ReplicationTime and Metrics or neither.");
    }
    if destination.translates_owner && destination.account.as_deref().is_none_or(str::is_empty) {
        return refuse("Account must be specified when the Owner in AccessControlTranslation has a value.");
    }
    let mentions_kms_objects = rule.source_selection.is_some_and(|selection| selection.kms_objects.is_some());
    match &destination.kms_key {
        None if rule.selects_kms_objects() => {
            refuse("ReplicaKmsKeyID must be specified if SseKmsEncryptedObjects is enabled.")
        }
        Some(_) if !mentions_kms_objects => {
            refuse("SseKmsEncryptedObjects must be specified if EncryptionConfiguration is present.")
        }
        Some(key) if key.is_empty() || key.len() > KEY_ID_BYTES_MAX => {
            Err(S3Error::invalid_argument("ReplicaKmsKeyID", key.as_str(), "Invalid ReplicaKmsKeyID"))
        }
        Some(_) | None => Ok(()),
    }
}

fn refuse(message: impl Into<Cow<'static, str>>) -> Result<(), S3Error> {
    Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
}
