//! Beginning and aborting an upload.

use cairn_catalog::command::{AbortUpload, CommandBody, CreateUpload};
use cairn_catalog::query::{Answer, GetUpload, Query};
use cairn_catalog::rows::{ChecksumForm, ObjectMeta, UploadRow};
use cairn_types::{CanonicalId, ObjectKey, UploadId};

use crate::bucket_view::BucketView;
use crate::error::UploadError;
use crate::objects::{Core, Objects, SubmitError, unexpected_answer};

#[derive(Clone, Debug)]
pub struct NewUpload {
    pub key: ObjectKey,
    /// The account that begins the upload.
    pub initiator: CanonicalId,
    /// Metadata of the future object.
    pub meta: ObjectMeta,
    /// Algorithm and type of the object's checksum, if the client announced them.
    pub checksum: Option<ChecksumForm>,
}

impl Objects {
    pub async fn create_upload(&self, bucket: &BucketView, new: NewUpload) -> Result<UploadId, UploadError> {
        let scope = bucket.key_scope(&new.key);
        let upload = self.0.new_upload_id();
        let body = CommandBody::CreateUpload(Box::new(CreateUpload {
            scope: scope.clone(),
            upload,
            initiator: new.initiator,
            meta: new.meta,
            checksum: new.checksum,
            ..CreateUpload::default()
        }));
        self.0.submit(scope, body, None).await?;
        Ok(upload)
    }

    /// Returns the row of an open upload.
    pub async fn upload(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        upload: UploadId,
    ) -> Result<UploadRow, UploadError> {
        let scope = bucket.key_scope(key);
        let query = Query::GetUpload(GetUpload { scope: scope.clone(), upload, ..GetUpload::default() });
        match self.0.ask(&scope, query).await? {
            Answer::Upload(row) => Ok(*row),
            _ => Err(UploadError::Metadata(unexpected_answer())),
        }
    }

    /// Aborts an upload. Its parts will be collected.
    pub async fn abort_upload(
        &self,
        bucket: &BucketView,
        key: &ObjectKey,
        upload: UploadId,
    ) -> Result<(), UploadError> {
        let scope = bucket.key_scope(key);
        let body = CommandBody::AbortUpload(AbortUpload { scope: scope.clone(), upload, ..AbortUpload::default() });
        self.0.submit(scope, body, None).await?;
        Ok(())
    }
}

impl Core {
    /// Creates an upload id. The id starts with the time, because S3 lists the uploads of a key in the order in which
    /// they were created.
    pub(crate) fn new_upload_id(&self) -> UploadId {
        let mut id = [0; 16];
        id[..8].copy_from_slice(&self.context.clock.wall().0.to_be_bytes());
        id[8..].copy_from_slice(&self.context.entropy.bytes::<8>());
        UploadId(id)
    }
}

impl From<SubmitError> for UploadError {
    fn from(error: SubmitError) -> Self {
        match error {
            SubmitError::Metadata(error) => error.into(),
            SubmitError::Stopped => Self::Stopped,
        }
    }
}
