//! `?notification`: the rules that send a bucket's events to targets.

use cairn_catalog::format::EVENTS_FORMAT;
use cairn_model::buckets::Bucket;
use cairn_s3::S3Error;
use cairn_s3::notification::{DOCUMENT, NotificationRules, parse_rules, rules_xml};
use cairn_s3::operation::{BucketConfiguration, PutBucketConfiguration};
use cairn_s3::response::Response;
use cairn_types::record::Record;
use http::StatusCode;

use super::{Change, DocumentChange, unreadable_document};
use crate::request::Exchange;
use crate::steps::format::require_format;

pub(crate) fn response(bucket: &Bucket) -> Result<Option<Response>, S3Error> {
    let Some(document) = bucket.document(DOCUMENT) else { return Ok(None) };
    let rules = NotificationRules::decode(document.clone())
        .map_err(|_| unreadable_document(BucketConfiguration::Notification))?;
    Ok(Some(Response::xml(StatusCode::OK, rules_xml(rules.present().map(|dated| &dated.rule)))))
}

pub(crate) async fn change(
    exchange: &Exchange,
    bucket: &Bucket,
    put: &PutBucketConfiguration,
    document: &[u8],
) -> Result<Change, S3Error> {
    require_format(exchange, EVENTS_FORMAT, "PutBucketNotificationConfiguration").await?;
    let gateway = &exchange.gateway;
    let test = (!put.skips_test_event).then(|| gateway.request_ids().ids(&exchange.request_id));
    let rules = cairn_events::rules::prepare(gateway.model(), bucket, parse_rules(document)?, test.as_ref()).await?;
    Ok(Change { document: DocumentChange::Notifications(rules), settings: None })
}
