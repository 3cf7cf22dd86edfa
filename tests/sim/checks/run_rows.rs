//! Checks invariant E2: each run (the blobs of one body) has exactly one holder (owner). If a version or part refers to
//! a run, the run's row must name that version or part as its holder, and vice versa.
//!
//! It is enough to read a single metadata node, even one that lags behind. Each command changes these rows atomically,
//! so they must agree after every command.

use std::collections::BTreeMap;

use bytes::Bytes;
use cairn_catalog::keys::{ObjectRowKey, Table};
use cairn_catalog::rows::{Holder, PartHolder, PartRow, Row, RunRow, VersionRow};
use cairn_runtime::kv::KvRead;
use cairn_types::{BlobId, BucketId, ObjectKey, RunId};

use crate::cluster::SimCluster;

/// Location of a run's row.
type Place = (BucketId, ObjectKey, RunId);

/// Compares the version and part rows of each metadata node with its run rows.
pub(crate) fn runs_have_one_holder(cluster: &SimCluster) -> Result<(), String> {
    cluster.metadata_rows().iter().try_for_each(|view| check_member(view.as_ref()))
}

fn check_member(view: &dyn KvRead) -> Result<(), String> {
    let rows = |table: Table| {
        let (start, end) = ([table.byte()], [table.byte() + 1]);
        let rows = view.scan(&start..&end).map(|row| row.expect("simulated engines can be read"));
        rows.collect::<Vec<_>>()
    };
    let mut named: BTreeMap<Place, Vec<Holder>> = BTreeMap::new();
    for (raw, row) in rows(Table::Version) {
        let (bucket, key, _) = parts(&raw);
        let version = decoded::<VersionRow>(row);
        for place in version.body.runs() {
            // A renamed version keeps its run rows under the key that it was first written to.
            let home = version.body.home(&key).clone();
            named.entry((bucket, home, place.run)).or_default().push(Holder::Version(version.order));
        }
    }
    for (raw, row) in rows(Table::Part) {
        let (bucket, key, parsed) = parts(&raw);
        let part = decoded::<PartRow>(row);
        let Some((run, label)) = part.body.run(&key) else { continue };
        let holder = PartHolder {
            upload: parsed.upload().expect("a part's key names its upload"),
            number: parsed.part_number().expect("a part's key has its number"),
        };
        named.entry((bucket, label.clone(), run)).or_default().push(Holder::Part(holder));
    }
    let held = rows(Table::Run).into_iter().filter_map(|(raw, row)| {
        let (bucket, key, parsed) = parts(&raw);
        let holder = decoded::<RunRow>(row).holder;
        let is_garbage = matches!(holder, Holder::Garbage(_));
        (!is_garbage).then(|| ((bucket, key, run_of(&parsed)), vec![holder]))
    });
    compare(&named, &held.collect())
}

/// Checks that both maps are equal. For each run, the map `named` lists the versions and parts that refer to the run.
/// The map `held` has the holder that is stored in the run's own row.
fn compare(named: &BTreeMap<Place, Vec<Holder>>, held: &BTreeMap<Place, Vec<Holder>>) -> Result<(), String> {
    if let Some((place, holders)) = named.iter().find(|(place, holders)| held.get(place) != Some(holders)) {
        return Err(format!("run {place:?} is referred to by {holders:?}, but its row names {:?}", held.get(place)));
    }
    match held.iter().find(|(place, _)| !named.contains_key(place)) {
        Some((place, holder)) => {
            Err(format!("the row of run {place:?} names {holder:?}, which does not refer to the run"))
        }
        None => Ok(()),
    }
}

fn parts(raw: &[u8]) -> (BucketId, ObjectKey, ObjectRowKey<'_>) {
    let parsed = ObjectRowKey::parse(raw).expect("the key is an object row key");
    (parsed.bucket, ObjectKey::parse(parsed.key.to_vec()).expect("rows have good keys"), parsed)
}

fn run_of(key: &ObjectRowKey<'_>) -> RunId {
    RunId(BlobId::from_be_bytes(key.suffix.try_into().expect("a run's key ends with its id")))
}

fn decoded<T: Row>(row: Bytes) -> T {
    T::from_value(row).expect("stored rows can be decoded")
}

#[cfg(test)]
mod tests {
    use cairn_types::{BlobSequence, RegionNumber, SessionId, VersionOrder};

    use super::*;

    fn place(number: u64) -> Place {
        let blob = BlobId { session: SessionId(1), sequence: BlobSequence(number) };
        (BucketId(1), ObjectKey::parse("key").expect("a good key"), RunId(blob))
    }

    fn version(index: u64) -> Holder {
        Holder::Version(VersionOrder { time: 1, region: RegionNumber(1), index })
    }

    fn rows(rows: &[(u64, &[Holder])]) -> BTreeMap<Place, Vec<Holder>> {
        rows.iter().map(|(number, holders)| (place(*number), holders.to_vec())).collect()
    }

    #[test]
    fn the_check_fails_if_a_run_has_two_holders_the_wrong_holder_no_row_or_no_holder() {
        let held = rows(&[(1, &[version(7)])]);
        assert!(compare(&rows(&[(1, &[version(7)])]), &held).is_ok());
        assert!(compare(&rows(&[(1, &[version(7), version(8)])]), &held).is_err());
        assert!(compare(&rows(&[(1, &[version(8)])]), &held).is_err());
        assert!(compare(&rows(&[(1, &[version(7)]), (2, &[version(8)])]), &held).is_err());
        assert!(compare(&rows(&[]), &held).is_err());
    }
}
