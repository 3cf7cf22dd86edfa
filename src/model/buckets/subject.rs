//! Shows a walked version to the lifecycle rules, so that the walk and inventory reports find the same dates.

use cairn_catalog::query::WalkedVersion;
use cairn_catalog::rows::{LargeBody, ObjectMeta};
use cairn_s3::lifecycle::{Content, Layout, Standing, Subject};

#[inline]
pub fn subject_of(version: &WalkedVersion) -> Subject<'_> {
    let row = &version.row;
    let (standing, since) = match version.successor {
        Some(successor) => (Standing::Noncurrent { newer: version.newer_noncurrent }, row.noncurrent_since(successor)),
        None if row.is_marker() && version.versions == 1 => (Standing::LoneMarker, row.last_modified()),
        None => (Standing::Current, row.aging_since()),
    };
    let content = content_of(row.facts.size, &row.meta);
    Subject { key: version.key.as_str(), standing, since, content: (!row.is_marker()).then_some(content) }
}

#[inline]
pub(super) fn content_of(own_size: u64, meta: &ObjectMeta) -> Content<'_> {
    let large = meta.large.as_deref();
    let layout = match large {
        None => Layout::Plain,
        Some(LargeBody::Static(_)) => Layout::StaticManifest,
        Some(LargeBody::Dynamic(_)) => Layout::DynamicManifest,
    };
    Content { size: large.map_or(own_size, LargeBody::joined_size), class: meta.class, tags: &meta.tags, layout }
}
