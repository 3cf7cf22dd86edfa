//! Resolves the ACL of a request into the ACL to store, and shows a stored ACL in an answer.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::format::IAM_FORMAT;
use cairn_catalog::rows::{ObjectMeta, VersionRow};
use cairn_iam::minio::import::ignores_acls;
use cairn_model::failover::require_format_of_copy;
use cairn_policy::{Acl, AclError, AclTarget, BucketAccess, NewAcl};
use cairn_s3::acl::{AccessControlPolicy, ReplacementAcl, RequestedAcl, RequestedGrant, RequestedGrantee};
use cairn_s3::response::{AccessControlOutput, ShownGrant, ShownGrantee};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::CanonicalId;
use cairn_types::record::Record;
use cairn_types::s3::{CannedAcl, Grant, Grantee, Group, OssAcl, Permission};

use super::acl_rights::require_for_bucket;
use super::format::require_format;
use crate::access::{AuthorisedBucket, is_private_replica};
use crate::request::{AccountIdentifier, Exchange, Owners, find_account};

/// The ACL of a request, after the accounts in its grants were looked up and replaced with their canonical ids.
pub(crate) enum ResolvedAcl {
    Nothing,
    Canned(CannedAcl),
    Grants(Acl),
    /// An `AccessControlPolicy` document, which also names the owner.
    Document(CanonicalId, Acl),
    Oss(OssAcl),
}

impl ResolvedAcl {
    /// Reads the ACL that the request's headers ask for. Drops the public ACL of a user from MinIO, as MinIO does.
    ///
    /// # Errors
    /// `InvalidArgument` for an unknown account id; `UnresolvableGrantByEmailAddress`; `AccessDenied` if a user from
    /// MinIO shares in another way.
    pub(crate) async fn of(exchange: &Exchange, requested: &RequestedAcl) -> Result<Self, S3Error> {
        exchange.gateway.settings().acl_sharing.check(requested)?;
        let acl =
            match requested {
                RequestedAcl::Unspecified => Self::Nothing,
                RequestedAcl::Canned(
                    CannedAcl::PublicRead | CannedAcl::PublicReadWrite | CannedAcl::AuthenticatedRead,
                ) if ignores_acls(exchange.caller.permissions()) => Self::Nothing,
                RequestedAcl::Oss(named) if named.is_public() && ignores_acls(exchange.caller.permissions()) => {
                    Self::Nothing
                }
                RequestedAcl::Oss(named) => Self::Oss(*named),
                RequestedAcl::Canned(canned) => Self::Canned(*canned),
                RequestedAcl::Grants(grants) => Self::Grants(resolve_grants(exchange, grants).await?),
            };
        acl.if_caller_may_share(exchange)?.if_format_allows(exchange).await
    }

    /// Reads the new ACL of a `PutBucketAcl` or `PutObjectAcl`.
    ///
    /// # Errors
    /// As [`ResolvedAcl::of`].
    pub(crate) async fn of_change(exchange: &Exchange, change: ReplacementAcl) -> Result<Self, S3Error> {
        let acl = match exchange.gateway.settings().acl_sharing.filter_change(change)? {
            ReplacementAcl::Oss(named) => Self::Oss(named),
            ReplacementAcl::Canned(canned) => Self::Canned(canned),
            ReplacementAcl::Grants(grants) => Self::Grants(resolve_grants(exchange, &grants).await?),
            ReplacementAcl::Policy(AccessControlPolicy { owner, grants }) => {
                Self::Document(CanonicalId { digits: owner }, resolve_grants(exchange, &grants).await?)
            }
        };
        acl.if_caller_may_share(exchange)?.if_format_allows(exchange).await
    }

    async fn if_format_allows(self, exchange: &Exchange) -> Result<Self, S3Error> {
        if self.is_public_in_oss() {
            Box::pin(require_format(exchange, IAM_FORMAT, "A public ACL of OSS")).await?;
        }
        Ok(self)
    }

    /// Checks that the region which copies the buckets of `owner`, if there is one, can read this ACL.
    pub(crate) async fn require_format_of_copy(&self, exchange: &Exchange, owner: &CanonicalId) -> Result<(), S3Error> {
        if self.is_public_in_oss() {
            require_format_of_copy(exchange.gateway.model(), owner, IAM_FORMAT).await?;
        }
        Ok(())
    }

    fn is_public_in_oss(&self) -> bool {
        match self {
            Self::Nothing | Self::Canned(_) => false,
            Self::Grants(acl) | Self::Document(_, acl) => acl.has_oss_grant(),
            Self::Oss(named) => named.is_public(),
        }
    }

    pub(super) fn if_caller_may_share(self, exchange: &Exchange) -> Result<Self, S3Error> {
        let shares = match &self {
            Self::Nothing
            | Self::Canned(CannedAcl::Private | CannedAcl::BucketOwnerRead | CannedAcl::BucketOwnerFullControl) => {
                false
            }
            Self::Canned(_) => true,
            Self::Oss(named) => named.is_public(),
            Self::Grants(acl) | Self::Document(_, acl) => acl.grants_others(&exchange.writer()),
        };
        if shares && ignores_acls(exchange.caller.permissions()) {
            let message = "A user with the tag ignore-acls cannot share through an ACL. Use a bucket policy.";
            return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
        }
        Ok(self)
    }

    fn as_new_acl(&self) -> NewAcl<'_> {
        match self {
            Self::Nothing => NewAcl::Nothing,
            Self::Canned(canned) => NewAcl::Canned(*canned),
            Self::Oss(named) => NewAcl::Oss(*named),
            Self::Grants(acl) | Self::Document(_, acl) => NewAcl::Grants(acl),
        }
    }

    pub(super) fn object_owner<'a>(&self, bucket: &'a BucketAccess, writer: &'a CanonicalId) -> &'a CanonicalId {
        if bucket.takes_new_objects() {
            return &bucket.owner;
        }
        self.as_new_acl().object_owner(bucket.ownership, writer, &bucket.owner)
    }

    /// Returns whether the bucket's object ownership setting accepts this ACL.
    pub(crate) fn is_accepted_by(&self, bucket: &BucketAccess) -> bool {
        self.as_new_acl().is_accepted(bucket.ownership, &bucket.owner)
    }

    /// Sets the owner and the ACL in the metadata of a new object, and returns that ACL.
    ///
    /// # Errors
    /// `AccessControlListNotSupported` if the bucket has ACLs disabled; `AccessDenied` if the ACL is public and the
    /// bucket blocks public ACLs.
    pub(crate) fn apply_to(
        &self,
        bucket: &BucketAccess,
        writer: &CanonicalId,
        meta: &mut ObjectMeta,
    ) -> Result<Option<Acl>, S3Error> {
        let owner = self.object_owner(bucket, writer);
        meta.owner = owner.clone();
        meta.uploader = (owner != writer).then(|| writer.clone());
        let acl = self.for_object(bucket, owner)?;
        meta.acl = acl.as_ref().map(Acl::encode);
        Ok(acl)
    }

    /// Returns the ACL to store with an object of `owner`; `None` if the request has none.
    ///
    /// # Errors
    /// As [`ResolvedAcl::apply_to`]; also `AccessDenied` for a document that names another owner.
    pub(crate) fn for_object(&self, bucket: &BucketAccess, owner: &CanonicalId) -> Result<Option<Acl>, S3Error> {
        if !self.is_accepted_by(bucket) {
            return Err(S3ErrorCode::AccessControlListNotSupported.into());
        }
        self.acl_to_store(bucket, AclTarget::Object { owner, bucket_owner: &bucket.owner }, owner)
    }

    /// Returns the ACL to store with a bucket. Checks that the caller has the rights that it gives away.
    ///
    /// # Errors
    /// As [`ResolvedAcl::for_object`].
    pub(crate) fn for_bucket(&self, exchange: &Exchange, bucket: &BucketAccess) -> Result<Option<Acl>, S3Error> {
        if !self.is_accepted_by(bucket) {
            return Err(S3ErrorCode::AccessControlListNotSupported.into());
        }
        let acl = self.acl_to_store(bucket, AclTarget::Bucket { owner: &bucket.owner }, &bucket.owner)?;
        require_for_bucket(exchange, bucket, acl.as_ref())?;
        Ok(acl)
    }

    /// Like [`ResolvedAcl::for_bucket`], but also checks the caller's right to open the objects that exist.
    pub(crate) fn for_existing_bucket(&self, bucket: &AuthorisedBucket) -> Result<Option<Bytes>, S3Error> {
        let access = bucket.access();
        let new = self.for_bucket(bucket.exchange(), access)?;
        let is_added = |permission| {
            new.as_ref().is_some_and(|acl| acl.opens_objects(permission))
                && !access.acl.as_ref().is_some_and(|acl| acl.opens_objects(permission))
        };
        if (is_added(Permission::Read) || is_added(Permission::Write)) && !bucket.may_open_objects() {
            let message = "A public ACL of OSS opens the bucket's objects, so it also needs s3:PutBucketPolicy.";
            return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
        }
        Ok(new.as_ref().map(Acl::encode))
    }

    fn acl_to_store(
        &self,
        bucket: &BucketAccess,
        target: AclTarget<'_>,
        owner: &CanonicalId,
    ) -> Result<Option<Acl>, S3Error> {
        let acl = match self {
            Self::Nothing => return Ok(None),
            Self::Document(named_owner, _) if named_owner != owner => return Err(S3ErrorCode::AccessDenied.into()),
            Self::Canned(canned) => Acl::canned(*canned, target).map_err(acl_error)?,
            Self::Grants(acl) | Self::Document(_, acl) => acl.clone(),
            Self::Oss(named) => match Acl::of_oss(*named, target) {
                Some(acl) => acl,
                None => return Ok(None),
            },
        };
        if acl.is_blocked_by(bucket.public_access_block) {
            return Err(S3ErrorCode::AccessDenied.into());
        }
        Ok(Some(acl))
    }
}

/// Returns the ACL for a version of `owner` that takes the place of `version`, if that is a private replica without an
/// ACL. The new version is no replica, so only an ACL keeps it closed in a public bucket.
pub(crate) fn acl_of_private_replica(version: &VersionRow, owner: &CanonicalId) -> Option<Acl> {
    (version.meta.acl.is_none() && is_private_replica(version)).then(|| Acl::private(owner))
}

/// Returns an object's ACL as the headers of an upload: `x-amz-acl` if a canned ACL fits, otherwise `x-amz-grant-*`. A
/// private object needs no header.
pub(crate) fn acl_headers(bucket: &BucketAccess, meta: &ObjectMeta) -> Result<Vec<(&'static str, String)>, S3Error> {
    let acl = meta.acl.clone().map(Acl::decode).transpose().map_err(|_| S3Error::new(S3ErrorCode::AccessDenied))?;
    let Some(acl) = acl.filter(|acl| acl.grants_others(&meta.owner)) else { return Ok(Vec::new()) };
    let target = AclTarget::Object { owner: &meta.owner, bucket_owner: &bucket.owner };
    if acl.has_oss_grant() {
        return Ok(vec![("x-amz-acl", acl.to_oss(target).unwrap_or(OssAcl::PublicReadWrite).as_str().to_owned())]);
    }
    let fits = |&canned: &CannedAcl| Acl::canned(canned, target).is_ok_and(|other| other == acl);
    if let Some(canned) = CannedAcl::ALL.into_iter().find(fits) {
        return Ok(vec![("x-amz-acl", canned.as_str().to_owned())]);
    }
    let mut grantees = BTreeMap::<_, Vec<_>>::new();
    for grant in &acl.grants {
        grantees.entry(grant.permission.header_name()).or_default().push(match &grant.grantee {
            Grantee::Account(account) => format!("id={account}"),
            Grantee::Group(group) => format!("uri={}", group.uri()),
        });
    }
    Ok(grantees.into_iter().map(|(header, grantees)| (header, grantees.join(","))).collect())
}

/// Converts an ACL into its response form. If `acl` is `None`, the result has one grant: full control for the owner.
pub(crate) async fn acl_output(exchange: &Exchange, owner: &CanonicalId, acl: Option<&Acl>) -> AccessControlOutput {
    let grants = acl.map(|acl| acl.grants.as_slice()).unwrap_or_default();
    let ids = std::iter::once(owner).chain(grants.iter().filter_map(account_of)).collect();
    let owners = Owners::of(exchange, ids).await;
    if acl.is_none() {
        return AccessControlOutput::owner_only(owners.show(owner));
    }
    // Groups come before accounts. The order has no meaning in S3, but some clients expect a canned ACL to end with the
    // owner's grant.
    let (to_groups, to_accounts): (Vec<_>, Vec<_>) = grants.iter().partition(|grant| account_of(grant).is_none());
    let grants = to_groups.into_iter().chain(to_accounts).map(|grant| ShownGrant {
        grantee: match &grant.grantee {
            Grantee::Account(account) => ShownGrantee::Account(owners.show(account)),
            Grantee::Group(group) => ShownGrantee::Group(*group),
        },
        permission: grant.permission,
    });
    AccessControlOutput { owner: owners.show(owner), grants: grants.collect() }
}

fn account_of(grant: &Grant) -> Option<&CanonicalId> {
    match &grant.grantee {
        Grantee::Account(account) => Some(account),
        Grantee::Group(_) => None,
    }
}

pub(super) fn acl_error(error: AclError) -> S3Error {
    match error {
        AclError::NotOfObjects => {
            S3Error::invalid_argument("x-amz-acl", CannedAcl::LogDeliveryWrite.as_str(), "Invalid canned ACL")
        }
        AclError::TooManyGrants => S3ErrorCode::MalformedACLError.into(),
    }
}

pub(crate) async fn resolve_grants(exchange: &Exchange, grants: &[RequestedGrant]) -> Result<Acl, S3Error> {
    let mut resolved = Vec::with_capacity(grants.len());
    for RequestedGrant { grantee, permission } in grants {
        let grantee = match grantee {
            RequestedGrantee::Canonical(id) => Grantee::Account(account_of_id(exchange, id).await?),
            RequestedGrantee::Email(email) => Grantee::Account(account_of_email(exchange, email).await?),
            RequestedGrantee::Group(Group::OssUsers) if !matches!(permission, Permission::Read | Permission::Write) => {
                let message = "The public group of OSS takes only READ and WRITE.";
                return Err(S3Error::invalid_argument("Permission", permission.as_str(), message));
            }
            RequestedGrantee::Group(group) => Grantee::Group(*group),
        };
        resolved.push(Grant { grantee, permission: *permission });
    }
    Acl::new(resolved).map_err(acl_error)
}

async fn account_of_id(exchange: &Exchange, id: &str) -> Result<CanonicalId, S3Error> {
    let id = CanonicalId { digits: id.to_owned() };
    if exchange.caller.principal().account().is_some_and(|(own, _)| *own == id) {
        return Ok(id);
    }
    match find_account(exchange, AccountIdentifier::Canonical(id.clone())).await? {
        Some(account) => Ok(account.id),
        None => Err(S3Error::invalid_argument("CanonicalUser/ID", &id.digits, "Invalid id")),
    }
}

async fn account_of_email(exchange: &Exchange, email: &str) -> Result<CanonicalId, S3Error> {
    match find_account(exchange, AccountIdentifier::Email(email.to_owned())).await? {
        Some(account) => Ok(account.id),
        None => Err(S3Error::new(S3ErrorCode::UnresolvableGrantByEmailAddress)),
    }
}

#[cfg(test)]
mod tests {
    use cairn_catalog::rows::ObjectMeta;
    use cairn_policy::{Acl, BucketAccess, BucketRef};
    use cairn_s3::S3ErrorCode;
    use cairn_types::record::Record;
    use cairn_types::s3::{CannedAcl, Grant, Group, ObjectOwnership, Permission};
    use cairn_types::{BucketName, CanonicalId};

    use super::ResolvedAcl;

    fn id(digit: &str) -> CanonicalId {
        CanonicalId { digits: digit.repeat(64) }
    }

    fn bucket(ownership: ObjectOwnership) -> BucketAccess {
        let name = BucketName::parse("bkt").expect("a name");
        let access = BucketAccess::private(BucketRef { namespace: "", name: &name }, id("a"));
        BucketAccess { ownership, ..access }
    }

    #[test]
    fn a_new_object_stores_its_owner_and_the_given_acl() {
        let mut meta = ObjectMeta::default();
        ResolvedAcl::Nothing
            .apply_to(&bucket(ObjectOwnership::ObjectWriter), &id("b"), &mut meta)
            .expect("the ACL is accepted");
        assert_eq!((&meta.owner, &meta.acl, &meta.uploader), (&id("b"), &None, &None));
        let private = ResolvedAcl::Canned(CannedAcl::Private);
        private.apply_to(&bucket(ObjectOwnership::ObjectWriter), &id("b"), &mut meta).expect("the ACL is accepted");
        assert_eq!(meta.acl.clone().map(|acl| Acl::decode(acl).expect("a list")), Some(Acl::private(&id("b"))));
        let handed_over = ResolvedAcl::Canned(CannedAcl::BucketOwnerFullControl);
        handed_over
            .apply_to(&bucket(ObjectOwnership::BucketOwnerPreferred), &id("b"), &mut meta)
            .expect("the ACL is accepted");
        assert_eq!((&meta.owner, &meta.uploader), (&id("a"), &Some(id("b"))));
    }

    #[test]
    fn acls_are_refused_if_the_bucket_disables_them_or_blocks_public_ones() {
        let public = ResolvedAcl::Canned(CannedAcl::PublicRead);
        let code = |given: &ResolvedAcl, bucket: &BucketAccess| {
            given.for_object(bucket, &bucket.owner).err().map(|error| error.code)
        };
        let off = bucket(ObjectOwnership::BucketOwnerEnforced);
        assert_eq!(code(&public, &off), Some(S3ErrorCode::AccessControlListNotSupported));
        assert_eq!(code(&ResolvedAcl::Nothing, &off), None);
        let mut blocked = bucket(ObjectOwnership::ObjectWriter);
        assert_eq!(code(&public, &blocked), None);
        blocked.public_access_block.block_public_acls = true;
        assert_eq!(code(&public, &blocked), Some(S3ErrorCode::AccessDenied));
        let grants = Acl::new(vec![Grant::to_group(Group::AuthenticatedUsers, Permission::Read)]).expect("few");
        assert_eq!(code(&ResolvedAcl::Grants(grants.clone()), &blocked), Some(S3ErrorCode::AccessDenied));
        let document = ResolvedAcl::Document(id("c"), Acl::private(&id("a")));
        assert_eq!(code(&document, &blocked), Some(S3ErrorCode::AccessDenied));
    }
}
