//! Creates a new cluster. `cairn server`, `cairn cluster init` and `cairn cluster up` all use this module.

use anyhow::{Context as _, Result};
use bytes::Bytes;
use cairn_catalog::command::InitCluster;
use cairn_catalog::query::ListGarbage;
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState, AccountRow, ClusterRow, NodeProfile};
use cairn_directories::cluster_key::unlock_cluster_key;
use cairn_directories::credentials::RootPair;
use cairn_directories::hex;
use cairn_metadata::{Founder, MetadataClient, NewCluster, Route, create_cluster, draw_region_number};
use cairn_model::{ClusterKey, SecretOwner};
use cairn_placement::ShardInfo;
use cairn_runtime::{Context, Instant};
use cairn_s3::auth::SecretKey;
use cairn_types::{AccountId, CanonicalId, ClusterId, NodeId};

use crate::{register, root_key};

/// One of the first metadata nodes of a new cluster.
pub struct FounderNode {
    pub node: NodeId,
    pub profile: NodeProfile,
    /// The bytes by which the cluster recognises the node when it registers again.
    pub claim: Bytes,
}

/// The parameters of a new cluster.
pub struct Founding<'a> {
    /// A new cluster id or, if an earlier attempt crashed, the id that it used.
    pub cluster: ClusterId,
    pub region: String,
    pub data_shards: u32,
    /// The first metadata nodes. They must already be listed in the metadata client's `Directory`.
    pub founders: Vec<FounderNode>,
    pub root: &'a RootPair,
    /// The cluster key, which encrypts the secret key of the root account.
    pub key: &'a ClusterKey,
}

/// Creates the cluster, or completes an attempt that crashed, and waits until all shards answer. Afterwards the given
/// key pair is valid for the root account, even if the earlier attempt stored a different pair.
pub async fn found_cluster(
    context: &Context,
    client: &MetadataClient,
    founding: Founding<'_>,
    deadline: Instant,
) -> Result<ClusterRow> {
    let (root, key) = (founding.root, founding.key);
    let init = init_command(context, &founding);
    let founder = |first: FounderNode| Founder { node: first.node, profile: first.profile, claim: first.claim };
    let founders = founding.founders.into_iter().map(founder).collect();
    let new = NewCluster { init, founders, data_shards: founding.data_shards };
    create_cluster(client, new, deadline).await.context("cannot make the cluster")?;
    wait_for_leaders(client, deadline).await.context("the shards of the new cluster do not answer")?;
    let cluster = register::cluster(context, client, deadline).await?;
    unlock_cluster_key(&cluster, key)?;
    if !root_key::is_valid(client, key, root, deadline).await? {
        root_key::give(context, client, key, root, deadline).await?;
    }
    Ok(cluster)
}

/// Waits until every shard has a leader that answers. Sends each shard a cheap query, and ignores the result.
async fn wait_for_leaders(client: &MetadataClient, deadline: Instant) -> Result<()> {
    let map = client.shard_map(deadline).await?;
    let ask = |shard: &ShardInfo| {
        let route = Route::Shard(shard.id);
        client.query(route, ListGarbage { max: 1, ..ListGarbage::default() }, deadline)
    };
    futures::future::try_join_all(map.shards.iter().map(ask)).await?;
    Ok(())
}

fn init_command(context: &Context, founding: &Founding<'_>) -> InitCluster {
    let (now, entropy) = (context.clock.wall(), &context.entropy);
    let root_account = CanonicalId { digits: hex(&entropy.bytes::<32>()) };
    // Twelve digits, like an AWS account id. The first digit is never 0.
    let number = 100_000_000_000 + entropy.below(900_000_000_000);
    let account = AccountRow {
        account: AccountId { number },
        name: "root".to_owned(),
        administrator: true,
        created: now,
        ..AccountRow::default()
    };
    let secret = SecretKey::new(founding.root.secret_key.clone());
    let access_key = AccessKeyRow {
        account: root_account.clone(),
        wrapped_secret: founding.key.wrap(SecretOwner::of_account(&founding.root.access_key, &root_account), &secret),
        state: AccessKeyState::Active,
        created: now,
        ..AccessKeyRow::default()
    };
    InitCluster {
        cluster: founding.cluster,
        region: draw_region_number(context),
        region_name: founding.region.clone(),
        root_account,
        account,
        access_key_id: founding.root.access_key.clone(),
        access_key,
        cluster_key_id: founding.key.id(),
        ..InitCluster::default()
    }
}
