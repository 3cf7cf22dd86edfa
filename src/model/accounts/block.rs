//! Changes the public access block of an account.

use cairn_catalog::command::{PutAccount, VersionCheck};
use cairn_catalog::format::ACCOUNT_BLOCK_FORMAT;
use cairn_catalog::query::{FindAccount, NamedAccount};
use cairn_catalog::rows::AccountBlock;
use cairn_metadata::Route;
use cairn_runtime::boxed;
use cairn_types::CanonicalId;
use cairn_types::s3::PublicAccessBlock;

use crate::admin::{AdminError, Entity};
use crate::failover::{require_format_of_copy, standing};
use crate::limits::CATALOG_WAIT_MAX;
use crate::{Model, unfinished_upgrade};

/// Replaces the block of an account whose home is this region, or removes it. Returns the changed account.
#[boxed]
pub async fn set_account_block(
    model: &Model,
    id: &CanonicalId,
    block: Option<PublicAccessBlock>,
) -> Result<NamedAccount, AdminError> {
    standing(model, id).await?.require_home()?;
    if block.is_some() {
        // A process of an earlier release would keep the block, and serve the buckets without it.
        if let Some(advice) = unfinished_upgrade(model, ACCOUNT_BLOCK_FORMAT).await? {
            let message = format!("the public access block of an account needs a finished upgrade. {advice}");
            return Err(AdminError::NeedsUpgrade(message));
        }
        require_format_of_copy(model, id, ACCOUNT_BLOCK_FORMAT).await?;
    }
    let _turn = model.identities().turn(id).lock_owned().await;
    let deadline = model.context().clock.now() + CATALOG_WAIT_MAX;
    let failed = |error| AdminError::of(error, Entity::Account(id.digits.clone()));
    let find = FindAccount { id: id.clone(), ..FindAccount::default() };
    let mut account = *model.metadata().query(Route::ROOT, find, deadline).await.map_err(failed)?;
    account.row.public_access_block = block.map(AccountBlock::from);
    let check = VersionCheck::Is(account.row.version);
    let put = PutAccount { id: id.clone(), check, row: account.row.clone(), ..PutAccount::default() };
    let stored = model.objects().session().submit(Route::ROOT, put, deadline).await;
    model.identities().note_change(id);
    stored.map_err(failed)?;
    // If a handover has begun meanwhile, the change might not reach the new home.
    standing(model, id).await?.require_home()?;
    Ok(account)
}
