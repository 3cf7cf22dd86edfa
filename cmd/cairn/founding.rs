//! Creates a new cluster, and finds the cluster key. `cairn server`, `cairn cluster init` and `cairn cluster up` all
//! use this module.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use cairn_catalog::command::InitCluster;
use cairn_catalog::query::{ListGarbage, Query};
use cairn_catalog::rows::{AccessKeyRow, AccessKeyState, AccountRow, ClusterRow, NodeProfile};
use cairn_gateway::{ClusterKey, SecretOwner};
use cairn_metadata::{
    Founder, MetadataClient, NewCluster, Route, create_cluster, draw_region_number, limits::DATA_SHARDS,
};
use cairn_placement::ShardInfo;
use cairn_runtime::{Context, Entropy, Instant};
use cairn_s3::auth::SecretKey;
use cairn_types::{AccountId, CanonicalId, ClusterId, NodeId};
use clap::{Arg, ArgMatches, value_parser};

use crate::config::Secret;
use crate::credentials::{self, RootPair};
use crate::directories::hex;
use crate::roles::register;
use crate::root_key;

/// One of the first metadata nodes of a new cluster.
pub(crate) struct FounderNode {
    pub(crate) node: NodeId,
    pub(crate) profile: NodeProfile,
    /// Random bytes by which the cluster recognises the node when it registers again.
    pub(crate) claim: Bytes,
}

/// The parameters of a new cluster.
pub(crate) struct Founding<'a> {
    /// A new cluster id or, if an earlier attempt crashed, the id that it used.
    pub(crate) cluster: ClusterId,
    pub(crate) region: String,
    /// The first metadata nodes. They must already be listed in the metadata client's `Directory`.
    pub(crate) founders: Vec<FounderNode>,
    pub(crate) root: &'a RootPair,
    /// The cluster key, which encrypts the secret key of the root account.
    pub(crate) key: &'a ClusterKey,
}

/// Creates the cluster, or completes an attempt that crashed, and waits until all shards answer. Afterwards the given
/// key pair is valid for the root account, even if the earlier attempt stored a different pair.
pub(crate) async fn found_cluster(
    context: &Context,
    client: &MetadataClient,
    founding: Founding<'_>,
    deadline: Instant,
) -> Result<ClusterRow> {
    let (root, key) = (founding.root, founding.key);
    let init = init_command(context, &founding);
    let founder = |first: FounderNode| Founder { node: first.node, profile: first.profile, claim: first.claim };
    let founders = founding.founders.into_iter().map(founder).collect();
    let new = NewCluster { init, founders, data_shards: DATA_SHARDS };
    create_cluster(client, new, deadline).await.context("cannot make the cluster")?;
    wait_for_leaders(client, deadline).await.context("the shards of the new cluster do not answer")?;
    let cluster = register::cluster(context, client, deadline).await?;
    check_cluster_key(&cluster, key)?;
    if !root_key::is_valid(client, key, root, deadline).await? {
        root_key::give(context, client, key, root, deadline).await?;
    }
    Ok(cluster)
}

/// Waits until every shard answers a query.
async fn wait_for_leaders(client: &MetadataClient, deadline: Instant) -> Result<()> {
    let map = client.shard_map(deadline).await?;
    let ask = |shard: &ShardInfo| {
        let route = Route::Shard(shard.id);
        client.query(route, Query::ListGarbage(ListGarbage { max: 1, ..ListGarbage::default() }), deadline)
    };
    futures::future::try_join_all(map.shards.iter().map(ask)).await?;
    Ok(())
}

/// Returns an error if `key` is not the key that the cluster was created with. A wrong key could not decrypt any
/// secret, and new objects encrypted with it would be unreadable for all other gateways.
pub(crate) fn check_cluster_key(cluster: &ClusterRow, key: &ClusterKey) -> Result<()> {
    if cluster.cluster_key_id != key.id() {
        bail!(
            "the cluster key is that of another cluster: cluster {} was made with key {}, not with key {key}",
            cluster.cluster,
            hex(&cluster.cluster_key_id)
        );
    }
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

/// Where the cluster key comes from.
pub(crate) enum ClusterKeySource {
    File(PathBuf),
    /// The key itself, from the environment or the configuration file. Cairn never writes it to disk.
    Value(Secret),
}

/// Name of the cluster key's file in the data directories of `cairn server`.
pub(crate) const CLUSTER_KEY_FILE: &str = "cluster-key";

/// Returns the first copy of the cluster key in these directories.
pub(crate) fn known_cluster_key(data: &[PathBuf]) -> Option<ClusterKeySource> {
    let copy = data.iter().map(|directory| directory.join(CLUSTER_KEY_FILE)).find(|copy| copy.exists());
    copy.map(ClusterKeySource::File)
}

/// The argument `--cluster-key-file` of commands.
pub(crate) fn cluster_key_argument() -> Arg {
    Arg::new("cluster-key-file")
        .long("cluster-key-file")
        .env("CAIRN_CLUSTER_KEY_FILE")
        .value_parser(value_parser!(PathBuf))
        .help("file of the cluster key. CAIRN_CLUSTER_KEY may contain the key itself instead")
}

impl ClusterKeySource {
    /// Returns the source given in the arguments or the environment, or `None` if there is none.
    pub(crate) fn of(matches: &ArgMatches) -> Result<Option<Self>> {
        match (matches.get_one::<PathBuf>("cluster-key-file"), std::env::var("CAIRN_CLUSTER_KEY").ok()) {
            (Some(_), Some(_)) => bail!(
                "--cluster-key-file (or CAIRN_CLUSTER_KEY_FILE) and CAIRN_CLUSTER_KEY are both set: remove one of them"
            ),
            (Some(file), None) => Ok(Some(Self::File(file.clone()))),
            (None, Some(key)) => Ok(Some(Self::Value(Secret(key)))),
            (None, None) => Ok(None),
        }
    }

    pub(crate) fn read(&self, entropy: &Entropy) -> Result<ClusterKey> {
        match self {
            Self::File(path) => {
                let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
                ClusterKey::parse(&text, entropy.clone()).with_context(|| format!("cannot read {}", path.display()))
            }
            Self::Value(Secret(text)) => ClusterKey::parse(text, entropy.clone()).context("cannot read cluster-key"),
        }
    }

    /// Writes a new key to the file if the file does not exist.
    pub(crate) fn ensure(&self, entropy: &Entropy) -> Result<()> {
        match self {
            Self::File(path) => ensure_cluster_key(path, entropy),
            Self::Value(_) => Ok(()),
        }
    }
}

/// Writes a new cluster key to `path` if there is no file yet.
pub(crate) fn ensure_cluster_key(path: &Path, entropy: &Entropy) -> Result<()> {
    if path.exists() { Ok(()) } else { credentials::write_private(path, &ClusterKey::generate(entropy)) }
}
