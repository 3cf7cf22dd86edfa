//! `GET /bucket?policy`, `GET /bucket?cors` and the like: shows one configuration of a bucket.

use cairn_s3::S3Error;
use cairn_s3::operation::{BucketConfiguration, GetBucketConfiguration, UnsetAnswer};
use cairn_s3::response::Response;
use http::StatusCode;

use super::Serve;
use crate::access::{AuthorisedBucket, Effect, OnBucket, Right};
use crate::buckets::{Bucket, Freshness};
use crate::request::{Body, ConditionValues, Exchange, Reply};
use crate::steps::bucket_configuration::{actions, object_lock, ownership, policy, replication, versioning};

impl Serve for GetBucketConfiguration {
    type Access = OnBucket;
    const CONDITION_VALUES: ConditionValues = ConditionValues::InHead;

    fn access(&self) -> OnBucket {
        OnBucket {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(actions::to_read(self.kind))],
            effect: Effect::KeepsObjects,
            freshness: Freshness::Current,
        }
    }

    async fn serve(
        self,
        _: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        if let Some(response) = shown(bucket.bucket(), self.kind)? {
            return Ok(response.into());
        }
        match self.answer_when_unset() {
            UnsetAnswer::Document(document) => Ok(Response::xml(StatusCode::OK, document).into()),
            UnsetAnswer::Error(error) => Err(error),
        }
    }
}

/// Returns the configuration for the client, or `None` if it is not set. Most kinds are shown as they are stored.
fn shown(bucket: &Bucket, kind: BucketConfiguration) -> Result<Option<Response>, S3Error> {
    Ok(match kind {
        BucketConfiguration::ObjectLock => object_lock::shown(bucket),
        BucketConfiguration::OwnershipControls => ownership::shown(bucket)?,
        BucketConfiguration::Policy => policy::shown(bucket),
        BucketConfiguration::PolicyStatus => policy::shown_status(bucket),
        BucketConfiguration::Replication => replication::shown(bucket)?,
        BucketConfiguration::Versioning => Some(versioning::shown(bucket)),
        _ => bucket.document(kind.parameter()).map(|document| Response::xml(StatusCode::OK, document.clone())),
    })
}
