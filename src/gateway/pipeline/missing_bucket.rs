//! Tells a caller with a wrong key that a bucket is missing.
//!
//! OSS looks for the bucket before it checks the key. Its SDKs rely on that order: `is_bucket_exist` sends
//! GetBucketAcl, and takes every error but `NoSuchBucket` for a yes.
//!
//! # Invariants
//! The answer reveals only what the same request without a signature reveals. Other operations keep the error about the
//! key: an unknown key has no namespace, so the bucket could exist, and a tool must not take its objects for deleted.

use cairn_model::buckets::QualifiedName;
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_s3::address::Namespace;
use cairn_s3::dialect::Dialect;
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::BucketName;

use super::cross_origin::claimed_namespace;
use super::incoming::IncomingRequest;

/// Replaces `error` with `NoSuchBucket` if it refuses the key of an OSS request, and the bucket is missing.
pub(super) async fn prefer_missing_bucket(incoming: &IncomingRequest<'_>, name: BucketName, error: S3Error) -> S3Error {
    let gateway = incoming.arrival.gateway;
    let head = incoming.arrival.head();
    let is_wrong_key = matches!(error.code, S3ErrorCode::InvalidAccessKeyId | S3ErrorCode::SignatureDoesNotMatch);
    if head.dialect != Dialect::Oss || !is_wrong_key || !name.is_narrow() {
        return error;
    }
    let namespace = incoming.namespace.clone().unwrap_or_else(Namespace::shared);
    // The key's own namespace stays closed to a caller who cannot sign.
    if claimed_namespace(gateway, incoming.namespace.clone(), &head).await != namespace {
        return error;
    }
    let name = QualifiedName { namespace, name };
    let deadline = gateway.context().clock.now() + CATALOG_WAIT_MAX;
    match gateway.buckets().find(&name, gateway.buckets().moment(), deadline).await {
        // A right key gets the same document. Otherwise a caller could try secrets without a log line that says so.
        Ok(None) => S3Error::new(S3ErrorCode::NoSuchBucket).element("BucketName", name.name.as_str()),
        Ok(Some(_)) | Err(_) => error,
    }
}
