//! Reads and writes the named documents of the account `root`. They hold what belongs to the whole cluster, such as
//! remotes, targets of events and KMS keys. Each owner of a kind decodes and caches its documents itself.

use bytes::Bytes;
use cairn_catalog::command::{PutIdentityDocument, VersionCheck};
use cairn_catalog::query::{FindIdentityDocument, IdentityDocumentPage, ListIdentityDocuments};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::IdentityDocumentRow;
use cairn_runtime::{Instant, boxed};
use cairn_types::{CanonicalId, ShardId};
use tokio::sync::OnceCell;

use crate::{MetadataError, Route, WriterSession};

/// The documents of one kind. Every call asks the root shard.
pub struct RootDocuments {
    session: WriterSession,
    kind: &'static str,
    account: OnceCell<CanonicalId>,
}

impl RootDocuments {
    pub fn new(session: WriterSession, kind: &'static str) -> Self {
        Self { session, kind, account: OnceCell::new() }
    }

    /// Returns the id of the account `root`. The id is looked up only once, because this account is created with the
    /// cluster and cannot be deleted.
    #[boxed]
    pub async fn account(&self, deadline: Instant) -> Result<CanonicalId, MetadataError> {
        let find = || async {
            let cluster = self.session.client().cluster_row(deadline).await?;
            cluster.map(|row| row.root_account).ok_or(MetadataError::UnexpectedAnswer { shard: ShardId::ROOT })
        };
        self.account.get_or_try_init(find).await.cloned()
    }

    #[boxed]
    pub async fn get(&self, name: &str, deadline: Instant) -> Result<Option<IdentityDocumentRow>, MetadataError> {
        let query = FindIdentityDocument {
            account: self.account(deadline).await?,
            kind: self.kind.to_owned(),
            name: name.to_owned(),
            ..FindIdentityDocument::default()
        };
        match self.session.client().query(Route::ROOT, query, deadline).await {
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(None),
            row => Ok(Some(*row?)),
        }
    }

    /// Returns up to `max` documents whose names sort after `after`.
    #[boxed]
    pub async fn page(&self, after: &str, max: u32, deadline: Instant) -> Result<IdentityDocumentPage, MetadataError> {
        let query = ListIdentityDocuments {
            account: self.account(deadline).await?,
            kind: self.kind.to_owned(),
            after: after.to_owned(),
            max,
            ..ListIdentityDocuments::default()
        };
        self.session.client().query(Route::ROOT, query, deadline).await
    }

    /// Returns all documents, sorted by name.
    #[boxed]
    pub async fn list(
        &self,
        per_page: u32,
        deadline: Instant,
    ) -> Result<Vec<(String, IdentityDocumentRow)>, MetadataError> {
        let mut all: Vec<(String, IdentityDocumentRow)> = Vec::new();
        loop {
            let after = all.last().map_or("", |(name, _)| name.as_str());
            let page = self.page(after, per_page, deadline).await?;
            all.extend(page.entries);
            if !page.more {
                return Ok(all);
            }
        }
    }

    /// Stores a document and returns its new version. Without `document`, removes the document and returns `None`.
    ///
    /// # Errors
    /// `Refusal::VersionDiffers` if `check` fails; `Refusal::NoSuchEntity` if there is no document to remove.
    #[boxed]
    pub async fn put(
        &self,
        name: &str,
        check: VersionCheck,
        document: Option<Bytes>,
        deadline: Instant,
    ) -> Result<Option<u64>, MetadataError> {
        let command = PutIdentityDocument {
            account: self.account(deadline).await?,
            kind: self.kind.to_owned(),
            name: name.to_owned(),
            check,
            document,
            ..PutIdentityDocument::default()
        };
        self.session.submit(Route::ROOT, command, deadline).await
    }
}
