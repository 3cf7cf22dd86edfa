//! Tells rules and watchers that an object was read.

use std::sync::Arc;

use cairn_catalog::rows::VersionRow;
use cairn_events::Read;
use cairn_model::buckets::Bucket;
use cairn_s3::notification::Event;
use cairn_types::ObjectKey;

use crate::request::Exchange;

pub(crate) fn report_read(exchange: &Exchange, bucket: &Bucket, event: Event, key: &ObjectKey, version: &VersionRow) {
    let gateway = &exchange.gateway;
    let selecting = bucket.notification_rules().iter().filter(|(filter, _)| filter.selects(event, key.as_str()));
    let rules: Vec<_> = selecting.map(|(_, rule)| rule).collect();
    if !rules.is_empty() || gateway.watches().is_watched(bucket) {
        let read = Arc::new(Read::new(
            bucket,
            event,
            key,
            version,
            exchange.requester(bucket),
            gateway.context().clock.wall(),
        ));
        gateway.watches().show(&read);
        gateway.read_queues().push(&read, &rules);
    }
}
