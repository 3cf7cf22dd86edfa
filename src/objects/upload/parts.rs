//! Parts of an upload.

use cairn_catalog::command::{CommandBody, KeyScope, PublishPart};
use cairn_catalog::query::{Answer, ListParts, PartPage, PartRows, PartWithNumber, Query};
use cairn_catalog::reply::{PartPublished, Reply};
use cairn_catalog::rows::{UploadPlace, UploadRow};
use cairn_types::{ObjectKey, UploadId};

use crate::bucket_view::BucketView;
use crate::error::{LookupError, UploadError};
use crate::objects::{Objects, unexpected_answer};
use crate::stage::{Staged, VerifiedChecksum};

/// Describes a new part. Its bytes are passed separately.
#[derive(Clone, Debug)]
pub struct PutPart {
    /// The object key. It must be the one for which the bytes were staged.
    pub key: ObjectKey,
    pub upload: UploadId,
    pub number: u16,
    /// The client's checksum, already verified. It is stored beside the computed ones.
    pub checksum: Option<VerifiedChecksum>,
}

#[derive(Clone, Debug)]
pub struct UploadPartPage {
    pub upload: UploadRow,
    /// Parts in ascending order.
    pub parts: Vec<PartWithNumber>,
    /// Whether the upload has more parts after these.
    pub more: bool,
}

impl Objects {
    /// Publishes staged bytes as a part of an open upload. As with [`Objects::put`], `staged` can be used again after
    /// an error.
    pub async fn put_part(
        &self,
        bucket: &BucketView,
        part: PutPart,
        staged: &Staged,
    ) -> Result<PartPublished, UploadError> {
        let scope = bucket.key_scope(&part.key);
        let body = CommandBody::PublishPart(Box::new(PublishPart {
            scope: scope.clone(),
            upload: part.upload,
            number: part.number,
            facts: staged.part_facts(part.checksum.as_ref(), &self.0.context.entropy),
            body: staged.body(),
            encryption_salt: staged.salt(),
            ..PublishPart::default()
        }));
        let reply = self.0.submit(scope, body, staged.held()).await?;
        let Reply::PartPublished(published) = reply else { return Err(UploadError::Metadata(unexpected_answer())) };
        Ok(published)
    }

    /// Lists at most `max` parts of an open upload, with numbers above `after`.
    pub async fn list_parts(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        upload: UploadId,
        (after, max): (u16, u32),
    ) -> Result<UploadPartPage, UploadError> {
        let page = self.parts_page(&bucket.key_scope(key), upload, after, max).await?;
        let upload = page.upload.ok_or_else(|| UploadError::Metadata(unexpected_answer()))?;
        Ok(UploadPartPage { upload, parts: page.parts, more: page.more })
    }

    /// Lists the part rows of a completed object, with numbers above `after`, for GetObjectAttributes. `place` comes
    /// from the version's row and says where the part rows are stored. The result may include uploaded parts that the
    /// object does not use.
    pub async fn object_parts(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        place: &UploadPlace,
        (after, max): (u16, u32),
    ) -> Result<PartPage, LookupError> {
        let scope = bucket.key_scope(key);
        let (upload, home) = (place.upload, place.home.clone());
        let query = PartRows { scope: scope.clone(), upload, after, max, home, ..PartRows::default() };
        match self.0.ask(&scope, Query::PartRows(query)).await? {
            Answer::Parts(page) => Ok(page),
            _ => Err(LookupError::Metadata(unexpected_answer())),
        }
    }

    pub(crate) async fn parts_page(
        &self,
        scope: &KeyScope,
        upload: UploadId,
        after: u16,
        max: u32,
    ) -> Result<PartPage, UploadError> {
        let query = ListParts { scope: scope.clone(), upload, after, max, ..ListParts::default() };
        match self.0.ask(scope, Query::ListParts(query)).await? {
            Answer::UploadParts(page) => Ok(page),
            _ => Err(UploadError::Metadata(unexpected_answer())),
        }
    }
}
