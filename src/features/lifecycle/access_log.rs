//! Writes lifecycle's actions to the access log of their bucket.

use std::sync::Arc;

use cairn_bucket_logs::{AccessRecord, OperationLabel};
use cairn_catalog::query::WalkedVersion;
use cairn_catalog::reply::ActionOutcome;
use cairn_model::buckets::Bucket;
use cairn_types::ObjectKey;

use crate::turn::Turns;

impl Turns<'_> {
    /// Logs the actions on `versions`, which have these `outcomes`.
    pub(crate) fn log_versions(&self, bucket: &Arc<Bucket>, versions: &[&WalkedVersion], outcomes: &[ActionOutcome]) {
        for (WalkedVersion { key, row, .. }, outcome) in versions.iter().zip(outcomes) {
            let (object_size, version_id) = (Some(row.facts.size), bucket.shown_id(row.id()));
            let record = AccessRecord { key: key.as_str(), object_size, version_id, ..AccessRecord::default() };
            self.log(bucket, record, *outcome);
        }
    }

    pub(crate) fn log_uploads(&self, bucket: &Arc<Bucket>, keys: &[ObjectKey], outcomes: &[ActionOutcome]) {
        for (key, outcome) in keys.iter().zip(outcomes) {
            self.log(bucket, AccessRecord { key: key.as_str(), ..AccessRecord::default() }, *outcome);
        }
    }

    fn log(&self, bucket: &Arc<Bucket>, record: AccessRecord<'_>, outcome: ActionOutcome) {
        let operation = match outcome {
            ActionOutcome::Marked | ActionOutcome::NullMarked => OperationLabel::Mark,
            ActionOutcome::Removed | ActionOutcome::LoneMarkerRemoved => OperationLabel::Expire,
            ActionOutcome::Aborted => OperationLabel::Abort,
            ActionOutcome::Moved => OperationLabel::Transition,
            ActionOutcome::Changed
            | ActionOutcome::NotDue
            | ActionOutcome::Locked
            | ActionOutcome::AwaitsReplication => return,
        };
        self.logs.record(bucket, &AccessRecord { time: self.clock().wall(), operation, ..record });
    }
}
