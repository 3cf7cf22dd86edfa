//! Lists versions, and checks the order of the entries.

use std::time::Duration;

use cairn_runtime::sim::log;

use super::super::Bodies;
use super::{FAMILIES, Seen, Shared, VersionAct, VersionHistory, VersionName, VersionOutcome};
use crate::client::{Answer, S3Client, unquoted};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ListedVersion {
    pub(crate) key: String,
    pub(crate) seen: Seen,
    pub(crate) is_latest: bool,
}

/// A page size large enough for all versions of a bucket. The checks need a consistent snapshot, which a listing gives
/// only if it fits in a single page.
const PAGE_MAX: usize = 1_000;

/// Lists all versions of a bucket in one page, and records the result in the history, once for each of the bucket's
/// groups of keys (`FAMILIES`). Returns `None` if the request failed.
///
/// # Panics
/// If the page is out of order, or if `IsLatest` is wrong. It must be true for exactly the first version of each key.
pub(crate) async fn list_bucket(
    s3: &S3Client,
    Shared { bodies, history }: &Shared,
    (client, gateway): (usize, usize),
    bucket: &str,
) -> Option<Vec<ListedVersion>> {
    let began = history.now();
    let answer =
        s3.list_versions(gateway, bucket, (PAGE_MAX, None)).await.ok().filter(|answer| !answer.is_unknown())?;
    assert_eq!(answer.status(), 200, "a listing of versions: {:?}", answer.code());
    assert_eq!(answer.text("IsTruncated").as_deref(), Some("false"), "a run makes few versions");
    let listed = entries(&answer, bodies);
    log(format!("client {client} by gateway {gateway}: listed {} versions of {bucket}", listed.len()));
    assert_in_order(&listed);
    note(history, client, (bucket, &listed), began);
    Some(listed)
}

/// Lists all versions of a bucket in pages of `max_keys`, and checks their size and order (invariant C2).
pub(crate) async fn list_by_pages(
    s3: &S3Client,
    bodies: &Bodies,
    gateway: usize,
    bucket: &str,
    max_keys: usize,
) -> Option<Vec<ListedVersion>> {
    let mut all: Vec<ListedVersion> = Vec::new();
    let mut after: Option<(String, String)> = None;
    loop {
        let marker = after.as_ref().map(|(key, id)| (key.as_str(), id.as_str()));
        let answer = s3.list_versions(gateway, bucket, (max_keys, marker)).await.ok()?;
        if answer.is_unknown() {
            return None;
        }
        assert_eq!(answer.status(), 200, "a page of versions: {:?}", answer.code());
        let page = entries(&answer, bodies);
        assert!(page.len() <= max_keys, "a page of {} where {max_keys} were asked for (C2)", page.len());
        all.extend(page);
        if answer.text("IsTruncated").as_deref() != Some("true") {
            break;
        }
        let marker = answer.text("NextKeyMarker").zip(answer.text("NextVersionIdMarker"));
        after = Some(marker.expect("a truncated page has next-page markers"));
    }
    assert!(all.is_sorted_by(|one, next| one.key <= next.key), "pages of versions are in the order of keys (C2)");
    Some(all)
}

fn note(history: &VersionHistory, client: usize, (bucket, listed): (&str, &[ListedVersion]), began: Duration) {
    for (place, family) in FAMILIES.iter().enumerate().filter(|(_, family)| family.bucket == bucket) {
        let of =
            |key: &&str| listed.iter().filter(|entry| entry.key == **key).map(|entry| entry.seen.clone()).collect();
        let lists = family.keys.iter().map(of).collect();
        history.note(client, (place, 0), VersionAct::List(lists), VersionOutcome::Done, began);
    }
}

fn assert_in_order(listed: &[ListedVersion]) {
    assert!(listed.is_sorted_by(|one, next| one.key <= next.key), "versions are in the order of keys (C2)");
    let mut before: Option<&str> = None;
    for entry in listed {
        let is_first = before != Some(entry.key.as_str());
        assert_eq!(entry.is_latest, is_first, "only the first version of {:?} is marked as latest (C3)", entry.key);
        before = Some(&entry.key);
    }
}

fn entries(answer: &Answer, bodies: &Bodies) -> Vec<ListedVersion> {
    let elements = answer.elements(&["Version", "DeleteMarker"]);
    elements.into_iter().map(|(element, entry)| entry_of(element, &entry, bodies)).collect()
}

fn entry_of(element: &str, entry: &Answer, bodies: &Bodies) -> ListedVersion {
    let name = VersionName::of(&entry.text("VersionId").expect("every version has an id"));
    let seen = match element {
        "DeleteMarker" => Seen::Marker(name),
        _ => {
            let etag = unquoted(&entry.text("ETag").expect("every object has a tag"));
            let size = entry.text("Size").and_then(|size| size.parse().ok()).expect("every object has a size");
            Seen::Object(bodies.name_of(&etag, size), name)
        }
    };
    let key = entry.text("Key").expect("every version has a key");
    ListedVersion { key, seen, is_latest: entry.text("IsLatest").as_deref() == Some("true") }
}
