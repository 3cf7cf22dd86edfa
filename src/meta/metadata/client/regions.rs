//! Calls about replication that concern the whole cluster: the list of running replicators, region documents, and
//! `recovery_mark`. A *region document* is a named row in the root shard with facts about linked regions.

use bytes::Bytes;
use cairn_catalog::command::{PutRegionDocument, ReportReplicator, VersionCheck};
use cairn_catalog::query::{FindRegionDocument, GetReplicators, GetShard, ListRegionDocuments, RegionDocument};
use cairn_catalog::rows::{RegionDocumentRow, ReplicatorRoster};
use cairn_runtime::{Instant, boxed};
use cairn_types::ShardId;

use super::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::session::WriterSession;

impl MetadataClient {
    /// Tells the root shard that a replicator is running or is stopping. Returns the updated list of replicators.
    pub async fn report_replicator(
        &self,
        report: ReportReplicator,
        deadline: Instant,
    ) -> Result<ReplicatorRoster, MetadataError> {
        self.submit(Route::ROOT, report, deadline).await
    }

    /// Returns the list of replicators. Dead replicators are removed from the list only when a live one reports. So if
    /// all have died, they are still listed.
    pub async fn replicators(&self, deadline: Instant) -> Result<ReplicatorRoster, MetadataError> {
        self.query(Route::ROOT, GetReplicators, deadline).await
    }

    pub async fn region_document(
        &self,
        name: &str,
        deadline: Instant,
    ) -> Result<Option<RegionDocumentRow>, MetadataError> {
        let mut page = self.query(Route::ROOT, FindRegionDocument(name.to_owned()), deadline).await?;
        Ok(page.documents.pop().map(|document| document.row))
    }

    /// Returns all region documents whose names begin with `prefix`, in the order of their names.
    pub async fn region_documents(
        &self,
        prefix: &str,
        deadline: Instant,
    ) -> Result<Vec<RegionDocument>, MetadataError> {
        let mut documents: Vec<RegionDocument> = Vec::new();
        loop {
            let after = documents.last().map(|document| document.name.clone()).unwrap_or_default();
            let query = ListRegionDocuments { prefix: prefix.to_owned(), after };
            let page = self.query(Route::ROOT, query, deadline).await?;
            documents.extend(page.documents);
            if !page.more {
                return Ok(documents);
            }
        }
    }

    /// A shard may lose commands when it is recovered or restored. Returns a number that changes each time this
    /// happens, or 0 if it has never happened. Asks every shard, because a recovery may concern only some of them.
    #[boxed]
    pub async fn recovery_mark(&self, deadline: Instant) -> Result<u64, MetadataError> {
        let row_of = |shard| self.query(Route::Shard(shard), GetShard, deadline);
        let shards = self.data_shards(deadline).await?.into_iter().chain([ShardId::ROOT]);
        let rows = futures::future::try_join_all(shards.map(row_of)).await?;
        Ok(rows.iter().map(|row| row.recovery_mark).fold(0, u64::wrapping_add))
    }
}

impl WriterSession {
    /// Creates or replaces a region document, if its current version passes `check`. Returns the document's new
    /// version.
    pub async fn put_region_document(
        &self,
        name: &str,
        check: VersionCheck,
        document: Bytes,
        deadline: Instant,
    ) -> Result<u64, MetadataError> {
        let put = PutRegionDocument { name: name.to_owned(), check, document: Some(document), ..Default::default() };
        let version = self.submit(Route::ROOT, put, deadline).await?;
        version.ok_or(MetadataError::UnexpectedAnswer { shard: ShardId::ROOT })
    }

    /// Removes a region document, if its current version passes `check`. Succeeds even if the document does not exist.
    pub async fn delete_region_document(
        &self,
        name: &str,
        check: VersionCheck,
        deadline: Instant,
    ) -> Result<(), MetadataError> {
        let delete = PutRegionDocument { name: name.to_owned(), check, ..PutRegionDocument::default() };
        self.submit(Route::ROOT, delete, deadline).await.map(drop)
    }
}
