//! `DeleteObjects`

use cairn_catalog::reply::Deleted;
use cairn_objects::{DeleteError, DeleteRequest};
use cairn_s3::checksum::{BodyChecksum, ChecksumHasher, Md5Digest};
use cairn_s3::lock::GovernanceBypass;
use cairn_s3::operation::{DeleteObjects, DeleteTarget, DeleteTargets};
use cairn_s3::response::{DeleteObjectsOutput, DeleteOutcome, DeleteResult};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::CanonicalId;

use super::object_lock::may_bypass;
use super::rows::{delete_conditions, delete_target, shown_id};
use crate::pipeline::{Answer, AuthorisedBucket, DELETE, Exchange, Right, retry_on_bucket_change};

/// `POST /b?delete`: deletes up to 1,000 keys and returns one result for each.
pub(crate) async fn delete_objects(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    delete: DeleteObjects,
    document: &[u8],
) -> Result<Answer, S3Error> {
    let owner = exchange.writer();
    verify(&delete, document)?;
    let targets = DeleteTargets::parse(document)?;
    let mut outcomes = Vec::with_capacity(targets.entries.len());
    let mut requests = Vec::with_capacity(targets.entries.len());
    let mut results = Vec::with_capacity(targets.entries.len());
    for entry in targets.entries {
        // With a large bucket policy, one access check can take milliseconds, and there are up to 1,000 keys. Let other
        // tasks run in between.
        tokio::task::yield_now().await;
        let outcome = match entry.target {
            Ok(target) => permitted(bucket, target, (delete.bypass, &owner)).await,
            Err(error) => Err(error),
        };
        outcomes.push(outcome.map(|request| requests.push(request)));
        results.push((entry.key, entry.version_id));
    }
    let mut deleted = delete_all(exchange, bucket, requests).await?.into_iter();
    let results = results.into_iter().zip(outcomes).map(|((key, version_id), outcome)| {
        // `deleted` has one result for each request that passed the checks, in the same order.
        let outcome = outcome.and_then(|()| deleted.next().unwrap_or_else(|| Err(S3ErrorCode::InternalError.into())));
        let outcome = outcome.map_or_else(DeleteOutcome::Failed, |deleted| outcome_of(bucket, &deleted));
        DeleteResult { key, version_id, outcome }
    });
    let output = DeleteObjectsOutput { quiet: targets.quiet, results: results.collect() };
    Ok(output.into_response().into())
}

/// Verifies the document's checksum: a flipped bit could delete the wrong object.
fn verify(delete: &DeleteObjects, document: &[u8]) -> Result<(), S3Error> {
    if let Some(content_md5) = delete.content_md5 {
        content_md5.verify(&Md5Digest::of(document))?;
    }
    match delete.checksum {
        Some(BodyChecksum::Header(sent)) => ChecksumHasher::of(sent.algorithm(), document).expect(&sent),
        // Trailers need a chunked body, which this operation does not accept.
        Some(BodyChecksum::Trailer(_)) => Err(S3ErrorCode::MalformedTrailerError.into()),
        None => Ok(()),
    }
}

/// An authorised request to delete one key. `bucket` is a copy of the request's `AuthorisedBucket` that can repeat the
/// access check for that one key.
struct Permitted {
    bucket: AuthorisedBucket,
    request: DeleteRequest,
}

/// Checks the right to delete one key.
async fn permitted(
    bucket: &AuthorisedBucket,
    target: DeleteTarget,
    (bypass, owner): (GovernanceBypass, &CanonicalId),
) -> Result<Permitted, S3Error> {
    let bypass_governance = may_bypass(bucket, bypass, (&target.key, target.version_id)).await?;
    let bucket = bucket.with_rights(vec![Right::on_version(DELETE, &target.key, target.version_id)]).await?;
    Ok(Permitted { bucket, request: request(target, bypass_governance, owner)? })
}

fn request(target: DeleteTarget, bypass_governance: bool, owner: &CanonicalId) -> Result<DeleteRequest, S3Error> {
    Ok(DeleteRequest {
        key: target.key,
        target: delete_target(target.version_id),
        conditions: delete_conditions(target.conditions)?,
        bypass_governance,
        owner: owner.clone(),
    })
}

/// Deletes all keys in one call. A shard refuses a key if the bucket has changed meanwhile. Each refused key is then
/// authorised again and deleted with a call of its own.
async fn delete_all(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    permitted: Vec<Permitted>,
) -> Result<Vec<Result<Deleted, S3Error>>, S3Error> {
    let objects = exchange.gateway.objects();
    // Send the whole batch with the bucket configuration that the request started with. If that is outdated, the shard
    // refuses, and each key is authorised again below.
    let requests = permitted.iter().map(|one| one.request.clone()).collect();
    let first = objects.delete_many(&bucket.view(), requests).await;
    let mut results = Vec::with_capacity(first.len());
    for (Permitted { bucket: mut own, request }, result) in permitted.into_iter().zip(first) {
        results.push(match result {
            Ok(deleted) => Ok(deleted),
            Err(refused @ DeleteError::Bucket(_)) => match own.prepare_retry(refused).await {
                Ok(()) => retry_on_bucket_change!(own, |view| objects.delete(&view, request.clone())),
                Err(error) => Err(error),
            },
            Err(error) => Err(crate::pipeline::Refused::from(error).into_answer()),
        });
    }
    Ok(results)
}

fn outcome_of(bucket: &AuthorisedBucket, deleted: &Deleted) -> DeleteOutcome {
    let marker = deleted.version.as_ref().filter(|_| deleted.marker);
    DeleteOutcome::Deleted { marker: marker.and_then(|version| shown_id(bucket.bucket(), version.id())) }
}
