//! Finds out whether the choice of a compartment takes a new bucket away from a `Deny`.

use crate::context::Keys;
use crate::document::{Effect, Statement};
use crate::{ConditionKey, Fact, Question};

/// The compartment that a new bucket would get by default, and the one that its creator asks for.
#[derive(Clone, Copy, Debug)]
pub struct CompartmentChoice<'a> {
    pub default: &'a str,
    pub chosen: &'a str,
}

impl CompartmentChoice<'_> {
    /// Returns whether the caller of `question` has a `Deny` that covers the default compartment and misses the chosen
    /// one. Only the conditions on the compartment count, because some later request may meet all the others.
    pub fn avoids_deny(self, question: &Question<'_>) -> bool {
        let is_compartment = |key: &ConditionKey| key.fact() == Fact::Compartment;
        let covers = |statement: &Statement, compartment| {
            let keys =
                Keys { principal: question.principal, compartment: Some(compartment), context: question.context };
            let mut conditions = statement.conditions.iter().filter(|condition| condition.tests(&is_compartment));
            conditions.all(|condition| condition.holds(&keys, Effect::Deny))
        };
        let of_ceilings = question.ceilings.iter().flat_map(|ceiling| &ceiling.policies);
        let policies = question.identity_policies.iter().chain(of_ceilings);
        policies.flat_map(|policy| policy.policy().statements()).any(|statement| {
            statement.effect == Effect::Deny
                && covers(statement, self.default)
                && (!covers(statement, self.chosen) || statement.resources.has_variable(&is_compartment))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::CompartmentChoice;
    use crate::{AccessedResource, Action, IdentityPolicy, NoContext, Principal, Question};

    fn avoids(effect: &str, condition: &str, chosen: &str) -> bool {
        let statement = format!(r#"{{"Effect":"{effect}","Action":"s3:Put*","Resource":"*","Condition":{condition}}}"#);
        let policy = IdentityPolicy::parse(format!(r#"{{"Statement":{statement}}}"#).as_bytes()).expect("a policy");
        CompartmentChoice { default: "/sandbox", chosen }.avoids_deny(&Question {
            principal: &Principal::Anonymous,
            identity_policies: &[Arc::new(policy)],
            ceilings: &[],
            action: Action::CreateBucket,
            resource: AccessedResource::OwnAccount,
            context: &NoContext,
        })
    }

    #[test]
    fn only_a_deny_that_the_new_bucket_would_leave_counts() {
        let public_in_sandbox = r#"{"StringLike":{"cairn:Compartment":"/sandbox*","s3:x-amz-acl":"public-read"}}"#;
        assert!(avoids("Deny", public_in_sandbox, "/"));
        assert!(!avoids("Deny", public_in_sandbox, "/sandbox/eu"));
        assert!(!avoids("Allow", public_in_sandbox, "/"));
        assert!(!avoids("Deny", r#"{"StringEquals":{"cairn:Compartment":"/finance"}}"#, "/"));
        assert!(!avoids("Deny", r#"{"Bool":{"aws:SecureTransport":"false"}}"#, "/"));
    }
}
