//! The stored state of a journal. `docs/internals/formats/bucket-logs.md` describes it.

use std::collections::BTreeMap;

use cairn_catalog::rows::FeedPosition;
use cairn_model::buckets::JournalStart;
use cairn_s3::logging::LoggingConfiguration;
use cairn_types::record::record;
use cairn_types::{ConfigVersion, ShardId};

use crate::target::LogName;

record! {
    pub struct JournalState {
        /// `JournalStart::since` of the journal to which this state belongs.
        1 => pub since: ConfigVersion,
        /// The changes up to these positions are delivered.
        2 => pub positions: BTreeMap<ShardId, FeedPosition>,
        /// The cluster's recovery mark when the last delivered object was planned.
        3 => pub recovery_mark: u64,
        /// The name of the planned object, or else of the last one.
        4 => pub name: LogName,
        5 => pub plan: Option<ObjectPlan>,
    }
}

record! {
    /// A log object that may or may not be written yet.
    pub struct ObjectPlan {
        /// The sequence number of the object's last change in each shard.
        1 => pub through: BTreeMap<ShardId, u64>,
        2 => pub configuration: LoggingConfiguration,
        3 => pub recovery_mark: u64,
        /// Whether the object is written even without a line.
        4 => pub is_forced: bool,
    }
}

impl JournalState {
    pub(super) fn at(start: &JournalStart) -> Self {
        let positions = start.positions.clone();
        Self { since: start.since, positions, recovery_mark: start.recovery_mark, ..Self::default() }
    }

    pub(super) fn position(&self, shard: ShardId) -> FeedPosition {
        self.positions.get(&shard).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use cairn_model::buckets::Logging;
    use cairn_s3::logging::{KeyFormat, LoggingKind};
    use cairn_types::record::Record;
    use cairn_types::s3::{Grant, Group, Permission};
    use cairn_types::{BucketName, UnixMillis};

    use super::{
        ConfigVersion, FeedPosition, JournalStart, JournalState, LogName, LoggingConfiguration, ObjectPlan, ShardId,
    };

    #[test]
    fn the_stored_records_keep_their_bytes() {
        let configuration = LoggingConfiguration {
            target: BucketName::parse("logs").unwrap(),
            prefix: "p/".into(),
            key_format: Some(KeyFormat::Simple),
            grants: vec![Grant::to_group(Group::AllUsers, Permission::Read)],
            is_extended: true,
            kind: LoggingKind::Journal,
            roll_seconds: Some(5),
            batch_size: 6,
            key_prefix: Some(String::new()),
            key_suffix: Some(".txt".into()),
            ..Default::default()
        };
        let (since, time) = (ConfigVersion(7), UnixMillis(8));
        let positions = [(ShardId(1), FeedPosition { sequence: 2, time })].into();
        let start = JournalStart { since, time, positions, recovery_mark: 9, ..Default::default() };
        let through = [(ShardId(1), 3)].into();
        let plan = ObjectPlan { through, configuration, recovery_mark: 10, is_forced: true, ..Default::default() };
        let configuration = plan.configuration.clone();
        let name = LogName { delivered: UnixMillis(11), random: 12, first_event: time };
        let state = JournalState { name, plan: Some(plan), ..JournalState::at(&start) };
        let logging = Logging { configuration, modified: time, journal: Some(start), ..Default::default() };

        assert_eq!(JournalState::decode(state.encode()).unwrap(), state);
        assert_eq!(Logging::decode(logging.encode()).unwrap(), logging);
        let encoded = format!("{}\n{}\n", hex::encode(logging.encode()), hex::encode(state.encode()));
        assert_eq!(encoded, include_str!("../golden/records.hex"));
    }
}
