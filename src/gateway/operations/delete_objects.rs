//! `POST /bucket?delete`: deletes up to 1,000 keys and returns one result for each.

use cairn_bucket_logs::{AccessRecord, OperationLabel};
use cairn_catalog::reply::Deleted;
use cairn_model::buckets::Freshness;
use cairn_objects::{BucketView, DeleteRequest, ObjectError};
use cairn_s3::checksum::{BodyChecksum, ChecksumHasher, Md5Digest};
use cairn_s3::lock::GovernanceBypass;
use cairn_s3::operation::{DeleteEntry, DeleteObjects, DeleteOutcome, DeleteResult, DeleteTarget, DeleteTargets};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::VersionId;
use futures::{StreamExt, stream};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, ServedIn};
use crate::limits::MIGRATING_DELETES_AT_ONCE;
use crate::request::{Body, ConditionSource, Exchange, LoggedHead, Reply};
use crate::steps::delete::Deletion;

impl Serve for DeleteObjects {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            // The keys are in the body, so `check_all` decides the right for each key later.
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
        let batch = check_all(exchange, bucket, self.bypass, entries).await;
        let results = batch.delete(bucket).await;
        log_keys(exchange, bucket, &results);
        Ok(self.answer(quiet, results)?.into())
    }
}

/// Gives each key a line in the bucket's access log.
fn log_keys(exchange: &Exchange, bucket: &AuthorisedBucket, results: &[DeleteResult]) {
    // The bucket may have been reloaded for a single key.
    let bucket = exchange.noted_bucket().unwrap_or_else(|| bucket.configuration().clone());
    if bucket.access_logging().is_none() {
        return;
    }
    let head = LoggedHead::of(exchange);
    for DeleteResult { key, version_id, outcome } in results {
        let error = if let DeleteOutcome::Failed(error) = outcome { Some(error.code) } else { None };
        let record = AccessRecord {
            operation: OperationLabel::BatchDelete,
            key,
            version_id: version_id.as_deref().and_then(VersionId::parse_any),
            status: Some(error.map_or(204, |code| code.status().as_u16())),
            error,
            ..head.step_record(exchange)
        };
        exchange.gateway.bucket_logs().record(&bucket, &record);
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

/// An authorised delete of one key, with everything that is needed to repeat it.
struct Permitted {
    /// The request's bucket, authorised for this key.
    bucket: AuthorisedBucket,
    deletion: Deletion,
    /// The result of a delete that needs the source of a migration, once it has run.
    done: Option<Box<Result<Deleted, S3Error>>>,
}

/// All entries of the document, after their access checks.
struct Batch {
    entries: Vec<CheckedEntry>,
    /// One request for each permitted entry that needs no source, in the order of the entries.
    requests: Vec<(BucketView, DeleteRequest)>,
}

async fn check_all(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    bypass: GovernanceBypass,
    entries: Vec<DeleteEntry>,
) -> Batch {
    let mut batch = Batch { entries: Vec::with_capacity(entries.len()), requests: Vec::with_capacity(entries.len()) };
    for DeleteEntry { key, version_id, target } in entries {
        // With a large bucket policy, one access check can take milliseconds, and there are up to 1,000 keys. Let other
        // tasks run in between.
        tokio::task::yield_now().await;
        let permitted = match target {
            Ok(target) => batch.add_if_permitted(exchange, bucket, bypass, target).await,
            Err(error) => Err(error),
        };
        batch.entries.push(CheckedEntry { key, version_id, permitted });
    }
    batch
}

impl Batch {
    /// Checks the right to delete one key, and adds the key's request to the batch.
    async fn add_if_permitted(
        &mut self,
        exchange: &Exchange,
        bucket: &AuthorisedBucket,
        bypass: GovernanceBypass,
        target: DeleteTarget,
    ) -> Result<Permitted, S3Error> {
        let mut bucket = bucket.authorised_to_delete(&target).await?;
        let deletion = Deletion::new(exchange, target, bypass)?;
        if !deletion.needs_source(&bucket) {
            self.requests.push(deletion.request(&mut bucket).await?);
        }
        Ok(Permitted { bucket, deletion, done: None })
    }

    async fn delete_with_source(&mut self) {
        let mut runs = Vec::new();
        for entry in &mut self.entries {
            if let Ok(Permitted { bucket, deletion, done }) = &mut entry.permitted
                && deletion.needs_source(bucket)
            {
                runs.push(async move { *done = Some(Box::new(Box::pin(deletion.run(bucket)).await)) });
            }
        }
        stream::iter(runs).buffer_unordered(MIGRATING_DELETES_AT_ONCE).collect().await
    }

    /// Deletes all permitted keys. Returns one result for each entry, in the order of the entries.
    async fn delete(mut self, bucket: &AuthorisedBucket) -> Vec<DeleteResult> {
        self.delete_with_source().await;
        let mut replies = bucket.objects().delete_many(self.requests).await.into_iter();
        let mut results = Vec::with_capacity(self.entries.len());
        for CheckedEntry { key, version_id, permitted } in self.entries {
            let deleted = match permitted {
                Ok(Permitted { done: Some(done), .. }) => *done,
                Ok(permitted) => match replies.next().expect("a batch has one reply for each request") {
                    Ok(deleted) => Ok(deleted),
                    Err(error) => permitted.retry_alone(error).await,
                },
                Err(error) => Err(error),
            };
            let outcome = deleted.map_or_else(DeleteOutcome::Failed, |deleted| outcome_of(bucket, &deleted));
            results.push(DeleteResult { key, version_id, outcome });
        }
        results
    }
}

impl Permitted {
    /// Authorises and deletes the key again if `error` says that the bucket or the object has changed. Returns any
    /// other error.
    async fn retry_alone(mut self, error: ObjectError) -> Result<Deleted, S3Error> {
        self.bucket.prepare_retry(error).await?;
        self.deletion.run(&mut self.bucket).await
    }
}

fn outcome_of(bucket: &AuthorisedBucket, deleted: &Deleted) -> DeleteOutcome {
    let marker = if deleted.marker { deleted.version.as_ref() } else { None };
    DeleteOutcome::Deleted { marker: marker.and_then(|version| bucket.shown_id(version.id())) }
}
