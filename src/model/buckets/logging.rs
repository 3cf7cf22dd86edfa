//! The stored document `logging` of a bucket. `docs/internals/formats/bucket-logs.md` describes it.

use std::collections::BTreeMap;

use cairn_catalog::rows::FeedPosition;
use cairn_s3::logging::LoggingConfiguration;
use cairn_types::record::record;
use cairn_types::{ConfigVersion, ShardId, UnixMillis};

record! {
    pub struct Logging {
        1 => pub configuration: LoggingConfiguration,
        /// When the configuration last changed.
        2 => pub modified: UnixMillis,
        /// Set if the configuration asks for a journal.
        3 => pub journal: Option<JournalStart>,
    }
}

record! {
    /// The beginning of a journal. It stays the same when the journal gets another target or filter.
    pub struct JournalStart {
        /// The configuration version that began the journal, and so tells it from earlier journals of the bucket.
        1 => pub since: ConfigVersion,
        2 => pub time: UnixMillis,
        /// The journal lists the changes after these positions.
        3 => pub positions: BTreeMap<ShardId, FeedPosition>,
        /// The cluster's recovery mark.
        4 => pub recovery_mark: u64,
    }
}
