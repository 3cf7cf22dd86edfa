//! Creates, changes and deletes accounts, in the root shard.
//!
//! # Invariants
//! An account's name, e-mail address, 12-digit id and namespace are its aliases. Each non-empty alias is unique and has
//! an alias row. An account can be removed only after its users and buckets are gone. Removal takes a bounded number of
//! writes: the account has few access keys, and all its policies and other documents are deleted as one range of rows.

use cairn_types::CanonicalId;

use super::access_key;
use super::draft::Draft;
use super::halt::{Halt, refuse};
use super::identity::{check_name, next_version};
use crate::command::{DeleteAccount, PutAccount};
use crate::keys::{
    account_alias_key, account_key, cluster_key, identity_documents_prefix, owner_prefix, prefix_range, user_key,
};
use crate::reply::Refusal;
use crate::rows::{AccountAliasRow, AccountRow, AliasKind, ClusterRow};
use crate::state::ReadError;

/// Creates or replaces an account. An account that owns buckets cannot change its namespace.
pub(super) fn put(draft: &mut Draft<'_>, command: &PutAccount) -> Result<u64, Halt> {
    check_name(&[&command.id.digits])?;
    if command.row.namespace.contains('\0') {
        return refuse(Refusal::OutOfBounds);
    }
    let key = account_key(&command.id);
    let before = draft.get::<AccountRow>(&key)?;
    let version = next_version(&command.check, before.as_ref().map(|row| row.version))?;
    let namespace_changes = before.as_ref().is_some_and(|before| before.namespace != command.row.namespace);
    if namespace_changes && has_rows(draft, owner_prefix(&command.id))? {
        return refuse(Refusal::EntityInUse);
    }
    claim_names(draft, &command.id, before.as_ref(), &command.row)?;
    draft.put(key, &AccountRow { version, ..command.row.clone() });
    Ok(version)
}

pub(super) fn delete(draft: &mut Draft<'_>, command: &DeleteAccount) -> Result<(), Halt> {
    let id = &command.id;
    check_name(&[&id.digits])?;
    let key = account_key(id);
    let Some(row) = draft.get::<AccountRow>(&key)? else {
        return refuse(Refusal::NoSuchEntity);
    };
    let is_root = draft.get::<ClusterRow>(&cluster_key())?.is_some_and(|cluster| cluster.root_account == *id);
    // The root account cannot be deleted. Nor can an account that still has users or buckets.
    if is_root || has_rows(draft, user_key(id, "").to_vec())? || has_rows(draft, owner_prefix(id))? {
        return refuse(Refusal::EntityInUse);
    }
    access_key::remove_all(draft, id, "")?;
    super::metering::forget_limit(draft, row.account)?;
    draft.delete_range(prefix_range(identity_documents_prefix(id)));
    for (kind, name) in aliases(&row) {
        draft.delete(account_alias_key(kind, &name));
    }
    draft.delete(key);
    Ok(())
}

/// Writes the alias rows of an account and removes those of its former aliases. Refuses if another account has one of
/// the new aliases.
pub(super) fn claim_names(
    draft: &mut Draft<'_>,
    id: &CanonicalId,
    before: Option<&AccountRow>,
    after: &AccountRow,
) -> Result<(), Halt> {
    let (before, after) = (before.map(aliases).unwrap_or_default(), aliases(after));
    for (kind, name) in &after {
        let key = account_alias_key(*kind, name);
        match draft.get::<AccountAliasRow>(&key)? {
            Some(taken) if taken.account != *id => return Err(Refusal::AliasTaken(*kind).into()),
            Some(_) => {}
            None => draft.put(key, &AccountAliasRow { account: id.clone() }),
        }
    }
    for (kind, name) in before.into_iter().filter(|alias| !after.contains(alias)) {
        draft.delete(account_alias_key(kind, &name));
    }
    Ok(())
}

/// Returns the account's non-empty aliases. Each must be unique among all accounts.
fn aliases(row: &AccountRow) -> Vec<(AliasKind, String)> {
    let number = if row.account.number == 0 { String::new() } else { row.account.to_string() };
    let mut names = vec![
        (AliasKind::Name, row.name.clone()),
        (AliasKind::Email, row.email.to_ascii_lowercase()),
        (AliasKind::Number, number),
        (AliasKind::Namespace, row.namespace.clone()),
    ];
    names.retain(|(_, name)| !name.is_empty());
    names
}

fn has_rows(draft: &Draft<'_>, prefix: Vec<u8>) -> Result<bool, ReadError> {
    let range = prefix_range(prefix);
    Ok(draft.state.scan(&range.start[..]..&range.end[..]).next().transpose()?.is_some())
}
