//! `PUT /bucket/key?partNumber&uploadId`: stores one part of a multipart upload.

use cairn_catalog::rows::UploadRow;
use cairn_model::buckets::Freshness;
use cairn_model::encryption::{check_same_encryption, shown_encryption};
use cairn_objects::PutPart;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{UploadPart, UploadPartOutput};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, BodyChecks, ConditionSource, Exchange, Reply, StagedBody};
use crate::steps::encryption::seal_for_part;
use crate::steps::facts::upload_checksum;
use crate::steps::quota::{NewBytes, require_room};

impl Serve for UploadPart {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_upload(Action::PutObject, &self.key, Some(self.upload_id))],
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    /// Returns after the part is durable and belongs to the upload.
    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let objects = exchange.gateway.objects();
        let _busy = objects.work_on_upload(self.upload_id);
        let upload = retry_on_change!(bucket, |view| objects.upload(&view, &self.key, self.upload_id))?;
        let checks = body_checks(&self, &upload)?;

        let encryption = upload.meta.encryption.as_ref();
        check_same_encryption(encryption, &self.encryption)?;
        let seal = seal_for_part(exchange, encryption, self.encryption.customer_key()).await?;

        let payload = body.into_payload();
        let new = NewBytes::Part { upload: self.upload_id, number: self.part_number.get() };
        require_room(bucket, &self.key, new, payload.length()).await?;
        let StagedBody { staged, checksum } =
            payload.stage(exchange, bucket.pin(), &self.key, upload.meta.class, seal, checks).await?;
        bucket.confirm_caller().await?;
        let part = PutPart { key: self.key, upload: self.upload_id, number: self.part_number.get(), checksum };
        retry_on_change!(bucket, |view| objects.put_part(&view, part.clone(), &staged))?;

        let measured = staged.measured();
        let output = UploadPartOutput {
            etag: measured.etag(),
            md5: Some(measured.md5()),
            crc64: measured.crc64_xz,
            checksum: checksum.map(|sent| sent.value).or(measured.requested_checksum).unwrap_or(measured.crc64_nvme),
            encryption: shown_encryption(encryption, self.encryption.customer_key()),
        };
        Ok(output.into())
    }
}

/// Returns the checks for the part's bytes. If the upload was created with a checksum algorithm, the part must use it.
fn body_checks(part: &UploadPart, upload: &UploadRow) -> Result<BodyChecks, S3Error> {
    let required = upload_checksum(upload.checksum.as_ref());
    if let Some(required) = required.filter(|_| part.checksum.is_some() || !part.is_checksum_open) {
        required.check_part(part.checksum.map(|sent| sent.algorithm()))?;
    }
    let required_algorithm = required.map(|required| required.algorithm());
    Ok(BodyChecks { content_md5: part.content_md5, checksum: part.checksum, required_algorithm })
}
