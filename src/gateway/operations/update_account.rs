//! Changes the metadata, the keys for temporary URLs and the default compartments of the caller's account.

use cairn_catalog::format::USER_METADATA_FORMAT;
use cairn_model::failover::{require_format_of_copy, standing};
use cairn_model::identity::Identity;
use cairn_model::identity::documents::{TEMP_URL_KEYS_KIND, USER_METADATA_KIND};
use cairn_model::limits::ACCOUNT_DOCUMENT_ATTEMPTS_MAX;
use cairn_model::temp_url::{KeySlots, forget_account_keys, log_key_changes};
use cairn_model::{AccountDocument, DefaultCompartments, set_default_compartments, user_metadata};
use cairn_policy::{Action, Principal};
use cairn_s3::operation::{KeyChange, UpdateAccount, UpdateAccountOutput};
use cairn_s3::{S3Error, S3ErrorCode};
use cairn_types::CanonicalId;

use super::Serve;
use crate::access::OnAccount;
use crate::request::{Body, ConditionSource, Exchange, Reply, catalog_failed};
use crate::steps::format::require_format;

impl Serve for UpdateAccount {
    type Access = OnAccount;
    const CONDITION_SOURCE: ConditionSource = ConditionSource::InHead;

    /// S3 has only one action that changes a setting of the account. An update without parts changes nothing.
    fn access(&self) -> OnAccount {
        let is_empty = !changes_documents(self) && !changes_compartments(self);
        OnAccount { action: if is_empty { Action::ListAllMyBuckets } else { Action::PutAccountPublicAccessBlock } }
    }

    async fn serve(self, exchange: &Exchange, (): &mut (), _: Body<'_>) -> Result<Reply<Self::Output>, S3Error> {
        let (id, _) = exchange.require_account()?;
        let caller = exchange.caller.identity().ok_or(S3ErrorCode::AccessDenied)?;
        let is_account = matches!(caller.principal(), Principal::Account { .. }) && caller.is_plain_key();
        if changes_compartments(&self) && !is_account {
            let message = "Only an access key of the account itself can change a default compartment.";
            return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
        }
        if changes_documents(&self) {
            change_documents(exchange, id, caller, &self).await?;
        }
        if changes_compartments(&self) {
            let defaults = DefaultCompartments { s3: self.s3_compartment, swift: self.swift_compartment };
            set_default_compartments(exchange.gateway.model(), id, defaults).await?;
        }
        Ok(UpdateAccountOutput.into())
    }
}

fn changes_documents(update: &UpdateAccount) -> bool {
    !update.metadata.is_empty() || update.temp_url_keys.iter().any(Option::is_some)
}

fn changes_compartments(update: &UpdateAccount) -> bool {
    update.s3_compartment.is_some() || update.swift_compartment.is_some()
}

async fn change_documents(
    exchange: &Exchange,
    id: &CanonicalId,
    caller: &Identity,
    update: &UpdateAccount,
) -> Result<(), S3Error> {
    let model = exchange.gateway.model();
    require_format(exchange, USER_METADATA_FORMAT, "Metadata of an account").await?;
    let sets_key = update.temp_url_keys.iter().any(|change| matches!(change, Some(KeyChange::Set(_))));
    // Each region has its own keys, so a removal needs no home.
    if sets_key || !update.metadata.is_empty() || changes_compartments(update) {
        standing(model, id).await.map_err(|error| catalog_failed(&error))?.require_home()?;
    }
    if !update.metadata.is_empty() {
        require_format_of_copy(model, id, USER_METADATA_FORMAT).await?;
    }
    let _turn = model.identities().turn(id).lock_owned().await;
    for _ in 0..ACCOUNT_DOCUMENT_ATTEMPTS_MAX {
        if attempt(exchange, id, caller, update).await? {
            return Ok(());
        }
    }
    Err(S3ErrorCode::OperationAborted.into())
}

/// Checks both documents, and then stores them. Returns `false` if another process has changed one meanwhile.
async fn attempt(
    exchange: &Exchange,
    id: &CanonicalId,
    caller: &Identity,
    update: &UpdateAccount,
) -> Result<bool, S3Error> {
    let model = exchange.gateway.model();
    let failed = |error| catalog_failed(&error);
    let metadata = AccountDocument::read(model, id, USER_METADATA_KIND, exchange.deadline).await.map_err(failed)?;
    let keys = AccountDocument::read(model, id, TEMP_URL_KEYS_KIND, exchange.deadline).await.map_err(failed)?;
    let slots = KeySlots::of_account(model, id, keys.content.as_ref());
    if slots.touches_foreign_key(&update.temp_url_keys, caller) {
        let message = "Somebody else has set this key for temporary URLs. Only the account's own key can change it.";
        return Err(S3Error::with_message(S3ErrorCode::AccessDenied, message));
    }
    let new_keys = slots.changed(&update.temp_url_keys, caller)?;
    let new_metadata = user_metadata::changed(metadata.content.as_ref(), &update.metadata)?;
    let are_keys_new = new_keys != keys.content;
    let are_keys_stored = keys.replace(model, new_keys, exchange.deadline).await;
    forget_account_keys(model, id);
    if are_keys_new && matches!(are_keys_stored, Ok(true)) {
        log_key_changes(&update.temp_url_keys, &format!("account {}", caller.account_id()), caller);
    }
    Ok(are_keys_stored.map_err(failed)?
        && metadata.replace(model, new_metadata, exchange.deadline).await.map_err(failed)?)
}
