//! Reads and changes the public grants of a bucket's ACL, in the three steps that Swift and OCI know.

use bytes::Bytes;
use cairn_policy::{Acl, BucketAccess};
use cairn_s3::acl::ReplacementAcl;
use cairn_s3::operation::PublicAccess;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{CannedAcl, Grant, Grantee, Group, OssAcl, Permission};

use crate::access::AuthorisedBucket;
use crate::steps::acl::{ResolvedAcl, acl_error};

/// Returns the nearest step to the access that is in effect. A bucket that is open in any way never counts as private.
pub(crate) fn in_effect(bucket: &BucketAccess) -> PublicAccess {
    let listers = [Group::AllUsers, Group::AuthenticatedUsers];
    let opens_listing = |acl: &Acl| listers.iter().any(|group| acl.grants(&Grantee::Group(*group), Permission::Read));
    let acl =
        bucket.acl.as_ref().filter(|_| bucket.ownership.has_acls() && !bucket.public_access_block.ignore_public_acls);
    if is_open_by_policy(bucket) || acl.is_some_and(opens_listing) {
        PublicAccess::ObjectsAndListing
    } else if acl.is_some_and(Acl::is_public) {
        PublicAccess::Objects
    } else {
        PublicAccess::Private
    }
}

fn is_open_by_policy(bucket: &BucketAccess) -> bool {
    !bucket.public_access_block.restrict_public_buckets
        && bucket.policy.as_ref().is_some_and(|policy| policy.is_public())
}

/// Returns the ACL that policy conditions see for `wanted`.
pub(crate) fn canned_acl(wanted: PublicAccess) -> CannedAcl {
    match wanted {
        PublicAccess::Private => CannedAcl::Private,
        PublicAccess::Objects | PublicAccess::ObjectsAndListing => CannedAcl::PublicRead,
    }
}

/// Returns the ACL to store, after the checks of `PutBucketAcl`. The caller has required `s3:PutBucketAcl`.
pub(crate) async fn acl_to_store(bucket: &AuthorisedBucket, wanted: PublicAccess) -> Result<Option<Bytes>, S3Error> {
    let access = bucket.access();
    if wanted != PublicAccess::Private && wanted == in_effect(access) {
        // Tools write back the step that they have read. It can stand for less, such as a policy that opens one folder.
        return Ok(bucket.configuration().settings.acl.clone());
    }
    if is_open_by_policy(access) {
        let message =
            "The bucket's policy keeps it public. First change or delete that policy, through S3 or the console.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidBucketState, message));
    }
    if wanted != PublicAccess::Private {
        let public = ResolvedAcl::of_change(bucket.exchange(), ReplacementAcl::Oss(OssAcl::PublicRead)).await?;
        public.require_format_of_copy(bucket.exchange(), &access.owner).await?;
    } else if !access.acl.as_ref().is_some_and(Acl::is_public) {
        // This succeeds also in a bucket that has ACLs switched off.
        return Ok(bucket.configuration().settings.acl.clone());
    }
    let acl = Acl::new(grants_with(access, wanted)).map_err(acl_error)?;
    ResolvedAcl::Grants(acl).for_existing_bucket(bucket)
}

/// Replaces the grants to public groups, and keeps all others.
fn grants_with(bucket: &BucketAccess, wanted: PublicAccess) -> Vec<Grant> {
    let readers: &[Group] = match wanted {
        PublicAccess::Private => &[],
        PublicAccess::Objects => &[Group::OssUsers],
        PublicAccess::ObjectsAndListing => &[Group::OssUsers, Group::AllUsers],
    };
    let mut grants = bucket.acl.clone().unwrap_or_else(|| Acl::private(&bucket.owner)).grants;
    grants.retain(|grant| !matches!(grant.grantee, Grantee::Group(group) if group.is_public()));
    grants.extend(readers.iter().map(|group| Grant::to_group(*group, Permission::Read)));
    grants
}

#[cfg(test)]
mod tests {
    use cairn_policy::{AclTarget, BucketRef};
    use cairn_types::{BucketName, CanonicalId};

    use super::{Acl, BucketAccess, Grant, OssAcl, Permission, PublicAccess, grants_with, in_effect};

    fn bucket() -> BucketAccess {
        let name = BucketName::parse("bkt").expect("a name");
        BucketAccess::private(BucketRef { namespace: "", name: &name }, CanonicalId { digits: "a".repeat(64) })
    }

    #[test]
    fn open_objects_are_stored_as_the_public_read_of_oss() {
        let bucket = bucket();
        let of_oss = Acl::of_oss(OssAcl::PublicRead, AclTarget::Bucket { owner: &bucket.owner }).expect("an ACL");
        assert_eq!(grants_with(&bucket, PublicAccess::Objects), of_oss.grants);
    }

    #[test]
    fn each_step_reads_back_and_keeps_the_grants_to_accounts() {
        let mut bucket = bucket();
        let shared = vec![Grant::to_account(&CanonicalId { digits: "b".repeat(64) }, Permission::Write)];
        bucket.acl = Acl::new(shared.clone()).ok();
        for wanted in [PublicAccess::ObjectsAndListing, PublicAccess::Objects, PublicAccess::Private] {
            bucket.acl = Acl::new(grants_with(&bucket, wanted)).ok();
            assert_eq!(in_effect(&bucket), wanted);
            let mut blocked = bucket.clone();
            blocked.public_access_block.ignore_public_acls = true;
            assert_eq!(in_effect(&blocked), PublicAccess::Private);
        }
        assert_eq!(bucket.acl.expect("an ACL").grants, shared);
    }
}
