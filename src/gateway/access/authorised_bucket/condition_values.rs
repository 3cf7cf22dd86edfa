//! Gives policy conditions the values that are not in a request's head: the settings of a multipart upload, and the
//! ETag of one key in DeleteObjects.

use std::sync::Arc;

use cairn_catalog::query::{BodyRange, LookupTarget, PartTarget};
use cairn_catalog::rows::{Encryption, EncryptionMode, ObjectMeta, UploadOrigin};
use cairn_objects::{ObjectError, ReadRequest};
use cairn_policy::BucketAccess;
use cairn_s3::S3Error;
use cairn_s3::condition::ETagMatch;
use cairn_s3::operation::DeleteTarget;
use cairn_types::s3::{CannedAcl, StorageClass};
use cairn_types::{ObjectKey, UploadId};

use super::AuthorisedBucket;
use crate::access::conditions::KMS_KEY_HEADER;
use crate::access::right::{Right, RightTarget};
use crate::request::{CallFailure, UploadValues};
use crate::steps::acl::acl_headers;

impl AuthorisedBucket {
    /// Checks the rights for one key of DeleteObjects. Conditions see the key's ETag as `s3:if-match`. Returns a copy
    /// of `self` that is authorised for this key only.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) async fn authorised_to_delete(&self, target: &DeleteTarget) -> Result<Self, S3Error> {
        let rights = Right::to_delete(&target.key, target.version_id, &target.conditions);
        let if_match = match &target.conditions.etag {
            None => return self.authorised_for(rights).await,
            Some(ETagMatch::Any) => "*".to_owned(),
            Some(ETagMatch::OneOf(tags)) => tags.iter().map(|tag| tag.quoted()).collect::<Vec<_>>().join(", "),
        };
        let mut with_etag = self.clone();
        Arc::make_mut(&mut with_etag.exchange.facts).overrides.stored_headers = vec![("if-match", if_match)];
        with_etag.authorised_for(rights).await
    }

    /// Reads the settings of the upload that the request continues, if the operation has such condition keys. The
    /// settings never change, so they are read only once. A missing upload has no settings.
    pub(super) async fn read_upload_values(&mut self) -> Result<(), CallFailure> {
        let facts = &self.exchange.facts;
        if facts.keys.of_upload.is_empty() || facts.overrides.upload.is_some() {
            return Ok(());
        }
        let named = self.rights.iter().find_map(|right| match &right.target {
            RightTarget::Upload(key, Some(upload)) => Some((key, *upload)),
            _ => None,
        });
        let Some((key, upload)) = named else { return Ok(()) };
        let values = match Box::pin(self.settings_of_upload(key, upload)).await {
            Ok((meta, Some(origin))) => UploadValues { headers: origin.headers, tags: meta.tags },
            Ok((meta, None)) => values_of(self.access(), meta)?,
            Err(ObjectError::NoSuchUpload) => UploadValues::default(),
            Err(error) => return Err(error.into()),
        };
        Arc::make_mut(&mut self.exchange.facts).overrides.upload = Some(Arc::new(values));
        Ok(())
    }

    /// Returns the metadata of the upload's object, and the headers that began the upload if they are stored.
    async fn settings_of_upload(
        &self,
        key: &ObjectKey,
        upload: UploadId,
    ) -> Result<(ObjectMeta, Option<UploadOrigin>), ObjectError> {
        match self.objects().upload(&self.view(), key, upload).await {
            // A client may repeat a CompleteMultipartUpload that has succeeded. The object then has the settings.
            Err(ObjectError::NoSuchUpload) => {
                let target = LookupTarget::Part(Box::new(PartTarget { upload, number: 1, ..PartTarget::default() }));
                let request = ReadRequest { key: key.clone(), target, body: BodyRange::Nothing };
                Ok((self.objects().open(&self.view(), request).await?.version().meta.clone(), None))
            }
            open => open.map(|row| (row.meta, row.origin)),
        }
    }
}

/// Returns the values of a request that would give an object `meta`.
fn values_of(bucket: &BucketAccess, meta: ObjectMeta) -> Result<UploadValues, S3Error> {
    let mut headers = acl_headers(bucket, &meta)?;
    if meta.acl.is_some() && headers.is_empty() {
        // The requested ACL grants only the owner. If that is the bucket's owner, two canned ACLs give this result.
        headers.push(("x-amz-acl", CannedAcl::Private.as_str().to_owned()));
        if meta.owner == bucket.owner {
            headers.push(("x-amz-acl", CannedAcl::BucketOwnerFullControl.as_str().to_owned()));
        }
    }
    headers.extend(storage_headers(&meta));
    let headers = headers.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    Ok(UploadValues { headers, tags: meta.tags })
}

/// Returns an object's storage class, redirect and encryption as the headers of an upload.
pub(crate) fn storage_headers(meta: &ObjectMeta) -> Vec<(&'static str, String)> {
    let mut headers: Vec<_> = meta.encryption.iter().flat_map(encryption_headers).collect();
    if meta.class != StorageClass::Standard {
        headers.push(("x-amz-storage-class", meta.class.as_str().to_owned()));
    }
    if let Some(location) = &meta.headers.website_redirect {
        headers.push(("x-amz-website-redirect-location", String::from_utf8_lossy(location).into_owned()));
    }
    headers
}

fn encryption_headers(encryption: &Encryption) -> Vec<(&'static str, String)> {
    let kind = |name: &str| ("x-amz-server-side-encryption", name.to_owned());
    let key = || (KMS_KEY_HEADER, encryption.key_id.clone());
    match encryption.mode {
        EncryptionMode::Managed => vec![kind("AES256")],
        EncryptionMode::Kms => vec![kind("aws:kms"), key()],
        EncryptionMode::KmsDual => vec![kind("aws:kms:dsse"), key()],
        EncryptionMode::Customer => vec![("x-amz-server-side-encryption-customer-algorithm", "AES256".to_owned())],
    }
}
