//! Finds the access log for a request that has ended before its bucket was looked up, such as one with a bad signature.

use cairn_model::buckets::QualifiedName;
use cairn_s3::address::{Namespace, Resource};
use cairn_s3::{S3Error, S3ErrorCode};
use futures::FutureExt;

use super::cross_origin::claimed_namespace;
use super::incoming::Arrival;
use crate::request::{LoggedHead, Notes};

/// Uses only the gateway's caches, because no request waits for its line.
pub(super) fn note_named_bucket(arrival: Arrival<'_>, error: Option<&S3Error>) {
    let Arrival { gateway, parts, client, request_id, .. } = arrival;
    let Some(notes) = Notes::of(parts).filter(|notes| notes.bucket_log.lock().bucket.is_none()) else { return };
    let bucket = named_bucket(arrival, error).and_then(|name| gateway.buckets().cached(&name));
    if let Some(bucket) = bucket.filter(|bucket| bucket.access_logging().is_some()) {
        let mut notes = notes.bucket_log.lock();
        notes.bucket = Some(bucket);
        notes.head = Some(Box::new(LoggedHead::new(gateway, parts, client, request_id)));
    }
}

fn named_bucket(arrival: Arrival<'_>, error: Option<&S3Error>) -> Option<QualifiedName> {
    let address = arrival.gateway.settings().addressing.resolve(&arrival.head()).ok()?;
    let (Resource::Bucket(name) | Resource::Object { bucket: name, .. }) = address.resource else { return None };
    let namespace = match (address.namespace, arrival.caller_slot.get()) {
        (Some(named), _) => named,
        (None, Some(known)) => known.caller.namespace(),
        (None, None) if error.is_some_and(|error| error.code == S3ErrorCode::InvalidAccessKeyId) => Namespace::shared(),
        // The line must not reach another tenant's bucket of the same name.
        (None, None) => claimed_namespace(arrival.gateway, None, &arrival.head()).now_or_never()?,
    };
    Some(QualifiedName { namespace, name })
}
