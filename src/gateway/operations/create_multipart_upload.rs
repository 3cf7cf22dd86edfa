//! `POST /bucket/key?uploads`: begins a multipart upload. The upload keeps the metadata of the future object.

use cairn_catalog::rows::{Encryption, ObjectMeta, UploadOrigin};
use cairn_model::buckets::Freshness;
use cairn_model::encryption::shown_encryption;
use cairn_objects::NewUpload;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{CreateMultipartUpload, CreateMultipartUploadOutput};
use cairn_types::{CanonicalId, UploadId};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change, setting_headers};
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply};
use crate::steps::encryption::new_encryption;
use crate::steps::facts::checksum_form;
use crate::steps::new_object::{Protection, SentChecksum, new_meta, rights_of_new_object};
use crate::steps::overwrite;
use crate::steps::quota::{NewBytes, require_room};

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
        // The shard notes a slightly later time, so the upload lasts at least until the date that is shown.
        let began = bucket.now();
        let (upload_id, encryption) = loop {
            match begin(exchange, bucket, &self).await {
                Ok(begun) => break begun,
                Err(error) => bucket.prepare_restart(error).await?,
            }
        };
        let encryption = shown_encryption(encryption.as_ref(), self.settings.encryption.customer_key());
        let abort = bucket.configuration().upload_abort(self.key.as_str(), began);
        Ok(CreateMultipartUploadOutput { request: self, upload_id, encryption, abort }.into())
    }
}

/// Begins the upload. Returns its id and its encryption.
async fn begin(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    create: &CreateMultipartUpload,
) -> Result<(UploadId, Option<Encryption>), S3Error> {
    overwrite::check_early(bucket, &create.key, create.settings.overwrite).await?;
    // A client that announces its size learns of a full quota before it has sent a part.
    let announced = exchange.facts.parts.headers.get("cairn-upload-bytes");
    let length = announced.and_then(|value| value.to_str().ok()?.parse().ok());
    require_room(bucket, &create.key, NewBytes::Upload, length).await?;
    let protection = Protection::checked(exchange, bucket, &create.key, &create.settings, SentChecksum::NoBody).await?;
    let encryption = new_encryption(exchange, bucket, &create.settings.encryption).await?.map(|new| new.row);
    let upload = new_upload(bucket, create, &protection.writer, encryption);
    let upload_id = retry_on_change!(bucket, |view| async {
        let mut upload = upload.clone();
        protection.apply_to(bucket, &create.key, &mut upload.meta)?;
        upload.origin = Some(origin_of(exchange, create, &upload.meta));
        exchange.gateway.objects().create_upload(&view, upload).await.map_err(CallFailure::from)
    })?;
    Ok((upload_id, upload.meta.encryption))
}

fn origin_of(exchange: &Exchange, create: &CreateMultipartUpload, meta: &ObjectMeta) -> UploadOrigin {
    let has_retention = meta.lock.as_ref().is_some_and(|lock| lock.retention.is_some());
    UploadOrigin {
        has_default_encryption: meta.encryption.is_some() && create.settings.encryption.method.is_none(),
        has_default_retention: has_retention && create.settings.lock.retention.is_none(),
        headers: setting_headers(&exchange.facts, meta)
            .into_iter()
            .chain(create.settings.overwrite.to_stored())
            .collect(),
        ..UploadOrigin::default()
    }
}

fn new_upload(
    bucket: &AuthorisedBucket,
    create: &CreateMultipartUpload,
    initiator: &CanonicalId,
    encryption: Option<Encryption>,
) -> NewUpload {
    let meta = new_meta(
        bucket,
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
        origin: None,
    }
}
