//! Tries to delete every version by its id, and checks that exactly the versions under retention are left.
//!
//! Clients put only small versions under retention. Small bodies are stored with the metadata. So although these
//! versions remain, garbage collection must leave no fragment on the disks (invariant D8).

use std::collections::BTreeSet;

use crate::client::S3Client;
use crate::workload::versions::{
    BUCKETS, FAMILIES, LockChange, Seen, Shared, VERSIONED, VersionAct, VersionEntry, VersionName, VersionOutcome,
    list_bucket,
};

/// A set of versions, each as (object key, version id).
type Names = BTreeSet<(String, VersionName)>;

/// Lifts all legal holds and tries to delete every version. Checks that exactly the retained versions remain.
pub(crate) async fn retained_versions_are_left_when_all_is_deleted(
    s3: &S3Client,
    shared: &Shared,
) -> Result<(), String> {
    let entries = shared.history.entries();
    let mut left = Names::new();
    for bucket in BUCKETS {
        left.append(&mut delete_all(s3, shared, bucket).await);
        s3.abort_all_uploads(0, bucket).await;
    }
    agree(
        &left,
        &retained(&entries, |outcome| outcome == VersionOutcome::Done),
        &retained(&entries, |outcome| outcome != VersionOutcome::Refused),
    )
}

/// Tries to delete every version in a bucket; returns the versions that a lock protected.
async fn delete_all(s3: &S3Client, shared: &Shared, bucket: &str) -> Names {
    let mut left = Names::new();
    let listed = list_bucket(s3, shared, (0, 0), bucket).await.expect("healthy clusters answer");
    for entry in listed {
        let name = entry.seen.name().expect("it is a version").clone();
        if bucket == VERSIONED && matches!(entry.seen, Seen::Object(..)) {
            let released = s3.hold(0, bucket, (&entry.key, name.text()), false).await.expect("healthy clusters answer");
            assert_eq!(released.status(), 200, "a hold can be lifted");
        }
        let deleted = s3.delete_version(0, bucket, (&entry.key, name.text())).await.expect("healthy clusters answer");
        match deleted.status() {
            204 => {}
            403 => {
                left.insert((entry.key, name));
            }
            other => panic!("{:?} {name:?}: {other} {:?}", entry.key, deleted.code()),
        }
    }
    left
}

/// Returns the versions that clients tried to put under retention. An attempt counts only if `is_counted` returns true
/// for its outcome.
fn retained(entries: &[VersionEntry], is_counted: fn(VersionOutcome) -> bool) -> Names {
    let acts = entries.iter().filter(|entry| is_counted(entry.outcome));
    let names = acts.filter_map(|entry| match &entry.act {
        VersionAct::Lock(name, LockChange::Retain) => {
            Some((FAMILIES[entry.family].keys[entry.key].to_owned(), name.clone()))
        }
        _ => None,
    });
    names.collect()
}

/// Checks that `left` includes all of `certain`, and nothing outside of `possible`.
///
/// - `left`: the versions that could not be deleted.
/// - `certain`: the versions whose retention was acknowledged.
/// - `possible`: `certain`, plus the versions whose retention request had an unknown outcome.
fn agree(left: &Names, certain: &Names, possible: &Names) -> Result<(), String> {
    if let Some(gone) = certain.difference(left).next() {
        return Err(format!("{gone:?} was under retention and was deleted"));
    }
    match left.difference(possible).next() {
        Some(kept) => Err(format!("{kept:?} is under no retention and cannot be deleted")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_fails_unless_exactly_the_retained_versions_remain() {
        let names =
            |texts: &[&str]| -> Names { texts.iter().map(|text| ("key".to_owned(), VersionName::of(text))).collect() };
        let check = |left: &[&str]| agree(&names(left), &names(&["1"]), &names(&["1", "2"]));
        assert!(check(&["1"]).is_ok() && check(&["1", "2"]).is_ok());
        assert!(check(&[]).is_err() && check(&["1", "3"]).is_err());
    }
}
