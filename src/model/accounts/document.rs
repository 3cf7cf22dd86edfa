//! Reads and replaces an identity document of which an account has only one.

use bytes::Bytes;
use cairn_catalog::command::{PutIdentityDocument, VersionCheck};
use cairn_catalog::query::FindIdentityDocument;
use cairn_catalog::reply::Refusal;
use cairn_metadata::{MetadataError, Route};
use cairn_runtime::{Instant, boxed};
use cairn_types::CanonicalId;

use crate::Model;

/// A document as it was read. Its name equals its kind.
pub struct AccountDocument {
    account: CanonicalId,
    kind: &'static str,
    check: VersionCheck,
    /// `None` if the account has no such document.
    pub content: Option<Bytes>,
}

impl AccountDocument {
    #[boxed]
    pub async fn read(
        model: &Model,
        account: &CanonicalId,
        kind: &'static str,
        deadline: Instant,
    ) -> Result<Self, MetadataError> {
        let find = FindIdentityDocument {
            account: account.clone(),
            kind: kind.to_owned(),
            name: kind.to_owned(),
            ..FindIdentityDocument::default()
        };
        let (check, content) = match model.metadata().query(Route::ROOT, find, deadline).await {
            Ok(row) => (VersionCheck::Is(row.version), Some(row.document)),
            Err(MetadataError::Refused(Refusal::NoSuchEntity)) => (VersionCheck::Absent, None),
            Err(error) => return Err(error),
        };
        Ok(Self { account: account.clone(), kind, check, content })
    }

    /// Stores `new`, or removes the document. Returns `false` if somebody has changed the document since it was read.
    #[boxed]
    pub async fn replace(self, model: &Model, new: Option<Bytes>, deadline: Instant) -> Result<bool, MetadataError> {
        if new == self.content {
            return Ok(true);
        }
        let put = PutIdentityDocument {
            account: self.account,
            kind: self.kind.to_owned(),
            name: self.kind.to_owned(),
            check: self.check,
            document: new,
            ..PutIdentityDocument::default()
        };
        match model.objects().session().submit(Route::ROOT, put, deadline).await {
            Ok(_) => Ok(true),
            Err(MetadataError::Refused(Refusal::VersionDiffers(_) | Refusal::NoSuchEntity)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
