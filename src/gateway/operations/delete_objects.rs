//! `POST /bucket?delete`: deletes up to 1,000 keys and returns one result for each.

use cairn_catalog::reply::Deleted;
use cairn_objects::{DeleteRequest, ObjectError};
use cairn_s3::checksum::{BodyChecksum, ChecksumHasher, Md5Digest};
use cairn_s3::lock::GovernanceBypass;
use cairn_s3::operation::{
    DeleteEntry, DeleteObjects, DeleteObjectsOutput, DeleteOutcome, DeleteResult, DeleteTarget, DeleteTargets,
};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::s3::VersionSelector;

use super::Serve;
use crate::access::{AuthorisedBucket, DELETE, DecidedFirst, Right, ServedIn, retry_on_bucket_change};
use crate::buckets::Freshness;
use crate::request::{Body, CallFailure, ConditionSource, Exchange, Reply};
use crate::steps::preconditions::delete_conditions;

impl Serve for DeleteObjects {
    type Access = DecidedFirst;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedFirst {
        DecidedFirst {
            bucket: self.bucket.clone(),
            // The keys are in the body, so `permit` decides the right for each key later.
            rights: Vec::new(),
            served_in: ServedIn::WritingRegion,
            freshness: Freshness::Cached,
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        body: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        verify(&self, body.document())?;
        let DeleteTargets { quiet, entries } = DeleteTargets::parse(body.document())?;
        let checked = check_all(exchange, bucket, self.bypass, entries).await;
        let results = delete_all(exchange, bucket, checked).await;
        Ok(DeleteObjectsOutput { quiet, results }.into())
    }
}

/// Verifies the document's checksum: a flipped bit could delete the wrong object.
fn verify(delete: &DeleteObjects, document: &[u8]) -> Result<(), S3Error> {
    if let Some(content_md5) = delete.content_md5 {
        content_md5.verify(&Md5Digest::of(document))?;
    }
    match delete.checksum {
        Some(BodyChecksum::Header(sent)) => ChecksumHasher::of(sent.algorithm(), document).verify(&sent),
        // Trailers need a chunked body, which this operation does not accept.
        Some(BodyChecksum::Trailer(_)) => Err(S3ErrorCode::MalformedTrailerError.into()),
        None => Ok(()),
    }
}

/// One entry of the document, after its access check.
struct CheckedEntry {
    /// The key and the version id as the client wrote them. The answer repeats both.
    key: String,
    version_id: Option<String>,
    permitted: Result<Permitted, S3Error>,
}

/// An authorised request to delete one key.
struct Permitted {
    /// A copy of the request's bucket that can repeat the access check for this key.
    bucket: AuthorisedBucket,
    request: DeleteRequest,
}

async fn check_all(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    bypass: GovernanceBypass,
    entries: Vec<DeleteEntry>,
) -> Vec<CheckedEntry> {
    let mut checked = Vec::with_capacity(entries.len());
    for DeleteEntry { key, version_id, target } in entries {
        // With a large bucket policy, one access check can take milliseconds, and there are up to 1,000 keys. Let other
        // tasks run in between.
        tokio::task::yield_now().await;
        let permitted = match target {
            Ok(target) => permit(exchange, bucket, bypass, target).await,
            Err(error) => Err(error),
        };
        checked.push(CheckedEntry { key, version_id, permitted });
    }
    checked
}

/// Checks the right to delete one key.
async fn permit(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    bypass: GovernanceBypass,
    target: DeleteTarget,
) -> Result<Permitted, S3Error> {
    let bypass_governance = bucket.may_bypass(bypass, &target.key, target.version_id).await?;
    let bucket = bucket.authorised_for(vec![Right::on_version(DELETE, &target.key, target.version_id)]).await?;
    let request = DeleteRequest {
        key: target.key,
        target: VersionSelector::from(target.version_id),
        conditions: delete_conditions(target.conditions)?,
        bypass_governance,
        owner: exchange.writer(),
    };
    Ok(Permitted { bucket, request })
}

/// Deletes all permitted keys in one batch, under the bucket configuration that the request started with. Returns one
/// result for each entry, in the order of the entries.
async fn delete_all(exchange: &Exchange, bucket: &AuthorisedBucket, entries: Vec<CheckedEntry>) -> Vec<DeleteResult> {
    let requests = entries
        .iter()
        .filter_map(|entry| entry.permitted.as_ref().ok())
        .map(|permitted| permitted.request.clone())
        .collect();
    let mut batch = exchange.gateway.objects().delete_many(&bucket.view(), requests).await.into_iter();
    let mut results = Vec::with_capacity(entries.len());
    for CheckedEntry { key, version_id, permitted } in entries {
        let deleted = match permitted {
            Ok(permitted) => {
                permitted.finish(exchange, batch.next().expect("a batch has one result for each request")).await
            }
            Err(error) => Err(error),
        };
        let outcome = deleted.map_or_else(DeleteOutcome::Failed, |deleted| outcome_of(bucket, &deleted));
        results.push(DeleteResult { key, version_id, outcome });
    }
    results
}

impl Permitted {
    /// Returns the final result for this key. If the shard refused the batch because the bucket has changed, authorises
    /// the key again and deletes it with a call of its own.
    async fn finish(self, exchange: &Exchange, in_batch: Result<Deleted, ObjectError>) -> Result<Deleted, S3Error> {
        let Self { mut bucket, request } = self;
        match in_batch {
            Ok(deleted) => Ok(deleted),
            Err(refused @ ObjectError::Bucket(_)) => {
                bucket.prepare_retry(refused).await?;
                retry_on_bucket_change!(bucket, |view| exchange.gateway.objects().delete(&view, request.clone()))
            }
            Err(error) => Err(CallFailure::from(error).into_s3_error()),
        }
    }
}

fn outcome_of(bucket: &AuthorisedBucket, deleted: &Deleted) -> DeleteOutcome {
    let marker = deleted.version.as_ref().filter(|_| deleted.marker);
    DeleteOutcome::Deleted { marker: marker.and_then(|version| bucket.shown_id(version.id())) }
}
