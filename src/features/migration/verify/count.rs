//! Compares the number of listed objects with the source's own count, which does not depend on any listing.

use std::sync::Arc;

use cairn_imports::progress::KeySpan;
use cairn_remotes::limits::PAGE_ENTRIES_MAX;
use cairn_remotes::{Accuracy, BucketCount, CEPH_COUNTER, OwnCount, RemoteBucket};
use cairn_runtime::boxed;
use cairn_sources::Entry;
use cairn_types::record::record;

use super::Verifier;
use crate::ProofError;
use crate::limits::{PAGES_BETWEEN_COUNTS, RECOUNTS_MAX};
use crate::walk::SourceKeys;

const GROWN: &str = "the source has gained versions since the comparison listed it. Look for a program that still \
                     writes there, and repeat `finish`";

record! {
    /// The numbers that a store can keep about a bucket.
    #[derive(Copy, Eq)]
    pub struct Listed without unknown {
        1 => pub keys: u64,
        /// The keys whose latest version is an object.
        2 => pub current_keys: u64,
        /// Without delete markers.
        3 => pub versions: u64,
    }
}

impl Listed {
    /// Counts the versions of one key, newest first.
    pub(super) fn of(entries: &[Entry]) -> Self {
        Self {
            keys: (!entries.is_empty()).into(),
            current_keys: entries.first().is_some_and(|latest| latest.is_latest && !latest.is_marker()).into(),
            versions: entries.iter().filter(|entry| !entry.is_marker()).count() as u64,
        }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.keys += other.keys;
        self.current_keys += other.current_keys;
        self.versions += other.versions;
    }
}

#[derive(PartialEq, Eq, Debug)]
pub(super) enum Counted {
    NotOffered,
    /// Holds the name of the counter.
    Agrees(&'static str),
    /// The text of a reservation.
    InDoubt(String),
    /// The text of a finding.
    Differs(String),
}

impl Verifier {
    #[boxed]
    pub(super) async fn compare_count(&self, remote: &RemoteBucket, listed: Listed) -> Result<Counted, ProofError> {
        let not_compared = |reason: &str| Counted::InDoubt(format!("the source's own count is not compared: {reason}"));
        let count = match remote.own_count().await? {
            OwnCount::NotOffered => return Ok(Counted::NotOffered),
            _ if !self.importer.migration().source_prefix.is_empty() => {
                return Ok(not_compared("it covers the whole bucket, and the migration only a prefix"));
            }
            OwnCount::Unreadable(reason) => return Ok(not_compared(&super::shortened(&reason))),
            OwnCount::Told(count) => count,
        };
        // The source may have changed since the comparison listed it. So a difference counts only if two listings in
        // a row give the same numbers, and the count stands still during the second.
        let mut earlier = listed;
        let mut result = judge(&count, listed);
        for _ in 0..RECOUNTS_MAX {
            if !matches!(result, Counted::Differs(_)) {
                return Ok(result);
            }
            let Some(again) = self.count_again(remote, &count).await? else { break };
            result = judge(&count, again);
            let migration = self.importer.migration();
            let must_rest = self.occasion.is_finishing && !migration.write_back && migration.restore.is_none();
            if must_rest && again.versions > listed.versions && !matches!(result, Counted::Differs(_)) {
                return Ok(Counted::Differs(GROWN.to_owned()));
            }
            if again == earlier || !matches!(result, Counted::Differs(_)) {
                return Ok(result);
            }
            earlier = again;
        }
        Ok(not_compared("the source keeps changing"))
    }

    /// Lists the source once more. Returns `None` as soon as its own count moves.
    async fn count_again(&self, remote: &RemoteBucket, count: &BucketCount) -> Result<Option<Listed>, ProofError> {
        let source = Arc::clone(self.importer.source());
        let migration = Arc::clone(self.importer.migration());
        let mut keys = SourceKeys::new(source, migration, KeySpan::default(), PAGE_ENTRIES_MAX);
        let unmoved = OwnCount::Told(count.clone());
        let mut listed = Listed::default();
        let mut pages = 0;
        while let Some(sides) = keys.next().await? {
            listed.add(Listed::of(&sides.entries));
            if keys.is_at_end_of_page() {
                pages += 1;
                if pages % PAGES_BETWEEN_COUNTS == 0 && remote.own_count().await? != unmoved {
                    return Ok(None);
                }
            }
        }
        Ok((remote.own_count().await? == unmoved).then_some(listed))
    }
}

fn judge(count: &BucketCount, listed: Listed) -> Counted {
    let is_exact = count.accuracy == Accuracy::Exact;
    let keys = if is_exact { listed.current_keys } else { listed.keys };
    for (unit, counted, listed) in [("keys", count.keys, keys), ("versions", count.versions, listed.versions)] {
        let Some(counted) = counted.filter(|counted| *counted > listed || is_exact && *counted < listed) else {
            continue;
        };
        let numbers = format!("the source has {counted} {unit} by {}, but lists {listed}", count.by);
        return match count.accuracy {
            Accuracy::Exact if counted > listed && count.by == CEPH_COUNTER => Counted::Differs(format!(
                "{numbers}. Ceph also counts a part that was sent twice. `radosgw-admin bucket check` names such parts: \
                 if they explain the difference, accept it"
            )),
            Accuracy::Exact => Counted::Differs(numbers),
            Accuracy::AtMost => Counted::InDoubt(format!("{numbers}. That count may include parts of open uploads")),
            Accuracy::Late { counted: Some(at) } => Counted::InDoubt(format!("{numbers}. That count is from {at}")),
            Accuracy::Late { counted: None } => Counted::InDoubt(format!("{numbers}. That count may be old")),
        };
    }
    Counted::Agrees(count.by)
}

#[cfg(test)]
mod tests {
    use super::{Accuracy, BucketCount, Counted, Listed, judge};

    #[test]
    fn only_an_exact_count_makes_a_finding_and_a_higher_one_a_reservation() {
        let listed = Listed { keys: 5, current_keys: 4, versions: 9 };
        let result = |accuracy, keys, versions| judge(&BucketCount { by: "x", keys, versions, accuracy }, listed);
        let late = Accuracy::Late { counted: None };
        assert_eq!(result(Accuracy::Exact, Some(4), Some(9)), Counted::Agrees("x"));
        let differs = Counted::Differs("the source has 10 versions by x, but lists 9".to_owned());
        assert_eq!(result(Accuracy::Exact, None, Some(10)), differs);
        assert!(matches!(result(Accuracy::Exact, Some(3), Some(9)), Counted::Differs(_)));
        assert_eq!(result(late, Some(5), Some(2)), Counted::Agrees("x"));
        assert!(matches!(result(late, Some(6), None), Counted::InDoubt(_)));
        assert!(matches!(result(Accuracy::AtMost, None, Some(10)), Counted::InDoubt(_)));
    }
}
