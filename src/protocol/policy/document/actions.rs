//! Parses `Action` and `NotAction`.

use super::PolicyError;
use super::elements::{Negatable, Scalars, texts};
use super::policy::Attached;
use super::resources::Resources;
use super::statement::Effect;
use crate::action::{Action, ActionScope, ActionSet, actions_matching, is_action_text};

pub(super) const REPLICATING: [Action; 3] = [Action::ReplicateObject, Action::ReplicateDelete, Action::ReplicateTags];

pub(super) struct Actions {
    pub(super) covered: ActionSet,
    /// The replication actions that the statement names explicitly. A value counts only if it matches nothing but
    /// replication actions: `s3:Replicate*` counts, and `s3:*` does not.
    pub(super) replicating: ActionSet,
}

/// Returns the actions that a statement covers.
///
/// # Errors
/// Fails if a value does not have the form of an action. A bucket policy is also refused if an action is unknown or
/// applies to none of the statement's resources, because such a statement covers less than its author believes.
/// A user's policy is allowed to name actions of other services.
pub(super) fn parse(
    element: Negatable,
    effect: Effect,
    attached: Attached<'_>,
    resources: &Resources,
) -> Result<Actions, PolicyError> {
    let Negatable { name, json, is_negated } = element;
    let (mut actions, mut replicating) = (ActionSet::default(), ActionSet::default());
    for text in texts(name, json, Scalars::TextOnly)? {
        let named = actions_matching(&text);
        let is_known = match attached {
            Attached::ToIdentity => true,
            Attached::ToRole => text == "*" || text.to_ascii_lowercase().starts_with("sts:") && !named.is_empty(),
            Attached::ToBucket(_) => {
                named.iter().any(|action| !matches!(action.scope(), ActionScope::KmsKey | ActionScope::Identity))
            }
        };
        if !is_action_text(&text) || !is_known {
            return Err(PolicyError::Action { text });
        }
        let is_for_bucket = matches!(attached, Attached::ToBucket(_)) && !is_negated;
        if is_for_bucket && !named.iter().any(|action| may_be_done_to(action, resources)) {
            return Err(PolicyError::ActionWithoutResource { text });
        }
        if !is_negated && named.iter().all(|action| REPLICATING.contains(&action)) {
            replicating = replicating.union(named);
        }
        // A watcher sees metadata and senders. The author of `s3:List*` means to grant only listings.
        let means_listings = effect == Effect::Allow && !is_negated && text.eq_ignore_ascii_case("s3:List*");
        let is_meant = |action: &Action| !means_listings || *action != Action::ListenBucketNotification;
        actions = actions.union(named.iter().filter(is_meant).collect());
    }
    Ok(Actions { covered: if is_negated { actions.complement() } else { actions }, replicating })
}

/// Returns whether the statement names a resource of the kind that `action` works on.
fn may_be_done_to(action: Action, resources: &Resources) -> bool {
    match action.scope() {
        ActionScope::Account | ActionScope::KmsKey | ActionScope::Identity => false,
        ActionScope::Bucket => resources.may_name_bucket,
        ActionScope::Object | ActionScope::OwnedObject => resources.may_name_objects,
    }
}
