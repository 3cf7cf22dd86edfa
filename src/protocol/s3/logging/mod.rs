//! `?logging`: the configuration that says where a bucket's access logs or journal go.

mod read;
mod write;

use cairn_types::BucketName;
use cairn_types::record::{record, record_enum};
use cairn_types::s3::Grant;

pub use read::RequestedLogging;
pub(crate) use read::{checked_key_part, parse_target};
pub use write::flushed_response;

/// The name of the bucket's stored document.
pub const DOCUMENT: &str = "logging";

const ROOT: &str = "BucketLoggingStatus";

record! {
    #[derive(Eq)]
    pub struct LoggingConfiguration {
        1 => pub target: BucketName,
        2 => pub prefix: String,
        /// Absent if the client named none. Keys are then simple.
        3 => pub key_format: Option<KeyFormat>,
        /// Grants on each log object, besides the owner's.
        4 => pub grants: Vec<Grant>,
        /// Whether the client used one of the elements below, which AWS lacks.
        5 => pub is_extended: bool,
        6 => pub kind: LoggingKind,
        /// Seconds from the first line of a log object to its delivery. If absent, `bucket-log-interval` applies.
        7 => pub roll_seconds: Option<u32>,
        /// `RecordsBatchSize`, which has no effect.
        8 => pub batch_size: u32,
        /// A journal lists only keys with this beginning.
        9 => pub key_prefix: Option<String>,
        /// A journal lists only keys with this end.
        10 => pub key_suffix: Option<String>,
        11 => pub layout: LogLayout,
        /// Whether the caller who set the configuration has lent its own right to write into the target. The target
        /// then needs no `Allow` for the service.
        12 => pub has_lent_right: bool,
    }
}

record_enum! {
    /// The form of the keys and lines of access logs.
    pub enum LogLayout {
        1 => Aws,
        2 => Oss,
    }
}

record_enum! {
    pub enum LoggingKind {
        /// Access logs.
        1 => Standard,
        2 => Journal,
    }
}

record_enum! {
    pub enum KeyFormat {
        1 => Simple,
        /// Partitioned by the day of the events.
        2 => EventDay,
        /// Partitioned by the day of the delivery.
        3 => DeliveryDay,
    }
}

impl LoggingConfiguration {
    /// Keeps the facts of `old` that no document shows, if the rest is the same. So a tool can write back the document
    /// that it has read, in either dialect, without changing the logs.
    pub fn succeeding(self, old: &Self) -> Self {
        let like_old = Self { layout: old.layout, has_lent_right: old.has_lent_right, ..self.clone() };
        let has_same_keys = self.key_format.unwrap_or_default() == old.key_format.unwrap_or_default();
        if has_same_keys && like_old == (Self { key_format: self.key_format, ..old.clone() }) {
            Self { has_lent_right: self.has_lent_right || old.has_lent_right, ..like_old }
        } else {
            self
        }
    }

    /// Returns whether `key` passes the filter.
    pub fn selects(&self, key: &str) -> bool {
        self.key_prefix.as_ref().is_none_or(|prefix| key.starts_with(prefix))
            && self.key_suffix.as_ref().is_none_or(|suffix| key.ends_with(suffix))
    }
}

#[cfg(test)]
mod tests {
    use cairn_types::record::Record;

    use super::{KeyFormat, LogLayout, LoggingConfiguration};

    #[test]
    fn layout_and_lent_right_are_stored_and_end_with_a_change() {
        let old = LoggingConfiguration { layout: LogLayout::Oss, has_lent_right: true, ..Default::default() };
        assert_eq!(old.encode(), "\x58\x02\x60\x01");
        let same = LoggingConfiguration { key_format: Some(KeyFormat::Simple), ..Default::default() }.succeeding(&old);
        assert_eq!((same.layout, same.has_lent_right), (LogLayout::Oss, true));
        let moved = LoggingConfiguration { prefix: "other/".into(), ..Default::default() }.succeeding(&old);
        assert_eq!((moved.layout, moved.has_lent_right), (LogLayout::Aws, false));
    }
}
