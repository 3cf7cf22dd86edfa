//! Changes several users, access keys and identity documents of an account in one step.
//!
//! # Invariants
//! An account has a *revision*, which rises with every change to these rows. The sender reads the revision, then the
//! rows, and checks the rules of IAM. The shard applies the change only if the revision is still the same. So the rules
//! hold without an index of references, also for rows that an earlier release wrote.

use cairn_types::CanonicalId;

use super::access_key;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::{check_account, check_name};
use crate::command::{ChangeIdentities, KeyUse, NoteKeyUse};
use crate::format::{IAM_FORMAT, KEY_TERMS_FORMAT};
use crate::keys::{access_key_key, identity_document_key, user_key, user_key_key};
use crate::limits::{DOCUMENT_BYTES_MAX, IDENTITY_CHANGES_MAX, KEY_USES_PER_COMMAND_MAX};
use crate::reply::Refusal;
use crate::rows::{AccessKeyRow, HolderRow, IdentityDocumentRow, REVISION_KIND};
use crate::state::ReadError;

pub(super) fn change(draft: &mut Draft<'_>, command: &ChangeIdentities) -> Result<(), Halt> {
    let account = &command.account;
    if command.users.len() + command.keys.len() + command.documents.len() > IDENTITY_CHANGES_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    check_account(draft, account)?;
    let revision = raise_revision(draft, account)?;
    if revision != command.revision {
        return refuse(Refusal::VersionDiffers(revision));
    }
    for (name, row) in &command.users {
        check_name(&[name])?;
        let key = user_key(account, name);
        let version = draft.get::<HolderRow>(&key)?.map_or(0, |before| before.version) + 1;
        match row {
            Some(row) => draft.put(key, &HolderRow { version, ..row.clone() }),
            None => draft.delete(key),
        }
    }
    for (id, row) in &command.keys {
        change_key(draft, account, id, row.as_ref())?;
    }
    for ((kind, name), document) in &command.documents {
        check_name(&[kind, name])?;
        if kind == REVISION_KIND || document.as_ref().is_some_and(|bytes| bytes.len() > DOCUMENT_BYTES_MAX) {
            return refuse(Refusal::OutOfBounds);
        }
        let key = identity_document_key(account, kind, name);
        let before =
            draft.get(&key)?.unwrap_or_else(|| IdentityDocumentRow { created: draft.now, ..Default::default() });
        match document.clone() {
            Some(document) => draft.put(key, &IdentityDocumentRow { document, version: before.version + 1, ..before }),
            None => draft.delete(key),
        }
    }
    Ok(())
}

/// Writes or removes an access key. Ids are unique in the cluster, so the revision does not cover a new id.
fn change_key(draft: &mut Draft<'_>, account: &CanonicalId, id: &str, row: Option<&AccessKeyRow>) -> Result<(), Halt> {
    check_name(&[id])?;
    let before = draft.get::<AccessKeyRow>(&access_key_key(id))?;
    if before.iter().chain(row).any(|row| row.account != *account) {
        return refuse(Refusal::EntityInUse);
    }
    if let Some(before) = before.as_ref().filter(|before| row.is_none_or(|row| row.user != before.user)) {
        draft.delete(user_key_key(account, &before.user, id));
    }
    let version = before.as_ref().map_or(0, |before| before.version) + 1;
    match row {
        Some(row) => {
            let row = access_key::keep_last_use(draft, before, AccessKeyRow { version, ..row.clone() })?;
            access_key::insert(draft, id, &row);
        }
        None => draft.delete(access_key_key(id)),
    }
    Ok(())
}

/// Raises the revision of an account, and returns the one before. Does nothing before [`IAM_FORMAT`].
pub(super) fn raise_revision(draft: &mut Draft<'_>, account: &CanonicalId) -> Result<u64, ReadError> {
    if !draft.has_reached(IAM_FORMAT)? {
        return Ok(0);
    }
    let key = identity_document_key(account, REVISION_KIND, "");
    let before = draft.get::<IdentityDocumentRow>(&key)?.map_or(0, |row| row.version);
    draft.put(key, &IdentityDocumentRow { version: before + 1, ..IdentityDocumentRow::default() });
    Ok(before)
}

/// Leaves the row's version and the revision alone, so that the use of a key never makes a change fail.
pub(super) fn note_key_use(draft: &mut Draft<'_>, command: &NoteKeyUse) -> Result<(), Halt> {
    if !command.uses.is_empty() && draft.has_reached(KEY_TERMS_FORMAT)? {
        return note_key_uses(draft, &command.uses);
    }
    let key = access_key_key(&command.id);
    if let Some(row) = draft.get::<AccessKeyRow>(&key)? {
        draft.put(key, &AccessKeyRow { last_used: Some(draft.now), ..row });
    }
    Ok(())
}

fn note_key_uses(draft: &mut Draft<'_>, uses: &[KeyUse]) -> Result<(), Halt> {
    if uses.len() > KEY_USES_PER_COMMAND_MAX {
        return refuse(Refusal::OutOfBounds);
    }
    for used in uses {
        check_name(&[&used.id, &used.service])?;
        let key = access_key_key(&used.id);
        // A time in the future would hide all uses until then.
        let last_used = Some(used.at.min(draft.now));
        let is_news = |row: &AccessKeyRow| row.created == used.created && row.last_used < last_used;
        if let Some(row) = draft.get::<AccessKeyRow>(&key)?.filter(is_news) {
            draft.put(key, &AccessKeyRow { last_used, last_service: used.service.clone(), ..row });
        }
    }
    Ok(())
}
