//! The actions that policies allow and deny.

mod matching;
mod names;
mod set;

pub(crate) use matching::{actions_matching, is_action_text};
pub use names::Action;
pub use set::ActionSet;

/// The kind of resource that an action works on. A statement about the action must name such a resource.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ActionScope {
    /// The caller's own account.
    Account,
    Bucket,
    /// An object, or the key of an object that does not exist yet. The bucket's owner controls access, because the
    /// owner pays for all objects and may delete, lock and restore any of them.
    Object,
    /// An object for which the object's owner controls access, not the bucket's owner. This applies to reading the
    /// object, and to reading or changing its ACL and tags.
    OwnedObject,
}
