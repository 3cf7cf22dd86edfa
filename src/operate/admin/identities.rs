//! Opens the identities of an account for an administrator.

use cairn_iam::store::{Holder, HolderKind, Transaction};
use cairn_model::admin::{AccountReference, AdminError, Administrator};

pub(crate) async fn to_read(by: &Administrator, account: Option<&AccountReference>) -> Result<Transaction, AdminError> {
    Transaction::open(&by.model, by.account(account).await?).await
}

pub(crate) async fn to_change(
    by: &Administrator,
    account: Option<&AccountReference>,
) -> Result<Transaction, AdminError> {
    Ok(Transaction::open(&by.model, by.account_to_change(account).await?).await?.for_key_until(by.key_expires))
}

/// Returns all groups, roles or LDAP entries. Their number is limited, so their lists have no pages.
pub(crate) async fn all<T>(
    store: &Transaction,
    kind: HolderKind,
    describe: impl Fn(Holder) -> T,
) -> Result<Vec<T>, AdminError> {
    let (mut holders, mut all) = (kind.after(""), Vec::new());
    while let Some(holder) = holders.next(store).await? {
        all.push(describe(holder));
    }
    Ok(all)
}
