//! The operation behind `cairn migrate identities`.

use cairn_catalog::format::MIGRATION_FORMAT;
pub use cairn_iam::minio::import::{Export, IdentityLine, IdentityOutcome};
use cairn_iam::minio::import::{IdentityImported, MinioIdentity};
use cairn_model::admin::{AccountReference, AdminError, Administrator, Entity, Perform};
use cairn_remotes::printable;
use cairn_runtime::boxed;
use serde::{Deserialize, Serialize};

use crate::identities::to_change;

/// Safe to repeat. After an identity was skipped, leave out those that name it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportIdentity {
    pub account: Option<AccountReference>,
    pub identity: MinioIdentity,
    /// Whether only to tell the outcome.
    #[serde(default)]
    pub dry_run: bool,
}

impl Perform for ImportIdentity {
    type Answer = IdentityImported;

    fn about(&self) -> String {
        let identity = Entity::Named(self.identity.kind(), printable(self.identity.name())).of(self.account.as_ref());
        if self.dry_run { identity + " (dry run)" } else { identity }
    }

    #[boxed]
    async fn perform(self, by: &Administrator) -> Result<IdentityImported, AdminError> {
        by.require_format(MIGRATION_FORMAT, "migrations").await?;
        self.identity.import(to_change(by, self.account.as_ref()).await?, self.dry_run).await
    }
}
