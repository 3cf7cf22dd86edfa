//! Creates, changes and deletes users and identity documents (such as policies), in the root shard.

use cairn_types::CanonicalId;

use super::access_key::keys_of;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity_change::raise_revision;
use crate::command::{DeleteUser, PutIdentityDocument, PutUser, VersionCheck};
use crate::keys::{account_key, identity_document_key, user_key};
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::reply::Refusal;
use crate::rows::{AccountRow, HolderRow, IdentityDocumentRow, KMS_KEY_KIND};

/// Creates or replaces a user. Its account must exist.
pub(super) fn put_user(draft: &mut Draft<'_>, command: &PutUser) -> Result<u64, Halt> {
    check_name(&[&command.account.digits, &command.name])?;
    check_account(draft, &command.account)?;
    let key = user_key(&command.account, &command.name);
    let version = next_version(&command.check, draft.get::<HolderRow>(&key)?.map(|row| row.version))?;
    raise_revision(draft, &command.account)?;
    draft.put(key, &HolderRow { version, ..command.row.clone() });
    Ok(version)
}

/// Removes a user that has no access keys.
pub(super) fn delete_user(draft: &mut Draft<'_>, command: &DeleteUser) -> Result<(), Halt> {
    let key = user_key(&command.account, &command.name);
    if draft.get::<HolderRow>(&key)?.is_none() {
        return refuse(Refusal::NoSuchEntity);
    }
    if !keys_of(draft, &command.account, &command.name)?.is_empty() {
        return refuse(Refusal::EntityInUse);
    }
    raise_revision(draft, &command.account)?;
    draft.delete(key);
    Ok(())
}

/// Creates, replaces or removes an identity document. Returns its new version number; `None` if it was removed.
pub(super) fn put_document(draft: &mut Draft<'_>, command: &PutIdentityDocument) -> Result<Option<u64>, Halt> {
    check_name(&[&command.account.digits, &command.kind, &command.name])?;
    if command.document.as_ref().is_some_and(|document| document.len() > DOCUMENT_BYTES_MAX) {
        return refuse(Refusal::OutOfBounds);
    }
    let key = identity_document_key(&command.account, &command.kind, &command.name);
    let before = draft.get::<IdentityDocumentRow>(&key)?;
    let version = next_version(&command.check, before.as_ref().map(|row| row.version))?;
    if command.kind != KMS_KEY_KIND {
        raise_revision(draft, &command.account)?;
    }
    let Some(document) = &command.document else {
        if before.is_none() {
            return refuse(Refusal::NoSuchEntity);
        }
        draft.delete(key);
        return Ok(None);
    };
    check_account(draft, &command.account)?;
    let created = before.map_or(draft.now, |row| row.created);
    let row = IdentityDocumentRow { document: document.clone(), version, created, ..Default::default() };
    draft.put(key, &row);
    Ok(Some(version))
}

/// Refuses empty names and names with a NUL byte, because row keys use NUL to separate names.
pub(super) fn check_name(names: &[&str]) -> Result<(), Halt> {
    let bad = |name: &&str| name.is_empty() || name.contains('\0');
    if names.iter().any(bad) { refuse(Refusal::OutOfBounds) } else { Ok(()) }
}

/// Refuses if the account does not exist.
pub(super) fn check_account(draft: &Draft<'_>, account: &CanonicalId) -> Result<(), Halt> {
    match draft.get::<AccountRow>(&account_key(account))? {
        Some(_) => Ok(()),
        None => refuse(Refusal::NoSuchEntity),
    }
}

/// Returns the version number for the new row. Refuses if the existing row does not meet the condition `check`.
/// `present` is the version number of the existing row, or `None` if there is no row.
pub(super) fn next_version(check: &VersionCheck, present: Option<u64>) -> Result<u64, Halt> {
    let holds = match check {
        VersionCheck::Any => true,
        VersionCheck::Absent => present.is_none(),
        VersionCheck::Is(version) => present == Some(*version),
    };
    let present = present.unwrap_or(0);
    if holds { Ok(present + 1) } else { Err(Refusal::VersionDiffers(present).into()) }
}
