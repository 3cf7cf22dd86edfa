//! Feeds answers to a cursor.

use super::answer::{Answer, Marker, Operation};
use super::{ListCursor, ListQuery, ListedPage};
use crate::error::CallError;

/// An entry is written as `KEY:SECOND`, with `*` for the latest version and `x` for a delete marker.
fn document(entries: &str, next: &str) -> String {
    let element = |entry: &str| {
        let (key, rest) = entry.rsplit_once(':').unwrap();
        let (name, second) = (if rest.contains('x') { "DeleteMarker" } else { "Version" }, &rest[..1]);
        format!(
            "<{name}><Key>{key}</Key><VersionId>{second}</VersionId><IsLatest>{}</IsLatest><Size>1</Size>\
             <LastModified>2026-01-01T00:00:0{second}.000Z</LastModified></{name}>",
            rest.contains('*')
        )
    };
    format!(
        "<ListVersionsResult>{}<IsTruncated>{}</IsTruncated><NextKeyMarker>{next}</NextKeyMarker>\
         <EncodingType>url</EncodingType></ListVersionsResult>",
        entries.split(',').map(element).collect::<String>(),
        !next.is_empty()
    )
}

fn advance(cursor: Option<ListCursor>, text: &str) -> Result<ListedPage, CallError> {
    cursor.unwrap_or_default().advance(Answer::parse(text, Operation::Versions)?, ListQuery::default())
}

fn shown(page: &ListedPage) -> String {
    let entries =
        page.entries.iter().map(|one| format!("{}:{}", one.key.escape_ascii(), one.version_id.as_ref().unwrap()));
    entries.collect::<Vec<_>>().join(",")
}

#[test]
fn markers_take_their_places_whether_the_server_interleaves_or_groups_them() {
    for served in ["a:3*,a:2x,a:1,b:1*x,b:2", "a:3*,a:1,b:2,a:2x,b:1*x", "a:2x,b:1*x,a:3*,a:1,b:2"] {
        assert_eq!(shown(&advance(None, &document(served, "")).unwrap()), "a:3,a:2,a:1,b:1,b:2", "{served}");
    }
}

#[test]
fn keys_keep_their_bytes_with_and_without_encoding() {
    let encoded = document(" a :1,./x&amp;&#x41;:1,a//b+%2B%FF:1", "");
    assert_eq!(shown(&advance(None, &encoded).unwrap()), r" a :1,./x&A:1,a//b +\xff:1");
    assert_eq!(shown(&advance(None, &encoded.replace(">url<", "><")).unwrap()), " a :1,./x&A:1,a//b+%2B%FF:1");
}

#[test]
fn the_versions_of_a_key_stay_together_even_if_the_server_begins_the_key_again() {
    let first = advance(None, &document("a:1*,b:3*,b:2", "b%5Bminio_cache%3Av2%5D")).unwrap();
    assert_eq!(shown(&first), "a:1");
    assert!(matches!(&first.next.as_ref().unwrap().marker, Marker::Given { key, .. } if key == "b[minio_cache:v2]"));
    for (served, expected) in [("b:1,b0:1*", "b:3,b:2,b:1,b0:1"), ("b:3*,b:1", "b:3,b:1")] {
        assert_eq!(shown(&advance(first.next.clone(), &document(served, "")).unwrap()), expected);
    }
}

#[test]
fn a_page_that_is_unsorted_stuck_or_malformed_says_so() {
    let (cursor, good) = (advance(None, &document("b:1*", "b")).unwrap().next, document("c:1*", ""));
    for (text, reason) in [
        (document("d:1*,c:1*", ""), "is not sorted"),
        (document("e:1*,c:1*,d:1*x", ""), "is not sorted"),
        (document("a:1*", ""), "is not sorted"),
        (document("b:1*", "b"), "does not end"),
        (good.replace("</ListVersionsResult>", ""), "is malformed"),
        (good.replace("<IsTruncated>false</IsTruncated>", ""), "is malformed"),
        (good.replace("<IsTruncated>false", "<IsTruncated>true"), "is malformed"),
        (good.replace("<Size>1", "<Size>-1"), "is malformed"),
        ("<html></html>".to_owned(), "is malformed"),
        ("<a>".repeat(100_000), "is malformed"),
    ] {
        let failure = advance(cursor.clone(), &text).unwrap_err();
        assert!(matches!(&failure, CallError::BadListing(said) if said.starts_with(reason)), "{reason}: {failure}");
    }
}

fn marker_after(cursor: Option<ListCursor>, text: &str) -> (String, String) {
    match advance(cursor, text).unwrap().next.unwrap().marker {
        Marker::Given { key, version_id: id } | Marker::Generation { key, generation: id } => {
            (String::from_utf8(key.to_vec()).unwrap(), id)
        }
        other => panic!("{other:?} names no key"),
    }
}

#[test]
fn a_marker_counts_only_in_a_reading_that_agrees_with_the_last_name() {
    for (entries, written, key, id) in [
        ("10%253A00:1*", "10%253A00", "10%3A00", ""),
        ("10%253A00:1*", "10%3A00", "10%3A00", ""),
        ("a%2Bb:1*", "a+b", "a+b", ""),
        ("100%25:1*", "100%", "100%", ""),
        ("a:1*,b:3*,b:2", "c", "b", "2"),
        ("a:1*,b:3*,b:2", "b0", "b", "2"),
        ("a:1*,b:3*", "a", "b", "3"),
    ] {
        let (text, expected) = (document(entries, written), (key.to_owned(), id.to_owned()));
        assert_eq!(marker_after(None, &text), expected, "{written}");
        assert_eq!(marker_after(None, &text.replace("VersionId", "Generation").replace("NextKey", "Next")), expected);
    }
    let folder = |written| {
        document("a:1*", written).replace("<IsTr", "<CommonPrefixes><Prefix>b%253A/</Prefix></CommonPrefixes><IsTr")
    };
    for (written, key) in [("b%3A/", "b%3A/"), ("b%253A/z", "b%3A/z"), ("c", "b%3A/")] {
        assert_eq!(marker_after(None, &folder(written)), (key.to_owned(), String::new()));
    }
}

#[test]
fn the_marker_of_a_list_of_objects_must_agree_too() {
    let text = document("10%253A00:1", "10%3A00").replace("Version>", "Contents>").replace("NextKey", "Next");
    let page = ListCursor::default().advance(Answer::parse(&text, Operation::ObjectsV1).unwrap(), ListQuery::default());
    assert!(matches!(page.unwrap().next.unwrap().marker, Marker::Given { key, .. } if key == "10%3A00"));
}

#[test]
fn after_an_empty_page_the_listing_goes_on_at_the_earliest_reading_that_advances() {
    let empty = |written| document("x:1", written).replace("Version>", "Other>");
    let cursor = advance(None, &document("10:1*", "10")).unwrap().next;
    assert_eq!(marker_after(cursor.clone(), &empty("10%3A00")).0, "10%3A00");
    assert_eq!(marker_after(cursor.clone(), &empty("%C3%A9")).0, "é");
    let repeated = advance(cursor, &empty("10%3A00")).unwrap().next;
    assert_eq!(marker_after(repeated, &empty("10%3A00")).0, "10:00");
}

#[test]
fn googles_generations_become_versions_and_a_deleted_key_gets_a_marker() {
    let google = |entries, next| document(entries, next).replace("VersionId", "Generation").replace("NextKey", "Next");
    for (has_versioning, expected) in [(true, "a:3,a:2,a:1,b:4-deleted,b:4"), (false, "a:,a:2,a:1,b:4-deleted,b:4")] {
        let cursor = ListCursor { has_generations: true, ..ListCursor::default() };
        let first = advance(Some(cursor), &google("a:1,a:2", "a")).unwrap();
        let mut second = advance(first.next, &google("a:3*,b:4", "")).unwrap();
        second.translate_generations(has_versioning);
        assert_eq!(shown(&second), expected);
    }
}
