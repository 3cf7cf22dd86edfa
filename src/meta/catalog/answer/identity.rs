//! Answers queries about accounts, users, access keys and identity documents (such as policies), in the root shard.

use bytes::Bytes;
use cairn_types::{CanonicalId, ShardId};

use super::entry::{just_after, trailing_text};
use super::grants::Gatherer;
use crate::apply::{Halt, refuse};
use crate::format::{IAM_FORMAT, format_of};
use crate::keys::{
    access_key_key, account_alias_key, account_key, identity_document_key, prefix_range, user_key, user_key_key,
};
use crate::limits::{ENTRIES_PER_QUERY_MAX, IDENTITY_PAGE_BYTES_MAX};
use crate::query::{
    AccessKeyFound, AccessKeyPage, AccountPage, FindAccessKey, FindAccount, FindIdentityDocument, FindUser,
    IdentityDocumentPage, ListAccessKeys, ListAccounts, ListIdentityDocuments, NamedAccount, NamedUser, UserPage,
};
use crate::reply::Refusal;
use crate::rows::{
    AccessKeyRow, AccountAliasRow, AliasKind, HolderRow, IdentityDocumentRow, POLICY_KIND, Row, USER_KIND,
};
use crate::state::{CatalogRead, ReadError, decode_row, read_row, required_row};

/// Returns an access key with its account, its user and the user's policies. If the account or user does not exist, the
/// key counts as missing.
pub(super) fn access_key(state: &dyn CatalogRead, query: &FindAccessKey) -> Result<Box<AccessKeyFound>, Halt> {
    let key: AccessKeyRow = find(state, &access_key_key(&query.id))?;
    let account = find(state, &account_key(&key.account))?;
    let user: Option<HolderRow> = match key.user.is_empty() {
        true => None,
        false => Some(find(state, &user_key(&key.account, &key.user))?),
    };
    if format_of(state, ShardId::ROOT)?.format >= IAM_FORMAT {
        let mut gatherer = Gatherer::new(state, &key.account);
        user.iter().try_for_each(|user| gatherer.add(USER_KIND, &key.user, user))?;
        let grants = Some(gatherer.finish(&query.session_policies)?);
        return Ok(Box::new(AccessKeyFound { key, account, user, grants, ..AccessKeyFound::default() }));
    }
    let names = user.iter().flat_map(|user| &user.policies);
    let policies = names.map(|name| policy(state, &key.account, name)).collect::<Result<_, ReadError>>()?;
    Ok(Box::new(AccessKeyFound { key, account, user, policies, ..AccessKeyFound::default() }))
}

/// Returns a policy that is attached to a user. If the policy is missing, returns an empty document. The sender of the
/// query then rejects that document as invalid. Skipping the policy would be unsafe: the missing policy might have
/// forbidden an action that another policy allows.
fn policy(state: &dyn CatalogRead, account: &CanonicalId, name: &str) -> Result<Bytes, ReadError> {
    let row: Option<IdentityDocumentRow> = read_row(state, &identity_document_key(account, POLICY_KIND, name))?;
    Ok(row.map(|row| row.document).unwrap_or_default())
}

/// Looks up an account by its canonical id or by an alias: name, e-mail address, 12-digit id or namespace.
pub(super) fn account(state: &dyn CatalogRead, query: &FindAccount) -> Result<Box<NamedAccount>, Halt> {
    let id = match query.id.digits.is_empty() {
        false => query.id.clone(),
        true => {
            let name = match query.kind {
                AliasKind::Email => query.name.to_ascii_lowercase(),
                AliasKind::Name | AliasKind::Number | AliasKind::Namespace => query.name.clone(),
            };
            find::<AccountAliasRow>(state, &account_alias_key(query.kind, &name))?.account
        }
    };
    let row = find(state, &account_key(&id))?;
    Ok(Box::new(NamedAccount { id, row, ..NamedAccount::default() }))
}

/// Lists accounts by name.
pub(super) fn accounts(state: &dyn CatalogRead, query: &ListAccounts) -> Result<AccountPage, Halt> {
    let prefix = account_alias_key(AliasKind::Name, "");
    let (names, more) = named::<AccountAliasRow>(state, &prefix, &query.after, query.max)?;
    let of_name = |(_, alias): (String, AccountAliasRow)| {
        let row = required_row(state, &account_key(&alias.account))?;
        Ok(NamedAccount { id: alias.account, row, ..NamedAccount::default() })
    };
    let entries = names.into_iter().map(of_name).collect::<Result<_, ReadError>>()?;
    Ok(AccountPage { entries, more, ..AccountPage::default() })
}

/// Lists a user's permanent (non-expiring) access keys.
pub(super) fn access_keys(state: &dyn CatalogRead, query: &ListAccessKeys) -> Result<AccessKeyPage, Halt> {
    let prefix = user_key_key(&query.account, &query.user, "");
    // All keys of a user fit into one page.
    let (ids, _) = named::<()>(state, &prefix, &query.after, u32::MAX)?;
    let of_id = |(id, ()): (String, ())| {
        let row = required_row(state, &access_key_key(&id))?;
        Ok((id, row))
    };
    let mut entries: Vec<(String, AccessKeyRow)> = ids.into_iter().map(of_id).collect::<Result<_, ReadError>>()?;
    entries.retain(|(_, row)| query.with_service_accounts || row.is_ordinary());
    let more = entries.len() > query.max as usize;
    entries.truncate(query.max as usize);
    Ok(AccessKeyPage { entries, more, ..AccessKeyPage::default() })
}

pub(super) fn user(state: &dyn CatalogRead, query: &FindUser) -> Result<Box<HolderRow>, Halt> {
    Ok(Box::new(find(state, &user_key(&query.account, &query.name))?))
}

/// Lists the users of an account.
pub(super) fn users(state: &dyn CatalogRead, query: &ListIdentityDocuments) -> Result<UserPage, Halt> {
    let (found, more) = named(state, &user_key(&query.account, ""), &query.after, query.max)?;
    let entries = found.into_iter().map(|(name, row)| NamedUser { name, row, ..NamedUser::default() }).collect();
    Ok(UserPage { entries, more, ..UserPage::default() })
}

/// Returns an identity document.
pub(super) fn document(
    state: &dyn CatalogRead,
    query: &FindIdentityDocument,
) -> Result<Box<IdentityDocumentRow>, Halt> {
    let key = identity_document_key(&query.account, &query.kind, &query.name);
    Ok(Box::new(find(state, &key)?))
}

/// Lists the identity documents of one kind.
pub(super) fn documents(state: &dyn CatalogRead, query: &ListIdentityDocuments) -> Result<IdentityDocumentPage, Halt> {
    let prefix = identity_document_key(&query.account, &query.kind, "");
    let (entries, more) = named(state, &prefix, &query.after, query.max)?;
    Ok(IdentityDocumentPage { entries, more, ..IdentityDocumentPage::default() })
}

pub(super) fn find<R: Row>(state: &dyn CatalogRead, key: &Bytes) -> Result<R, Halt> {
    match read_row(state, key)? {
        Some(row) => Ok(row),
        None => refuse(Refusal::NoSuchEntity),
    }
}

/// Rows with their names, and whether more follow.
type Named<R> = (Vec<(String, R)>, bool);

/// Reads a page of the rows whose row key is `prefix` followed by a name. The page begins after the name `after`.
fn named<R: Row>(state: &dyn CatalogRead, prefix: &Bytes, after: &str, max: u32) -> Result<Named<R>, ReadError> {
    let range = prefix_range(prefix.to_vec());
    let after = just_after(&[prefix, after.as_bytes()].concat());
    let (mut found, mut bytes) = (Vec::new(), 0);
    for row in state.scan(&after[..]..&range.end[..]) {
        let (key, value) = row?;
        if found.len() == (max as usize).min(ENTRIES_PER_QUERY_MAX) || bytes >= IDENTITY_PAGE_BYTES_MAX {
            return Ok((found, true));
        }
        bytes += value.len();
        found.push((trailing_text(&key, prefix.len())?, decode_row(&key, value)?));
    }
    Ok((found, false))
}
