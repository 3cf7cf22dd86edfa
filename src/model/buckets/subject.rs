//! Shows a walked version to the lifecycle rules, so that the walk and inventory reports find the same dates.

use cairn_catalog::query::WalkedVersion;
use cairn_s3::lifecycle::{Content, Standing, Subject};

#[inline]
pub fn subject_of(version: &WalkedVersion) -> Subject<'_> {
    let row = &version.row;
    let (standing, since) = match version.successor {
        Some(successor) => (Standing::Noncurrent { newer: version.newer_noncurrent }, row.noncurrent_since(successor)),
        None if row.is_marker() && version.versions == 1 => (Standing::LoneMarker, row.last_modified()),
        None => (Standing::Current, row.aging_since()),
    };
    let content = Content { size: row.facts.size, class: row.meta.class, tags: &row.meta.tags };
    Subject { key: version.key.as_str(), standing, since, content: (!row.is_marker()).then_some(content) }
}
