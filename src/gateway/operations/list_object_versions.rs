//! `GET /bucket?versions`: lists versions and delete markers.

use bytes::Bytes;
use cairn_catalog::query::{ListPosition, ListedVersion, VersionPosition};
use cairn_catalog::rows::VersionKind;
use cairn_policy::Action;
use cairn_s3::S3Error;
use cairn_s3::operation::{
    ListObjectVersions, ListObjectVersionsOutput, ListScope, PageStart, VersionEntry, VersionListEntry,
};
use cairn_s3::response::ObjectEntry;
use cairn_types::{UnixMillis, VersionId};

use super::Serve;
use crate::access::{AuthorisedBucket, DecidedBeforeServing, Right, ServedIn, retry_on_change};
use crate::request::{Body, ConditionSource, Exchange, Owners, Reply};
use crate::steps::facts::{object_type, restore_status, shown_tier};
use crate::steps::listed_metadata::{ListedObject, add_metadata};
use crate::steps::listed_segments::join_dynamic;
use crate::steps::listing;

impl Serve for ListObjectVersions {
    type Access = DecidedBeforeServing;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    fn access(&self) -> DecidedBeforeServing {
        DecidedBeforeServing {
            bucket: self.bucket.clone(),
            rights: vec![Right::on_bucket(Action::ListBucketVersions)],
            served_in: ServedIn::AnyRegion,
            freshness: listing::freshness(self.max_keys),
        }
    }

    async fn serve(
        self,
        exchange: &Exchange,
        bucket: &mut AuthorisedBucket,
        _: Body<'_>,
    ) -> Result<Reply<Self::Output>, S3Error> {
        let query = listing::request(&self.scope, position(&self), self.max_keys);
        let page = retry_on_change!(bucket, bucket.list_versions(query.clone()))?;
        let mut is_truncated = page.next.is_some();
        let passed = page.next.as_ref().and_then(listing::page_start);
        let owners = Owners::of(exchange, page.entries.iter().map(|version| &version.owner).collect()).await;
        // Another store's id tells no position once its version is deleted. So the marker spells the order instead.
        let foreign_orders: Vec<_> =
            page.entries.iter().map(|version| version.foreign_id.is_some().then_some(version.order)).collect();
        let now = bucket.now();
        let mut entries = listing::merged(
            page.entries,
            page.prefixes,
            |version| version.key.as_bytes(),
            |version| VersionListEntry::Version(entry(version, &self.scope, &owners, bucket, now)),
            VersionListEntry::CommonPrefix,
        );
        if self.with_metadata {
            is_truncated |= add_metadata(exchange, &self.bucket, &mut entries, object_of).await?;
        }
        is_truncated |= join_dynamic(bucket, &mut entries, object_of).await?;
        let versions = entries.iter().filter(|entry| matches!(entry, VersionListEntry::Version(_))).count();
        let next_id = versions.checked_sub(1).and_then(|last| foreign_orders[last]).map(VersionId::Ordered);
        Ok(ListObjectVersionsOutput { request: self, entries, is_truncated, next_id, passed }.into())
    }
}

/// Returns where the listing starts: after the version id marker if there is one, otherwise after the key marker.
fn position(list: &ListObjectVersions) -> ListPosition {
    match (list.position(), &list.version_id_marker) {
        (Some(PageStart::AfterKey(key)), Some(id)) => {
            let order = id.handle();
            let position = VersionPosition { key: Bytes::from(key), order, ..VersionPosition::default() };
            ListPosition::AfterVersion(position)
        }
        (start, _) => listing::position(start),
    }
}

fn entry(
    listed: ListedVersion,
    scope: &ListScope,
    owners: &Owners,
    bucket: &AuthorisedBucket,
    now: UnixMillis,
) -> VersionEntry {
    let version_id = listed.id();
    let is_latest = listed.latest;
    let last_modified = UnixMillis(listed.order.time);
    let key = listed.key.as_str().to_owned();
    let owner = Some(owners.show(&listed.owner));
    if listed.kind == VersionKind::DeleteMarker {
        return VersionEntry::DeleteMarker { version_id, is_latest, key, last_modified, owner };
    }
    let checksum = listed.facts.checksums.first().map(|checksum| (checksum.algorithm, checksum.kind));
    let object = ObjectEntry {
        key,
        size: listed.facts.size,
        object_type: object_type(listed.kind, &listed.facts.etag),
        etag: listed.facts.etag,
        last_modified,
        owner,
        checksum,
        storage_class: listed.class,
        tier: shown_tier(bucket.objects(), listed.class),
        restore: restore_status(listed.restore.as_deref().filter(|_| scope.with_restore_status), now),
        metadata: None,
        content_type: None,
        large: None,
    };
    let object = listing::with_manifest(object, listed.large.as_deref(), bucket.name());
    VersionEntry::Object { version_id, is_latest, object }
}

fn object_of(entry: &mut VersionListEntry) -> Option<ListedObject<'_>> {
    match entry {
        VersionListEntry::Version(VersionEntry::Object { version_id, object, .. }) => {
            Some((object, Some(version_id.clone())))
        }
        VersionListEntry::Version(VersionEntry::DeleteMarker { .. }) | VersionListEntry::CommonPrefix(_) => None,
    }
}
