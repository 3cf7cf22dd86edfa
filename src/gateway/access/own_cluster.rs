//! Refuses the requests that this cluster has meant for another store. They arrive here after the host name of a
//! migration's source has moved to Cairn.
//!
//! Any client can forge the mark, and gains only a refusal by it.

use cairn_model::buckets::Bucket;
use cairn_remotes::LoopMark;
use cairn_s3::{S3Error, S3ErrorCode};
use http::{HeaderMap, HeaderValue};

use crate::gateway::Gateway;
use crate::request::Answer;

/// Returns the mark of a request that this cluster has sent.
fn own_mark(gateway: &Gateway, request: &HeaderMap) -> Option<LoopMark> {
    Some(LoopMark::of(request))
        .filter(|mark| mark.cluster.is_some_and(|id| id == gateway.model().replication().cluster))
}

/// Needs neither a known key nor a known bucket. So a write-back cannot reach a bucket here that has the source's name.
pub(crate) fn refuse_misdirected(gateway: &Gateway, request: &HeaderMap) -> Result<(), S3Error> {
    match own_mark(gateway, request) {
        Some(mark) if mark.expects_other => Err(S3ErrorCode::MisdirectedRequest.into()),
        _ => Ok(()),
    }
}

/// A migrating bucket is incomplete, so its own cluster must take none of its answers for the truth.
pub(crate) fn refuse_own_cluster(gateway: &Gateway, request: &HeaderMap, bucket: &Bucket) -> Result<(), S3Error> {
    let is_migrating = bucket.migration().is_some_and(|migration| migration.ending.is_none());
    if is_migrating && own_mark(gateway, request).is_some() {
        let message = "A migrating bucket takes no request from its own cluster.";
        return Err(S3Error::with_message(S3ErrorCode::MisdirectedRequest, message));
    }
    Ok(())
}

/// Tells the cluster that it has reached itself, whatever the answer is.
pub(crate) fn mark_answer_to_own_cluster(gateway: &Gateway, request: &HeaderMap, answer: &mut Answer) {
    if own_mark(gateway, request).is_some() {
        answer.head.headers.insert(LoopMark::OWN_CLUSTER, HeaderValue::from_static("true"));
    }
}
