//! Lists the multipart uploads of a bucket, and the parts of an upload.

use cairn_dialects::{Answer, Call, Refusal};
use cairn_s3::operation::{ListMultipartUploads, ListParts, ListPartsOutput, PartEntry, UploadEntry, UploadListEntry};
use cairn_types::BucketName;
use http::Method;
use serde_json::json;

use super::Object;
use super::object_headers::{OWN_KEY, with_customer_key};
use super::upload::Upload;
use crate::limits::PAGE_ENTRIES_MAX;
use crate::request::{Request, page_token};
use crate::spelling::{Tier, base64_of_etag, page_answer};

pub(super) async fn uploads(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&["limit", "page"])?;
    request.takes_headers(&[])?;
    let mut call = Call::on_bucket(Method::GET, bucket)
        .parameter("uploads", "")
        .parameter("max-uploads", &request.limit()?.to_string());
    if let Some((name, id)) = request.page()? {
        call = call.parameter("key-marker", &name).parameter("upload-id-marker", &id);
    }
    let listed = request.session.run::<ListMultipartUploads>(call).await?;
    let uploads: Vec<&UploadEntry> = listed
        .entries
        .iter()
        .filter_map(|entry| if let UploadListEntry::Upload(upload) = entry { Some(upload) } else { None })
        .collect();
    let namespace = request.namespace();
    let show = |upload: &&UploadEntry| {
        json!({
            "namespace": namespace,
            "bucket": bucket.as_str(),
            "object": upload.key,
            "uploadId": upload.upload_id.to_string(),
            "timeCreated": upload.initiated.to_string(),
            "storageTier": Tier::of(upload.storage_class),
        })
    };
    let last = uploads.last().filter(|_| listed.is_truncated);
    let next = last.map(|last| page_token(&last.key, Some(&last.upload_id.to_string())));
    Ok(page_answer(&uploads.iter().map(show).collect::<Vec<_>>(), next))
}

pub(super) async fn parts(request: &Request<'_>, object: Object<'_>) -> Result<Answer, Refusal> {
    request.takes_parameters(&["uploadId", "limit", "page"])?;
    request.takes_headers(&OWN_KEY.oci)?;
    let after = request.page()?.map(|(number, _)| number);
    let listed = page_of_parts(request, Upload::of(request, object)?, after.as_deref(), request.limit()?).await?;
    let show = |part: &PartEntry| {
        json!({
            "partNumber": part.number.get(),
            "etag": part.etag.as_str(),
            "md5": base64_of_etag(&part.etag).unwrap_or_default(),
            "size": part.size,
        })
    };
    let next = last_number(&listed).map(|number| page_token(&number, None));
    Ok(page_answer(&listed.parts.iter().map(show).collect::<Vec<_>>(), next))
}

/// Returns the parts in the order of their numbers. An upload has at most ten pages of them.
pub(super) async fn all_parts(request: &Request<'_>, upload: Upload<'_>) -> Result<Vec<PartEntry>, Refusal> {
    let mut parts = Vec::new();
    let mut after = None;
    loop {
        let page = page_of_parts(request, upload, after.as_deref(), PAGE_ENTRIES_MAX).await?;
        after = last_number(&page);
        parts.extend(page.parts);
        if after.is_none() {
            return Ok(parts);
        }
    }
}

async fn page_of_parts(
    request: &Request<'_>,
    upload: Upload<'_>,
    after: Option<&str>,
    limit: u32,
) -> Result<ListPartsOutput, Refusal> {
    let call = upload
        .call(Method::GET)
        .parameter("max-parts", &limit.to_string())
        .optional_parameter("part-number-marker", after);
    Ok(request.session.run::<ListParts>(with_customer_key(call, request, &OWN_KEY)?).await?)
}

/// Returns the number of the page's last part, if more parts follow.
fn last_number(page: &ListPartsOutput) -> Option<String> {
    page.parts.last().filter(|_| page.is_truncated).map(|part| part.number.get().to_string())
}
