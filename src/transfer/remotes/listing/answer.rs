//! Reads one answer to ListObjects or ListObjectVersions.

use std::cmp::Reverse;

use bytes::Bytes;
use cairn_s3::address::form_decode;
use cairn_s3::header::parse_iso_date;

use super::Listed;
use crate::error::{CallError, printable, printable_key};
use crate::head::{class, unquoted, version_id};
use crate::xml::Element;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Operation {
    ObjectsV1,
    ObjectsV2,
    Versions,
}

/// Tells the server where a page begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Marker {
    /// The caller's choice for the first page.
    After(Bytes),
    Token(String),
    /// The server's choice, if it agrees with the page (`marker.rs`).
    Given {
        key: Bytes,
        version_id: String,
    },
    /// The same in Google's list of versions.
    Generation {
        key: Bytes,
        generation: String,
    },
}

impl Default for Marker {
    fn default() -> Self {
        Self::After(Bytes::new())
    }
}

pub(super) struct Answer {
    pub(super) entries: Vec<Listed>,
    pub(super) prefixes: Vec<Bytes>,
    pub(super) next: Option<Marker>,
    /// The key of `next` as the server wrote it, if it could be meant without encoding.
    pub(super) undecoded_marker: Option<Bytes>,
    pub(super) is_encoded: bool,
    /// Whether this is a list of versions in Google's format.
    pub(super) has_generations: bool,
}

impl Answer {
    pub(super) fn parse(text: &str, operation: Operation) -> Result<Self, CallError> {
        let roots = ["ListBucketResult", "ListVersionsResult", "ListObjectVersionsResult"];
        let document = Element::parse(text).filter(|document| roots.contains(&document.name.as_str()));
        let document = document.ok_or_else(|| malformed(&format!("it begins with '{}'", printable(text))))?;
        // Some servers ignore `encoding-type`, and then do not name it.
        let is_encoded = document.value("EncodingType") == Some("url");
        let decode = |text: &str| {
            let bytes = if is_encoded { form_decode(text).ok() } else { Some(text.as_bytes().into()) };
            bytes.map(|bytes| Bytes::from(bytes.into_owned())).ok_or_else(|| malformed("a key is wrongly encoded"))
        };
        let (mut entries, mut prefixes) = (Vec::new(), Vec::new());
        for child in &document.children {
            match child.name.as_str() {
                "Contents" | "Version" | "DeleteMarker" => entries.push(entry(child, decode(child.exact("Key"))?)?),
                "CommonPrefixes" => prefixes.push(decode(child.exact("Prefix"))?),
                _ => {}
            }
        }
        let has_generations = document.child("Version").is_some_and(|version| version.child("Generation").is_some());
        let mut answer = Self { entries, prefixes, next: None, undecoded_marker: None, is_encoded, has_generations };
        match document.value("IsTruncated").map(str::to_ascii_lowercase).as_deref() {
            Some("false") => return Ok(answer),
            Some("true") => {}
            _ => return Err(malformed("it does not say whether more follows")),
        }
        let is_key_marker = operation == Operation::Versions && !document.exact("NextKeyMarker").is_empty();
        let written = document.exact(if is_key_marker { "NextKeyMarker" } else { "NextMarker" });
        let undecoded = Bytes::from(written.to_owned());
        let key = decode(written).unwrap_or_else(|_| undecoded.clone());
        answer.undecoded_marker = (undecoded != key && operation != Operation::ObjectsV2).then_some(undecoded);
        let version_id = document.value("NextVersionIdMarker").unwrap_or_default().to_owned();
        answer.next = Some(match (operation, document.exact("NextContinuationToken"), answer.last_name()) {
            (Operation::ObjectsV2, token, _) if !token.is_empty() => Marker::Token(token.to_owned()),
            (Operation::ObjectsV1, ..) if !key.is_empty() => Marker::Given { key, version_id },
            (Operation::Versions, ..) if is_key_marker => Marker::Given { key, version_id },
            (Operation::Versions, ..) if !key.is_empty() => Marker::Generation {
                key,
                generation: document.value("NextGenerationMarker").unwrap_or_default().to_owned(),
            },
            (Operation::ObjectsV1 | Operation::ObjectsV2, _, Some(last)) => {
                Marker::Given { key: last.clone(), version_id }
            }
            _ => return Err(malformed("it does not end, and does not say where it goes on")),
        });
        Ok(answer)
    }

    /// Fails if the keys are out of order.
    pub(super) fn sorted(mut self) -> Result<Self, CallError> {
        self.prefixes.sort();
        self.prefixes.dedup();
        Ok(Self { entries: in_order(self.entries)?, ..self })
    }

    pub(super) fn last_name(&self) -> Option<&Bytes> {
        self.entries.iter().map(|entry| &entry.key).chain(&self.prefixes).max()
    }
}

fn entry(element: &Element, key: Bytes) -> Result<Listed, CallError> {
    let (is_object, is_marker) = (element.name == "Contents", element.name == "DeleteMarker");
    let size = if is_marker { Some(0) } else { element.value("Size").and_then(|size| size.parse().ok()) };
    let modified = parse_iso_date(element.exact("LastModified"));
    let Some((size, modified)) = size.zip(modified).filter(|_| !key.is_empty()) else {
        return Err(malformed(&format!("the entry '{}' lacks its key, size or time", printable_key(&key))));
    };
    let generation = element.value("Generation").filter(|_| !is_object);
    // Without this element, a live generation would pass for a deleted one.
    if generation.is_some() && !matches!(element.value("IsLatest"), Some("true" | "false")) {
        return Err(malformed(&format!("it does not say which generation of '{}' is live", printable_key(&key))));
    }
    Ok(Listed {
        key,
        version_id: (!is_object).then(|| version_id(generation.or_else(|| element.value("VersionId")))),
        is_latest: is_object || element.value("IsLatest") == Some("true"),
        is_marker,
        size,
        etag: unquoted(element.exact("ETag")),
        modified,
        deleted: element.value("DeletedTime").and_then(parse_iso_date),
        class: class(element.value("StorageClass")),
    })
}

/// Checks the order. Some vendors list all delete markers before or after all versions: merges these two groups.
fn in_order(mut entries: Vec<Listed>) -> Result<Vec<Listed>, CallError> {
    // In a page of two groups, the document does not tell the order of a version and a marker. Their times do.
    if entries.chunk_by(|one, other| one.is_marker == other.is_marker).count() == 2 {
        let second = entries.split_off(entries.partition_point(|entry| entry.is_marker == entries[0].is_marker));
        let rank = |entry: &Listed| (entry.key.clone(), !entry.is_latest, Reverse(entry.modified));
        let mut second = second.into_iter().peekable();
        for entry in std::mem::take(&mut entries) {
            entries.extend(std::iter::from_fn(|| second.next_if(|other| rank(other) < rank(&entry))));
            entries.push(entry);
        }
        entries.extend(second);
    }
    for (before, entry) in entries.iter().zip(entries.iter().skip(1)) {
        if entry.key < before.key || entry.key == before.key && entry.version_id == before.version_id {
            return Err(unsorted(&entry.key, &before.key));
        }
    }
    Ok(entries)
}

pub(super) fn unsorted(key: &[u8], before: &[u8]) -> CallError {
    CallError::BadListing(format!("is not sorted: '{}' follows '{}'", printable_key(key), printable_key(before)))
}

fn malformed(reason: &str) -> CallError {
    CallError::BadListing(format!("is malformed: {reason}"))
}
