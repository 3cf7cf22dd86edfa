//! Checks that the author of an ACL has the rights that the ACL gives away.

use cairn_catalog::rows::ObjectMeta;
use cairn_policy::{Acl, AclEdit, BucketAccess, ObjectState, Reach, Setting};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use cairn_types::record::Record;
use cairn_types::s3::Permission;

use crate::access::NewSetting;
use crate::request::Exchange;

/// An object that gets an ACL.
#[derive(Clone, Copy)]
pub(crate) struct SharedObject<'a> {
    pub(crate) bucket: &'a BucketAccess,
    pub(crate) key: &'a ObjectKey,
    /// Gives the owner and the tags.
    pub(crate) meta: &'a ObjectMeta,
}

impl<'a> SharedObject<'a> {
    /// Checks the grants that `edit` adds.
    ///
    /// # Errors
    /// `AccessDenied`
    pub(crate) fn require(self, exchange: &Exchange, edit: AclEdit<'_>) -> Result<(), S3Error> {
        let owner = &self.bucket.owner;
        let is_insider = exchange.writer() == *owner && self.meta.owner == *owner;
        for setting in Setting::of_object_acl(self.bucket, &self.meta.owner, edit) {
            if setting == Setting::ObjectWriters && edit.new.is_some() && !is_insider {
                let message =
                    "Only the bucket's account can open an object for writing, and only an object of its own.";
                return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
            }
            self.setting().require(exchange, setting)?;
        }
        Ok(())
    }

    /// Checks the ACL of a new object. An ACL that gives nobody anything, such as `private`, needs no right.
    pub(crate) fn require_for_new(self, exchange: &Exchange, acl: Option<&Acl>) -> Result<(), S3Error> {
        if !acl.is_some_and(|acl| acl.grants_others(&self.meta.owner)) {
            return Ok(());
        }
        self.setting().require(exchange, Setting::AclOfNewObject)?;
        self.require(exchange, AclEdit { old: None, new: acl })
    }

    /// Checks the ACL that a renamed object takes to its new key.
    pub(crate) fn require_for_kept(self, exchange: &Exchange) -> Result<(), S3Error> {
        let kept = self.meta.acl.clone().and_then(|acl| Acl::decode(acl).ok());
        let Some(mut kept) = kept.filter(|_| self.bucket.ownership.has_acls()) else { return Ok(()) };
        if !kept.opens_object_of(Permission::Write, &self.meta.owner, self.bucket) {
            kept = kept.without_open_writing();
        }
        self.require(exchange, AclEdit { old: None, new: Some(&kept) })
    }

    /// Returns the object as a missing one, so that a right never rests on the ACL that is being replaced.
    fn setting(self) -> NewSetting<'a> {
        let reach = Reach::Object { key: self.key, state: ObjectState::Absent };
        NewSetting { bucket: self.bucket, reach, tags: &self.meta.tags }
    }
}

/// Checks the grants that `new` adds to the ACL of `bucket`.
///
/// # Errors
/// `AccessDenied`
pub(crate) fn require_for_bucket(exchange: &Exchange, bucket: &BucketAccess, new: Option<&Acl>) -> Result<(), S3Error> {
    let effects = Setting::of_bucket_acl(&bucket.owner, AclEdit { old: bucket.acl.as_ref(), new });
    effects.into_iter().try_for_each(|setting| NewSetting::on_prefix(bucket, "").require(exchange, setting))
}
