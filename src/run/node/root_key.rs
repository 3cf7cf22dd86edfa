//! Checks a key pair of the root account, and gives the account a new one.

use anyhow::{Context as _, Result};
use cairn_catalog::command::{DeleteAccessKey, PutAccessKey};
use cairn_catalog::limits::{ACCESS_KEYS_PER_USER_MAX, ACTIVE_KEYS_PER_USER_MAX};
use cairn_catalog::query::{FindAccessKey, ListAccessKeys};
use cairn_catalog::reply::Refusal;
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState};
use cairn_directories::credentials::RootPair;
use cairn_metadata::{MetadataClient, MetadataError, Route, SessionOwner, WriterSession};
use cairn_model::{ClusterKey, SecretOwner};
use cairn_runtime::{Context, Instant};
use cairn_s3::auth::SecretKey;
use cairn_types::CanonicalId;

use crate::register;

/// Returns whether the access key exists, is active, and has the given secret.
pub async fn is_valid(client: &MetadataClient, key: &ClusterKey, pair: &RootPair, deadline: Instant) -> Result<bool> {
    let find = FindAccessKey { id: pair.access_key.clone(), ..FindAccessKey::default() };
    match client.query(Route::ROOT, find, deadline).await {
        Ok(found) => {
            let secret = key.unwrap(SecretOwner::of_row(&pair.access_key, &found.key), &found.key.wrapped_secret);
            Ok(found.key.state == AccessKeyState::Active
                && found.key.service.is_none()
                && found.key.valid_until.is_none()
                && secret.is_ok_and(|secret| secret.expose() == pair.secret_key))
        }
        Err(MetadataError::Refused(Refusal::NoSuchEntity)) => Ok(false),
        Err(error) => Err(error).context("cannot look up the root key pair"),
    }
}

/// Adds `pair` to the root account as an active key pair. If the account would have too many active keys, its oldest
/// active key is disabled. If it would have too many keys in total, its oldest inactive key is deleted. Returns the ids
/// of the disabled and deleted keys.
pub async fn give(
    context: &Context,
    client: &MetadataClient,
    key: &ClusterKey,
    pair: &RootPair,
    deadline: Instant,
) -> Result<Vec<String>> {
    store(context, client, key, pair, ACTIVE_KEYS_PER_USER_MAX - 1, deadline).await
}

/// Makes `pair` the only active key pair of the root account.
pub async fn replace(
    context: &Context,
    client: &MetadataClient,
    key: &ClusterKey,
    pair: &RootPair,
    deadline: Instant,
) -> Result<()> {
    store(context, client, key, pair, 0, deadline).await.map(drop)
}

/// The key pairs of an account.
#[derive(Default)]
pub(crate) struct StoredPairs {
    pub active: Vec<RootPair>,
    pub disabled: Vec<RootPair>,
}

/// Returns the key pairs of `account` with their decrypted secrets. Skips keys whose secret cannot be decrypted.
pub(crate) async fn stored_pairs(
    client: &MetadataClient,
    key: &ClusterKey,
    account: &CanonicalId,
    deadline: Instant,
) -> Result<StoredPairs> {
    let mut stored = StoredPairs::default();
    for (access_key, row) in keys_of(client, account, deadline).await? {
        let Ok(secret) = key.unwrap(SecretOwner::of_row(&access_key, &row), &row.wrapped_secret) else { continue };
        let pairs = if row.state == AccessKeyState::Active { &mut stored.active } else { &mut stored.disabled };
        pairs.push(RootPair { access_key, secret_key: secret.expose().to_owned() });
    }
    Ok(stored)
}

/// Stores `pair` as an active key pair of the root account. `others_kept` says how many of the account's other keys
/// stay active. The newest ones are kept. Returns the ids of the keys that were disabled or deleted.
async fn store(
    context: &Context,
    client: &MetadataClient,
    key: &ClusterKey,
    pair: &RootPair,
    others_kept: usize,
    deadline: Instant,
) -> Result<Vec<String>> {
    let account = register::cluster(context, client, deadline).await?.root_account;
    let node = register::members(client, deadline).await?.nodes.first().context("the cluster has no node")?.node;
    let owner = SessionOwner { node, purpose: "root key".to_owned(), release: cairn_directories::release::own() };
    let session = WriterSession::open(client.clone(), owner, deadline).await.context("cannot open a session")?;
    let given = put(context, &session, key, pair, &account, others_kept, deadline).await;
    if let Err(error) = session.close(deadline).await {
        tracing::debug!(%error, "the session could not be closed; it ends when its lease expires");
    }
    given
}

async fn put(
    context: &Context,
    session: &WriterSession,
    key: &ClusterKey,
    pair: &RootPair,
    account: &CanonicalId,
    others_kept: usize,
    deadline: Instant,
) -> Result<Vec<String>> {
    let mut others = keys_of(session.client(), account, deadline).await?;
    others.retain(|(id, _)| *id != pair.access_key);
    others.sort_by_key(|(_, row)| (row.valid_until.is_some(), std::cmp::Reverse(row.created)));
    let (active, inactive): (Vec<_>, Vec<_>) =
        others.into_iter().partition(|(_, row)| row.state == AccessKeyState::Active);
    let mut made_room = Vec::new();
    if active.len() + inactive.len() >= ACCESS_KEYS_PER_USER_MAX
        && let Some((id, _)) = inactive.last()
    {
        let delete = DeleteAccessKey { id: id.clone(), ..DeleteAccessKey::default() };
        let deleted = session.submit(Route::ROOT, delete, deadline).await;
        deleted.with_context(|| format!("cannot delete access key {id}"))?;
        made_room.push(id.clone());
    }
    for (id, row) in active.into_iter().skip(others_kept) {
        let row = AccessKeyRow { state: AccessKeyState::Inactive, ..row };
        submit(session, &id, row, deadline).await?;
        made_room.push(id);
    }
    let row = AccessKeyRow {
        account: account.clone(),
        wrapped_secret: key
            .wrap(SecretOwner::of_account(&pair.access_key, account), &SecretKey::new(pair.secret_key.clone())),
        state: AccessKeyState::Active,
        created: context.clock.wall(),
        ..AccessKeyRow::default()
    };
    submit(session, &pair.access_key, row, deadline).await?;
    Ok(made_room)
}

async fn keys_of(
    client: &MetadataClient,
    account: &CanonicalId,
    deadline: Instant,
) -> Result<Vec<(String, AccessKeyRow)>> {
    let max = ACCESS_KEYS_PER_USER_MAX as u32;
    let list = ListAccessKeys { account: account.clone(), max, ..ListAccessKeys::default() };
    let page = client.query(Route::ROOT, list, deadline).await.context("cannot list the root account's keys")?;
    Ok(page.entries)
}

async fn submit(session: &WriterSession, id: &str, row: AccessKeyRow, deadline: Instant) -> Result<()> {
    let put = PutAccessKey { id: id.to_owned(), row, ..PutAccessKey::default() };
    let put = session.submit(Route::ROOT, put, deadline).await;
    put.map(drop).with_context(|| format!("cannot store access key {id}"))
}
