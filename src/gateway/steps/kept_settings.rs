//! The settings that an object keeps when a request updates its other attributes.

use cairn_catalog::rows::{Encryption, EncryptionMode, ObjectMeta};
use cairn_policy::{Acl, Action};
use cairn_s3::acl::RequestedAcl;
use cairn_s3::encryption::{EncryptionMethod, KeyContext, KmsLayers, RequestedEncryption};
use cairn_s3::header::WebsiteRedirect;
use cairn_s3::operation::CopyObject;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::CanonicalId;
use cairn_types::record::Record;
use cairn_types::s3::{CannedAcl, Grant, Grantee, Group, Permission, StorageClass};

use super::acl::{ResolvedAcl, acl_headers};
use super::new_object::{Protection, SentChecksum};
use crate::access::{Admitted, AuthorisedBucket, Right, storage_headers};
use crate::request::Exchange;

/// Completes a copy onto itself with the ACL, class, redirect and encryption of `found`, unless the copy names them.
/// Checks access again, as if the request had sent these settings.
pub(crate) async fn keep_settings(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    copy: &CopyObject,
    found: &Admitted,
) -> Result<Box<(CopyObject, Protection)>, S3Error> {
    let stored = &found.version().meta;
    let is_rollback = copy.source.version_id.is_some() && !found.is_latest();
    let (mut copy, mut kept) = (copy.clone(), stored.clone());
    let settings = &mut copy.settings;
    let names_acl = settings.acl != RequestedAcl::Unspecified || exchange.facts.head().removes_acl();
    kept.owner = ResolvedAcl::Nothing.object_owner(bucket.access(), &exchange.writer()).clone();
    let acl = kept.acl.take().filter(|_| !names_acl && bucket.access().ownership.has_acls());
    let acl = acl.map(Acl::decode).transpose().map_err(|_| S3ErrorCode::AccessDenied)?;
    let acl = match is_rollback {
        true => acl.and_then(|acl| without_old_grants(&acl, &kept.owner)),
        false => acl.map(|acl| for_new_owner(acl, stored, &kept.owner)),
    };
    kept.acl = acl.as_ref().map(Acl::encode);
    kept.encryption.take_if(|_| !settings.encryption.is_none());

    let mut headers = acl_headers(bucket.access(), &kept)?;
    let share = (!headers.is_empty()).then(|| Right::on_new_object(Action::PutObjectAcl, &copy.key));
    if kept.acl.is_some() && headers.is_empty() {
        headers.push(("x-amz-acl", CannedAcl::Private.as_str().to_owned()));
    }
    kept.class = *settings.storage_class.get_or_insert(stored.class);
    if kept.class == StorageClass::Standard && bucket.configuration().settings.default_class != kept.class {
        headers.push(("x-amz-storage-class", kept.class.as_str().to_owned()));
    }
    headers.extend(storage_headers(&kept));
    bucket.require_as_if_sent(share.into_iter().collect(), &kept, headers).await.map_err(explain)?;

    if let Some(row) = &kept.encryption {
        settings.encryption = request_for(row);
    }
    if let Some(location) = &kept.headers.website_redirect {
        settings.website_redirect = WebsiteRedirect::parse(&String::from_utf8_lossy(location)).ok();
    }
    let mut protection = Protection::checked(exchange, bucket, settings, SentChecksum::NoBody).await?;
    if let Some(acl) = acl {
        protection.acl = ResolvedAcl::Grants(acl).if_caller_may_share(exchange)?;
        protection.acl.check(bucket.access(), &exchange.writer()).map_err(explain)?;
    }
    Ok(Box::new((copy, protection)))
}

/// Returns the ACL for the copy of an older version, whose grants may have been withdrawn since. A public version
/// follows the bucket, like any new object. Every other version with an ACL stays closed in a public bucket.
fn without_old_grants(acl: &Acl, owner: &CanonicalId) -> Option<Acl> {
    let is_public = acl.grants.contains(&Grant::to_group(Group::AllUsers, Permission::Read));
    (!is_public).then(|| Acl::private(owner))
}

/// Moves the grants of the object's last owner to `owner`. An update is a write, so it can change the owner.
fn for_new_owner(mut acl: Acl, stored: &ObjectMeta, owner: &CanonicalId) -> Acl {
    let last = Grantee::Account(stored.owner.clone());
    for grant in acl.grants.iter_mut().filter(|grant| grant.grantee == last) {
        grant.grantee = Grantee::Account(owner.clone());
    }
    acl
}

fn explain(error: S3Error) -> S3Error {
    let message = "The update would keep an ACL, class or encryption that you may not set. Name another in the \
                   request. Keeping an ACL that admits others needs PutObjectAcl.";
    if error.code == S3ErrorCode::AccessDenied { S3Error::with_message(error.code, message) } else { error }
}

fn request_for(row: &Encryption) -> RequestedEncryption {
    let context = KeyContext::from_stored(&row.context);
    let kms = |layers| Some(EncryptionMethod::Kms { layers, key_id: Some(row.key_id.clone()), context });
    let method = match row.mode {
        EncryptionMode::Managed => Some(EncryptionMethod::Managed),
        EncryptionMode::Kms => kms(KmsLayers::One),
        EncryptionMode::KmsDual => kms(KmsLayers::Two),
        // An update cannot send a customer's key, so it has already failed to read the object.
        EncryptionMode::Customer => None,
    };
    RequestedEncryption { method, bucket_key: Some(row.bucket_key) }
}
