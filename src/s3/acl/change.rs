//! The new ACL in a `PutBucketAcl` or `PutObjectAcl` request.

use super::{AccessControlPolicy, CannedAcl, Grant, RequestedAcl};
use crate::error::{S3Error, S3ErrorCode};

/// A new ACL for a bucket or an object.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AclChange {
    Canned(CannedAcl),
    /// Grants from headers. The owner stays the same.
    Grants(Vec<Grant>),
    /// A document, which also names the owner.
    Policy(AccessControlPolicy),
}

impl AclChange {
    /// Reads the new ACL from the headers or the body of `PutBucketAcl` or `PutObjectAcl`.
    ///
    /// # Errors
    ///
    /// `UnexpectedContent` if the request has both ACL headers and a body; `MissingSecurityHeader` if it has neither.
    /// An invalid body gets the errors of [`AccessControlPolicy::parse`].
    pub fn new(requested: RequestedAcl, body: &[u8]) -> Result<Self, S3Error> {
        match requested {
            RequestedAcl::Unspecified if body.is_empty() => {
                let message = "Your request was missing a required header: x-amz-acl";
                Err(S3Error::with_message(S3ErrorCode::MissingSecurityHeader, message))
            }
            RequestedAcl::Unspecified => AccessControlPolicy::parse(body).map(Self::Policy),
            _ if !body.is_empty() => Err(S3ErrorCode::UnexpectedContent.into()),
            RequestedAcl::Canned(canned) => Ok(Self::Canned(canned)),
            RequestedAcl::Grants(grants) => Ok(Self::Grants(grants)),
        }
    }
}
