//! Remembers the facts about objects on which the request's decisions rest. `AuthorisedBucket::view` sends them with
//! every command, and the shard refuses the command if one has changed. So an operation cannot forget them.

use cairn_catalog::command::{AclChange, CheckedObject, TagsChange};
use cairn_catalog::rows::VersionRow;
use cairn_types::s3::VersionSelector;
use cairn_types::{ObjectKey, VersionId};

use super::{AuthorisedBucket, ObjectCheck};
use crate::access::right::{Right, RightTarget};
use crate::access::ruling::{TargetState, checked_object};

impl<C: ObjectCheck> AuthorisedBucket<C> {
    /// Remembers the attributes of an object that decide about `right`.
    pub(super) fn rely_on_state(&mut self, right: &Right, state: &TargetState) {
        if let RightTarget::Object(key, version_id) = &right.target {
            let target = VersionSelector::from(version_id.clone());
            let object = checked_object(&self.exchange, &self.bucket, right, state);
            self.rely_on([CheckedObject { key: key.clone(), target, ..object }]);
        }
    }

    /// Remembers the owner, the tags and the ACL of `version`, the latest version of `key`, because a new version will
    /// inherit them.
    pub(super) fn rely_on_latest(&mut self, key: &ObjectKey, version: &VersionRow) {
        self.rely_on([all_attributes(key, version)]);
    }

    /// Demands that `version` stays the latest version of `key`, with the same attributes, until the next retry.
    pub(crate) fn rely_on_exactly(&mut self, key: &ObjectKey, version: &VersionRow) {
        self.rely_on([CheckedObject { order: Some(version.order), ..all_attributes(key, version) }]);
    }

    /// Demands that a lookup finds `version` again, with the same attributes, until the next retry.
    pub(crate) fn rely_on_stored(&mut self, key: &ObjectKey, id: Option<VersionId>, version: Option<&VersionRow>) {
        let exactly =
            |version: &VersionRow| CheckedObject { order: Some(version.order), ..all_attributes(key, version) };
        let object = version.filter(|version| !version.is_marker()).map(exactly).unwrap_or_default();
        self.rely_on([CheckedObject { key: key.clone(), target: VersionSelector::from(id), ..object }]);
    }

    pub(super) fn rely_on(&mut self, objects: impl IntoIterator<Item = CheckedObject>) {
        for object in objects {
            if !self.checked.contains(&object) {
                self.checked.push(object);
            }
        }
    }
}

fn all_attributes(key: &ObjectKey, version: &VersionRow) -> CheckedObject {
    let meta = &version.meta;
    CheckedObject {
        key: key.clone(),
        target: VersionSelector::Latest,
        owner: Some(meta.owner.clone()),
        tags: Some(TagsChange { tags: meta.tags.clone(), ..TagsChange::default() }),
        acl: Some(AclChange { acl: meta.acl.clone(), ..AclChange::default() }),
        ..CheckedObject::default()
    }
}
