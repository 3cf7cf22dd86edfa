//! The root shard's rows about rate limits and usage.

use std::collections::BTreeMap;

use cairn_types::record::{record, record_enum};
use cairn_types::s3::StorageClass;
use cairn_types::{AccountId, BucketName, CanonicalId, LogIndex, UnixMillis};

use super::billing::{ByteHours, UsageGap};
use super::share::Usage;

record! {
    /// The rates that an account may use over all gateways. 0 means no limit.
    #[derive(Eq)]
    pub struct RateLimit {
        1 => pub requests_per_second: u64,
        /// Uploads and downloads together.
        2 => pub bytes_per_second: u64,
    }
}

record! {
    #[derive(Eq)]
    pub struct RateLimits {
        /// Log index of the last change.
        1 => pub version: LogIndex,
        2 => pub accounts: BTreeMap<AccountId, RateLimit>,
        /// Whether the cluster has prices. It is in this row because gateways poll the row anyway. Needs format 3.
        3 => pub has_prices: bool,
    }
}

record! {
    /// An hour of UTC.
    #[derive(Copy, Eq, PartialOrd, Ord)]
    pub struct Hour without unknown {
        1 => pub since_1970: u64,
    }
}

impl Hour {
    const MILLIS: u64 = 3_600_000;

    pub fn of(time: UnixMillis) -> Self {
        Self { since_1970: time.0 / Self::MILLIS }
    }

    pub fn start(self) -> UnixMillis {
        UnixMillis(self.since_1970.saturating_mul(Self::MILLIS))
    }

    #[must_use]
    pub fn plus(self, hours: u64) -> Self {
        Self { since_1970: self.since_1970.saturating_add(hours) }
    }

    #[must_use]
    pub fn minus(self, hours: u64) -> Self {
        Self { since_1970: self.since_1970.saturating_sub(hours) }
    }

    /// Returns the beginning of the positions of this hour's lines.
    pub fn prefix(self) -> String {
        format!("{:010}/", self.since_1970)
    }
}

record! {
    /// The usage of an hour. An hour gets a second period only if the clock is set back after the first was sealed.
    #[derive(Copy, Eq, PartialOrd, Ord)]
    pub struct UsagePeriod without unknown {
        1 => pub hour: Hour,
        /// Log index of the command that began the period.
        2 => pub began: LogIndex,
    }
}

impl UsagePeriod {
    /// Returns the beginning of the positions of this period's lines.
    pub fn prefix(self) -> String {
        format!("{}{:016x}/", self.hour.prefix(), self.began.0)
    }
}

record! {
    /// A period whose lines are in the root shard.
    #[derive(Eq)]
    pub struct PendingPeriod {
        1 => pub period: UsagePeriod,
        /// Whether the lines are final.
        2 => pub sealed: bool,
        3 => pub lines: u64,
        /// The number of the price list, or 0. Needs format 3.
        4 => pub price_list: u64,
        /// Set when a period with prices is sealed. Needs format 3.
        5 => pub gap: UsageGap,
    }
}

record! {
    #[derive(Eq)]
    pub struct UsagePeriods {
        1 => pub pending: Vec<PendingPeriod>,
        /// The number of the price list that the next period gets, or 0. Needs format 3.
        2 => pub newest_prices: u64,
        /// The highest number that a period has got. Needs format 3.
        3 => pub used_prices: u64,
    }
}

record! {
    /// The account and the bucket that a line of usage is about.
    #[derive(Eq, PartialOrd, Ord, Hash)]
    pub struct UsageSubject without unknown {
        1 => pub account: CanonicalId,
        /// `NAME` or `NAMESPACE:NAME`; empty for requests without an existing bucket.
        2 => pub bucket: String,
    }
}

/// Returns the name of a bucket in lines of usage.
pub fn bucket_label(namespace: &str, name: &BucketName) -> String {
    if namespace.is_empty() { name.as_str().to_owned() } else { [namespace, ":", name.as_str()].concat() }
}

record_enum! {
    /// The counts that gateways keep. Each request adds to exactly one of the first six.
    pub enum UsageCount {
        1 => Reads,
        2 => Writes,
        3 => Lists,
        4 => Deletes,
        5 => Others,
        /// Requests that the account's rate limit has refused.
        6 => Throttled,
        7 => ReceivedBytes,
        8 => SentBytes,
        /// Bytes from internal networks, which `ReceivedBytes` leaves out. Needs format 3.
        9 => InternalReceivedBytes,
        /// Bytes to internal networks, which `SentBytes` leaves out. Needs format 3.
        10 => InternalSentBytes,
    }
}

record! {
    /// The usage of one account in one bucket during one period.
    #[derive(Eq)]
    pub struct UsageLine {
        1 => pub period: UsagePeriod,
        2 => pub subject: UsageSubject,
        /// The id and the name are copied, because the line outlives its account.
        3 => pub account_id: AccountId,
        4 => pub account_name: String,
        5 => pub counts: Vec<(UsageCount, u64)>,
        /// The bucket's counters just after the hour. Only the line of the bucket's owner has them.
        6 => pub storage: Option<Usage>,
        /// The number of the period's price list, or 0. This field and the following ones need format 3.
        7 => pub price_list: u64,
        /// Bytes that were read or restored from each cold class.
        8 => pub retrieved: BTreeMap<StorageClass, u64>,
        /// Bytes that the versions lacked to their smallest billed size, when `storage` was measured.
        9 => pub padding: BTreeMap<StorageClass, u64>,
        /// The rest of the shortest stay of the versions that have left their class early.
        10 => pub unserved: BTreeMap<StorageClass, ByteHours>,
        /// The gap of the period. Set in answers and in the reserved bucket, but not in the row.
        11 => pub gap: UsageGap,
        /// The successful requests that the account pays for, and their bytes. Another account may have signed them.
        12 => pub billed: BTreeMap<UsageCount, u64>,
        /// The size of each restored version, times the hours that the restore has added.
        13 => pub restored: Option<ByteHours>,
    }
}

impl UsageLine {
    /// Returns the text by which lines are sorted, in the root shard and in the reserved bucket.
    pub fn position(&self) -> String {
        format!("{}{}/{}", self.period.prefix(), self.subject.account, self.subject.bucket)
    }

    pub fn count(&self, wanted: UsageCount) -> u64 {
        self.counts.iter().find(|(count, _)| *count == wanted).map_or(0, |(_, amount)| *amount)
    }
}

record! {
    #[derive(Eq)]
    pub struct UsageSenderRow {
        /// Number of the last batch that was added.
        1 => pub batch: u64,
        2 => pub added: Hour,
    }
}

record! {
    /// The body of an object in the reserved bucket, encoded like a row. Its key is the position of its last line.
    #[derive(Eq)]
    pub struct UsageObject {
        1 => pub lines: Vec<UsageLine>,
    }
}
