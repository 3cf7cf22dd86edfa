//! One line of an access log, in the 25 fields of OSS.

use std::time::Duration;

use cairn_model::buckets::Bucket;
use cairn_policy::Principal;

use super::{AccessRecord, OperationLabel};
use crate::fields::{Line, masked, masked_key};

impl AccessRecord<'_> {
    pub(super) fn oss_line(&self, bucket: &Bucket) -> String {
        let (mut text, http) = (String::with_capacity(768), &self.http);
        let millis = |time: Option<Duration>| time.map(|time| time.as_millis());
        let (reserved, logging_flag, size_change, from_cdn) = ("", "true", "", "");
        let address = self.address.map_or_else(|| "-".to_owned(), |address| address.to_string());
        let mut line = Line::begin_with(&mut text, &address);
        line.own(reserved).own(reserved).time(self.time);
        http.write_request(&mut line);
        line.value(self.status).value(Some(self.sent_bytes)).value(millis(self.total_time));
        line.quoted(masked(http.referer).as_deref().unwrap_or(http.referer)).quoted(http.user_agent);
        line.word(http.host).own(self.request_id).own(logging_flag);
        match self.requester {
            Some(Principal::Account { id, .. }) => line.own(&id.digits),
            other => line.word(other.and_then(Principal::arn).unwrap_or_default().as_bytes()),
        };
        line.own(name_of(self.operation)).own(bucket.access.name.as_str());
        line.key(masked_key(self.key).as_deref().unwrap_or(self.key)).value(self.object_size);
        line.value(millis(self.turn_around_time)).own(self.error.map_or("", |code| code.as_str()));
        line.value(self.received_bytes).own(&bucket.access.owner.digits);
        line.own(size_change).own(from_cdn).own(reserved).end();
        text
    }
}

fn name_of(operation: OperationLabel<'_>) -> &'static str {
    match operation {
        OperationLabel::Request { name, .. } => match name.trim_start_matches("Website") {
            "CreateBucket" => "PutBucket",
            "CreateMultipartUpload" => "InitiateMultipartUpload",
            "DeleteObjects" => "DeleteMultipleObjects",
            "ListObjects" | "ListObjectsV2" => "GetBucket",
            "ListObjectVersions" => "GetBucketVersions",
            "Preflight" => "OptionObject",
            other => other.trim_end_matches("Configuration"),
        },
        OperationLabel::CopySource | OperationLabel::PartCopySource | OperationLabel::IndirectGet => "GetObject",
        OperationLabel::IndirectHead => "HeadObject",
        OperationLabel::IndirectPut => "PutObject",
        OperationLabel::BatchDelete | OperationLabel::IndirectDelete => "DeleteObject",
        OperationLabel::Expire | OperationLabel::Mark => "ExpireObject",
        OperationLabel::Transition => "CommitTransition",
        OperationLabel::Abort => "AbortMultipartUpload",
    }
}
