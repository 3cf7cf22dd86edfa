//! The actions `copyObject` and `updateObjectStorageTier`. S3 does both with a copy.

use std::collections::BTreeMap;

use cairn_dialects::{Answer, Refusal};
use cairn_model::limits::CATALOG_WAIT_MAX;
use cairn_policy::Action;
use cairn_s3::operation::{CopyMetadata, CopyObject, SelfCopy};
use cairn_types::s3::StandardHeaders;
use cairn_types::{BucketName, VersionId};
use http::{Method, StatusCode};
use serde::Deserialize;

use super::object::facts;
use super::object_headers::{
    ENCRYPTION, SOURCE_KEY, SOURCE_KEY_TO_READ, metadata_of_fields, with_customer_key, with_encryption, with_optional,
    with_tier,
};
use super::{Object, work_request};
use crate::error::conflict;
use crate::json;
use crate::request::{Request, find_bucket};
use crate::route::{bucket_name, object_name};
use crate::spelling::Tier;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Copy {
    source_object_name: String,
    #[serde(default, deserialize_with = "json::optional_id")]
    source_object_if_match_e_tag: Option<String>,
    #[serde(default, deserialize_with = "json::optional_id")]
    source_version_id: Option<String>,
    destination_region: String,
    destination_namespace: String,
    destination_bucket: String,
    destination_object_name: String,
    #[serde(default, deserialize_with = "json::optional_id")]
    destination_object_if_match_e_tag: Option<String>,
    #[serde(default, deserialize_with = "json::optional_id")]
    destination_object_if_none_match_e_tag: Option<String>,
    destination_object_metadata: Option<BTreeMap<String, String>>,
    destination_object_storage_tier: Option<Tier>,
}

/// Copies the object before it answers, so a failure is the error of this request.
pub(super) async fn copy(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_parameters(&[])?;
    request.takes_header_groups(&[&ENCRYPTION, &SOURCE_KEY.oci])?;
    let sent: Copy = request.json().await?;
    check_destination(request, &sent)?;
    let source = Object { bucket, key: &object_name(&sent.source_object_name)? };
    let destination =
        Object { bucket: &bucket_name(&sent.destination_bucket)?, key: &object_name(&sent.destination_object_name)? };
    let invalid = || Refusal::bad_request("sourceVersionId is not the id of a version.");
    let version =
        sent.source_version_id.as_deref().map(|id| VersionId::parse_any(id).ok_or_else(invalid)).transpose()?;
    let mut source_etag = sent.source_object_if_match_e_tag;
    let mut metadata = CopyMetadata::Copy;
    let mut call = destination.call(Method::PUT).copy_of(&request.session.tenant, bucket, source.key, version.as_ref());
    // OCI replaces the metadata and keeps headers such as Content-Type. S3 replaces both, so read the headers.
    if let Some(fields) = sent.destination_object_metadata.filter(|fields| !fields.is_empty()) {
        let user_metadata = metadata_of_fields(fields)?;
        let head = source.call(Method::HEAD).optional_parameter("versionId", sent.source_version_id.as_deref());
        let found = facts(request, with_customer_key(head, request, &SOURCE_KEY_TO_READ)?).await?;
        // A self-copy keeps a symlink, whose own ETag is not that of its target.
        if (source.bucket, source.key) != (destination.bucket, destination.key) {
            source_etag.get_or_insert_with(|| found.etag.quoted());
        }
        let headers = StandardHeaders { website_redirect: None, ..found.headers };
        metadata = CopyMetadata::Replace { headers, user_metadata };
        call = call.header("x-amz-metadata-directive", "REPLACE");
    }
    call = with_optional(call, "x-amz-copy-source-if-match", source_etag.as_deref());
    call = with_optional(call, "if-match", sent.destination_object_if_match_e_tag.as_deref());
    call = with_optional(call, "if-none-match", sent.destination_object_if_none_match_e_tag.as_deref());
    call = with_tier(call, sent.destination_object_storage_tier);
    call = with_customer_key(with_encryption(call, request)?, request, &SOURCE_KEY)?;
    let is_joined = (source.bucket, source.key) == (destination.bucket, destination.key)
        && is_large(request, source, sent.source_version_id.as_deref()).await?;
    let amend = |copy: &mut CopyObject| {
        // S3 refuses a rewrite that names no change.
        let is_unchanged = is_joined && metadata == CopyMetadata::Copy;
        copy.metadata = if is_unchanged { CopyMetadata::Amend(StandardHeaders::default()) } else { metadata };
        copy.onto_itself = if is_joined { SelfCopy::Rewrites } else { SelfCopy::Updates };
    };
    request.session.run_with(call, amend).await?;
    let mut answer = Answer::empty(StatusCode::ACCEPTED);
    answer.set("opc-work-request-id", work_request::new_id(request));
    Ok(answer)
}

/// Returns whether a version is a large object. A copy of one stores the joined segments, also under the same name.
async fn is_large(request: &Request<'_>, object: Object<'_>, version: Option<&str>) -> Result<bool, Refusal> {
    let head = object.call(Method::HEAD).optional_parameter("versionId", version);
    Ok(facts(request, with_customer_key(head, request, &SOURCE_KEY_TO_READ)?).await?.large.is_some())
}

fn check_destination(request: &Request<'_>, sent: &Copy) -> Result<(), Refusal> {
    let region = request.session.region();
    if !sent.destination_region.eq_ignore_ascii_case(region) {
        return Err(Refusal::not_implemented(&format!("A copy to a region other than {region}")));
    }
    if ![request.namespace(), format!("AUTH_{}", request.session.tenant.number)].contains(&sent.destination_namespace) {
        return Err(Refusal::not_implemented("A copy to another namespace"));
    }
    Ok(())
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct TierChange {
    object_name: String,
    storage_tier: Tier,
    #[serde(default, deserialize_with = "json::optional_id")]
    version_id: Option<String>,
}

pub(super) async fn change_tier(request: &Request<'_>, bucket: &BucketName) -> Result<Answer, Refusal> {
    request.takes_nothing()?;
    let sent: TierChange = request.json().await?;
    if sent.version_id.is_some() {
        // The copy would make that version the current one.
        return Err(Refusal::not_implemented("A change of the tier of one version"));
    }
    let object = Object { bucket, key: &object_name(&sent.object_name)? };
    refuse_object_lock(request, object).await?;
    let call = object.call(Method::PUT).copy_of(&request.session.tenant, bucket, object.key, None);
    let amend = |copy: &mut CopyObject| copy.onto_itself = SelfCopy::Updates;
    request.session.run_with(with_tier(call, Some(sent.storage_tier)), amend).await?;
    Ok(Answer::empty(StatusCode::OK))
}

/// The copy would become the current version without the lock of its source. The check covers the whole bucket, because
/// a lock can be hidden from the caller, or can be set during the copy.
async fn refuse_object_lock(request: &Request<'_>, object: Object<'_>) -> Result<(), Refusal> {
    let deadline = request.model.context().clock.now() + CATALOG_WAIT_MAX;
    let bucket = find_bucket(request.model, &request.session.tenant, object.bucket, deadline).await?;
    if !bucket.is_some_and(|bucket| bucket.settings.object_lock) {
        return Ok(());
    }
    request.session.authorise_object(object.bucket, object.key, Action::GetObject).await?;
    Err(conflict(
        "This bucket has Object Lock. A change of the tier would add a version without the object's lock. Use a \
         lifecycle rule to move the object.",
    ))
}
