//! Writes the record of an event as MinIO does. `docs/reference/minio-differences-events.md` lists what differs.

use std::collections::BTreeMap;

use cairn_catalog::rows::{FeedRow, LifecycleCause, ObjectMeta, RequestDetails};
use cairn_model::Model;
use cairn_s3::notification::Event;
use cairn_types::ClusterId;
use cairn_types::s3::StorageClass;

use super::{Fields, Notice, identity, request_ids, s3_entity};

pub(super) fn record(notice: &Notice<'_>, model: &Model, key: &str) -> String {
    let Notice { source, row, .. } = *notice;
    let details = row.requester.as_ref().and_then(|by| by.details.as_deref());
    let details = details.cloned().unwrap_or_else(|| details_without_a_client(row, model));
    let region = if details.has_no_region { "" } else { &source.region };
    let address = row.requester.as_ref().map_or("", |by| &by.address);
    let parameters = identity(&details.user)
        .with_some("range", notice.read.and_then(|read| read.range.as_ref()))
        .with("region", region)
        .with("sourceIPAddress", address);
    let response = request_ids(row)
        .with_some("content-length", answer_length(notice).map(|length| length.to_string()))
        .with("x-minio-deployment-id", &deployment_id(model.replication().cluster))
        .with("x-minio-origin-endpoint", &details.endpoint);
    let client = Fields::default().with("host", address).with("port", "").with("userAgent", &details.user_agent);
    Fields::default()
        .with("eventVersion", "2.0")
        .with("eventSource", "minio:s3")
        .with("awsRegion", region)
        .with("eventTime", &row.time.to_string())
        .with("eventName", notice.event.as_str())
        .with_object("userIdentity", identity(&details.user))
        .with_object("requestParameters", parameters)
        .with_object("responseElements", response)
        .with_object("s3", s3_entity(source, "Config", identity(&details.user), object(notice, key)))
        .with_object("source", client)
        .finish()
}

/// Serves lifecycle and replicas, and the changes that a gateway of an older release has made.
fn details_without_a_client(row: &FeedRow, model: &Model) -> RequestDetails {
    let user_agent = match row.cause {
        Some(LifecycleCause::Expiration) => "Internal: [ILM-Expiry]",
        Some(LifecycleCause::Transition) => "Internal: [ILM-Transition]",
        None => "",
    };
    RequestDetails {
        user: row.requester.as_ref().map(|by| by.principal.clone()).unwrap_or_default(),
        user_agent: user_agent.to_owned(),
        endpoint: model.settings().own_url("http"),
        ..RequestDetails::default()
    }
}

/// Returns the length of the request's answer where MinIO shows one. An event is recorded before an answer in XML
/// exists, so such an answer counts as 0.
fn answer_length(notice: &Notice<'_>) -> Option<u64> {
    match notice.event {
        Event::Get | Event::Head => notice.read.map(|read| read.length),
        Event::Put | Event::Post => None,
        _ => notice.row.requester.is_some().then_some(0),
    }
}

/// Spells the cluster's id as a UUID.
fn deployment_id(cluster: ClusterId) -> String {
    let digits = cluster.to_string();
    [0..8, 8..12, 12..16, 16..20, 20..32].map(|range| &digits[range]).join("-")
}

fn object(notice: &Notice<'_>, key: &str) -> Fields {
    let row = notice.row;
    let metadata = notice.meta.map(metadata);
    let is_folder = row.null && row.upload.is_none() && notice.has_content() && row.key.as_str().ends_with('/');
    notice
        .object(key)
        .with_some("size", (notice.has_content() && row.shown_size() > 0).then_some(row.shown_size()))
        .with_some("versionId", is_folder.then_some("null"))
        .with_some("contentType", metadata.as_ref().map(|metadata| &metadata["content-type"]))
        .with_some("userMetadata", metadata.as_ref())
        .with("sequencer", &notice.source.sequencer(notice.position.unwrap_or_default()))
}

/// MinIO counts the standard headers, the class and the lock as metadata too.
fn metadata(meta: &ObjectMeta) -> BTreeMap<String, String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let headers = &meta.headers;
    let retention = meta.lock.as_ref().and_then(|lock| lock.retention);
    let is_held = meta.lock.as_ref().is_some_and(|lock| lock.legal_hold);
    let standard = [
        ("content-type", Some(text(headers.content_type.as_deref().unwrap_or(b"binary/octet-stream")))),
        ("cache-control", headers.cache_control.as_deref().map(text)),
        ("content-disposition", headers.content_disposition.as_deref().map(text)),
        ("content-encoding", headers.content_encoding.as_deref().map(text)),
        ("content-language", headers.content_language.as_deref().map(text)),
        ("x-amz-storage-class", (meta.class != StorageClass::Standard).then(|| meta.class.as_str().to_owned())),
        ("x-amz-object-lock-mode", retention.map(|retention| retention.mode.as_str().to_owned())),
        ("x-amz-object-lock-retain-until-date", retention.map(|retention| retention.until.to_string())),
        ("x-amz-object-lock-legal-hold", is_held.then(|| "ON".to_owned())),
    ];
    let standard = standard.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    meta.user.iter().map(|(name, value)| (header_name(name), text(value))).chain(standard).collect()
}

/// Spells the name of user metadata as MinIO does: `X-Amz-Meta-Taken-By` for `taken-by`.
fn header_name(name: &str) -> String {
    name.chars().fold("X-Amz-Meta-".to_owned(), |mut header, letter| {
        header.push(if header.ends_with('-') { letter.to_ascii_uppercase() } else { letter });
        header
    })
}
