//! Finds the versions in which the two buckets may differ: first by digests of ranges, then by listing the ranges.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use cairn_catalog::query::{ListedFingerprint, RangeDigest, VersionCursor};
use cairn_catalog::rows::VersionName;
use cairn_types::VersionId;
use futures::future::try_join;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};

use super::Comparison;
use crate::limits::{COMPARISON_STEP, DIGEST_CALLS_AT_ONCE, DIGEST_RANGE_VERSIONS, UNEQUAL_RANGES_PER_STEP};
use crate::link::LinkError;
use crate::site::SiteError;

/// Consecutive versions. A stretch begins where the previous one ends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Stretch {
    /// Both sides have the same digest.
    Equal { end: VersionCursor, versions: u64, skipped_replicas: Option<u64> },
    /// The versions must be listed.
    Unknown { end: VersionCursor },
}

/// A version that at least one side has listed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Candidate {
    pub(super) name: VersionName,
    pub(super) id: VersionId,
    /// Size in bytes.
    pub(super) size: u64,
    pub(super) is_marker: bool,
    pub(super) is_at_source: bool,
    /// Whether both sides have listed the version with the same fingerprint (hash of its metadata).
    pub(super) is_alike: bool,
}

impl Comparison {
    /// Compares the digests of ranges, starting at `from`. Stops when the step's time is up, or when it has found
    /// enough ranges that must be listed.
    ///
    /// The source goes on to its next ranges while the destination works on the previous ones. So the two scans and the
    /// round trips between them overlap.
    pub(super) async fn scan(&self, from: VersionCursor) -> Result<Vec<Stretch>, SiteError> {
        let (replication, filter, is_enough) = (self.replication(), &self.filter(), &AtomicBool::new(false));
        let time_is_up = replication.context.clock.now() + COMPARISON_STEP;
        let own_digests = stream::try_unfold(from, move |from| async move {
            if from.is_end() || is_enough.load(Ordering::Relaxed) {
                return Ok::<_, SiteError>(None);
            }
            let view = &self.shipper.source.view;
            let ranges = replication.objects.digest_chunks(view, filter, &from, DIGEST_RANGE_VERSIONS).await?;
            let next = ranges.last().map_or_else(VersionCursor::end, |last| last.end.clone());
            Ok(Some((self.match_digests(from, ranges).boxed(), next)))
        });
        // Without the boxes, the compiler cannot prove that this future is `Send`.
        let mut matched = own_digests.try_buffered(DIGEST_CALLS_AT_ONCE).boxed();
        let (mut stretches, mut unknown) = (Vec::new(), 0);
        while let Some(next) = matched.try_next().await? {
            unknown += next.iter().filter(|stretch| matches!(stretch, Stretch::Unknown { .. })).count();
            next.into_iter().for_each(|stretch| append(&mut stretches, stretch));
            if unknown >= UNEQUAL_RANGES_PER_STEP || replication.context.clock.now() >= time_is_up {
                is_enough.store(true, Ordering::Relaxed);
            }
        }
        Ok(stretches)
    }

    /// Asks the destination for its digests of the source's `ranges`.
    async fn match_digests(&self, from: VersionCursor, ranges: Vec<RangeDigest>) -> Result<Vec<Stretch>, SiteError> {
        let ends: Vec<_> = ranges.iter().map(|range| range.end.clone()).collect();
        let theirs = match self.other_side().await.digests(&from, &ends).await {
            Ok(theirs) => theirs,
            // The call can time out if the destination has millions of rows where the source has none. Go on without
            // digests, so that these ranges are listed. A slow listing does not time out, because it keeps its call
            // alive.
            Err(SiteError::Link(LinkError::TimedOut)) => Vec::new(),
            Err(error) => return Err(error),
        };
        let stretch = |(index, own): (usize, RangeDigest)| match theirs.get(index) {
            Some(other) if (other.versions, other.digest) == (own.versions, own.digest) => {
                Stretch::Equal { end: own.end, versions: own.versions, skipped_replicas: own.skipped_replicas }
            }
            Some(_) | None => Stretch::Unknown { end: own.end },
        };
        Ok(ranges.into_iter().enumerate().map(stretch).collect())
    }

    /// Lists the first page of `range` on both sides. Returns the versions in order, and the cursor after them.
    pub(super) async fn list(&self, range: Range<VersionCursor>) -> Result<(Vec<Candidate>, VersionCursor), SiteError> {
        let (objects, view, filter) = (&self.replication().objects, &self.shipper.source.view, self.filter());
        let own = async { Ok::<_, SiteError>(objects.list_fingerprints(view, &filter, range.clone()).await?) };
        let (own, theirs) = try_join(own, self.other_side().await.list(range.clone())).await?;
        let next = own.next.min(theirs.next).min(range.end);
        Ok((merge(own.entries, theirs.entries, &next), next))
    }
}

/// Adds a stretch, and joins it with the last one if both must be listed.
fn append(stretches: &mut Vec<Stretch>, next: Stretch) {
    match (stretches.last_mut(), next) {
        (Some(Stretch::Unknown { end }), Stretch::Unknown { end: later }) => *end = later,
        (_, next) => stretches.push(next),
    }
}

/// Merges the lists of the source and the destination. Leaves out the versions at or after `until`, because only one of
/// the lists reaches that far.
fn merge(own: Vec<ListedFingerprint>, theirs: Vec<ListedFingerprint>, until: &VersionCursor) -> Vec<Candidate> {
    let by_cursor = |entries: Vec<ListedFingerprint>| -> BTreeMap<VersionCursor, ListedFingerprint> {
        entries.into_iter().map(|entry| (VersionCursor::before(&entry.name.key, entry.name.order), entry)).collect()
    };
    let candidate = |entry: ListedFingerprint, is_at_source, is_alike| Candidate {
        id: entry.id(),
        name: entry.name,
        size: entry.size,
        is_marker: entry.marker,
        is_at_source,
        is_alike,
    };
    let (mut theirs, mut merged) = (by_cursor(theirs), BTreeMap::new());
    for (cursor, entry) in by_cursor(own) {
        let is_alike = theirs.remove(&cursor).is_some_and(|other| other.fingerprint == entry.fingerprint);
        merged.insert(cursor, candidate(entry, true, is_alike));
    }
    merged.extend(theirs.into_iter().map(|(cursor, entry)| (cursor, candidate(entry, false, false))));
    merged.into_iter().take_while(|(cursor, _)| cursor < until).map(|(_, candidate)| candidate).collect()
}

#[cfg(test)]
mod tests {
    use cairn_types::{Digest128, ObjectKey, VersionOrder};

    use super::{ListedFingerprint, VersionCursor, VersionName, merge};

    fn entry(key: &str, fingerprint: u128) -> ListedFingerprint {
        let name =
            VersionName { key: ObjectKey::parse(key.as_bytes().to_vec()).unwrap(), order: VersionOrder::default() };
        ListedFingerprint { name, fingerprint: Digest128(fingerprint), ..ListedFingerprint::default() }
    }

    #[test]
    fn lists_are_merged_only_as_far_as_both_reach() {
        let own = vec![entry("a", 1), entry("b", 2), entry("d", 4), entry("e", 5)];
        let theirs = vec![entry("a", 1), entry("b", 9), entry("c", 3)];
        let until = VersionCursor::before(&own[3].name.key, VersionOrder::default());
        let merged = merge(own, theirs, &until);
        let seen: Vec<_> = merged.iter().map(|one| (one.name.key.as_str(), one.is_at_source, one.is_alike)).collect();
        assert_eq!(seen, [("a", true, true), ("b", true, false), ("c", false, false), ("d", true, false)]);
    }
}
