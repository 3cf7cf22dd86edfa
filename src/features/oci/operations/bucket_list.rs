//! `GET /n/NAMESPACE/b`: lists the buckets of one compartment.

use cairn_dialects::{Answer, Call, Refusal};
use cairn_model::identity::OciUserId;
use cairn_s3::S3ErrorCode;
use cairn_s3::operation::{BucketDetails, BucketEntry, ListBuckets, PageStart};
use http::Method;
use serde_json::{Value, json};

use super::bucket::{describe, shown_tags};
use crate::limits::{BUCKET_PAGES_MAX, PAGE_ENTRIES_MAX, TAGGED_BUCKETS_MAX};
use crate::request::{Request, page_token};
use crate::spelling::{compartment_id, page_answer, parse_compartment};

pub(super) async fn list(request: &Request<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&["compartmentId", "limit", "page", "fields"])?;
    request.takes_fields(&["tags"])?;
    request.takes_headers(&[])?;
    request.member()?;
    let compartment = parse_compartment(&request.session.tenant, request.required_parameter("compartmentId")?)?;
    let limit = request.limit()?.min(if request.asks_for("tags") { TAGGED_BUCKETS_MAX } else { PAGE_ENTRIES_MAX });
    let mut after = request.page()?.map(|(name, _)| name);
    let mut found = Vec::new();
    let token = |after: Option<String>| after.map(|name| page_token(&name, None));
    for _ in 0..BUCKET_PAGES_MAX {
        let call = Call::on_service(Method::GET).parameter("max-buckets", &PAGE_ENTRIES_MAX.to_string());
        let amend = |list: &mut ListBuckets| {
            list.with_details = true;
            list.position = after.clone().map(PageStart::AfterKey);
        };
        let page = request.session.run_with(call, amend).await?.output;
        for bucket in &page.buckets {
            if let Some(details) = bucket.details.as_ref().filter(|details| details.compartment == compartment) {
                if found.len() == limit as usize {
                    return Ok(page_answer(&found, token(after)));
                }
                found.push(summary(request, bucket, details).await?);
            }
            after = Some(bucket.name.to_string());
        }
        if !page.is_truncated {
            return Ok(page_answer(&found, None));
        }
    }
    Ok(page_answer(&found, token(after)))
}

async fn summary(request: &Request<'_>, bucket: &BucketEntry, details: &BucketDetails) -> Result<Value, Refusal> {
    let tenant = &request.session.tenant;
    let mut summary = json!({
        "namespace": request.namespace(),
        "name": bucket.name.as_str(),
        "compartmentId": compartment_id(tenant, details.compartment.clone()),
        "createdBy": OciUserId::new(tenant.number, "").to_string(),
        "timeCreated": bucket.created.to_string(),
        "etag": details.version.to_string(),
        "bucketScope": "NAMESPACE",
    });
    if request.asks_for("tags") {
        let tags = match describe(request, &bucket.name).await {
            Err(error) if matches!(error.code, S3ErrorCode::AccessDenied | S3ErrorCode::NoSuchBucket) => None,
            described => described?.tags,
        };
        summary["freeformTags"] = shown_tags(tags.as_ref());
        summary["definedTags"] = json!({});
    }
    Ok(summary)
}
