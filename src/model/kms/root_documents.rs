//! Reads and writes the documents of the account `root`, which hold KMS keys and key services.

use cairn_catalog::command::PutIdentityDocument;
use cairn_catalog::query::{FindAccount, TypedQuery};
use cairn_catalog::rows::AliasKind;
use cairn_metadata::{DeletionPermit, NoPermit, Route, WriterSession};
use cairn_runtime::{Context, Instant};
use cairn_types::{CanonicalId, UnixMillis};
use tokio::sync::OnceCell;

use super::{KeyError, ROOT_ACCOUNT};
use crate::limits::CATALOG_WAIT_MAX;

pub(super) struct RootDocuments {
    context: Context,
    session: WriterSession,
    root: OnceCell<CanonicalId>,
}

impl RootDocuments {
    pub(super) fn new(context: Context, session: WriterSession) -> Self {
        Self { context, session, root: OnceCell::new() }
    }

    pub(super) async fn put(&self, command: PutIdentityDocument) -> Result<(), KeyError> {
        self.session.submit(Route::ROOT, command, self.deadline()).await.map(drop).map_err(KeyError::Catalog)
    }

    pub(super) async fn ask<Q: TypedQuery>(&self, query: Q) -> Result<Q::Answer, KeyError> {
        self.session.client().query(Route::ROOT, query, self.deadline()).await.map_err(KeyError::Catalog)
    }

    /// Returns the id of the account `root`, under which all keys are stored. The id is looked up only once, because
    /// this account is created with the cluster and cannot be deleted.
    pub(super) async fn root(&self) -> Result<CanonicalId, KeyError> {
        let find = || async {
            let kind = AliasKind::Name;
            let query = FindAccount { kind, name: ROOT_ACCOUNT.to_owned(), ..FindAccount::default() };
            let found = self.ask(query).await?;
            Ok(found.id)
        };
        self.root.get_or_try_init(find).await.cloned()
    }

    pub(super) async fn permit_deletion(&self) -> Result<DeletionPermit, NoPermit> {
        self.session.client().permit_deletion(self.deadline()).await
    }

    pub(super) async fn trusted_now(&self) -> Result<UnixMillis, KeyError> {
        self.session.client().trusted_now(self.deadline()).await.map_err(KeyError::Catalog)
    }

    fn deadline(&self) -> Instant {
        self.context.clock.now() + CATALOG_WAIT_MAX
    }
}
