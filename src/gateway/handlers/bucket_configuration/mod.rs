//! Shows, sets and removes the configurations of buckets, such as `?policy` or `?versioning`. Each kind of
//! configuration has its own file, which checks and interprets the document.

mod cors;
mod encryption;
mod object_lock;
mod ownership;
mod policy;
mod public_access_block;
mod replication;
mod request_payment;
mod tagging;
mod versioning;

pub(super) use ownership::setting as ownership_setting;

use bytes::Bytes;
use cairn_catalog::command::SetBucketDocument;
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::BucketSettings;
use cairn_metadata::{MetadataError, set_bucket_document};
use cairn_objects::BucketRefusal;
use cairn_replication::rules::{self, Rules};
use cairn_s3::operation::{
    BucketConfiguration, DeleteBucketConfiguration, GetBucketConfiguration, PutBucketConfiguration, UnsetAnswer,
};
use cairn_s3::response::Response;
use cairn_s3::{S3Error, S3ErrorCode};
use http::StatusCode;

use crate::buckets::Bucket;
use crate::home::require_configurable;
use crate::pipeline::{Answer, AuthorisedBucket, Exchange, Refused, catalog_failed, retry_on_bucket_change};

pub(super) use tagging::document_to_store as tags_to_store;
pub(crate) use tagging::{list_resource_tags, tag_resource, untag_resource};

/// A change of a bucket's configuration.
pub(super) struct Change {
    document: DocumentChange,
    /// New settings in the bucket's row; `None` leaves them unchanged.
    settings: Option<BucketSettings>,
}

enum DocumentChange {
    Unchanged,
    Set(Bytes),
    Removed,
    /// New replication rules. Empty rules remove the document.
    Rules(Rules),
}

impl Change {
    /// Changes only the settings in the bucket's row. Shards read these settings when they apply commands.
    pub(super) fn settings(settings: BucketSettings) -> Self {
        Self { document: DocumentChange::Unchanged, settings: Some(settings) }
    }

    /// Changes only a document, which no shard needs to read.
    pub(super) fn document(document: Bytes) -> Self {
        Self { document: DocumentChange::Set(document), settings: None }
    }

    /// Changes a document together with the row settings that are derived from it.
    pub(super) fn with_settings(document: Bytes, settings: BucketSettings) -> Self {
        Self { document: DocumentChange::Set(document), settings: Some(settings) }
    }

    fn removal() -> Self {
        Self { document: DocumentChange::Removed, settings: None }
    }

    fn removal_with(settings: BucketSettings) -> Self {
        Self { document: DocumentChange::Removed, settings: Some(settings) }
    }
}

/// `GET /b?x`
pub(crate) fn get_bucket_configuration(
    bucket: &AuthorisedBucket,
    get: &GetBucketConfiguration,
) -> Result<Answer, S3Error> {
    let bucket = bucket.bucket();
    let shown = match get.kind {
        BucketConfiguration::ObjectLock => object_lock::shown(bucket),
        BucketConfiguration::OwnershipControls => ownership::shown(bucket)?,
        BucketConfiguration::Policy => policy::shown(bucket),
        BucketConfiguration::PolicyStatus => policy::shown_status(bucket),
        BucketConfiguration::Replication => replication::shown(bucket)?,
        BucketConfiguration::Versioning => Some(versioning::shown(bucket)),
        kind => bucket.document(kind.parameter()).map(|document| Response::xml(StatusCode::OK, document.clone())),
    };
    match (shown, get.answer_when_unset()) {
        (Some(response), _) => Ok(response.into()),
        (None, UnsetAnswer::Document(document)) => Ok(Response::xml(StatusCode::OK, document).into()),
        (None, UnsetAnswer::Error(error)) => Err(error),
    }
}

/// Returns the error for a request that needs a stored document which this gateway cannot read.
fn unreadable_document(kind: BucketConfiguration) -> S3Error {
    let message = format!("The bucket's stored {} configuration cannot be read. Set it again.", kind.parameter());
    S3Error::with_message(S3ErrorCode::InternalError, message)
}

/// `PUT /b?x`: returns once every shard rejects requests that were authorised under the old configuration.
pub(crate) async fn put_bucket_configuration(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Answer, S3Error> {
    put.checksums.verify(document)?;
    retry_on_bucket_change!(bucket, |_view| async {
        let change = change(exchange, bucket, put, document).await?;
        apply(exchange, bucket, put.kind, change).await
    })?;
    let status = match put.kind {
        BucketConfiguration::Policy | BucketConfiguration::Tagging => StatusCode::NO_CONTENT,
        _ => StatusCode::OK,
    };
    Ok(Response::empty(status).into())
}

async fn change(
    exchange: &Exchange,
    bucket: &AuthorisedBucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Change, S3Error> {
    Ok(match put.kind {
        BucketConfiguration::Cors => cors::change(document)?,
        BucketConfiguration::OwnershipControls => ownership::change(bucket.bucket(), document)?,
        BucketConfiguration::Policy => policy::change(exchange, bucket, put, document).await?,
        BucketConfiguration::PublicAccessBlock => public_access_block::change(document)?,
        BucketConfiguration::Replication => Box::pin(replication::change(exchange, bucket, document)).await?,
        BucketConfiguration::RequestPayment => request_payment::change(document)?,
        BucketConfiguration::ObjectLock => object_lock::change(bucket.bucket(), document)?,
        BucketConfiguration::Tagging => tagging::change(document)?,
        BucketConfiguration::Versioning => versioning::change(bucket.bucket(), document)?,
        BucketConfiguration::Encryption => encryption::change(document)?,
        // `cairn-s3` refuses the other kinds when it parses the request.
        _ => return Err(S3Error::not_implemented_operation()),
    })
}

/// `DELETE /b?x`: succeeds even if nothing was set.
pub(crate) async fn delete_bucket_configuration(
    exchange: &Exchange,
    bucket: &mut AuthorisedBucket,
    delete: &DeleteBucketConfiguration,
) -> Result<Answer, S3Error> {
    retry_on_bucket_change!(bucket, |_view| {
        let change = match delete.kind {
            BucketConfiguration::OwnershipControls => ownership::removal(bucket.bucket()),
            BucketConfiguration::Replication => replication::removal(),
            _ => Change::removal(),
        };
        apply(exchange, bucket, delete.kind, change)
    })?;
    Ok(Response::empty(StatusCode::NO_CONTENT).into())
}

/// Applies the change if the bucket still has the configuration version that the change is based on. Otherwise returns
/// `BucketRefusal::Stale`. The caller then reloads the bucket and computes the change again, so that no concurrent
/// change is lost.
pub(super) async fn apply(
    exchange: &Exchange,
    authorised: &AuthorisedBucket,
    kind: BucketConfiguration,
    change: Change,
) -> Result<(), Refused> {
    let bucket = authorised.bucket();
    if !matches!(kind, BucketConfiguration::Replication | BucketConfiguration::Versioning) {
        Box::pin(require_configurable(&exchange.gateway, bucket)).await?;
    }
    match store(exchange, bucket, kind, change).await {
        Ok(()) => {
            exchange.gateway.buckets().forget(authorised.qualified_name());
            Ok(())
        }
        Err(MetadataError::Refused(Refusal::ConfigurationChanged(current))) => {
            Err(Refused::Bucket(BucketRefusal::Stale(current)))
        }
        Err(error) => Err(Refused::Answer(catalog_failed(&error))),
    }
}

async fn store(
    exchange: &Exchange,
    bucket: &Bucket,
    kind: BucketConfiguration,
    change: Change,
) -> Result<(), MetadataError> {
    let session = exchange.gateway.objects().session();
    let (sub_resource, document) = match change.document {
        DocumentChange::Unchanged => ("", None),
        DocumentChange::Set(document) => (kind.parameter(), Some(document)),
        DocumentChange::Removed => (kind.parameter(), None),
        DocumentChange::Rules(new) => {
            return Box::pin(rules::store(session, replication::stored(bucket), new, exchange.deadline)).await;
        }
    };
    let change = SetBucketDocument {
        bucket: bucket.id,
        expected: bucket.config_version,
        sub_resource: sub_resource.to_owned(),
        document,
        settings: change.settings,
        ..SetBucketDocument::default()
    };
    set_bucket_document(session, change, exchange.deadline).await.map(drop)
}

#[cfg(test)]
mod tests {
    use cairn_catalog::query::BucketFound;

    use super::{Bytes, S3ErrorCode, ownership, replication, tagging};
    use crate::buckets::Bucket;

    #[test]
    fn an_unreadable_document_is_neither_shown_as_unset_nor_blamed_on_the_client() {
        let documents =
            ["ownershipControls", "replication", "tagging"].map(|name| (name.to_owned(), Bytes::from("<Newer/>")));
        let bucket = Bucket::of(BucketFound { documents: documents.into(), ..BucketFound::default() });
        assert_eq!(ownership::shown(&bucket).err().map(|error| error.code), Some(S3ErrorCode::InternalError));
        assert_eq!(replication::shown(&bucket).err().map(|error| error.code), Some(S3ErrorCode::InternalError));
        assert_eq!(tagging::pairs(&bucket).err().map(|error| error.code), Some(S3ErrorCode::InternalError));
    }
}
