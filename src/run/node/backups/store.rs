//! Reads and changes the list of backups. It is an identity document of the account `root`.
//!
//! Before [`BACKUPS_FORMAT`], the list lives in this process's memory. The first change after the upgrade stores it.

use anyhow::{Context as _, Result, ensure};
use cairn_catalog::command::VersionCheck;
use cairn_catalog::format::BACKUPS_FORMAT;
use cairn_catalog::rows::ClusterRow;
use cairn_metadata::{MetadataClient, RootDocuments, WriterSession};
use cairn_runtime::{Instant, boxed};
use cairn_types::record::Record as _;
use cairn_types::{FormatNumber, ShardId};
use parking_lot::Mutex;

use super::limits::ANSWER_WAIT_MAX;
use super::list::BackupList;

/// The kind and the name of the document.
const DOCUMENT: &str = "backups";

pub(super) struct ListStore {
    client: MetadataClient,
    documents: RootDocuments,
    unstored: Mutex<BackupList>,
}

/// The list, with the rows that were read along with it.
pub(super) struct Listed {
    pub(super) cluster: ClusterRow,
    pub(super) format: FormatNumber,
    pub(super) list: BackupList,
    /// The version of the document; `None` if there is no document.
    version: Option<u64>,
}

impl Listed {
    pub(super) fn is_restoring(&self) -> bool {
        self.cluster.unfinished_restore().is_some()
    }

    /// Returns whether the metadata can hold the list.
    pub(super) fn is_stored(&self) -> bool {
        self.format >= BACKUPS_FORMAT
    }
}

impl ListStore {
    pub(super) fn new(session: WriterSession) -> Self {
        let client = session.client().clone();
        Self { client, documents: RootDocuments::new(session, DOCUMENT), unstored: Mutex::default() }
    }

    #[boxed]
    pub(super) async fn read(&self, deadline: Instant) -> Result<Listed> {
        let client = &self.client;
        let (cluster, root) = futures::try_join!(client.cluster_row(deadline), client.format(ShardId::ROOT, deadline))?;
        let cluster = cluster.context("the cluster is not made yet")?;
        let row = self.documents.get(DOCUMENT, deadline).await?;
        let document = row.as_ref().map(|row| row.document.clone()).unwrap_or_default();
        let mut list = BackupList::decode(document).context("the list of backups is damaged")?;
        let mut older = self.unstored.lock().backups.clone();
        older.retain(|backup| list.backups.iter().all(|stored| stored.name != backup.name));
        list.backups = [older, list.backups].concat();
        Ok(Listed { cluster, format: root.format, list, version: row.map(|row| row.version) })
    }

    /// Stores `listed.list`. Fails if another gateway has changed the list since it was read.
    #[boxed]
    pub(super) async fn write(&self, listed: &mut Listed) -> Result<()> {
        ensure!(!listed.is_restoring(), "a restore is unfinished");
        if !listed.is_stored() {
            *self.unstored.lock() = listed.list.clone();
            return Ok(());
        }
        let check = listed.version.map_or(VersionCheck::Absent, VersionCheck::Is);
        let deadline = self.client.context().clock.now() + ANSWER_WAIT_MAX;
        let stored = self.documents.put(DOCUMENT, check, Some(listed.list.encode()), deadline).await;
        listed.version = stored.context("cannot store the list of backups")?;
        *self.unstored.lock() = BackupList::default();
        Ok(())
    }
}
