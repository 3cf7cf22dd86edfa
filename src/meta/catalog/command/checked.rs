//! The facts about objects on which a gateway has based its permission for a command.

use cairn_types::record::record;
use cairn_types::s3::VersionSelector;
use cairn_types::{CanonicalId, ObjectKey, VersionOrder};

use super::object::{AclChange, TagsChange};
use crate::rows::VersionRow;

record! {
    /// An object as a gateway's access check saw it. From format 2 on, the shard refuses the command with
    /// `SourceChanged` if the object differs. Attributes that the check did not use are left out, so that a change of
    /// them causes no retry.
    pub struct CheckedObject {
        /// A key in the command's bucket.
        1 => pub key: ObjectKey,
        2 => pub target: VersionSelector,
        /// Absent if the version was missing or a delete marker.
        3 => pub owner: Option<CanonicalId>,
        4 => pub tags: Option<TagsChange>,
        5 => pub acl: Option<AclChange>,
        /// Set if no other version may take the place of this one, even with the same attributes.
        6 => pub order: Option<VersionOrder>,
    }
}

impl CheckedObject {
    /// Returns whether `version`, which `target` selects now, has the attributes that were checked.
    pub fn matches(&self, version: Option<&VersionRow>) -> bool {
        let Some(version) = version.filter(|version| !version.is_marker()) else { return self.owner.is_none() };
        self.owner.as_ref() == Some(&version.meta.owner)
            && self.tags.as_ref().is_none_or(|seen| seen.tags == version.meta.tags)
            && self.acl.as_ref().is_none_or(|seen| seen.acl == version.meta.acl)
            && self.order.is_none_or(|seen| seen == version.order)
    }
}
