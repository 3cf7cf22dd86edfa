//! The format number of a shard.

use cairn_types::FormatNumber;
use cairn_types::record::record;

record! {
    /// A release of Cairn.
    #[derive(Eq)]
    pub struct ReleaseInfo {
        /// Version of the release, such as `0.1.0`.
        1 => pub name: String,
        /// The newest format that the release can read and write.
        2 => pub format: FormatNumber,
    }
}

impl ReleaseInfo {
    pub fn new(name: impl Into<String>, format: FormatNumber) -> Self {
        Self { name: name.into(), format, ..Self::default() }
    }
}

record! {
    /// The format of a shard. A shard without this row has format 1.
    #[derive(Eq)]
    pub struct FormatRow {
        /// The format that the shard writes. The root shard is raised last, so its number holds for the whole cluster.
        1 => pub format: FormatNumber,
        /// Only in the root shard: every process must know the format of this release.
        2 => pub required: Option<ReleaseInfo>,
    }
}
