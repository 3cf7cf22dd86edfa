//! Checks Cairn's claims about two regions. The oracle knows what the clients were told, and lists the buckets itself.
//! It uses no cursor, digest or comparison of the replication.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cairn_runtime::Instant;

use super::BUCKET;
use super::region::Region;

/// More versions than any run writes.
const LISTED_MAX: usize = 1_000;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Version {
    pub(super) key: String,
    pub(super) id: String,
}

/// The versions and delete markers of a bucket.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) all: BTreeSet<Version>,
    /// The versions that a GET without a version id returns.
    pub(super) current: BTreeSet<Version>,
    /// The newest version or delete marker of each key.
    pub(super) latest: BTreeSet<Version>,
}

impl Listing {
    pub(super) async fn of(region: &Region) -> Self {
        let answer = region.s3.list_versions(0, BUCKET, (LISTED_MAX, None)).await.expect("the region answers");
        assert_eq!(answer.text("IsTruncated").as_deref(), Some("false"), "{:?}", answer.code());
        let mut listing = Self::default();
        for (kind, entry) in answer.elements(&["Version", "DeleteMarker"]) {
            let version = Version { key: entry.text("Key").unwrap(), id: entry.text("VersionId").unwrap() };
            if entry.text("IsLatest").as_deref() == Some("true") {
                listing.latest.insert(version.clone());
                listing.current.extend((kind == "Version").then(|| version.clone()));
            }
            listing.all.insert(version);
        }
        listing
    }
}

#[derive(Clone)]
pub(super) struct Written {
    /// `None` for a delete marker.
    pub(super) body: Option<Bytes>,
    pub(super) acknowledged: Instant,
}

/// The changes that were acknowledged to clients.
#[derive(Default)]
pub(super) struct Ledger {
    /// A version leaves this map before a client asks to remove or rename it.
    pub(super) kept: BTreeMap<Version, Written>,
    /// The removals that must reach the other region, each with the time of its acknowledgement.
    pub(super) removed: BTreeMap<Version, Instant>,
    /// The versions that a client has asked to remove, whether or not the removal must travel.
    pub(super) unwanted: BTreeSet<Version>,
    /// The keys whose version a client has renamed. No client uses such a key again.
    pub(super) renamed: BTreeSet<String>,
}

impl Ledger {
    /// Returns the versions whose write or removal was acknowledged before `time`, and is not in `listing`.
    pub(super) fn undelivered(&self, listing: &Listing, time: Instant) -> Vec<Version> {
        let kept = self.kept.iter().filter(|(_, written)| written.acknowledged < time);
        let missing = kept.map(|(version, _)| version).filter(|version| !listing.all.contains(version));
        let removed = self.removed.iter().filter(|(_, acknowledged)| **acknowledged < time);
        let lingering = removed.map(|(version, _)| version).filter(|version| listing.all.contains(version));
        missing.chain(lingering).cloned().collect()
    }

    /// Returns the keys whose latest version in `standby` is missing in `writer`, although no client has removed it.
    pub(super) fn keys_owed(&self, writer: &Listing, standby: &Listing) -> BTreeSet<String> {
        let missing = standby.latest.difference(&writer.all);
        let owed = missing.filter(|version| !self.unwanted.contains(version) && !self.renamed.contains(&version.key));
        owed.map(|version| version.key.clone()).collect()
    }

    /// Forgets the changes that were lost with a region. `survivor` is the listing of the other region.
    pub(super) fn accept_loss(&mut self, survivor: &Listing) {
        self.kept.retain(|version, _| survivor.all.contains(version));
        self.removed.retain(|version, _| !survivor.all.contains(version));
    }

    pub(super) fn bodies(&self) -> Vec<(Version, Bytes)> {
        self.kept.iter().filter_map(|(version, written)| Some((version.clone(), written.body.clone()?))).collect()
    }
}

/// Reads each version from `region`.
pub(super) async fn check_bodies(region: &Region, bodies: Vec<(Version, Bytes)>) {
    for (version, body) in bodies {
        let answer = region.s3.get_version(0, BUCKET, (&version.key, &version.id)).await.expect("the region answers");
        assert!(answer.body == body, "{} returns other bytes for {version:?}: {:?}", region.name(), answer.code());
    }
}

#[test]
fn the_oracle_finds_a_missing_version_and_a_missing_removal_but_no_later_change() {
    cairn_runtime::sim::run(1, |context| async move {
        let [here, missing, lingering] = ["1", "2", "3"].map(|id| Version { key: "key".into(), id: id.into() });
        let written = Written { body: None, acknowledged: context.clock.now() };
        let ledger = Ledger {
            removed: [(lingering.clone(), written.acknowledged)].into(),
            kept: [(here.clone(), written.clone()), (missing.clone(), written)].into(),
            ..Ledger::default()
        };
        let listing = Listing { all: [here, lingering.clone()].into(), ..Listing::default() };
        assert_eq!(ledger.undelivered(&listing, context.clock.now()), []);
        context.clock.sleep(std::time::Duration::from_secs(1)).await;
        assert_eq!(ledger.undelivered(&listing, context.clock.now()), [missing, lingering]);
    });
}

#[test]
fn a_key_is_owed_only_if_its_latest_version_is_missing_and_still_wanted() {
    let version = |key: &str, id: &str| Version { key: key.into(), id: id.into() };
    let keys = ["arrived", "missing", "removed", "renamed"];
    let latest: BTreeSet<Version> = keys.iter().map(|key| version(key, "new")).collect();
    let all = keys.iter().map(|key| version(key, "old")).chain(latest.clone()).collect();
    let standby = Listing { all, latest, ..Listing::default() };
    let writer = Listing { all: [version("arrived", "new")].into(), ..Listing::default() };
    let unwanted = [version("removed", "new")].into();
    let ledger = Ledger { unwanted, renamed: ["renamed".to_owned()].into(), ..Ledger::default() };
    assert_eq!(ledger.keys_owed(&writer, &standby), ["missing".to_owned()].into());
}
