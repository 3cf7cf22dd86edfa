//! Remembers the two ids of every deleted account: its canonical id and its 12-digit id.
//!
//! ACLs, policies, objects and KMS keys go on naming a deleted account. When another region *carries* an account here
//! (creates a copy of it), that region chooses the account's ids. By choosing the ids of a deleted account, it could
//! gain that account's rights. So such ids are refused.

use cairn_catalog::command::VersionCheck;
use cairn_metadata::MetadataError;
use cairn_runtime::boxed;
use cairn_types::record::{Record, record};
use cairn_types::{AccountId, CanonicalId};

use crate::Model;
use crate::limits::CATALOG_WAIT_MAX;

record! {
    /// Stored twice, as a document in the root shard under each of the two ids.
    pub struct DeletedAccount {
        1 => pub id: CanonicalId,
        2 => pub number: AccountId,
    }
}

/// Says whether the ids of a new account once belonged to a deleted account.
pub enum FormerHolder {
    Nobody,
    /// One deleted account had both ids.
    SameAccount,
    /// A deleted account had only one of the ids.
    OtherAccount,
}

/// Records the ids of an account. Must be called before the account is deleted. If the deletion then fails, the record
/// does no harm.
#[boxed]
pub async fn note_deletion(model: &Model, id: &CanonicalId, number: AccountId) -> Result<(), MetadataError> {
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    let note = DeletedAccount { id: id.clone(), number, ..DeletedAccount::default() }.encode();
    for name in document_names(id, number) {
        let any = VersionCheck::Any;
        model.objects().session().put_region_document(&name, any, note.clone(), deadline).await?;
    }
    Ok(())
}

#[boxed]
pub async fn former_holder(model: &Model, id: &CanonicalId, number: AccountId) -> Result<FormerHolder, MetadataError> {
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    let mut holder = FormerHolder::Nobody;
    for name in document_names(id, number) {
        let Some(row) = model.metadata().region_document(&name, deadline).await? else { continue };
        if !DeletedAccount::decode(row.document).is_ok_and(|deleted| deleted.id == *id && deleted.number == number) {
            return Ok(FormerHolder::OtherAccount);
        }
        holder = FormerHolder::SameAccount;
    }
    Ok(holder)
}

/// Returns whether the deletion of an account with this id has ever begun.
#[boxed]
pub async fn was_deleted(model: &Model, id: &CanonicalId) -> Result<bool, MetadataError> {
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    let [name, _] = document_names(id, AccountId::default());
    Ok(model.metadata().region_document(&name, deadline).await?.is_some())
}

fn document_names(id: &CanonicalId, number: AccountId) -> [String; 2] {
    [format!("deleted-accounts/id/{}", id.digits), format!("deleted-accounts/number/{number}")]
}
