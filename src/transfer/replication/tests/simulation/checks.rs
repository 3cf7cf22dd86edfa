//! Compares the buckets with the history: a few times a second while the clients write, and once more at the end.
//!
//! Ids such as G1 name the invariants in docs/internals/invariants.md.
//!
//! A check at the end alone would miss bugs. By then a replicator may have compared the buckets and repaired a lost
//! change, or a repeated delete may have removed a version that came back. So the checks also run during the load, as
//! *audits*.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_catalog::query::{BodyRange, Exported, ListSetAside, LookupTarget};
use cairn_catalog::rows::{ReaderId, VersionName, VersionRow, VersionState, lane_of};
use cairn_objects::{BucketView, ListRequest, ReadRequest};
use cairn_test_cluster::key;

use super::Stage;
use super::clients::{Failure, KEYS, view_of};
use super::history::{SharedHistory, region_of};
use super::region::deadline;
use crate::tests::support::Bucket;

/// A limit that is higher than the number of versions in any simulation run.
const VERSIONS_MAX: u32 = 1_000;

/// Checks a bucket that clients and replicators are changing: no version is lost, no deleted version or replaced tag
/// comes back, and a read of a key returns its newest version.
pub(super) async fn audit_bucket(bucket: &Bucket, history: &SharedHistory) -> Result<(), Failure> {
    let (view, address) = (view_of(bucket).await?, &bucket.address);
    // Copy the history before reading the rows, because the rows might not show a change that happens during the read.
    let before = history.lock().of(address).clone();
    let rows = read_rows(bucket, &view, history).await?;
    for name in before.held.iter().filter(|name| !rows.contains_key(name)) {
        let mut history = history.lock();
        assert!(history.doomed.contains(name), "durability is broken: {address:?} lost {name:?}, which nobody deleted");
        history.of(address).removed.insert(name.clone());
    }
    for (name, row) in &rows {
        assert!(!before.removed.contains(name), "G3 is broken: {name:?} is back in {address:?}");
        let has_old_tags = before.replaced_tags.contains(&(name.clone(), row.meta.tags.clone()));
        assert!(!has_old_tags, "G2 tags is broken: {name:?} has its replaced tags again in {address:?}");
    }
    history.lock().of(address).held.extend(rows.keys().cloned());
    // Reading the latest version costs a query, so ask only for the keys that have a new version.
    let changed: BTreeSet<_> = rows.keys().filter(|name| !before.held.contains(name)).map(|name| &name.key).collect();
    for key in changed {
        let (target, body) = (LookupTarget::Latest, BodyRange::From(0));
        let latest =
            bucket.objects().open(&view, ReadRequest { key: key.clone(), target, body }).await?.version().order;
        let history = history.lock();
        let newer = rows.keys().find(|name| name.key == *key && name.order > latest && !history.doomed.contains(name));
        assert!(newer.is_none(), "G2 order is broken: {latest:?} is the latest in {address:?}, and not {newer:?}");
    }
    Ok(())
}

/// Checks G1: the destination has every change that the cursor has passed, unless the change is set aside or lies in a
/// gap (a part of the feed that is marked as lost). Also checks E9: the feed keeps the rows after the cursor.
///
/// The order of the reads matters. The cursor is read first, then the source, then the destination. So if the cursor
/// had passed a change, that change must be visible in the destination.
pub(super) async fn audit_route(source: &Bucket, destination: &Bucket, history: &SharedHistory) -> Result<(), Failure> {
    let Some(covers_existing) = history.lock().of(&source.address).rules.get(&destination.address).copied() else {
        return Ok(());
    };
    let (view, client) = (view_of(source).await?, source.cluster.replication.metadata());
    let (bucket, id) = (view.id, ReaderId::of(&destination.address));
    let shard = client.shards_of_bucket(bucket, deadline()).await?[0];
    let news = client.news(shard, deadline()).await?.into_iter().find(|news| news.bucket == bucket);
    let readers = client.readers_in(shard, Some(bucket), deadline()).await?;
    let Some(reader) = readers.into_iter().find(|reader| reader.id == id).map(|reader| reader.row) else {
        return Ok(());
    };
    let trimmed = news.map(|news| news.feed.trimmed).unwrap_or_default();
    assert!(trimmed <= reader.slowest(), "E9 is broken: the feed is trimmed to {trimmed:?}, past {reader:?}");
    let mut set_aside = Vec::new();
    if reader.set_aside > 0 {
        let query = ListSetAside { bucket, reader: id, after: Bytes::new(), max: VERSIONS_MAX };
        set_aside = client.set_aside(shard, query, deadline()).await?.changes;
    }
    let mut passed = read_rows(source, &view, history).await?;
    passed.retain(|name, row| {
        let sequence = row.feed.as_ref().map_or(0, |mark| mark.sequence);
        let is_set_aside = set_aside.iter().any(|change| change.key == name.key && change.order == name.order);
        // A change that came from the destination gives the version a later sequence number, and sends nothing there.
        let stamps = row.stamps.as_deref().cloned().unwrap_or_default();
        let was_changed_there = [stamps.tags, stamps.acl, stamps.retention, stamps.legal_hold]
            .iter()
            .any(|stamp| stamp.region == region_of(&destination.address));
        let may_be_hidden = was_changed_there && stamps.may_hide_a_change() && row.replica.is_none();
        let is_in_gap = reader.gap.is_some_and(|gap| gap.first <= sequence && (sequence <= gap.last || may_be_hidden));
        sequence <= reader.cursor(lane_of(&name.key)).sequence && !is_set_aside && !is_in_gap
    });
    let copies = read_rows(destination, &view_of(destination).await?, history).await?;
    let history = history.lock();
    for (name, row) in passed.iter().filter(|(name, _)| !history.doomed.contains(name)) {
        let is_promised = match &row.replica {
            Some(replica) => replica.source == destination.address,
            None => covers_existing || history.written[name].promised_to.contains(&destination.address),
        };
        let is_delivered = copies.get(name).is_some_and(|copy| has_changes_of(source, row, copy, history.has_cut_feed));
        assert!(
            is_delivered || !is_promised,
            "G1 is broken: {name:?} counts as delivered to {:?}\nsource: {row:?}\ndestination: {:?}\n{reader:?}",
            destination.address,
            copies.get(name),
        );
    }
    Ok(())
}

/// Clients of `source` may have changed `row`. Returns whether `copy` has these changes or later ones. A retention is
/// not judged here, because an earlier compliance retention may win against it. After a cut, an equal legal hold is
/// enough, as in [`check_end`].
fn has_changes_of(source: &Bucket, row: &VersionRow, copy: &VersionRow, has_cut_feed: bool) -> bool {
    let is_held = |row: &VersionRow| row.meta.lock.as_ref().is_some_and(|lock| lock.legal_hold);
    let skips_hold = has_cut_feed && is_held(row) == is_held(copy);
    let stamps = |row: &VersionRow| {
        let stamps = row.stamps.as_deref().cloned().unwrap_or_default();
        [stamps.tags, stamps.acl, if skips_hold { Default::default() } else { stamps.legal_hold }]
    };
    stamps(row)
        .into_iter()
        .zip(stamps(copy))
        .all(|(own, other)| own.region != region_of(&source.address) || other >= own)
}

/// Checks the buckets after all changes have been delivered.
pub(super) async fn check_end(stage: &Stage) {
    let (mut east, mut west, archive) = (list(&stage.east).await, list(&stage.west).await, list(&stage.archive).await);
    // A lost change may have set a lock to the value that it had. Then only the stamp differs, which a comparison does
    // not see. Clients never repeat tags or an ACL, so the stamps of those must still be equal.
    if stage.history.lock().has_cut_feed {
        for state in east.values_mut().chain(west.values_mut()) {
            (state.stamps.retention, state.stamps.legal_hold) = Default::default();
        }
    }
    for name in east.keys().chain(west.keys()) {
        assert_eq!(east.get(name), west.get(name), "G2 convergence is broken: east and west differ in {name:?}");
    }
    for key in KEYS.map(key) {
        let Some(newest) = east.keys().rfind(|name| name.key == key) else { continue };
        for bucket in [&stage.east, &stage.west] {
            assert_eq!(bucket.latest(&key).await, *newest, "G2 order is broken in {:?}", bucket.address);
        }
    }
    let (written, doomed, buckets) = {
        let history = stage.history.lock();
        (history.written.clone(), history.doomed.clone(), history.buckets.clone())
    };
    let is_foreign = |name: &&VersionName| name.order.region != region_of(&stage.east.address);
    assert_eq!(archive.keys().find(is_foreign), None, "G4 is broken: a replica was replicated to the archive");
    // East replicates a delete to the archive only if one of east's own clients made it.
    let missed = buckets[&stage.east.address].deleted.iter().find(|name| archive.contains_key(name));
    assert_eq!(missed, None, "G1 is broken: a delete has not reached the archive");
    for (name, written) in &written {
        let Some(body) = &written.body else { continue };
        for (bucket, versions) in [(&stage.east, &east), (&stage.west, &west), (&stage.archive, &archive)] {
            if versions.contains_key(name) {
                assert!(bucket.get(name).await == *body, "G2 bodies is broken: {name:?} in {:?}", bucket.address);
            }
        }
    }
    let kept = written.keys().filter(|name| !doomed.contains(name)).count();
    assert!(kept >= 10, "the run proves nothing: only {kept} versions were written and kept");
}

/// Reads the rows of all acknowledged versions that the bucket holds.
async fn read_rows(
    bucket: &Bucket,
    view: &BucketView,
    history: &SharedHistory,
) -> Result<BTreeMap<VersionName, VersionRow>, Failure> {
    let names: Vec<VersionName> = history.lock().written.keys().cloned().collect();
    let exported = bucket.objects().export(view, &names, 0).await?;
    let held = |(name, exported)| match exported {
        Exported::Version(version) => Some((name, version.row)),
        Exported::Absent | Exported::Removed(_) => None,
    };
    Ok(names.into_iter().zip(exported).filter_map(held).collect())
}

/// Returns all versions of a bucket, including those whose write was never acknowledged.
pub(super) async fn list(bucket: &Bucket) -> BTreeMap<VersionName, VersionState> {
    let request =
        ListRequest { prefix: Bytes::new(), delimiter: Bytes::new(), after: Default::default(), max: VERSIONS_MAX };
    let mut versions = BTreeMap::new();
    for listed in bucket.objects().list_versions(&bucket.local().await.view, request).await.unwrap().entries {
        let name = VersionName { key: listed.key, order: listed.order };
        let mut state = VersionState::of(bucket.row(&name).await.expect("a listed version exists"));
        // To a client, a lock without retention and hold is the same as none.
        state.meta.lock.take_if(|lock| lock.retention.is_none() && !lock.legal_hold);
        versions.insert(name, state);
    }
    versions
}
