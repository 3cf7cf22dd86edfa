//! Settings that a request gives a new object: ACL, storage class, redirect, encryption and lock.

use super::parameters::RequestParameters;
use crate::acl::RequestedAcl;
use crate::encryption::RequestedEncryption;
use crate::error::S3Error;
use crate::header::{StorageClass, WebsiteRedirect};
use crate::lock::RequestedLock;

/// The settings of a new object. Every operation that creates an object reads them: `PutObject`, `CopyObject`,
/// `CreateMultipartUpload` and posted forms.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct ObjectSettings {
    pub acl: RequestedAcl,
    pub storage_class: Option<StorageClass>,
    /// Redirect target for website requests to this object.
    pub website_redirect: Option<WebsiteRedirect>,
    pub encryption: RequestedEncryption,
    /// Retention and legal hold.
    pub lock: RequestedLock,
}

impl ObjectSettings {
    pub(super) fn parse(request: RequestParameters<'_>) -> Result<Self, S3Error> {
        Ok(Self {
            acl: RequestedAcl::of_headers(request.headers)?,
            storage_class: StorageClass::of_headers(request.headers)?,
            website_redirect: WebsiteRedirect::of_headers(request.headers)?,
            encryption: RequestedEncryption::of_headers(request.headers),
            lock: RequestedLock::of_headers(request.headers)?,
        })
    }
}
