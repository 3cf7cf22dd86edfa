//! Calls about replication that concern the whole cluster: the roster of replicators, region documents, and the
//! recovery mark.

use bytes::Bytes;
use cairn_catalog::command::{CommandBody, PutRegionDocument, ReportReplicator, VersionCheck};
use cairn_catalog::query::{Answer, ListRegionDocuments, Query, RegionDocument};
use cairn_catalog::reply::Reply;
use cairn_catalog::rows::{Nothing, RegionDocumentRow, ReplicatorRoster};
use cairn_runtime::Instant;
use cairn_types::ShardId;

use super::{MetadataClient, Route};
use crate::error::MetadataError;
use crate::session::WriterSession;

const UNEXPECTED: MetadataError = MetadataError::UnexpectedAnswer { shard: ShardId::ROOT };

impl MetadataClient {
    /// Says that a replicator is running, or that it stops. Returns the roster after the report.
    pub async fn report_replicator(
        &self,
        report: ReportReplicator,
        deadline: Instant,
    ) -> Result<ReplicatorRoster, MetadataError> {
        match self.submit(Route::ROOT, CommandBody::ReportReplicator(report), deadline).await? {
            Reply::Replicators(roster) => Ok(roster),
            _ => Err(UNEXPECTED),
        }
    }

    /// Returns the roster as of the last report. If all replicators have died, they are still listed.
    pub async fn replicators(&self, deadline: Instant) -> Result<ReplicatorRoster, MetadataError> {
        match self.query(Route::ROOT, Query::Replicators(Nothing::default()), deadline).await? {
            Answer::Replicators(roster) => Ok(roster),
            _ => Err(UNEXPECTED),
        }
    }

    pub async fn region_document(
        &self,
        name: &str,
        deadline: Instant,
    ) -> Result<Option<RegionDocumentRow>, MetadataError> {
        match self.query(Route::ROOT, Query::FindRegionDocument(name.to_owned()), deadline).await? {
            Answer::RegionDocument(mut page) => Ok(page.documents.pop().map(|document| document.row)),
            _ => Err(UNEXPECTED),
        }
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
            let query = Query::ListRegionDocuments(ListRegionDocuments { prefix: prefix.to_owned(), after });
            let Answer::RegionDocuments(page) = self.query(Route::ROOT, query, deadline).await? else {
                return Err(UNEXPECTED);
            };
            documents.extend(page.documents);
            if !page.more {
                return Ok(documents);
            }
        }
    }

    /// Returns a number that changes whenever a shard is recovered or restored, and so may have lost commands. It is 0
    /// if that has never happened. Asks every shard, because a recovery may concern only some of them.
    pub async fn recovery_mark(&self, deadline: Instant) -> Result<u64, MetadataError> {
        let mark_of = |shard| async move {
            match self.query(Route::Shard(shard), Query::Shard(Nothing::default()), deadline).await? {
                Answer::Shard(row) => Ok(row.recovery_mark),
                _ => Err(MetadataError::UnexpectedAnswer { shard }),
            }
        };
        let shards = self.data_shards(deadline).await?.into_iter().chain([ShardId::ROOT]);
        let marks = futures::future::try_join_all(shards.map(mark_of)).await?;
        Ok(marks.into_iter().fold(0, u64::wrapping_add))
    }
}

impl WriterSession {
    /// Creates or replaces a region document, if `check` holds. Returns the document's new version.
    pub async fn put_region_document(
        &self,
        name: &str,
        check: VersionCheck,
        document: Bytes,
        deadline: Instant,
    ) -> Result<u64, MetadataError> {
        let put = PutRegionDocument { name: name.to_owned(), check, document: Some(document), ..Default::default() };
        match self.submit(Route::ROOT, CommandBody::PutRegionDocument(put), deadline).await? {
            Reply::DocumentPut(version) => Ok(version),
            _ => Err(UNEXPECTED),
        }
    }

    /// Removes a region document, if `check` holds. A missing document is no error.
    pub async fn delete_region_document(
        &self,
        name: &str,
        check: VersionCheck,
        deadline: Instant,
    ) -> Result<(), MetadataError> {
        let delete = PutRegionDocument { name: name.to_owned(), check, ..PutRegionDocument::default() };
        self.submit(Route::ROOT, CommandBody::PutRegionDocument(delete), deadline).await.map(drop)
    }
}
