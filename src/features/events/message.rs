//! Writes the JSON of events.

use std::collections::BTreeMap;
use std::fmt::Write;

use bytes::Bytes;
use cairn_catalog::rows::{FeedEvent, FeedPosition, FeedRow, ObjectMeta};
use cairn_s3::RequestIds;
use cairn_s3::address::encode_key;
use cairn_s3::notification::Event;
use cairn_targets::{Effect, Message};
use cairn_types::UnixMillis;
use serde::Serialize;

use crate::source::Source;
use crate::target::Target;

/// One event.
pub(crate) struct Notice<'a> {
    pub(crate) source: &'a Source,
    pub(crate) event: Event,
    pub(crate) row: &'a FeedRow,
    /// `None` for a read, which is in no feed.
    pub(crate) position: Option<FeedPosition>,
    /// Only MinIO's dialect shows the metadata.
    pub(crate) meta: Option<&'a ObjectMeta>,
}

/// The fields of a record that depend on its receiver.
struct Spelling<'a> {
    name: &'a str,
    rule_id: &'a str,
    key: &'a str,
    has_fields_of_minio: bool,
}

impl Notice<'_> {
    /// Returns the message with which the rule `rule_id` tells a target.
    pub(crate) fn message(&self, target: &Target, rule_id: &str) -> Message {
        let (key, name) = (format!("{}/{}", self.source.full_name(), self.row.key.as_str()), self.event.as_str());
        let encoded = encode_key(self.row.key.as_str()).replace("%20", "+");
        let body = if target.minio_envelope {
            format!(
                r#"{{"EventName":"{name}","Key":{},"Records":[{}]}}"#,
                json(&key),
                self.record(Spelling { name, rule_id, key: &encoded.replace('/', "%2F"), has_fields_of_minio: true })
            )
        } else {
            let spelling =
                Spelling { name: name.trim_start_matches("s3:"), rule_id, key: &encoded, has_fields_of_minio: false };
            let record = Notice { meta: None, ..*self }.record(spelling);
            format!(r#"{{"Records":[{record}]}}"#)
        };
        let effect = match self.event {
            Event::Put | Event::Post | Event::Copy | Event::UploadCompleted => Effect::Written,
            Event::Delete | Event::MarkerCreated | Event::Expired | Event::ExpiredByMarker => Effect::Removed,
            _ => Effect::Other,
        };
        Message { key, body: body.into(), effect }
    }

    /// Returns the line for a watching client. As in MinIO, its rule is called `Config`, and its key is not encoded.
    pub(crate) fn line(&self) -> Bytes {
        let spelling = Spelling {
            name: self.event.in_minio().as_str(),
            rule_id: "Config",
            key: self.row.key.as_str(),
            has_fields_of_minio: true,
        };
        format!("{{\"Records\":[{}]}}\n", self.record(spelling)).into()
    }

    fn record(&self, Spelling { name, rule_id, key, has_fields_of_minio }: Spelling<'_>) -> String {
        // AWS names itself as the sender of the changes that no client has made.
        const SERVICE: &str = "s3.amazonaws.com";
        let requester = self.row.requester.as_deref();
        let principal =
            requester.map_or(SERVICE, |by| if by.principal.is_empty() { "Anonymous" } else { &by.principal });
        let [principal, address, region] =
            [principal, requester.map_or(SERVICE, |by| &by.address), &self.source.region].map(json);
        let (parameters, source) = match has_fields_of_minio {
            true => (
                format!(r#""principalId":{principal},"region":{region},"#),
                format!(r#""source":{{"host":{address},"port":"","userAgent":""}},"#),
            ),
            false => Default::default(),
        };
        format!(
            concat!(
                r#"{{"eventVersion":"2.3","eventSource":"aws:s3","awsRegion":{region},"eventTime":"{time}","#,
                r#""eventName":"{name}","userIdentity":{{"principalId":{principal}}},"#,
                r#""requestParameters":{{{parameters}"sourceIPAddress":{address}}},{source}"#,
                r#""responseElements":{{"x-amz-request-id":{request_id},"x-amz-id-2":{host_id}}},"#,
                r#""s3":{{"s3SchemaVersion":"1.0","configurationId":{rule_id},"bucket":{{"name":"{bucket}","#,
                r#""ownerIdentity":{{"principalId":{owner}}},"arn":"arn:aws:s3:::{bucket}"}},"object":{{{object}}}}}}}"#,
            ),
            region = region,
            time = self.row.time,
            name = name,
            principal = principal,
            address = address,
            parameters = parameters,
            source = source,
            request_id = json(requester.map_or("", |by| &by.request_id)),
            host_id = json(requester.map_or("", |by| &by.host_id)),
            rule_id = json(rule_id),
            bucket = self.source.name,
            owner = json(&self.source.owner.digits),
            object = self.object_fields(key),
        )
    }

    fn object_fields(&self, key: &str) -> String {
        let row = self.row;
        let mut fields = format!(r#""key":{}"#, json(key));
        let mut add = |name: &str, value: String| _ = write!(fields, r#","{name}":{value}"#);
        if !row.marker && !matches!(row.event, FeedEvent::Removed | FeedEvent::UploadAborted) {
            add("size", json(&row.size));
            add("eTag", json(row.etag.as_str()));
        }
        match row.upload {
            Some(upload) => add("uploadId", json(&upload.to_string())),
            None if !row.null => add("versionId", json(&row.version_id().to_string())),
            None => {}
        }
        if row.event == FeedEvent::PartUploaded {
            add("partNumber", json(&row.part_number));
        }
        if let Some(meta) = self.meta {
            let content_type =
                String::from_utf8_lossy(meta.headers.content_type.as_deref().unwrap_or(b"binary/octet-stream"));
            add("contentType", json(&content_type));
            let user = meta.user.iter().map(|(name, value)| (header_name(name), String::from_utf8_lossy(value)));
            add(
                "userMetadata",
                json(&user.chain([("content-type".to_owned(), content_type)]).collect::<BTreeMap<_, _>>()),
            );
        }
        if let Some(position) = self.position {
            add("sequencer", json(&self.source.sequencer(position)));
        }
        fields
    }
}

/// Returns the message with which a new rule tries its target.
pub(crate) fn test_event(bucket: &str, time: UnixMillis, ids: RequestIds<'_>) -> Message {
    let body = format!(
        r#"{{"Service":"Amazon S3","Event":"s3:TestEvent","Time":"{time}","Bucket":"{bucket}","RequestId":{},"HostId":{}}}"#,
        json(ids.request_id),
        json(ids.host_id)
    );
    Message { key: bucket.to_owned(), body: body.into(), effect: Effect::Other }
}

/// Spells the name of user metadata as MinIO does: `X-Amz-Meta-Taken-By` for `taken-by`.
fn header_name(name: &str) -> String {
    name.chars().fold("X-Amz-Meta-".to_owned(), |mut header, letter| {
        header.push(if header.ends_with('-') { letter.to_ascii_uppercase() } else { letter });
        header
    })
}

fn json(value: &(impl Serialize + ?Sized)) -> String {
    serde_json::to_string(value).expect("texts, numbers and maps of texts are valid JSON")
}
