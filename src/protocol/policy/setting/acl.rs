//! Finds the effects that a new ACL adds to the old one.

use std::collections::BTreeSet;

use cairn_types::CanonicalId;
use cairn_types::planted::Bug;
use cairn_types::s3::{Grant, Grantee, Group, Permission};

use super::Setting;
use crate::{Acl, BucketAccess};

impl Setting {
    /// Returns the effects of replacing the ACL of an object of `owner`. An object without an ACL follows its bucket.
    /// The bucket's owner counts as no reader, because that account can take over every object.
    pub fn of_object_acl(bucket: &BucketAccess, owner: &CanonicalId, change: AclEdit<'_>) -> BTreeSet<Self> {
        let inherited = [Permission::Read, Permission::Write].into_iter().filter(|it| bucket.opens_objects(*it));
        let inherited: Vec<Grant> = inherited.map(|it| Grant::to_group(Group::OssUsers, it)).collect();
        let new = change.new.map_or(&inherited, |acl| &acl.grants);
        let old = change.old.map_or(&inherited, |acl| &acl.grants);
        // A grant in the object's own ACL outlasts the bucket's ACL, so it adds something even in a public bucket.
        let added = new.iter().filter(|grant| !old.contains(grant) || change.old.is_none() && change.new.is_some());
        let effects = added.filter_map(|grant| match (&grant.grantee, grant.permission) {
            (Grantee::Account(account), _) if account == owner || *account == bucket.owner => None,
            (_, Permission::Write) if Bug::ObjectAclGivesWriting.is_planted() => None,
            (Grantee::Group(Group::OssUsers), Permission::Write) => Some(Self::ObjectWriters),
            (_, Permission::Read | Permission::WriteAcp | Permission::FullControl) => Some(Self::ObjectReaders),
            (_, Permission::Write | Permission::ReadAcp) => None,
        });
        effects.collect()
    }

    /// Returns the effects of replacing the ACL of a bucket of `owner`.
    pub fn of_bucket_acl(owner: &CanonicalId, change: AclEdit<'_>) -> BTreeSet<Self> {
        let new = change.new.map(|acl| acl.grants.as_slice()).unwrap_or_default();
        let added = new.iter().filter(|grant| change.old.is_none_or(|old| !old.grants.contains(grant)));
        let effects = added.flat_map(|grant| match (&grant.grantee, grant.permission) {
            (Grantee::Account(account), _) if account == owner => &[][..],
            (Grantee::Group(Group::OssUsers), Permission::Write) => &[Self::OpenObjects, Self::BucketWriters],
            (Grantee::Group(Group::OssUsers), _) => &[Self::OpenObjects],
            (_, Permission::Read) => &[Self::BucketListers],
            (_, Permission::Write) => &[Self::BucketWriters],
            (_, Permission::WriteAcp | Permission::FullControl) => &[Self::BucketListers, Self::BucketWriters],
            (_, Permission::ReadAcp) => &[],
        });
        effects.copied().collect()
    }
}

/// An ACL before and after a request. `None` stands for no ACL.
#[derive(Clone, Copy, Debug)]
pub struct AclEdit<'a> {
    pub old: Option<&'a Acl>,
    pub new: Option<&'a Acl>,
}
