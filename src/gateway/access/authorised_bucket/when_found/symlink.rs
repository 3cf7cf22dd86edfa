//! Follows a symlink.
//!
//! # Invariants
//! The target gets an access check of its own, as if the request had named it. So a link reveals nothing about its
//! target that the caller could not have asked for directly.

use cairn_catalog::query::BodyRange;
use cairn_objects::OpenVersion;
use cairn_policy::Action;
use cairn_runtime::boxed;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::ObjectKey;
use cairn_types::s3::StandardHeaders;

use super::{Admitted, AuthorisedBucket, ObjectCheck, WhenFound};
use crate::access::right::{READ, Right};

/// Says whether a lookup that finds a symlink returns the link's target, or the link itself. The same goes for
/// the manifest of a large object and its segments.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Symlinks {
    Follow,
    /// Follows a symlink, but no manifest.
    FollowToManifest,
    Keep,
}

impl AuthorisedBucket<WhenFound> {
    /// Finds the latest version of `target`, to which the admitted `link` points.
    #[boxed]
    pub(super) async fn follow(
        &self,
        link: Box<OpenVersion>,
        target: ObjectKey,
        body: BodyRange,
    ) -> Result<Admitted, S3Error> {
        let is_through_style = self.rights.iter().any(|right| right.is_through_style);
        let mut rights = vec![Right { is_through_style, ..Right::on_version(READ, &target, None) }];
        let attributes = [Action::GetObjectAttributes, Action::GetObjectVersionAttributes];
        if self.rights.iter().any(|right| attributes.contains(&right.action)) {
            rights.push(Right::on_object(Action::GetObjectAttributes, &target, None));
        }
        let object_check = WhenFound { is_for_segment: self.object_check.is_for_segment, ..WhenFound::default() };
        let mut bucket = Self { rights, object_check, ..self.clone() };
        let found = match WhenFound::check_all_rights(&mut bucket).await {
            Ok(()) => bucket.open_and_check(&target, None, body.clone()).await,
            Err(error) => Err(error),
        };
        bucket.log_read(&target, None, &body, found.as_ref());
        match found {
            Ok(found) if found.version().meta.symlink_target.is_some() => Err(S3ErrorCode::InvalidTargetType.into()),
            Ok(found) => Ok(Admitted { link: Some(link), ..Admitted::new(found) }),
            Err(error) if error.code == S3ErrorCode::NoSuchKey => {
                let exact = S3ErrorCode::SymlinkTargetNotExist;
                Err(S3Error::with_message(S3ErrorCode::NoSuchKey, exact.message()).in_oss(exact))
            }
            Err(error) => Err(error),
        }
    }
}

impl Admitted {
    /// Returns the version that the request names: the link, if one was followed.
    pub(crate) fn named(&self) -> &OpenVersion {
        self.link.as_deref().unwrap_or(&self.found)
    }

    /// Returns the key of the target, if a link was followed.
    pub(crate) fn followed_to(&self) -> Option<&ObjectKey> {
        self.link.as_ref()?.version().meta.symlink_target.as_ref()
    }

    /// Returns the standard headers to show. The target supplies those that its link lacks.
    pub(crate) fn headers(&self) -> StandardHeaders {
        let target = self.version().meta.headers.clone();
        let Some(link) = self.link.as_ref().map(|link| link.version().meta.headers.clone()) else { return target };
        StandardHeaders {
            content_type: link.content_type.or(target.content_type),
            content_encoding: link.content_encoding.or(target.content_encoding),
            content_disposition: link.content_disposition.or(target.content_disposition),
            content_language: link.content_language.or(target.content_language),
            cache_control: link.cache_control.or(target.cache_control),
            expires: link.expires.or(target.expires),
            ..target
        }
    }
}
