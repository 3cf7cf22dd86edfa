//! Examines the removals that only one of two buckets has made.
//!
//! A rule without `--deletes` keeps a delete by version id local. That is harmless while a newer version hides the
//! removed one. Otherwise a plain GET of the key gets different answers in the two buckets, and a handover would bring
//! the removed version back.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cairn_catalog::query::{BodyRange, Exported, ListSetAside, ListedRemoval, LookupTarget, VersionCursor};
use cairn_catalog::rows::{SetAsideReason, VersionName};
use cairn_objects::{ObjectError, ReadRequest};
use cairn_runtime::boxed;
use cairn_types::{ObjectKey, VersionId, VersionOrder};
use futures::{StreamExt, TryStreamExt, stream};

use super::look::Finding;
use super::scan::Candidate;
use super::verdict::{Judgement, Remedy};
use super::{Comparison, DifferenceKind, Tally, deadline};
use crate::Replication;
use crate::limits::{COMPARED_VERSIONS_AT_ONCE, LATEST_LOOKUPS_AT_ONCE};
use crate::rules::ReplicationRoute;
use crate::ship::{Change, ChangeKind};
use crate::site::delivery::{self, LastChange};
use crate::site::{LocalBucket, SiteError};

const CHANGES_LATEST: &str = "a plain GET of this key gets different answers";

/// The latest version of a key in this bucket.
#[derive(Clone, Copy)]
struct Latest {
    order: VersionOrder,
    is_marker: bool,
}

/// Returns the listed versions that lie behind a newer version which both buckets have. These need no lookup.
pub(super) fn hidden_versions(listed: &[Candidate]) -> BTreeSet<VersionName> {
    let keys = listed.chunk_by(|newer, older| newer.name.key == older.name.key);
    let hidden = keys.flat_map(|versions| versions.iter().skip_while(|version| !version.is_alike));
    hidden.filter(|version| !version.is_alike).map(|version| version.name.clone()).collect()
}

/// Returns, for each listed delete marker, the next older version of its key.
fn next_older_versions(listed: &[Candidate]) -> BTreeMap<VersionName, VersionName> {
    let pairs = listed.iter().zip(listed.iter().skip(1));
    let pairs = pairs.filter(|(newer, older)| newer.is_marker && newer.name.key == older.name.key);
    pairs.map(|(marker, older)| (marker.name.clone(), older.name.clone())).collect()
}

impl Comparison {
    /// Keeps a delete marker at the destination if the source has removed both the marker and the version below it, and
    /// the feed has sent neither removal. Release 0.1.0 left every purged key so. Removing the marker alone would make
    /// data readable that has been deleted in both regions for long. The findings cover `listed` up to `next`.
    pub(super) async fn keep_covering_markers(
        &self,
        findings: &mut [Finding],
        mut listed: Vec<Candidate>,
        next: &VersionCursor,
    ) -> Result<(), SiteError> {
        listed.retain(|entry| VersionCursor::before(&entry.name.key, entry.name.order) < *next);
        let mut beyond = Vec::new();
        if let Some(last) = findings.last().filter(|last| is_unsent_removal(last) && last.candidate.is_marker) {
            // The page may end between the marker and the version below it.
            let end_of_key = VersionCursor::before(&last.candidate.name.key, VersionOrder::default());
            if *next < end_of_key {
                let (mut older, _) = self.list(next.clone()..end_of_key).await?;
                older.truncate(older.iter().take_while(|entry| entry.is_marker).count() + 1);
                listed.extend(older.iter().cloned());
                beyond = self.look(older).await?;
            }
        }
        let (below, mut staying) = (next_older_versions(&listed), BTreeSet::new());
        for finding in findings.iter_mut().chain(&mut beyond).rev() {
            let name = &finding.candidate.name;
            if is_unsent_removal(finding) && below.get(name).is_some_and(|older| staying.contains(older)) {
                finding.verdict = Judgement::KeptLocal(DifferenceKind::RemovedAtSource);
            }
            if is_removed_only_at_source(finding) {
                staying.insert(name.clone());
            }
        }
        Ok(())
    }

    /// Tells the destination of the removals whose replicas have no mark yet.
    pub(super) async fn send_missing_notices(&self, findings: &[Finding]) -> Result<(), SiteError> {
        let unmarked = [
            Judgement::Differs(DifferenceKind::RemovedAtSource, Remedy::Keep),
            Judgement::ExpiredAtSource { is_marked: false },
        ];
        let names =
            findings.iter().filter(|finding| unmarked.contains(&finding.verdict)).map(|found| &found.candidate.name);
        let changes: Vec<_> = names
            .map(|name| Change {
                key: name.key.clone(),
                order: name.order,
                kind: ChangeKind::Changed,
                undelivered: None,
            })
            .collect();
        self.shipper.ship(&changes).await.map(drop)
    }

    /// Sets [`Finding::changes_latest`] for the findings of the page that begins at `from`.
    pub(super) async fn find_changed_latest(
        &self,
        findings: &mut [Finding],
        hidden: &BTreeSet<VersionName>,
        from: &VersionCursor,
    ) -> Result<(), SiteError> {
        let (mut kept, mut expired_key) = (Vec::new(), None);
        for finding in findings {
            // A version that has expired at the source still hides the older versions at the destination.
            if matches!(finding.verdict, Judgement::ExpiredAtSource { .. }) {
                expired_key = Some(finding.candidate.name.key.clone());
            }
            if is_removed_only_at_source(finding) && expired_key.as_ref() == Some(&finding.candidate.name.key) {
                continue;
            }
            let stays_local = matches!(
                finding.verdict,
                Judgement::KeptLocal(_) | Judgement::Differs(DifferenceKind::RemovedAtSource, _)
            );
            if stays_local && !hidden.contains(&finding.candidate.name) {
                kept.push(finding);
            }
        }
        if let Some(key) = kept.first().map(|first| first.candidate.name.key.clone())
            && self.is_behind_earlier_marker(&key, from).await?
        {
            kept.retain(|finding| finding.candidate.name.key != key || !is_removed_only_at_source(finding));
        }
        flag_changed_latest(self.replication(), &self.shipper.source, kept).await
    }

    /// Returns whether `key` has a delete marker before `from` that only the destination still has. Looks only at the
    /// first page of the key's versions.
    async fn is_behind_earlier_marker(&self, key: &ObjectKey, from: &VersionCursor) -> Result<bool, SiteError> {
        let start = VersionCursor::before_key(key);
        if start >= *from {
            return Ok(false);
        }
        let (mut markers, _) = self.list(start..from.clone()).await?;
        markers.retain(|entry| entry.is_marker && !entry.is_at_source);
        markers.truncate(COMPARED_VERSIONS_AT_ONCE);
        let markers = self.look(markers).await?;
        Ok(markers.iter().any(|marker| is_removed_only_at_source(marker) || is_unsent_removal(marker)))
    }
}

fn is_unsent_removal(finding: &Finding) -> bool {
    let is_missed = finding.verdict == Judgement::Differs(DifferenceKind::NotRemoved, Remedy::Ship)
        && finding.delivery == LastChange::Passed;
    is_missed || finding.doubted == Some(DifferenceKind::NotRemoved)
}

fn is_removed_only_at_source(finding: &Finding) -> bool {
    use DifferenceKind::RemovedAtSource;
    matches!(finding.verdict, Judgement::KeptLocal(RemovedAtSource) | Judgement::Differs(RemovedAtSource, _))
}

/// Examines what clients of `bucket` have done to the replicas that came from the route's destination. A
/// [`Comparison`] misses these removals and changes, because it covers only the bucket's own versions. Changes nothing.
///
/// The bucket must refuse writes and have nothing in flight: every undelivered removal counts as a difference.
#[boxed]
pub async fn compare_replicas(
    replication: &Replication,
    bucket: &Arc<LocalBucket>,
    route: &ReplicationRoute,
) -> Result<Tally, SiteError> {
    let (mut tally, mut from) = (Tally::default(), VersionCursor::start());
    while !from.is_end() {
        let mut page = replication.objects.list_removals(&bucket.view, &from).await?;
        page.entries
            .retain(|entry| entry.row.source.as_ref() == Some(&route.destination) && entry.row.sent_by.is_none());
        page.entries.retain(|entry| !entry.row.expired);
        let names: Vec<_> = page.entries.iter().map(|entry| entry.name.clone()).collect();
        let held = replication.counterpart(bucket, &route.destination).holds(&names).await?;
        let mut findings = Vec::new();
        for (entry, is_held) in page.entries.into_iter().zip(held) {
            findings.extend(is_held.then(|| removal_finding(route, entry)));
        }
        let mut kept: Vec<&mut Finding> = findings.iter_mut().collect();
        kept.retain(|finding| matches!(finding.verdict, Judgement::KeptLocal(_)));
        flag_changed_latest(replication, bucket, kept).await?;
        findings.into_iter().for_each(|finding| tally.count(finding));
        from = page.next;
    }
    count_refused_changes(replication, bucket, route, &mut tally).await?;
    Ok(tally)
}

/// Counts the changes of replicas that their source has refused.
async fn count_refused_changes(
    replication: &Replication,
    bucket: &LocalBucket,
    route: &ReplicationRoute,
    tally: &mut Tally,
) -> Result<(), SiteError> {
    let (client, id) = (replication.metadata(), bucket.view.id);
    for (shard, reader) in delivery::readers(client, id, route.reader, deadline(replication)).await? {
        let mut next = (reader.row.failed > 0).then(Bytes::new);
        while let Some(after) = next {
            let query = ListSetAside { bucket: id, reader: route.reader, after, max: COMPARED_VERSIONS_AT_ONCE as u32 };
            let page = client.set_aside(shard, query, deadline(replication)).await?;
            let names: Vec<_> = page
                .changes
                .iter()
                .map(|change| VersionName { key: change.key.clone(), order: change.order })
                .collect();
            let states = replication.objects.export(&bucket.view, &names, 0).await?;
            for ((name, change), state) in names.into_iter().zip(page.changes).zip(states) {
                if let (SetAsideReason::Failed(reason), Exported::Version(version)) = (change.row.reason, state)
                    && version.row.replica.as_ref().is_some_and(|replica| replica.source == route.destination)
                {
                    let verdict = Judgement::Differs(DifferenceKind::Different, Remedy::Keep);
                    tally.count(Finding { reason: Some(reason), ..finding(name, version.row.id(), verdict) });
                }
            }
            next = page.next;
        }
    }
    Ok(())
}

fn removal_finding(route: &ReplicationRoute, ListedRemoval { name, row, .. }: ListedRemoval) -> Finding {
    let verdict = match route.selection.selects_removal(&name.key, &row) {
        true => Judgement::Differs(DifferenceKind::NotRemoved, Remedy::Keep),
        false => Judgement::KeptLocal(DifferenceKind::RemovedAtSource),
    };
    let id = row.id(name.order);
    let mut found = finding(name, id, verdict);
    found.candidate.is_marker = row.marker;
    found
}

fn finding(name: VersionName, id: VersionId, verdict: Judgement) -> Finding {
    let candidate = Candidate { name, id, size: 0, is_marker: false, is_at_source: false, is_alike: false };
    let delivery = LastChange::Passed;
    Finding {
        candidate,
        verdict,
        delivery,
        doubted: None,
        reason: None,
        is_repaired: false,
        changes_latest: false,
        manifest: None,
    }
}

/// Each finding is about a version that only one bucket still has. Flags the versions that no newer version of `bucket`
/// hides. Such a version decides the answer to a plain GET in one bucket, and is gone from the other.
async fn flag_changed_latest(
    replication: &Replication,
    bucket: &LocalBucket,
    findings: Vec<&mut Finding>,
) -> Result<(), SiteError> {
    let keys: BTreeSet<ObjectKey> = findings.iter().map(|finding| finding.candidate.name.key.clone()).collect();
    let lookups: Vec<_> = keys.iter().map(|key| latest_of(replication, bucket, key)).collect();
    let found: Vec<_> = stream::iter(lookups).buffered(LATEST_LOOKUPS_AT_ONCE).try_collect().await?;
    let found: BTreeMap<&ObjectKey, Option<Latest>> = keys.iter().zip(found).collect();
    // The findings of a key are in order, the newest first. A marker that stays hides the older versions on its side.
    let mut marked_key = None;
    for finding in findings {
        let Candidate { name, is_marker, .. } = &finding.candidate;
        let latest = found.get(&name.key).copied().flatten();
        let is_behind_marker = is_removed_only_at_source(finding) && marked_key.as_ref() == Some(&name.key);
        if *is_marker && is_removed_only_at_source(finding) {
            marked_key = Some(name.key.clone());
        }
        let is_hidden = is_behind_marker || latest.is_some_and(|latest| latest.order > name.order);
        let is_absent_in_both = *is_marker && latest.is_none_or(|latest| latest.is_marker && latest.order < name.order);
        if !is_hidden && !is_absent_in_both {
            (finding.changes_latest, finding.reason) = (true, Some(CHANGES_LATEST.to_owned()));
        }
    }
    Ok(())
}

async fn latest_of(
    replication: &Replication,
    bucket: &LocalBucket,
    key: &ObjectKey,
) -> Result<Option<Latest>, SiteError> {
    let request = ReadRequest { key: key.clone(), target: LookupTarget::Latest, body: BodyRange::Nothing };
    match replication.objects.open(&bucket.view, request).await {
        Ok(open) => Ok(Some(Latest { order: open.version().order, is_marker: open.version().is_marker() })),
        Err(ObjectError::NoSuchKey) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
