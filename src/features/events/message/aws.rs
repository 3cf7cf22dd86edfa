//! Writes the record of an event as AWS does.

use cairn_s3::notification::Event;

use super::{Fields, Notice, identity, request_ids, s3_entity};

/// AWS names itself as the sender of the changes that no client has made.
const SERVICE: &str = "s3.amazonaws.com";

pub(super) fn record(notice: &Notice<'_>, rule_id: &str, key: &str) -> String {
    let Notice { source, row, .. } = *notice;
    let requester = row.requester.as_deref();
    let principal = requester.map_or(SERVICE, |by| if by.principal.is_empty() { "Anonymous" } else { &by.principal });
    let parameters = Fields::default().with("sourceIPAddress", requester.map_or(SERVICE, |by| &by.address));
    let object = notice
        .object(key)
        .with_some("size", notice.has_content().then_some(row.shown_size()))
        .with_some("sequencer", notice.position.map(|position| source.sequencer(position)));
    let record = Fields::default()
        .with("eventVersion", "2.3")
        .with("eventSource", "aws:s3")
        .with("awsRegion", &source.region)
        .with("eventTime", &row.time.to_string())
        .with("eventName", notice.event.as_str().trim_start_matches("s3:"))
        .with_object("userIdentity", identity(principal))
        .with_object("requestParameters", parameters)
        .with_object("responseElements", request_ids(row))
        .with_object("s3", s3_entity(source, rule_id, identity(&source.owner.digits), object));
    with_class_data(record, notice).finish()
}

/// Adds the member that only a transition or a completed restore has.
fn with_class_data(record: Fields, notice: &Notice<'_>) -> Fields {
    let Some(class) = notice.meta.map(|meta| meta.class.as_str()) else { return record };
    match notice.event {
        Event::Transition => {
            let data = Fields::default().with("destinationStorageClass", class);
            record.with_object("lifecycleEventData", Fields::default().with_object("transitionEventData", data))
        }
        Event::RestoreCompleted => {
            let data = Fields::default()
                .with_some("lifecycleRestorationExpiryTime", notice.row.restored_until.map(|time| time.to_string()))
                .with("lifecycleRestoreStorageClass", class);
            record.with_object("glacierEventData", Fields::default().with_object("restoreEventData", data))
        }
        _ => record,
    }
}
