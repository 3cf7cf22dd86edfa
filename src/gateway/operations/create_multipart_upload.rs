//! `POST /bucket/key?uploads`: begins a multipart upload. The upload keeps the metadata of the future object.

use cairn_catalog::rows::{Encryption, ObjectMeta};
use cairn_objects::NewUpload;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{CreateMultipartUpload, CreateMultipartUploadOutput};
use cairn_types::CanonicalId;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right, retry_on_bucket_change};
use crate::buckets::Freshness;
use crate::encryption::shown;
use crate::request::{Body, ConditionValues, Exchange, Refused, Reply};
use crate::steps::acl::ResolvedAcl;
use crate::steps::encryption::new_encryption;
use crate::steps::facts::checksum_form;
use crate::steps::new_object::{BodyIntegrity, NewLock, meta, rights_of_new_object, with_settings};

impl Serve for CreateMultipartUpload {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        let write = Right::on_upload(Action::PutObject, &self.key, None);
        OnBucket {
            bucket: self.bucket.clone(),
            rights: rights_of_new_object(write, &self.key, &self.settings, !self.tags.is_empty()),
            effect: Effect::ChangesObjects,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let (initiator, _) = exchange.account()?;
        let lock = NewLock::new(exchange, self.settings.lock, BodyIntegrity::Proved);
        lock.admit(bucket).await?;
        let encryption = new_encryption(exchange, bucket, &self.settings.encryption).await?.map(|new| new.row);
        // The encryption was chosen for this bucket. Fail if the bucket is re-created or its encryption changes.
        bucket.pin();
        let acl = ResolvedAcl::of(exchange, &self.settings.acl).await?;
        let upload = new_upload(&self, initiator, encryption);
        let upload_id = retry_on_bucket_change!(bucket, |view| async {
            // The owner, the ACL and the lock depend on the bucket's configuration, so each attempt sets them again.
            let mut upload = upload.clone();
            acl.stamp(&bucket.bucket().access, initiator, &mut upload.meta)?;
            lock.stamp(bucket.bucket(), &mut upload.meta)?;
            exchange.gateway.objects().create_upload(&view, upload).await.map_err(Refused::from)
        })?;
        let encryption = shown(upload.meta.encryption.as_ref(), self.settings.encryption.customer_key());
        Ok(CreateMultipartUploadOutput { request: self, upload_id, encryption }.into())
    }
}

fn new_upload(create: &CreateMultipartUpload, initiator: &CanonicalId, encryption: Option<Encryption>) -> NewUpload {
    let meta = meta(initiator, create.headers.clone(), create.user_metadata.clone());
    NewUpload {
        key: create.key.clone(),
        initiator: initiator.clone(),
        meta: ObjectMeta { encryption, ..with_settings(meta, create.tags.clone(), &create.settings) },
        checksum: create.checksum.map(checksum_form),
    }
}
