//! Finds stranded versions: those that a lost region had not yet replicated when the other region took over its work.
//! They arrive if the lost region returns.
//!
//! There is no list of stranded versions. Each replica stores its arrival time, so the region that took over can scan
//! the affected buckets. It reports each replica that arrived after the takeover.

use bytes::Bytes;
use cairn_catalog::query::{Exported, ListPosition};
use cairn_catalog::rows::{VersionKind, VersionName};
use cairn_objects::ListRequest;
use cairn_replication::homes::Takeover;
use cairn_types::UnixMillis;
use cairn_types::record::record;

use super::calls::{HomeCall, StrandedPosition};
use super::{HomeError, PairedBucket, PeerRegion};
use crate::limits::{STRANDED_PAGE_VERSIONS, STRANDED_SCAN_MAX};

record! {
    pub struct StrandedVersion {
        /// The bucket of the region that took over, as `BUCKET` or `NAMESPACE:BUCKET`.
        1 => pub bucket: String,
        2 => pub key: String,
        3 => pub version_id: String,
        4 => pub written: UnixMillis,
        5 => pub size: u64,
        6 => pub is_marker: bool,
        7 => pub is_latest: bool,
    }
}

record! {
    pub struct StrandedPage {
        1 => pub versions: Vec<StrandedVersion>,
        /// Absent after the last page.
        2 => pub next: Option<StrandedPosition>,
    }
}

impl PeerRegion {
    /// Returns a page of the versions that were stranded by the last takeover. If the other region took over, asks that
    /// region for the page.
    pub(crate) async fn stranded(&self, after: StrandedPosition) -> Result<StrandedPage, HomeError> {
        let homes = match self.exchange_moves().await {
            Err(HomeError::Link(_)) => self.homes().await?,
            other => other?,
        };
        match homes.takeover {
            Some(takeover) if takeover.by == self.cluster => self.call(HomeCall::Stranded(after)).await,
            _ => self.scan_for_stranded(after).await,
        }
    }

    pub(super) async fn scan_for_stranded(&self, from: StrandedPosition) -> Result<StrandedPage, HomeError> {
        let Some(takeover) = self.homes().await?.takeover.filter(|takeover| takeover.by == self.ends().here) else {
            return Err(HomeError::Refused("there has been no takeover, so nothing is stranded".to_owned()));
        };
        let clock = &self.model.context().clock;
        let mut page = StrandedPage::default();
        let pairs = self.pairs().await?;
        let deadline = clock.now() + STRANDED_SCAN_MAX;
        for pair in pairs {
            let name = pair.sort_key();
            let mut next = match name.cmp(&from.pair) {
                std::cmp::Ordering::Less => None,
                std::cmp::Ordering::Equal => Some(from.after.clone()),
                std::cmp::Ordering::Greater => Some(ListPosition::default()),
            };
            while let Some(after) = next {
                if page.versions.len() >= STRANDED_PAGE_VERSIONS as usize || clock.now() > deadline {
                    page.next = Some(StrandedPosition { pair: name, after, ..StrandedPosition::default() });
                    return Ok(page);
                }
                next = self.scan_step(&pair, &takeover, after, &mut page.versions).await?;
            }
        }
        Ok(page)
    }

    /// Looks at one page of a bucket's versions, adds the stranded ones to `found`, and returns where to go on.
    async fn scan_step(
        &self,
        pair: &PairedBucket,
        takeover: &Takeover,
        after: ListPosition,
        found: &mut Vec<StrandedVersion>,
    ) -> Result<Option<ListPosition>, HomeError> {
        let (objects, view, address) = (self.model.objects(), &pair.bucket.view, &pair.bucket.address);
        let bucket = match address.namespace.as_str() {
            "" => address.name.clone(),
            namespace => format!("{namespace}:{}", address.name),
        };
        let failed =
            |error: String| HomeError::Refused(format!("bucket '{bucket}' cannot be read: {error}. Try again"));
        let request = ListRequest { prefix: Bytes::new(), delimiter: Bytes::new(), after, max: STRANDED_PAGE_VERSIONS };
        let listed = objects.list_versions(view, request).await.map_err(|error| failed(error.to_string()))?;
        let names: Vec<_> =
            listed.entries.iter().map(|entry| VersionName { key: entry.key.clone(), order: entry.order }).collect();
        let rows = objects.export(view, &names, 0).await.map_err(|error| failed(error.to_string()))?;
        for (entry, exported) in listed.entries.iter().zip(rows) {
            let Exported::Version(version) = exported else { continue };
            let Some(replica) = version.row.replica.filter(|replica| replica.source == pair.partner.bucket) else {
                continue;
            };
            if replica.arrived >= takeover.began && takeover.ended.is_none_or(|ended| replica.arrived < ended) {
                found.push(StrandedVersion {
                    bucket: bucket.clone(),
                    key: entry.key.as_str().to_owned(),
                    version_id: entry.id().to_string(),
                    written: UnixMillis(entry.order.time),
                    size: entry.facts.size,
                    is_marker: entry.kind == VersionKind::DeleteMarker,
                    is_latest: entry.latest,
                    ..StrandedVersion::default()
                });
            }
        }
        Ok(listed.next)
    }
}
