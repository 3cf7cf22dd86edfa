//! `POST /bucket/key?uploads`: begins a multipart upload. The upload keeps the metadata of the future object.

use cairn_catalog::rows::{Encryption, ObjectMeta};
use cairn_objects::NewUpload;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{CreateMultipartUpload, CreateMultipartUploadOutput};
use cairn_types::CanonicalId;

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::buckets::Freshness;
use crate::encryption::shown_encryption;
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply};
use crate::steps::encryption::new_encryption;
use crate::steps::facts::checksum_form;
use crate::steps::new_object::{Protection, SentChecksum, new_meta, rights_of_new_object};

impl Serve for CreateMultipartUpload {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        let write = Right::on_upload(Action::PutObject, &self.key, None);
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: rights_of_new_object(write, &self.key, &self.settings, !self.tags.is_empty()),
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let (initiator, _) = exchange.require_account()?;
        let protection = Protection::checked(exchange, bucket, &self.settings, SentChecksum::NoBody).await?;
        let encryption = new_encryption(exchange, bucket, &self.settings.encryption).await?.map(|new| new.row);
        // The encryption was chosen for this bucket. Fail if the bucket is re-created or its encryption changes.
        bucket.pin();
        let upload = new_upload(&self, initiator, encryption);
        let upload_id = retry_on_change!(bucket, |view| async {
            let mut upload = upload.clone();
            protection.apply_to(bucket.configuration(), &mut upload.meta)?;
            exchange.gateway.objects().create_upload(&view, upload).await.map_err(CallFailure::from)
        })?;
        let encryption = shown_encryption(upload.meta.encryption.as_ref(), self.settings.encryption.customer_key());
        Ok(CreateMultipartUploadOutput { request: self, upload_id, encryption }.into())
    }
}

fn new_upload(create: &CreateMultipartUpload, initiator: &CanonicalId, encryption: Option<Encryption>) -> NewUpload {
    let meta = new_meta(
        initiator,
        create.headers.clone(),
        create.user_metadata.clone(),
        create.tags.clone(),
        &create.settings,
    );
    NewUpload {
        key: create.key.clone(),
        initiator: initiator.clone(),
        meta: ObjectMeta { encryption, ..meta },
        checksum: create.checksum.map(checksum_form),
    }
}
