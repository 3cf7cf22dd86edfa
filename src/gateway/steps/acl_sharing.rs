//! Treats ACLs as MinIO does while the setting `acl-sharing` is off. Many applications send `public-read` with each
//! upload, and on MinIO their owners never saw an effect.
//!
//! # Invariants
//! An ignored ACL is never stored, so switching the setting on publishes nothing. The ACL is removed before the access
//! check, so it needs no right.

use std::sync::Once;

use cairn_s3::acl::{ReplacementAcl, RequestedAcl, RequestedGrant, RequestedGrantee};
use cairn_s3::operation::Operation;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::{CannedAcl, Permission};

use crate::settings::AclSharing;

impl AclSharing {
    /// Applies [`Self::filter`] to an operation that creates an object or a bucket.
    pub(crate) fn filter_operation(self, operation: &mut Operation) {
        self.filter(match operation {
            Operation::PutObject(put) => &mut put.settings.acl,
            Operation::AppendObject(append) => &mut append.put.settings.acl,
            Operation::PutSymlink(link) => &mut link.put.settings.acl,
            Operation::CopyObject(copy) => &mut copy.settings.acl,
            Operation::CreateMultipartUpload(create) => &mut create.settings.acl,
            Operation::CompleteMultipartUpload(complete) => &mut complete.acl,
            Operation::CreateBucket(create) => &mut create.acl,
            _ => return,
        });
    }

    /// Removes the ACL of a new object or bucket, if that ACL shares and sharing is off.
    pub(crate) fn filter(self, acl: &mut RequestedAcl) {
        if self == Self::Off && shares(acl) {
            *acl = RequestedAcl::Unspecified;
            warn_once();
        }
    }

    /// Refuses an ACL that [`Self::filter`] would have removed. So a new operation cannot share by mistake.
    pub(crate) fn check(self, acl: &RequestedAcl) -> Result<(), S3Error> {
        if self == Self::Off && shares(acl) { Err(refusal()) } else { Ok(()) }
    }

    /// Returns the ACL that a `PutBucketAcl` or `PutObjectAcl` sets.
    ///
    /// # Errors
    /// `NotImplemented` if the ACL shares and sharing is off.
    pub(crate) fn filter_change(self, change: ReplacementAcl) -> Result<ReplacementAcl, S3Error> {
        match &change {
            _ if self == Self::On => Ok(change),
            ReplacementAcl::Canned(canned) if !canned_shares(*canned) => Ok(change),
            ReplacementAcl::Oss(named) if !named.is_public() => Ok(change),
            // MinIO reads only the first grant. Tools such as s3cmd append a public grant to that of the owner.
            ReplacementAcl::Policy(document) if document.grants.first().is_none_or(is_control_by_account) => {
                if document.grants.len() > 1 {
                    warn_once();
                }
                Ok(ReplacementAcl::Canned(CannedAcl::Private))
            }
            _ => Err(refusal()),
        }
    }
}

fn shares(acl: &RequestedAcl) -> bool {
    match acl {
        RequestedAcl::Unspecified => false,
        RequestedAcl::Canned(canned) => canned_shares(*canned),
        RequestedAcl::Grants(_) => true,
        RequestedAcl::Oss(named) => named.is_public(),
    }
}

fn canned_shares(canned: CannedAcl) -> bool {
    !matches!(canned, CannedAcl::Private | CannedAcl::BucketOwnerRead | CannedAcl::BucketOwnerFullControl)
}

fn is_control_by_account(grant: &RequestedGrant) -> bool {
    grant.permission == Permission::FullControl && !matches!(grant.grantee, RequestedGrantee::Group(_))
}

fn refusal() -> S3Error {
    let message = "ACLs share nothing on this server. Use a bucket policy, or switch on the setting acl-sharing.";
    S3Error::with_message(S3ErrorCode::NotImplemented, message)
}

fn warn_once() {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        tracing::warn!(
            "a client has sent an ACL that shares, such as public-read. As on MinIO, such ACLs are ignored. To obey \
             them, set CAIRN_ACL_SHARING=true"
        );
    });
}
