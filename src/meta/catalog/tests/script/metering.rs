//! Script commands and queries about rate limits and usage.

use cairn_catalog::command::{
    AddUsage, CommandBody, CountList, DropUsage, RecordStorage, SealUsage, SetRateLimit, TypedCommand,
};
use cairn_catalog::query::{GetRateLimits, ListUsageLines, Query};
use cairn_catalog::rows::{Hour, Usage, UsageCount, UsagePeriod, UsageSubject};
use cairn_types::{CanonicalId, LogIndex, SessionId};

use super::parse::Words;

pub(crate) fn command(words: &Words<'_>) -> CommandBody {
    let number = |name| words.number(name).unwrap_or(0);
    let account = CanonicalId { digits: words.text("account").unwrap_or("me").to_owned() };
    let period = UsagePeriod { hour: Hour { since_1970: number("hour") }, began: LogIndex(number("began")) };
    let buckets = words.text("buckets").into_iter().flat_map(|names| names.split(','));
    let subjects = buckets.map(|name| UsageSubject { account: account.clone(), bucket: name.to_owned() });
    match words.verb {
        "meter-limit" => {
            let (requests_per_second, bytes_per_second) = (words.number("requests"), words.number("bytes"));
            SetRateLimit { account, requests_per_second, bytes_per_second, ..SetRateLimit::default() }.into_body()
        }
        "meter-add" => {
            let counts = CountList { counts: vec![(UsageCount::Reads, number("reads"))], ..CountList::default() };
            let lines = subjects.map(|subject| (subject, counts.clone())).collect();
            AddUsage { sender: SessionId(number("sender")), batch: number("batch"), lines, ..AddUsage::default() }
                .into_body()
        }
        "meter-storage" => {
            let buckets = subjects.map(|subject| (subject, Usage { objects: number("objects"), ..Usage::default() }));
            RecordStorage { period, buckets: buckets.collect(), ..RecordStorage::default() }.into_body()
        }
        "meter-seal" => SealUsage { period, ..SealUsage::default() }.into_body(),
        _ => DropUsage { period, ..DropUsage::default() }.into_body(),
    }
}

pub(crate) fn query(words: &Words<'_>) -> Query {
    match words.verb {
        "?meter-limits" => Query::RateLimits(GetRateLimits { known: LogIndex(words.number("known").unwrap_or(0)) }),
        "?meter-periods" => Query::UsagePeriods,
        _ => Query::ListUsageLines(ListUsageLines {
            after: words.text("after").unwrap_or("").into(),
            before: "9".into(),
        }),
    }
}
