//! Creates, changes and deletes access keys, in the root shard.
//!
//! # Invariants
//! Each permanent (non-expiring) access key has a second row, an index entry, by which the keys of a user can be
//! listed. The number of permanent keys per user is limited, so one command can read them all. Temporary keys have no
//! index entry and no such limit.

use cairn_types::CanonicalId;

use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::{check_account, check_name, next_version};
use super::identity_change::raise_revision;
use crate::command::{DeleteAccessKey, PutAccessKey};
use crate::format::{KEY_TERMS_FORMAT, PUBLIC_KEYS_FORMAT};
use crate::keys::{access_key_key, prefix_range, user_key, user_key_key};
use crate::limits::{ACCESS_KEYS_PER_USER_MAX, PUBLIC_KEYS_PER_USER_MAX, SERVICE_ACCOUNTS_PER_USER_MAX};
use crate::reply::Refusal;
use crate::rows::{AccessKeyRow, HolderRow};
use crate::state::{ReadError, contradiction};

/// Creates or replaces an access key, and returns the new version number of its row. The key's account and user must
/// exist. A key cannot move to another account or user, and cannot change between permanent and temporary.
pub(super) fn put(draft: &mut Draft<'_>, command: &PutAccessKey) -> Result<u64, Halt> {
    check_name(&[&command.id])?;
    let row = &command.row;
    check_account(draft, &row.account)?;
    if !row.user.is_empty() && draft.get::<HolderRow>(&user_key(&row.account, &row.user))?.is_none() {
        return refuse(Refusal::NoSuchEntity);
    }
    let key = access_key_key(&command.id);
    let before = draft.get::<AccessKeyRow>(&key)?;
    let present = before.as_ref().map(|before| before.version);
    if command.only_new && before.is_some() {
        return Err(Refusal::VersionDiffers(present.unwrap_or_default()).into());
    }
    let version = next_version(&command.check, present)?;
    let changes_fixed_fields = |before: &AccessKeyRow| {
        (&before.account, &before.user, before.expires.is_some()) != (&row.account, &row.user, row.expires.is_some())
            || before.service.is_some() != row.service.is_some()
    };
    if before.as_ref().is_some_and(changes_fixed_fields) {
        return refuse(Refusal::OutOfBounds);
    }
    if row.expires.is_none() {
        check_count(draft, command)?;
    }
    raise_revision(draft, &row.account)?;
    let row = keep_last_use(draft, before, AccessKeyRow { version, ..row.clone() })?;
    insert(draft, &command.id, &row);
    Ok(version)
}

/// Gives `row` the last use of the row that it replaces, if that use is later. The sender may have read the key before
/// that use, or in another region.
pub(super) fn keep_last_use(
    draft: &mut Draft<'_>,
    before: Option<AccessKeyRow>,
    row: AccessKeyRow,
) -> Result<AccessKeyRow, ReadError> {
    match before.filter(|before| before.created == row.created && before.last_used > row.last_used) {
        Some(AccessKeyRow { last_used, last_service, .. }) if draft.has_reached(KEY_TERMS_FORMAT)? => {
            Ok(AccessKeyRow { last_used, last_service, ..row })
        }
        _ => Ok(row),
    }
}

pub(super) fn delete(draft: &mut Draft<'_>, command: &DeleteAccessKey) -> Result<(), Halt> {
    let key = access_key_key(&command.id);
    let Some(row) = draft.get::<AccessKeyRow>(&key)? else {
        return refuse(Refusal::NoSuchEntity);
    };
    if row.expires.is_none() {
        draft.delete(user_key_key(&row.account, &row.user, &command.id));
    }
    raise_revision(draft, &row.account)?;
    draft.delete(key);
    Ok(())
}

/// Writes an access key. For a permanent key, also writes the index entry under its user.
pub(super) fn insert(draft: &mut Draft<'_>, id: &str, row: &AccessKeyRow) {
    if row.expires.is_none() {
        draft.put(user_key_key(&row.account, &row.user, id), &());
    }
    draft.put(access_key_key(id), row);
}

/// Removes all permanent access keys of a user.
pub(super) fn remove_all(draft: &mut Draft<'_>, account: &CanonicalId, user: &str) -> Result<(), ReadError> {
    for id in keys_of(draft, account, user)? {
        draft.delete(user_key_key(account, user, &id));
        draft.delete(access_key_key(&id));
    }
    Ok(())
}

/// Returns the ids of a user's permanent access keys. An empty `user` stands for the account itself.
pub(super) fn keys_of(draft: &Draft<'_>, account: &CanonicalId, user: &str) -> Result<Vec<String>, ReadError> {
    let prefix = user_key_key(account, user, "");
    let range = prefix_range(prefix.to_vec());
    let rows = draft
        .state
        .scan(&range.start[..]..&range.end[..])
        .take(ACCESS_KEYS_PER_USER_MAX + SERVICE_ACCOUNTS_PER_USER_MAX + PUBLIC_KEYS_PER_USER_MAX);
    rows.map(|row| {
        let (key, _) = row?;
        let id = String::from_utf8(key[prefix.len()..].to_vec());
        id.map_err(|_| contradiction(&key, "the key does not end with a name"))
    })
    .collect()
}

/// Refuses if the user would have too many permanent access keys, or too many active ones.
fn check_count(draft: &mut Draft<'_>, command: &PutAccessKey) -> Result<(), Halt> {
    // An older member counts a public key as an ordinary one.
    let knows_public_keys = draft.has_reached(PUBLIC_KEYS_FORMAT)?;
    let counted = |row| if knows_public_keys { row } else { AccessKeyRow { public_key: None, ..row } };
    let row = counted(command.row.clone());
    let mut others = Vec::new();
    for id in keys_of(draft, &row.account, &row.user)?.iter().filter(|id| **id != command.id) {
        others.push(counted(draft.required(&access_key_key(id))?));
    }
    if row.fits_beside(&others) { Ok(()) } else { refuse(Refusal::TooManyKeys) }
}
