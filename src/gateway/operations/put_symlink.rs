//! `PUT /bucket/key?symlink`: stores a link. A link is an empty object, so all rules for new objects apply.

use bytes::Bytes;
use cairn_catalog::format::OBJECT_KINDS_FORMAT;
use cairn_model::buckets::Freshness;
use cairn_objects::StageTarget;
use cairn_s3::checksum::Md5Digest;
use cairn_s3::operation::{PutObjectOutput, PutSymlink};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::ETag;
use futures::stream;

use super::Serve;
use super::put_object::{NewKind, output, publish};
use crate::access::{AuthorisedBucket, DecidedBeforeServing};
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply, StagedBody};
use crate::steps::encryption::{new_encryption, seal_for_object};
use crate::steps::format::require_format;
use crate::steps::new_object::{Protection, SentChecksum, new_class};
use crate::steps::symlink::{Link, require_for_link};

impl Serve for PutSymlink {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        // A retry of the write does not repeat `check_link`, so that check must not see an outdated configuration.
        DecidedBeforeServing { freshness: Freshness::Current, ..self.put.access() }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        require_format(exchange, OBJECT_KINDS_FORMAT, "PutSymlink").await?;
        loop {
            match store_link(exchange, bucket, self.clone()).await {
                Ok(output) => return Ok(output.into()),
                Err(error) => bucket.prepare_restart(error).await?,
            }
        }
    }
}

/// Checks the caller's rights on the target, and that the bucket accepts links.
async fn check_link(bucket: &AuthorisedBucket, link: Link<'_>) -> Result<(), S3Error> {
    require_for_link(bucket, link).await?;
    if bucket.configuration().settings.object_lock {
        let message = "A bucket with object lock takes no symlinks, because a lock on a link would not protect the \
                       target. Copy the target instead.";
        return Err(S3Error::with_message(S3ErrorCode::InvalidRequest, message));
    }
    Ok(())
}

async fn store_link(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    link: PutSymlink,
) -> Result<PutObjectOutput, S3Error> {
    let PutSymlink { put, target } = link;
    Box::pin(check_link(bucket, Link { key: &put.key, target: &target })).await?;
    let protection = Protection::checked(exchange, bucket, &put.key, &put.settings, SentChecksum::NoBody).await?;
    let encryption = new_encryption(exchange, bucket, &put.settings.encryption).await?;
    let place = StageTarget {
        account: bucket.caller_account(),
        bucket: bucket.pin(),
        key: put.key.clone(),
        class: new_class(bucket, &put.settings),
        length: Some(0),
        checksum: None,
        seal: seal_for_object(encryption.as_ref()),
    };
    let staged = bucket.objects().stage(place, stream::empty::<Result<Bytes, S3Error>>()).await;
    // Listings and the comparison of replicas tell links apart by this ETag.
    let etag = ETag::new(Md5Digest::of(target.as_bytes()).to_hex());
    let body = StagedBody { staged: staged.map_err(CallFailure::from)?.with_etag(etag), checksum: None };
    let published = publish(bucket, put, &protection, encryption, &body, NewKind::Symlink(target)).await?;
    Ok(output(published, &body))
}
