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
        /// The format that the shard writes. An upgrade raises the root shard's number last, so every shard has at
        /// least the root shard's number.
        1 => pub format: FormatNumber,
        /// The release whose format every process must know. Set only in the root shard.
        2 => pub required: Option<ReleaseInfo>,
    }
}
