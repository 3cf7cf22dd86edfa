//! The actions `renameObject`, `restoreObjects` and `batchDeleteObjects`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cairn_dialects::{Answer, Call, Refusal};
use cairn_s3::S3ErrorCode;
use cairn_s3::address::encode_key;
use cairn_s3::checksum::Md5Digest;
use cairn_s3::header::format_http_date;
use cairn_s3::limits::DELETE_OBJECTS_MAX;
use cairn_s3::operation::{DeleteObjects, DeleteOutcome, RenameObject, RestoreObject};
use cairn_s3::xml::XmlWriter;
use cairn_types::BucketName;
use http::{Method, StatusCode};
use serde::Deserialize;
use serde_json::json;

use super::Object;
use super::object::facts;
use super::object_headers::{show_version, with_optional};
use crate::error::status_of;
use crate::json;
use crate::limits::{LIST_DOCUMENT_BYTES_MAX, RESTORE_HOURS_MAX};
use crate::request::Request;
use crate::route::object_name;
use crate::spelling::json_answer;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Rename {
    source_name: String,
    new_name: String,
    #[serde(default, deserialize_with = "json::optional_id")]
    src_obj_if_match_e_tag: Option<String>,
    #[serde(default, deserialize_with = "json::optional_id")]
    new_obj_if_match_e_tag: Option<String>,
    #[serde(default, deserialize_with = "json::optional_id")]
    new_obj_if_none_match_e_tag: Option<String>,
}

pub(super) async fn rename(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    let sent: Rename = request.json().await?;
    let source = object_name(&sent.source_name)?;
    let object = Object { bucket, key: &object_name(&sent.new_name)? };
    let source = format!("/{bucket}/{}", encode_key(source.as_str()));
    let mut call = object.call(Method::PUT).parameter("renameObject", "").header("x-amz-rename-source", source);
    call = with_optional(call, "x-amz-rename-source-if-match", sent.src_obj_if_match_e_tag.as_deref());
    call = with_optional(call, "if-match", sent.new_obj_if_match_e_tag.as_deref());
    call = with_optional(call, "if-none-match", sent.new_obj_if_none_match_e_tag.as_deref());
    let version = request.session.run::<RenameObject>(call).await?.version_id;
    let mut answer = Answer::empty(StatusCode::OK);
    answer.set("last-modified", format_http_date(request.now()));
    show_version(&mut answer, version.as_ref());
    // S3's rename does not tell the ETag. The rename has happened, even if this read fails.
    if let Ok(found) = facts(request, object.call(Method::HEAD)).await {
        answer.set("etag", found.etag.as_str()).set("last-modified", format_http_date(found.last_modified));
    }
    Ok(answer)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Restore {
    object_name: String,
    hours: Option<u32>,
    #[serde(default, deserialize_with = "json::optional_id")]
    version_id: Option<String>,
}

pub(super) async fn restore(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    let sent: Restore = request.json().await?;
    let hours = sent.hours.unwrap_or(24);
    if !(1..=RESTORE_HOURS_MAX).contains(&hours) {
        return Err(Refusal::bad_request(format!("A restore lasts 1 to {RESTORE_HOURS_MAX} hours.")));
    }
    let mut xml = XmlWriter::new("RestoreRequest");
    xml.value("Days", hours.div_ceil(24));
    let call = Call::on_object(Method::POST, bucket, &object_name(&sent.object_name)?)
        .parameter("restore", "")
        .optional_parameter("versionId", sent.version_id.as_deref())
        .with_document(xml.finish());
    match request.session.run::<RestoreObject>(call).await {
        Ok(restored) if !restored.has_started => Ok(Answer::empty(StatusCode::OK)),
        Err(error) if error.code == S3ErrorCode::InvalidObjectState => Err(Refusal::bad_request(error.message)),
        Err(error) if error.code != S3ErrorCode::RestoreAlreadyInProgress => Err(error.into()),
        Ok(_) | Err(_) => Ok(Answer::empty(StatusCode::ACCEPTED)),
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Batch {
    #[serde(deserialize_with = "json::list::<DELETE_OBJECTS_MAX, _, _, _>")]
    objects: Vec<BatchEntry>,
    is_skip_deleted_result: Option<bool>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct BatchEntry {
    object_name: String,
    #[serde(default, deserialize_with = "json::optional_id")]
    if_match: Option<String>,
}

pub(super) async fn delete_objects(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    let sent: Batch = request.json_up_to(LIST_DOCUMENT_BYTES_MAX).await?;
    if sent.objects.is_empty() {
        return Err(Refusal::bad_request(format!("A batch has 1 to {DELETE_OBJECTS_MAX} objects.")));
    }
    let mut xml = XmlWriter::new("Delete");
    for entry in &sent.objects {
        let key = object_name(&entry.object_name)?;
        xml.open("Object").text("Key", key.as_str()).optional("ETag", entry.if_match.as_deref()).close();
    }
    let document = xml.finish();
    let call = Call::on_bucket(Method::POST, bucket)
        .parameter("delete", "")
        .header("content-md5", STANDARD.encode(Md5Digest::of(document.as_bytes()).0))
        .with_document(document);
    let results = request.session.run::<DeleteObjects>(call).await?.results;
    let now = request.now().to_string();
    let mut deleted = Vec::new();
    let mut failed = Vec::new();
    for result in results {
        match result.outcome {
            DeleteOutcome::Deleted { .. } if sent.is_skip_deleted_result == Some(true) => {}
            DeleteOutcome::Deleted { .. } => deleted.push(json!({ "objectName": result.key, "timeLastModified": now })),
            DeleteOutcome::Failed(error) => {
                let refusal = Refusal::from(error);
                failed.push(json!({
                    "objectName": result.key,
                    "statusCode": status_of(request.session.head, &refusal).as_u16(),
                    "errorMessage": refusal.error.message,
                }));
            }
        }
    }
    Ok(json_answer(&json!({ "deleted": deleted, "failed": failed })))
}
