//! The settings that an object keeps when a request updates its other attributes.

use cairn_catalog::rows::{Encryption, EncryptionMode, ObjectMeta};
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::acl::RequestedAcl;
use cairn_s3::encryption::{EncryptionMethod, KeyContext, KmsLayers, RequestedEncryption};
use cairn_s3::header::WebsiteRedirect;
use cairn_s3::operation::CopyObject;
use cairn_types::s3::{CannedAcl, StorageClass};

use super::acl::{ResolvedAcl, acl_headers};
use super::new_object::{Protection, SentChecksum};
use crate::access::{AuthorisedBucket, Right, storage_headers};
use crate::request::Exchange;

/// Completes a copy onto itself with the ACL, class, redirect and encryption of `stored`, unless the copy names them.
/// Checks access again, as if the request had sent these settings.
pub(crate) async fn keep_settings(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    copy: &CopyObject,
    stored: &ObjectMeta,
) -> Result<Box<(CopyObject, Protection)>, S3Error> {
    let (mut copy, mut kept) = (copy.clone(), stored.clone());
    let settings = &mut copy.settings;
    let names_acl = settings.acl != RequestedAcl::Unspecified || exchange.facts.head().removes_acl();
    kept.acl.take_if(|_| names_acl || !bucket.access().ownership.has_acls());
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
    bucket.require_as_if_sent(share.into_iter().collect(), &kept, headers).await?;

    if let Some(row) = &kept.encryption {
        settings.encryption = request_for(row);
    }
    if let Some(location) = &kept.headers.website_redirect {
        settings.website_redirect = WebsiteRedirect::parse(&String::from_utf8_lossy(location)).ok();
    }
    let mut protection = Protection::checked(exchange, bucket, settings, SentChecksum::NoBody).await?;
    if let Some(acl) = kept.acl {
        protection.acl = ResolvedAcl::of_stored(exchange, acl)?;
    }
    Ok(Box::new((copy, protection)))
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
