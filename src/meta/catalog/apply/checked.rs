//! Refuses a command whose permission rests on an object that has changed.
//!
//! # Invariants
//! E5: a policy that tests an object's tags, owner or ACL holds for the state in which the command finds the object.

use cairn_types::s3::VersionSelector;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::key_edit::{find_by_id, find_head};
use crate::command::{CheckedObject, CommandBody, KeyScope};
use crate::format::GUARDS_FORMAT;
use crate::keys::version_key;
use crate::reply::Refusal;
use crate::rows::VersionRow;
use crate::state::ReadError;

/// Compares the objects that the gateway has checked with their present rows.
pub(super) fn verify(draft: &Draft<'_>, body: &CommandBody) -> Result<(), Halt> {
    let Some((scope, objects)) = body.checked_objects() else { return Ok(()) };
    if objects.is_empty() || !draft.has_reached(GUARDS_FORMAT)? {
        return Ok(());
    }
    // The handler refuses a command that names a key of another shard, with a more exact reason.
    for object in objects.iter().filter(|object| draft.shard.range.contains(scope.bucket, object.key.as_bytes())) {
        if !object.matches(present_version(draft, scope, object)?.as_ref()) {
            return refuse(Refusal::SourceChanged);
        }
    }
    Ok(())
}

fn present_version(
    draft: &Draft<'_>,
    scope: &KeyScope,
    object: &CheckedObject,
) -> Result<Option<VersionRow>, ReadError> {
    let head = || find_head(draft.state, scope.bucket, &object.key);
    let order = match &object.target {
        VersionSelector::Latest => head()?.map(|head| head.latest),
        VersionSelector::Null => head()?.and_then(|head| head.null),
        VersionSelector::Ordered(id) => {
            return find_by_id(draft.state, &KeyScope { key: object.key.clone(), ..scope.clone() }, *id);
        }
    };
    order.map(|order| draft.required(&version_key(scope.bucket, &object.key, order))).transpose()
}
