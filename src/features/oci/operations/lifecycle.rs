//! `/n/NAMESPACE/b/BUCKET/l`: the bucket's lifecycle configuration, as OCI's "object lifecycle policy".

use cairn_dialects::{Answer, Refusal};
use cairn_model::buckets::Bucket;
use cairn_policy::Action;
use cairn_s3::S3ErrorCode;
use cairn_s3::checksum::Md5Digest;
use cairn_s3::lifecycle::{DOCUMENT, LifecycleConfiguration};
use cairn_types::BucketName;
use http::StatusCode;
use serde::Deserialize;
use serde_json::json;

use super::bucket::configure;
use crate::lifecycle_rules::{Rule, from_s3, read_rules, to_s3};
use crate::limits::LIST_DOCUMENT_BYTES_MAX;
use crate::request::Request;
use crate::spelling::json_answer;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Policy {
    #[serde(default, deserialize_with = "read_rules")]
    items: Vec<Rule>,
}

pub(super) async fn get(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    let bucket = request.session.authorise(name, Action::GetLifecycleConfiguration).await?;
    let stored = stored(&bucket)?.ok_or(S3ErrorCode::NoSuchLifecycleConfiguration)?;
    show(&stored)
}

pub(super) async fn put(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_headers(&["if-match", "if-none-match"])?;
    request.session.authorise(name, Action::PutLifecycleConfiguration).await?;
    let sent: Policy = request.json_up_to(LIST_DOCUMENT_BYTES_MAX).await?;
    let wanted = to_s3(&sent.items)?;
    // The policy may have changed while the body arrived.
    let bucket = request.session.authorise(name, Action::PutLifecycleConfiguration).await?;
    let present = stored(&bucket)?;
    request.check_conditions(present.as_ref().map(etag).as_deref())?;
    // The client cannot have seen a rule that OCI's form lacks, so it would drop that rule by accident.
    present.as_ref().map(from_s3).transpose()?;
    configure(request, name, "lifecycle", (!wanted.rules.is_empty()).then(|| wanted.to_xml())).await?;
    show(&wanted)
}

pub(super) async fn delete(request: &Request<'_>, name: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_headers(&["if-match"])?;
    if request.has_conditions()? {
        let bucket = request.session.authorise(name, Action::PutLifecycleConfiguration).await?;
        request.check_conditions(stored(&bucket)?.as_ref().map(etag).as_deref())?;
    }
    configure(request, name, "lifecycle", None).await?;
    Ok(Answer::empty(StatusCode::NO_CONTENT))
}

fn stored(bucket: &Bucket) -> Result<Option<LifecycleConfiguration>, Refusal> {
    let rules = bucket.document(DOCUMENT).map(|document| LifecycleConfiguration::from_stored(document));
    rules.transpose().map_err(|_| S3ErrorCode::InternalError.into())
}

fn etag(rules: &LifecycleConfiguration) -> String {
    Md5Digest::of(rules.to_stored().as_bytes()).to_hex()
}

fn show(rules: &LifecycleConfiguration) -> Result<Answer, Refusal> {
    let mut answer = json_answer(&json!({ "items": from_s3(rules)? }));
    answer.set("etag", etag(rules));
    Ok(answer)
}
