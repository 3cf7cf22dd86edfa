//! The conditions of policy statements, such as `"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}`. A condition has an
//! operator, a *condition key* that names a property of the request, and the values to compare with.

mod comparison;
mod decimal;
mod instant;
mod network;
mod operator;

use crate::condition_key::ConditionKey;
use crate::context::{Keys, Value, Values};
use crate::document::{Effect, PolicyError};

pub(crate) use comparison::Comparison;
pub(crate) use instant::Instant;
pub(crate) use operator::Operator;
use operator::{Quantifier, Subject};

/// A test of one condition key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Condition {
    pub(crate) key: ConditionKey,
    pub(crate) test: Test,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Test {
    /// The operator `Null`, with the policy's values. `true` requires that the condition key is absent, `false` that it
    /// is present. If both values are listed, the condition always holds.
    Null(Vec<bool>),
    /// Any other operator. The request's values for the condition key are compared with the policy's values.
    Compare { operator: Operator, comparison: Comparison },
}

impl Condition {
    /// Compiles a condition. `has_variables` tells whether the policy's version supports variables.
    ///
    /// # Errors
    /// Fails if the operator cannot compare one of the values, or if a variable is malformed.
    pub(crate) fn new(
        operator: Operator,
        key: ConditionKey,
        values: &[String],
        has_variables: bool,
    ) -> Result<Self, PolicyError> {
        let comparison = Comparison::new(&operator, values, has_variables)?;
        let test = match (operator.subject, comparison) {
            (Subject::Null, Comparison::Bools(wanted)) => Test::Null(wanted),
            (_, comparison) => Test::Compare { operator, comparison },
        };
        Ok(Self { key, test })
    }

    /// Returns whether a request meets the condition, which belongs to a statement with this `effect`.
    pub(crate) fn holds(&self, keys: &Keys<'_>, effect: Effect) -> bool {
        let found = keys.values(&self.key);
        if found == Values::UNKNOWN {
            return effect == Effect::Deny;
        }
        let values = found.as_slice();
        let (operator, comparison) = match &self.test {
            Test::Null(wanted) => return wanted.contains(&values.is_empty()),
            Test::Compare { operator, comparison } => (operator, comparison),
        };
        if values.is_empty() {
            return self.holds_without_value(operator, comparison, keys, effect);
        }
        // An added tag `Team` beside `team` must neither lift a `Deny` nor earn an `Allow`.
        if comparison.has_variable(&|key| keys.is_ambiguous(key)) {
            return effect == Effect::Deny;
        }
        let has_any_case = keys.is_directory_name(&self.key);
        let fits = |value: &Value<'_>| {
            let is_listed = comparison.matches(value, keys)
                || has_any_case && comparison.matches(&value.text().to_lowercase().into(), keys);
            is_listed != operator.is_negated
        };
        if matches!(found, Values::Ambiguous(_)) {
            return if effect == Effect::Deny { values.iter().any(fits) } else { values.iter().all(fits) };
        }
        // The request can have several values. Without a prefix such as `ForAllValues:`, `StringEquals` needs one value
        // that matches, while `StringNotEquals` needs all values to differ.
        match (operator.quantifier, operator.is_negated) {
            (Quantifier::ForAll, _) | (Quantifier::None, true) => values.iter().all(fits),
            (Quantifier::ForAny, _) | (Quantifier::None, false) => values.iter().any(fits),
        }
    }

    /// On MinIO, a request without `Referer` has the empty text. A policy that lists this text was written for that
    /// rule. For any other policy the stricter reading counts, so that neither server's protection is lost.
    fn holds_without_value(&self, operator: &Operator, listed: &Comparison, keys: &Keys<'_>, effect: Effect) -> bool {
        let on_aws = operator.holds_without_key();
        let Comparison::Patterns(_, patterns) = listed else { return on_aws };
        if operator.holds_if_absent || !keys.is_empty_on_minio(&self.key) {
            return on_aws;
        }
        let on_minio = listed.matches(&"".into(), keys) != operator.is_negated;
        match effect {
            _ if patterns.iter().any(|pattern| pattern.as_fixed() == Some("")) => on_minio,
            Effect::Allow => on_aws && on_minio,
            Effect::Deny => on_aws || on_minio,
        }
    }

    /// Returns whether the condition can be evaluated only after reading the object, for example for its tags.
    pub(crate) fn needs_object(&self) -> bool {
        self.tests(&ConditionKey::needs_object)
    }

    /// Returns whether `is_meant` holds for the condition's key, or for a variable in its values.
    pub(crate) fn tests(&self, is_meant: &dyn Fn(&ConditionKey) -> bool) -> bool {
        is_meant(&self.key)
            || match &self.test {
                Test::Null(_) => false,
                Test::Compare { comparison, .. } => comparison.has_variable(is_meant),
            }
    }
}
