//! The settings that an object keeps when a request updates its other attributes.

use cairn_catalog::rows::{Encryption, EncryptionMode};
use cairn_policy::{Acl, Action, BucketAccess};
use cairn_s3::acl::RequestedAcl;
use cairn_s3::encryption::{EncryptionMethod, KeyContext, KmsLayers, RequestedEncryption};
use cairn_s3::header::WebsiteRedirect;
use cairn_s3::operation::CopyObject;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::CanonicalId;
use cairn_types::record::Record;
use cairn_types::s3::{CannedAcl, Grant, Grantee, Group, Permission, StorageClass};

use super::acl::{ResolvedAcl, acl_error, acl_headers, acl_of_private_replica};
use super::edit::{ObjectEdit, refusal};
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
    let (mut copy, mut kept) = (copy.clone(), stored.clone());
    let names_acl = copy.settings.acl != RequestedAcl::Unspecified || exchange.facts.head().removes_acl();
    let is_older = copy.source.version_id.is_some() && !found.is_latest();
    let stored_acl = stored.acl.clone().and_then(|acl| Acl::decode(acl).ok()).filter(|_| !is_older);
    // An object that everybody may write stays with the bucket's account, whichever right admits this caller.
    let access = bucket.access();
    let is_open = stored_acl.as_ref().is_some_and(|acl| acl.opens_object_of(Permission::Write, &stored.owner, access));
    let keeps_open = is_open && found.version().replica.is_none() && !names_acl && access.ownership.has_acls();
    let writer = if keeps_open { access.owner.clone() } else { bucket.counted_writer(&exchange.writer()).clone() };
    kept.owner = ResolvedAcl::Nothing.object_owner(bucket.access(), &writer).clone();
    if let Some(edit) = ObjectEdit::of(exchange) {
        edit.complete(&mut copy, found.version(), exchange.gateway.context().clock.wall())?;
        if access.ownership.has_acls() && kept.owner != stored.owner {
            return Err(refusal("Another account owns this object. An edit would take the object away from it."));
        }
        kept.headers.website_redirect.take_if(|_| edit.changes_redirect());
    }
    let acl = if names_acl { None } else { kept_acl(bucket.access(), &copy, found, &kept.owner)? };
    kept.acl = acl.as_ref().map(Acl::encode);
    let settings = &mut copy.settings;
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
    let mut protection = Protection::checked(exchange, bucket, &copy.key, settings, SentChecksum::NoBody).await?;
    if let Some(acl) = acl {
        // The ACL was made for this owner. A document names its owner, so no later check can arrive at another one.
        protection.acl = ResolvedAcl::Document(kept.owner, acl).if_caller_may_share(exchange)?;
        protection.writer = writer;
        protection.replaced_acl = stored_acl;
        protection.check_acl(bucket.exchange(), bucket.access(), &copy.key).map_err(explain)?;
    }
    Ok(Box::new((copy, protection)))
}

/// Returns the ACL for the new version of `owner`. An update is a write, so it can change the owner.
///
/// The grants of an older version may have been withdrawn since. If that version was public, the copy follows the
/// bucket like any new object. Otherwise the copy stays closed, also in a public bucket.
fn kept_acl(
    bucket: &BucketAccess,
    copy: &CopyObject,
    found: &Admitted,
    owner: &CanonicalId,
) -> Result<Option<Acl>, S3Error> {
    let stored = &found.version().meta;
    if !bucket.ownership.has_acls() {
        return Ok(None);
    }
    let Some(encoded) = stored.acl.clone() else { return Ok(acl_of_private_replica(found.version(), owner)) };
    let Ok(acl) = Acl::decode(encoded) else { return Err(S3ErrorCode::AccessDenied.into()) };
    // A grant of writing has no effect on a replica, or on an object of another account. An update must not wake it.
    let acl = if stored.owner == bucket.owner && found.version().replica.is_none() {
        acl
    } else {
        acl.without_open_writing()
    };
    let is_older = copy.source.version_id.is_some() && !found.is_latest();
    if !is_older && stored.owner == *owner {
        return Ok(Some(acl));
    }
    if is_older && acl.grants.contains(&Grant::to_group(Group::AllUsers, Permission::Read)) {
        return Ok(None);
    }
    let others = acl.grants.into_iter().filter(|grant| match &grant.grantee {
        Grantee::Account(account) if account == owner => false,
        Grantee::Account(account) if *account == bucket.owner => true,
        Grantee::Account(account) => !is_older && *account != stored.owner,
        Grantee::Group(_) => !is_older,
    });
    Acl::new(Acl::private(owner).grants.into_iter().chain(others).collect()).map(Some).map_err(acl_error)
}

fn explain(error: S3Error) -> S3Error {
    let message = "The update would keep an ACL, class or encryption that you may not set. Name another class or \
                   encryption in the request. To keep or name an ACL, you may need PutObjectAcl.";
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
