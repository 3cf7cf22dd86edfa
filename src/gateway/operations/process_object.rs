//! `POST /bucket/key?x-oss-process`: processes a picture, and stores the result as a PUT would.

use cairn_bucket_logs::OperationLabel;
use cairn_catalog::query::BodyRange;
use cairn_images::SaveAs;
use cairn_model::buckets::QualifiedName;
use cairn_s3::operation::{ProcessObject, ProcessObjectOutput, PutObject};
use cairn_s3::{S3Error, S3ErrorCode};

use super::Serve;
use super::put_object::store;
use crate::access::{Access, AdmittedReply, AuthorisedBucket, DecidedWhenFound, READ, Right, ServedIn, WhenFound};
use crate::images::image_refusal;
use crate::request::{Body, ConditionSource, Exchange, Payload};
use crate::steps::encryption::unlocked;
use crate::steps::image::{ImageJob, Processed};

impl Serve for ProcessObject {
    type Access = DecidedWhenFound;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    /// The body names the target, so `serve` checks the rights on the target.
    fn access(&self) -> DecidedWhenFound {
        let rights = vec![Right::on_version(READ, &self.source.key, self.source.version_id.clone())];
        DecidedWhenFound { bucket: self.source.bucket.clone(), rights, served_in: ServedIn::AnyRegion }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket<WhenFound>,
        body: Body<'_>,
    ) -> Result<AdmittedReply<Self::Output>, S3Error> {
        if exchange.is_presigned() && self.checksums.content_md5.is_none() {
            let message = "A signed URL for sys/saveas must cover Content-MD5, or its holder could choose any target.";
            return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
        }
        let source = bucket.find_object(&self.source.key, self.source.version_id.clone(), BodyRange::From(0)).await?;
        let instruction = self.instruction(body.document())?;
        let (process, save_as) = SaveAs::split(&instruction).map_err(image_refusal)?;
        let mut put = self.into_put(save_as.bucket.clone(), save_as.key.clone());
        let target = put.access().authorise(exchange, None).await.map_err(bad_name_as_bad_argument);
        let mut target = target.inspect_err(|error| log_refused_target(exchange, &put, error))?;

        let source = unlocked(exchange, source, None).await?;
        let job = ImageJob::prepare(exchange, bucket, process, &source).await?;
        let Processed { file, content_type, room: _room } = job.run().await?;
        let size = file.len() as u64;
        put.headers.content_type = Some(content_type.into());
        let mut exchange = exchange.clone();
        exchange.renew_deadline();
        let line = exchange.begin_line(target.configuration(), OperationLabel::IndirectPut, &save_as.key);
        let stored = Box::pin(store(&exchange, &mut target, put, Payload::of_bytes(file))).await;
        line.end(target.configuration(), stored.as_ref().map(|_| Some(size)));
        let version_id = stored?.version_id;
        Ok(source.reply(ProcessObjectOutput { bucket: save_as.bucket, key: save_as.key, size, version_id }))
    }
}

/// The target's name is a parameter of the recipe. A wide name is found invalid only when no bucket has it.
fn bad_name_as_bad_argument(error: S3Error) -> S3Error {
    if error.code != S3ErrorCode::InvalidBucketName {
        return error;
    }
    S3Error::with_message(
        S3ErrorCode::InvalidArgument,
        "sys/saveas: b must be the name of a bucket in URL-safe base64.",
    )
}

fn log_refused_target(exchange: &Exchange, put: &PutObject, error: &S3Error) {
    let name = QualifiedName { namespace: exchange.namespace.clone(), name: put.bucket.clone() };
    if let Some(bucket) = exchange.gateway.buckets().cached(&name) {
        exchange.begin_line(&bucket, OperationLabel::IndirectPut, &put.key).end(&bucket, Err(error));
    }
}
