//! Changes the public access block of an account.

use cairn_catalog::format::ACCOUNT_BLOCK_FORMAT;
use cairn_catalog::query::NamedAccount;
use cairn_catalog::rows::AccountBlock;
use cairn_runtime::boxed;
use cairn_types::CanonicalId;
use cairn_types::s3::PublicAccessBlock;

use super::row::change_row;
use crate::admin::AdminError;
use crate::failover::{require_format_of_copy, standing};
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
    change_row(model, id, |row| row.public_access_block = block.map(AccountBlock::from)).await
}
