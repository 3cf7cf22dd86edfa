//! Decides whether a version follows the public ACL of its bucket.

use cairn_catalog::rows::VersionRow;
use cairn_policy::{Acl, BucketAccess};
use cairn_types::record::Record;
use cairn_types::s3::{Grantee, Group, Permission};

/// Returns whether `version` had a private ACL, and lost that ACL because replication gave it another owner. Such a
/// replica must not inherit a public ACL from its bucket.
pub fn is_private_replica(version: &VersionRow) -> bool {
    let original = version.replica.as_ref().and_then(|replica| replica.owner.as_ref()?.acl.clone());
    let is_open = |acl: Acl| acl.grants(&Grantee::Group(Group::AllUsers), Permission::Read);
    original.is_some_and(|acl| !Acl::decode(acl).is_ok_and(is_open))
}

/// Returns the public ACL that `version` inherits from its bucket, as S3's views show it.
pub fn inherited_grants(bucket: &BucketAccess, version: &VersionRow) -> Option<Acl> {
    let inherits = version.meta.acl.is_none() && !is_private_replica(version);
    inherits.then(|| bucket.inherited_grants(&version.meta.owner))?
}
