//! Checks that the elements of a lifecycle configuration fit together.

use std::collections::BTreeSet;
use std::mem::discriminant;

use cairn_types::KEY_BYTES_MAX;

use super::{Conditions, Expiration, LifecycleConfiguration, LifecycleRule, Scope, Transition, When, coldness};
use crate::error::{S3Error, S3ErrorCode};
use crate::limits::RULE_ID_CHARS_MAX;
use crate::tagging::{TagHolder, TagSet};
use crate::xml::{malformed, missing};

impl LifecycleConfiguration {
    /// Refuses a rule that removes objects and has neither `Filter` nor `Prefix`: a forgotten line would empty the
    /// bucket. Stored rules of that form select everything, so a client may send such a rule of `replaced` back.
    pub(crate) fn require_scopes(&self, replaced: Option<&Self>) -> Result<(), S3Error> {
        let is_refused = |rule: &&LifecycleRule| {
            rule.scope == Scope::Prefix(None)
                && (rule.expiration.is_some() || rule.noncurrent_expiration.is_some())
                && replaced.is_none_or(|old| !old.rules.contains(rule))
        };
        let Some(rule) = self.rules.iter().find(is_refused) else { return Ok(()) };
        let demand = "with an expiration must have a Filter or a Prefix; an empty Filter selects the whole bucket";
        Err(malformed("Rule", &format!("{demand} (rule {:?})", rule.id)))
    }

    pub(crate) fn check(&self) -> Result<(), S3Error> {
        if self.rules.is_empty() {
            return Err(missing("Rule"));
        }
        let mut ids = BTreeSet::new();
        for rule in &self.rules {
            let id = rule.id.as_str();
            if id.chars().count() > RULE_ID_CHARS_MAX {
                return Err(S3Error::invalid_argument("ID", id, "ID length should not exceed allowed limit of 255"));
            }
            if !ids.insert(id) {
                let message = "Rule ID must be unique. Found same ID for more than one rule";
                return Err(S3Error::invalid_argument("ID", id, message));
            }
            check_rule(rule).map_err(|mut error| {
                error.message = format!("{} (rule {id:?})", error.message).into();
                error
            })?;
        }
        Ok(())
    }
}

fn check_rule(rule: &LifecycleRule) -> Result<(), S3Error> {
    let removes = rule.expiration.is_some() || rule.noncurrent_expiration.is_some() || rule.abort.is_some();
    if !removes && rule.transitions.is_empty() && rule.noncurrent_transitions.is_empty() {
        return Err(malformed("Rule", "must have at least one action"));
    }
    let Some(conditions) = rule.scope.conditions() else {
        return refuse("No key can have both prefixes of the Filter");
    };
    check_conditions(&conditions)?;
    let excludes_tags = conditions.excluded.iter().any(|not| not.tag.is_some());
    if rule.abort.is_some() && (conditions.has_size() || excludes_tags || !conditions.tags.is_empty()) {
        return refuse("AbortIncompleteMultipartUpload cannot be specified with Tags or Object Size");
    }
    let expiration = match rule.expiration {
        Some(Expiration::LoneMarkers(true)) if !conditions.tags.is_empty() => {
            return refuse("ExpiredObjectDeleteMarker cannot be specified with Tags");
        }
        Some(Expiration::At(when)) => Some(when),
        Some(Expiration::LoneMarkers(_)) | None => None,
    };
    check_order(rule.transitions.clone(), expiration)?;
    let noncurrent = rule.noncurrent_transitions.iter();
    let noncurrent = noncurrent.map(|step| Transition { when: When::Days(step.age.days), class: step.class });
    check_order(noncurrent.collect(), rule.noncurrent_expiration.map(|age| When::Days(age.days)))
}

fn check_conditions(conditions: &Conditions) -> Result<(), S3Error> {
    for not in &conditions.excluded {
        let (prefix, tags) = (Some(not.prefix.clone()), not.tag.iter().cloned().collect());
        check_conditions(&Conditions { prefix, tags, ..Conditions::default() })?;
    }
    let prefix = conditions.prefix();
    if prefix.len() > KEY_BYTES_MAX {
        return Err(S3Error::invalid_argument("Prefix", prefix, "The prefix is longer than any object key"));
    }
    // The stored document cannot hold this character, so the rule would come to name other keys.
    if prefix.contains('\0') {
        return Err(malformed("Prefix", "must not contain NUL"));
    }
    if conditions.larger_than.zip(conditions.smaller_than).is_some_and(|(lower, upper)| lower >= upper) {
        return refuse("ObjectSizeLessThan must be greater than ObjectSizeGreaterThan");
    }
    let keys: BTreeSet<&String> = conditions.tags.iter().map(|(key, _)| key).collect();
    if keys.len() < conditions.tags.len() {
        return refuse("Duplicate Tag Keys are not allowed");
    }
    TagSet::new(TagHolder::Object, conditions.tags.clone()).map(drop)
}

/// Checks that each colder class comes on a later day, and the expiration last.
fn check_order(mut transitions: Vec<Transition>, expiration: Option<When>) -> Result<(), S3Error> {
    let times = || transitions.iter().map(|transition| transition.when).chain(expiration);
    if times().zip(times().skip(1)).any(|(one, next)| discriminant(&one) != discriminant(&next)) {
        return refuse("Found mixed 'Date' and 'Days' based Expiration and Transition actions");
    }
    transitions.sort_by_key(|transition| coldness(transition.class));
    for (warm, cold) in transitions.iter().zip(transitions.iter().skip(1)) {
        let (warm_name, name) = (warm.class.as_str(), cold.class.as_str());
        if warm.class == cold.class {
            return Err(S3Error::invalid_argument("StorageClass", name, format!("Two transitions go to {name}")));
        }
        if !cold.when.follows(warm.when) {
            let message = format!("The transition to {name} must come later than the transition to {warm_name}");
            return Err(S3Error::invalid_argument("StorageClass", name, message));
        }
    }
    match transitions.last().zip(expiration) {
        Some((last, expiration)) if !expiration.follows(last.when) => {
            let name = last.class.as_str();
            let message = format!("The expiration must come later than the transition to {name}");
            Err(S3Error::invalid_argument("StorageClass", name, message))
        }
        Some(_) | None => Ok(()),
    }
}

fn refuse(message: &'static str) -> Result<(), S3Error> {
    Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message))
}

#[cfg(test)]
mod tests {
    use super::LifecycleConfiguration;

    fn unscoped(days: u32) -> LifecycleConfiguration {
        let rule = format!("<Rule><Status>Enabled</Status><Expiration><Days>{days}</Days></Expiration></Rule>");
        let document = format!("<LifecycleConfiguration>{rule}</LifecycleConfiguration>");
        LifecycleConfiguration::from_stored(document.as_bytes()).expect("a stored rule needs no filter")
    }

    #[test]
    fn an_expiration_without_a_filter_may_only_be_sent_back_unchanged() {
        let stored = unscoped(7);
        assert!(stored.require_scopes(None).is_err());
        assert!(stored.require_scopes(Some(&stored)).is_ok());
        assert!(unscoped(1).require_scopes(Some(&stored)).is_err());
    }
}
