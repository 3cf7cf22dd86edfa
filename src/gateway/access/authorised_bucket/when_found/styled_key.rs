//! Reads a key such as `cat.jpg!thumb` as the style `thumb` of the object `cat.jpg`.
//!
//! An object with the whole key comes first. The key is split only if that object is missing or closed to the caller.
//!
//! # Invariants
//! After the split, the request has exactly the rights of a request for `cat.jpg?x-oss-process=style/thumb`.

use cairn_catalog::query::BodyRange;
use cairn_runtime::boxed;
use cairn_s3::operation::ObjectRead;
use cairn_s3::oss::process_settings::StyledKey;
use cairn_s3::{S3Error, S3ErrorCode};

use super::{Admitted, AuthorisedBucket, ObjectCheck, Symlinks, WhenFound};
use crate::access::authorised_bucket::BucketRequirements;
use crate::access::right::{Right, RightTarget};
use crate::request::Exchange;

/// The meaning of the key in a download.
#[derive(Clone, Default)]
pub(in crate::access) enum KeyMeaning {
    #[default]
    Object,
    ObjectOrStyle,
    /// The rights have moved to the original, and `find_download` has yet to change the read.
    Style(Box<StyledKey>),
}

impl AuthorisedBucket<WhenFound> {
    /// Works like `find`. The operation must find its object with [`Self::find_download`].
    pub(in crate::access) async fn for_download(
        exchange: &Exchange,
        requirements: BucketRequirements,
        meaning: KeyMeaning,
    ) -> Result<Self, S3Error> {
        let mut bucket = Self::find_unchecked(exchange, requirements).await?;
        bucket.object_check.key_meaning = meaning;
        if let Err(error) = WhenFound::check_all_rights(&mut bucket).await {
            let styled = bucket.style_instead(error)?;
            bucket.turn_to_style(styled).await?;
        }
        Ok(bucket)
    }

    /// Works like [`Self::find_object`]. If the key names a style, changes `read` into a read of the original through
    /// that style.
    pub(crate) async fn find_download(
        &mut self,
        read: &mut ObjectRead,
        mut body: BodyRange,
    ) -> Result<Admitted, S3Error> {
        loop {
            if let KeyMeaning::Style(styled) = &self.object_check.key_meaning {
                read.key = styled.original.clone();
                read.process = Some(format!("style/{}", styled.style).into());
                body = BodyRange::From(0);
                self.object_check.key_meaning = KeyMeaning::Object;
            }
            let symlinks = if read.keeps_manifest { Symlinks::FollowToManifest } else { Symlinks::Follow };
            let styled = match self.find_with(symlinks, &read.key, read.version_id.clone(), body.clone()).await {
                Ok(found) => return Ok(found),
                Err(error) => self.style_instead(error)?,
            };
            self.turn_to_style(styled).await?;
        }
    }

    /// Returns the style that the request means if the whole key has failed with `error`. Otherwise returns `error`.
    fn style_instead(&self, error: S3Error) -> Result<StyledKey, S3Error> {
        let is_hidden =
            matches!(error.code, S3ErrorCode::NoSuchKey | S3ErrorCode::NoSuchVersion | S3ErrorCode::AccessDenied);
        match (&self.object_check.key_meaning, self.rights.as_slice()) {
            (KeyMeaning::ObjectOrStyle, [Right { target: RightTarget::Object(key, _), .. }]) if is_hidden => {
                self.bucket.styled_key(key).ok_or(error)
            }
            _ => Err(error),
        }
    }

    #[boxed]
    async fn turn_to_style(&mut self, styled: StyledKey) -> Result<(), S3Error> {
        for right in &mut self.rights {
            if let RightTarget::Object(key, _) = &mut right.target {
                *key = styled.original.clone();
                right.is_through_style = true;
            }
        }
        self.object_check = WhenFound { key_meaning: KeyMeaning::Style(Box::new(styled)), ..WhenFound::default() };
        WhenFound::check_all_rights(self).await
    }
}
